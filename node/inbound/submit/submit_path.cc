#include "node/inbound/submit/submit_path.h"

#include <algorithm>
#include <boost/asio/this_coro.hpp>
#include <optional>
#include <utility>
#include <vector>

#include "base/log.h"
#include "node/common/await_callback.h"
#include "node/inbound/api/idempotency.h"
#include "node/inbound/replay/fingerprint.h"
#include "node/inbound/streams/stream_intake.h"
#include "node/inbound/submit/discard_command.h"
#include "node/inbound/submit/envelope_codec.h"
#include "node/inbound/submit/pending_chunks.h"
#include "node/replication/groups/body_compression.h"
#include "node/replication/groups/group_tables.h"
#include "proto/command.pb.h"
#include "queue/schedule/retry_policy.h"
#include "queue/state/rows.h"
#include "smtp/stream/no_throw.h"
#include "smtp/stream/timer.h"

namespace holdfast::node {
namespace {

// What a submission of unknown size reserves before its first piece is there.
constexpr uint64_t kFirstReservationBytes = 64 * 1024;
// An Enqueue with a smaller body bypasses the replication window.
constexpr uint64_t kWindowedBodyBytesMin = 32 * 1024;
constexpr absl::Duration kFlushTimeout = absl::Seconds(20);

ReplicationWindowOptions WindowOptionsOf(const SubmitPath::Parts& parts) {
  ReplicationWindowOptions options{.stall_max = parts.commit_timeout};
  if (parts.mutation == NodeMutation::kNoReplicationWindow) {
    options.bytes_min = options.bytes_max = uint64_t{1} << 40;
  }
  return options;
}

// A submission offers its id once, so a known id is another message's (a clock set back): what the
// client sent is not stored, and "exists already" must not reach it as a 250.
absl::Status NotOurs(absl::Status status) {
  if (status.code() == absl::StatusCode::kAlreadyExists) {
    return absl::InternalError("the queue id belongs to another message");
  }
  // A client reads this one as its limit.
  if (status.code() == absl::StatusCode::kOutOfRange) return absl::InternalError(status.message());
  return status;
}

absl::Status NoRoom() {
  return absl::ResourceExhaustedError("insufficient storage for a message of this size");
}

}  // namespace

class GroupSubmission final : public smtp::Submission {
 public:
  GroupSubmission(SubmitPath& path, GroupId group, std::string queue_id,
                  std::shared_ptr<const smtp::Envelope> envelope,
                  ByteBudget::Reservation reservation, uint64_t disk_bytes,
                  DiskBudget::Reservation disk_reservation)
      : path_(path),
        group_(group),
        queue_id_(std::move(queue_id)),
        envelope_(std::move(envelope)),
        disk_bytes_(disk_bytes) {
    if (path_.parts_.replays != nullptr && path_.parts_.replays->window() > absl::ZeroDuration()) {
      fingerprint_.emplace(*envelope_);
    }
    reservations_.push_back(std::move(reservation));
    disk_reservations_.push_back(std::move(disk_reservation));
  }
  ~GroupSubmission() override;

  // See SubmitPath::BeginRequest().
  void SetRequest(const IdempotencyClaim* claim) {
    fingerprint_.reset();
    claim_ = claim;
  }

  const std::string& queue_id() const override { return queue_id_; }
  void SetTraceHeaderBytes(size_t bytes) override { own_bytes_ = bytes; }
  std::optional<smtp::Reply> refusal() const override { return stream_.refusal(); }
  boost::asio::awaitable<absl::Status> Write(std::shared_ptr<const std::string> chunk) override;
  boost::asio::awaitable<absl::StatusOr<std::string>> Commit(smtp::FinalFacts facts) override;

 private:
  absl::Status Reserve(uint64_t bytes);
  absl::Status ReserveDisk(uint64_t bytes);
  boost::asio::awaitable<absl::Status> AwaitFlush();
  // Completes a command, and fails if this node may not propose it.
  absl::Status Prepare(command::Command& command) const;
  // `until`: as Groups::Propose().
  boost::asio::awaitable<absl::Status> Propose(command::Command command,
                                               std::vector<raft::Body> bodies,
                                               absl::Duration until);
  // Waits for room in the window, and returns the deadline of the proposal that has it.
  boost::asio::awaitable<absl::Duration> EnterWindow(uint64_t bytes, absl::Duration since);
  // Returns when the chunk is proposed, with the first failure of any chunk so far.
  boost::asio::awaitable<absl::Status> ProposeChunk(raft::Body body);
  // commit_timeout counts from `start`, or from later progress in the window.
  boost::asio::awaitable<absl::Status> ProposeEnqueue(const smtp::FinalFacts& facts,
                                                      absl::Duration start);
  command::Command EnqueueCommand(const smtp::FinalFacts& facts) const;
  // The body to propose for the next piece of content.
  raft::Body Compress(raft::Body piece);
  // Content in order, each piece once.
  void AddToFingerprint(std::string_view piece);
  // Of the whole; empty when the message could be another one that looks the same.
  std::string FinishFingerprint(const smtp::FinalFacts& facts);
  // The message that this one repeats, if anybody knows one; kUnavailable: it can't be known now.
  boost::asio::awaitable<absl::StatusOr<std::optional<SeenMessage>>> FindReplayed(
      const smtp::FinalFacts& facts);

  // Empty: the message is not to be discarded.
  std::string DiscardReason(const smtp::FinalFacts& facts) const;
  // Ends the message that was just enqueued as held. If that fails, it stays held.
  boost::asio::awaitable<void> Discard(smtp::FinalFacts facts);

  // The client hears only that it should come again. Returns `why`.
  absl::Status LogWhy(absl::Status why, const smtp::FinalFacts& facts) const;
  // Counts the recipients, if the sender may not have any number.
  boost::asio::awaitable<absl::Status> TakeFromLimit(absl::Duration until);

  SubmitPath& path_;
  GroupId group_;
  const std::string queue_id_;
  const std::shared_ptr<const smtp::Envelope> envelope_;
  std::vector<ByteBudget::Reservation> reservations_;
  uint64_t reserved_bytes_ = kFirstReservationBytes;
  std::vector<DiskBudget::Reservation> disk_reservations_;
  uint64_t disk_bytes_;         // Of them.
  uint64_t written_bytes_ = 0;  // Content so far.
  // The newest piece: it goes with the Enqueue if it is the last.
  std::shared_ptr<const std::string> held_;
  StreamIntake stream_;
  std::optional<Fingerprint> fingerprint_;
  const IdempotencyClaim* claim_ = nullptr;
  std::string sha256_;         // Of the whole; empty: none.
  size_t own_bytes_ = 0;       // At the front of what comes next, and not the client's.
  uint64_t header_bytes_ = 0;  // 0: not within the first piece.
  uint32_t chunks_ = 0;
  std::vector<uint32_t> uncompressed_bytes_;  // As in command::Enqueue.
  std::shared_ptr<PendingChunks> pending_;    // Null until a chunk is proposed.
  bool decided_ = false;  // An Enqueue was proposed, whatever came of it, and was not refused.
};

GroupSubmission::~GroupSubmission() {
  // A client that does not say how much it sends was taken for a large one, and many small messages
  // between two looks at the disk would count as many large ones.
  disk_reservations_.front().LowerTo(written_bytes_);
  if (pending_ == nullptr || decided_) return;
  // An abandoned id is remembered by its stamp; a leader's sweep finds what is left without one.
  if (!path_.parts_.health.MayStamp().ok()) return;
  command::Command command;
  command::Abandon& abandon = *command.mutable_abandon();
  abandon.set_queue_id(queue_id_);
  abandon.set_reason("the submission ended before its content did");
  abandon.set_stamped_us(absl::ToUnixMicros(path_.parts_.clock.Now()));
  // Should it get lost, the group's leader abandons what stays behind (stale submissions).
  path_.parts_.groups.Propose(group_, std::move(command), {}, [](const raft::ProposeResult&) {});
}

absl::Status GroupSubmission::Reserve(uint64_t bytes) {
  if (bytes <= reserved_bytes_) return absl::OkStatus();
  std::optional<ByteBudget::Reservation> more = path_.memory_.TryReserve(bytes - reserved_bytes_);
  if (!more) {
    return absl::ResourceExhaustedError(
        "memory for messages (sessions.memory_bytes_max) is used up");
  }
  reservations_.push_back(*std::move(more));
  reserved_bytes_ = bytes;
  return absl::OkStatus();
}

absl::Status GroupSubmission::ReserveDisk(uint64_t bytes) {
  if (bytes <= disk_bytes_) return absl::OkStatus();
  std::optional<DiskBudget::Reservation> more =
      path_.parts_.health.disk().TryReserve(bytes - disk_bytes_);
  if (!more) return NoRoom();
  disk_reservations_.push_back(*std::move(more));
  disk_bytes_ = bytes;
  return absl::OkStatus();
}

boost::asio::awaitable<absl::Status> GroupSubmission::AwaitFlush() {
  const SubmitPath::Parts& parts = path_.parts_;
  const absl::Duration until = parts.clock.SinceBoot() + kFlushTimeout;
  const boost::asio::any_io_executor executor = co_await boost::asio::this_coro::executor;
  smtp::Timer pause(executor);
  while (parts.health.disk().AwaitsFlush()) {
    if (parts.clock.SinceBoot() >= until) co_return NoRoom();
    pause.expires_after(std::chrono::milliseconds(50));
    auto [cancelled] = co_await pause.async_wait(smtp::NoThrow());
    if (cancelled) co_return NoRoom();
  }
  co_return absl::OkStatus();
}

absl::Status GroupSubmission::Prepare(command::Command& command) const {
  command.set_policy_version(path_.parts_.policy.Current()->version());
  // Refused at MAIL already, unless the cause is newer.
  return path_.parts_.health.MayCommit();
}

boost::asio::awaitable<absl::Status> GroupSubmission::Propose(command::Command command,
                                                              std::vector<raft::Body> bodies,
                                                              absl::Duration until) {
  if (absl::Status prepared = Prepare(command); !prepared.ok()) co_return prepared;
  // It runs once, while this frame is suspended.
  auto start = [this, &command, &bodies, until](auto done) {
    path_.parts_.groups.Propose(group_, std::move(command), std::move(bodies), std::move(done),
                                until);
  };
  raft::ProposeResult result = co_await AwaitCallback<raft::ProposeResult>(start);
  co_return result.status;
}

boost::asio::awaitable<absl::Status> GroupSubmission::Write(
    std::shared_ptr<const std::string> chunk) {
  const SubmitPath::Parts& parts = path_.parts_;
  if (held_ == nullptr) {
    const std::shared_ptr<const PolicySnapshot> policy = parts.policy.Current();
    absl::Status chosen = stream_.Inspect(
        *envelope_, {*policy, parts.groups, parts.level.agreed(), &parts.records}, &chunk);
    if (!chosen.ok()) co_return chosen;
  }
  const uint64_t held_bytes = held_ == nullptr ? 0 : held_->size();
  absl::Status reserved = Reserve(held_bytes + chunk->size());
  if (!reserved.ok()) co_return reserved;
  written_bytes_ += chunk->size();
  if (absl::Status room = ReserveDisk(written_bytes_); !room.ok()) co_return room;
  if (parts.health.disk().AwaitsFlush()) {
    absl::Status flushed = co_await AwaitFlush();
    if (!flushed.ok()) co_return flushed;
  }
  if (held_ == nullptr) {
    const size_t end = chunk->find("\r\n\r\n");
    if (end != std::string::npos) header_bytes_ = end + 4;
  }
  std::shared_ptr<const std::string> before = std::exchange(held_, std::move(chunk));
  if (before == nullptr) co_return absl::OkStatus();
  AddToFingerprint(*before);
  before = Compress(std::move(before));
  absl::Status status = co_await ProposeChunk(std::move(before));
  co_return NotOurs(std::move(status));
}

boost::asio::awaitable<absl::Duration> GroupSubmission::EnterWindow(uint64_t bytes,
                                                                    absl::Duration since) {
  auto start = [window = path_.window_.get(), bytes, since](auto done) {
    window->Enter(bytes, since, std::move(done));
  };
  const absl::Duration until = co_await AwaitCallback<absl::Duration>(start);
  co_return until;
}

boost::asio::awaitable<absl::Status> GroupSubmission::ProposeChunk(raft::Body body) {
  if (pending_ != nullptr && !pending_->status().ok()) co_return pending_->status();
  const uint64_t bytes = body->size();
  command::Command command;
  command::Chunk& part = *command.mutable_chunk();
  part.set_queue_id(queue_id_);
  part.set_ordinal(chunks_++);
  part.set_stamped_us(absl::ToUnixMicros(path_.parts_.clock.Now()));
  std::vector<raft::Body> bodies;
  bodies.push_back(std::move(body));
  if (absl::Status prepared = Prepare(command); !prepared.ok()) co_return prepared;
  const absl::Duration until = co_await EnterWindow(bytes, path_.parts_.clock.SinceBoot());
  if (pending_ == nullptr) pending_ = std::make_shared<PendingChunks>();
  pending_->Add();
  raft::ProposeCallback done = [window = path_.window_, pending = pending_, bytes,
                                admitted = path_.parts_.clock.SinceBoot()](const auto& result) {
    pending->Done(result.status);
    window->Leave(bytes, admitted, result.status.ok());
  };
  path_.parts_.groups.Propose(group_, std::move(command), std::move(bodies), std::move(done),
                              until);
  co_return pending_->status();
}

boost::asio::awaitable<absl::Status> GroupSubmission::ProposeEnqueue(const smtp::FinalFacts& facts,
                                                                     absl::Duration start) {
  absl::Duration until = start + path_.parts_.commit_timeout;
  std::vector<raft::Body> bodies;
  if (held_ != nullptr) bodies.push_back(held_);
  const uint64_t bytes = held_ == nullptr ? 0 : held_->size();
  const bool windowed = bytes >= kWindowedBodyBytesMin;
  if (windowed) until = co_await EnterWindow(bytes, start);
  const absl::Duration admitted = path_.parts_.clock.SinceBoot();
  absl::Status status = co_await Propose(EnqueueCommand(facts), std::move(bodies), until);
  if (windowed) path_.window_->Leave(bytes, admitted, status.ok());
  co_return status;
}

command::Command GroupSubmission::EnqueueCommand(const smtp::FinalFacts& facts) const {
  const std::shared_ptr<const PolicySnapshot> policy = path_.parts_.policy.Current();
  const absl::Time now = path_.parts_.clock.Now();
  command::Command command;
  command::Enqueue& enqueue = *command.mutable_enqueue();
  enqueue.set_queue_id(queue_id_);
  const smtp::Envelope& envelope = facts.filtered ? *facts.filtered->envelope : *envelope_;
  EncodeEnvelope(envelope, facts, header_bytes_, enqueue.mutable_envelope());
  if (DiscardReason(facts).empty())
    EncodeRules(envelope.rules, *policy, enqueue.mutable_envelope());
  EncodeOrigin(envelope, facts, path_.node_, enqueue.mutable_envelope());
  enqueue.set_accepted_us(absl::ToUnixMicros(now));
  const RetrySettings& retry = policy->settings().destinations.at("*").retry;
  enqueue.set_expires_us(absl::ToUnixMicros(
      now + (envelope.reverse_path.empty() ? retry.null_sender_expiry : retry.expiry)));
  enqueue.set_due_us(enqueue.accepted_us());
  stream_.Complete(&enqueue);
  std::string held_reason = DiscardReason(facts);
  if (held_reason.empty() && facts.filtered) held_reason = facts.filtered->hold_reason;
  enqueue.set_held_reason(held_reason.empty() ? envelope_->hold_reason : held_reason);
  enqueue.set_held(!enqueue.held_reason().empty());
  if (claim_ != nullptr) {
    AttachIdempotencyKey(*claim_, format("{} {}", queue_id_, facts.message_id), now, &command);
  }
  enqueue.set_chunk_count(chunks_);
  enqueue.set_body_count(held_ == nullptr ? 0 : 1);
  if (std::ranges::any_of(uncompressed_bytes_, [](uint32_t bytes) { return bytes != 0; })) {
    enqueue.mutable_uncompressed_bytes()->Add(uncompressed_bytes_.begin(),
                                              uncompressed_bytes_.end());
  }
  if (!sha256_.empty()) {
    command::Fingerprint& fingerprint = *enqueue.mutable_fingerprint();
    fingerprint.set_sha256(sha256_);
    const ReplaySettings& replays = policy->settings().replays;
    fingerprint.set_forget_us(absl::ToUnixMicros(now + replays.remember_for));
    fingerprint.set_kept_max(replays.messages_max);
  }
  return command;
}

raft::Body GroupSubmission::Compress(raft::Body piece) {
  raft::Body compressed = path_.parts_.compress_bodies ? CompressBody(*piece) : nullptr;
  uncompressed_bytes_.push_back(compressed == nullptr ? 0 : static_cast<uint32_t>(piece->size()));
  return compressed == nullptr ? piece : compressed;
}

void GroupSubmission::AddToFingerprint(std::string_view piece) {
  if (!fingerprint_) return;
  const size_t own = std::min(own_bytes_, piece.size());
  own_bytes_ -= own;
  fingerprint_->Add(piece.substr(own));
}

std::string GroupSubmission::FinishFingerprint(const smtp::FinalFacts& facts) {
  const bool identified = !facts.message_id.empty() && !facts.message_id_is_ours && facts.has_date;
  if (!fingerprint_ || !identified) return "";
  if (facts.filtered && !facts.filtered->fingerprint.empty()) return facts.filtered->fingerprint;
  if (held_ != nullptr) AddToFingerprint(*held_);
  return fingerprint_->Finish();
}

boost::asio::awaitable<absl::StatusOr<std::optional<SeenMessage>>> GroupSubmission::FindReplayed(
    const smtp::FinalFacts& facts) {
  using Seen = absl::StatusOr<std::optional<SeenMessage>>;
  ReplayGuard* const replays = path_.parts_.replays;
  NodeMetrics& metrics = path_.parts_.metrics;
  if (sha256_.empty() || !replays->MustAsk()) co_return std::optional<SeenMessage>();
  metrics.replay_questions.Increment();
  auto start = [replays, sha256 = sha256_](auto done) { replays->Ask(sha256, std::move(done)); };
  Seen seen = co_await AwaitCallback<Seen>(start);
  if (!seen.ok()) {
    metrics.replays_unanswered.Increment();
    co_return seen.status();
  }
  if (!*seen) co_return seen;
  replays->Repeated(**seen, sha256_);
  metrics.replays_suppressed.Increment();
  Log(LogLevel::kInfo, "replay_suppressed",
      {{"group", (*seen)->group.value()},
       {"queue_id", (*seen)->queue_id},
       {"message_id", facts.message_id},
       {"client", envelope_->client.address.ToString()}});
  co_return seen;
}

absl::Status GroupSubmission::LogWhy(absl::Status why, const smtp::FinalFacts& facts) const {
  Log(LogLevel::kWarn, "told_to_come_again",
      {{"group", group_.value()},
       {"queue_id", queue_id_},
       {"message_id", facts.message_id},
       {"client", envelope_->client.address.ToString()},
       {"reason", Message(why)}});
  return why;
}

boost::asio::awaitable<absl::Status> GroupSubmission::TakeFromLimit(absl::Duration until) {
  SenderRateLimiter* const rates = path_.rates_;
  if (rates == nullptr) co_return absl::OkStatus();
  const std::optional<SenderIdentity> sender = rates->LimitedSender(envelope_->client);
  if (!sender) co_return absl::OkStatus();
  const size_t recipients = envelope_->recipients.size();
  auto start = [rates, sender, recipients, until](auto done) {
    rates->Take(*sender, recipients, until, std::move(done));
  };
  absl::Status taken = co_await AwaitCallback<absl::Status>(start);
  co_return taken;
}

std::string GroupSubmission::DiscardReason(const smtp::FinalFacts& facts) const {
  if (stream_.test_mode()) return std::string(kTestModeReason);
  return facts.filtered ? facts.filtered->discard_reason : "";
}

boost::asio::awaitable<void> GroupSubmission::Discard(smtp::FinalFacts facts) {
  const smtp::Envelope& envelope = facts.filtered ? *facts.filtered->envelope : *envelope_;
  const Clock& clock = path_.parts_.clock;
  command::Command command =
      DiscardCommand(queue_id_, envelope, DiscardReason(facts), path_.node_, clock.Now());
  std::vector<raft::Body> none;
  const absl::Status status = co_await Propose(std::move(command), std::move(none),
                                               clock.SinceBoot() + path_.parts_.commit_timeout);
  if (status.ok()) co_return;
  Log(LogLevel::kWarn, "discard_incomplete",
      {{"queue_id", queue_id_}, {"reason", Message(status)}});
}

boost::asio::awaitable<absl::StatusOr<std::string>> GroupSubmission::Commit(
    smtp::FinalFacts facts) {
  // The session began before the policy had `forwarding`, so it lacks that check.
  if (facts.srs_sender.empty() &&
      std::ranges::any_of((facts.filtered ? facts.filtered->envelope : envelope_)->recipients,
                          &smtp::EnvelopeRecipient::is_forwarded))
    co_return LogWhy(absl::UnavailableError("forwarding needs a new session"), facts);
  if (pending_ != nullptr) {
    auto wait = [pending = pending_.get()](auto done) { pending->WhenDone(std::move(done)); };
    absl::Status chunks = co_await AwaitCallback<absl::Status>(wait);
    if (!chunks.ok()) co_return LogWhy(NotOurs(std::move(chunks)), facts);
  }
  const absl::Duration start = path_.parts_.clock.SinceBoot();
  sha256_ = FinishFingerprint(facts);
  const absl::StatusOr<std::optional<SeenMessage>> replayed = co_await FindReplayed(facts);
  if (!replayed.ok()) co_return LogWhy(replayed.status(), facts);
  if (*replayed) co_return (*replayed)->queue_id;
  const absl::Duration checked = path_.parts_.clock.SinceBoot();
  // The rest of the time is for the proposal.
  const absl::Status may = co_await TakeFromLimit(checked + path_.parts_.commit_timeout * 0.7);
  if (!may.ok()) co_return may;
  // The group was chosen when the mail began: its leader may be lost by now.
  LeaderTable& leaders = path_.parts_.leaders;
  const bool may_move = pending_ == nullptr && claim_ == nullptr;
  if (may_move && !leaders.HasLeader(group_)) group_ = leaders.Next().value_or(group_);
  if (held_ != nullptr) held_ = Compress(std::move(held_));
  decided_ = true;
  ReplayGuard* const replays = sha256_.empty() ? nullptr : path_.parts_.replays;
  if (replays != nullptr) replays->Proposing({group_, queue_id_}, sha256_);
  absl::Status status = co_await ProposeEnqueue(facts, checked);
  if (path_.parts_.mutation == NodeMutation::kOfferUnknownAgain &&
      absl::IsDeadlineExceeded(status) && held_ != nullptr && chunks_ == 0) {
    group_ = path_.parts_.leaders.Next().value_or(group_);
    std::vector<raft::Body> again;
    again.push_back(held_);
    status = co_await Propose(EnqueueCommand(facts), std::move(again),
                              path_.parts_.clock.SinceBoot() + path_.parts_.commit_timeout);
  }
  if (replays != nullptr) replays->Decided(queue_id_, status);
  path_.parts_.metrics.commit_seconds.Observe(
      absl::ToDoubleSeconds(path_.parts_.clock.SinceBoot() - start));
  held_.reset();
  if (status.ok() && !DiscardReason(facts).empty()) co_await Discard(facts);
  if (status.ok()) co_return queue_id_;
  // Nothing happened, for sure: what was sent in chunks is to be freed.
  decided_ = status.code() == absl::StatusCode::kDeadlineExceeded;
  if (claim_ != nullptr && absl::IsAlreadyExists(status)) co_return status;
  co_return LogWhy(NotOurs(std::move(status)), facts);
}

SubmitPath::SubmitPath(const Parts& parts, NodeId node, uint64_t memory_bytes_max, uint64_t seed)
    : parts_(parts),
      node_(node),
      memory_(memory_bytes_max),
      window_(std::make_shared<ReplicationWindow>(parts.clock, WindowOptionsOf(parts))),
      ids_(node, static_cast<uint32_t>(seed)) {}

void SubmitPath::Confirmed(const std::string& queue_id) {
  if (parts_.replays != nullptr) parts_.replays->Confirmed(queue_id);
}

void SubmitPath::Unconfirmed(const std::string& queue_id) {
  if (parts_.replays != nullptr) parts_.replays->Unconfirmed(queue_id);
}

std::string SubmitPath::NextQueueId() {
  MutexLock lock(mutex_);
  return ids_.Next(parts_.clock.Now()).ToString();
}

absl::StatusOr<std::unique_ptr<smtp::Submission>> SubmitPath::Begin(
    std::shared_ptr<const smtp::Envelope> envelope) {
  return BeginIn(std::nullopt, std::move(envelope), "");
}

absl::StatusOr<std::unique_ptr<smtp::Submission>> SubmitPath::BeginRequest(
    std::shared_ptr<const smtp::Envelope> envelope, const IdempotencyClaim* claim,
    const std::string& queue_id) {
  std::optional<GroupId> group;
  if (claim != nullptr) group = claim->group;
  HOLDFAST_ASSIGN_OR_RETURN(auto submission, BeginIn(group, std::move(envelope), queue_id));
  submission->SetRequest(claim);
  return submission;
}

absl::StatusOr<std::unique_ptr<GroupSubmission>> SubmitPath::BeginIn(
    std::optional<GroupId> group, std::shared_ptr<const smtp::Envelope> envelope,
    const std::string& queue_id) {
  if (rates_ != nullptr) {
    const std::optional<SenderIdentity> sender = rates_->LimitedSender(envelope->client);
    if (sender) HOLDFAST_RETURN_IF_ERROR(rates_->Look(*sender, envelope->recipients.size()));
  }
  const bool in_company = memory_.used_bytes() > 0;
  if (!group) group = parts_.leaders.Next(in_company);
  if (!group) return absl::UnavailableError("no queue group has a leader here");
  std::optional<ByteBudget::Reservation> reservation = memory_.TryReserve(kFirstReservationBytes);
  if (!reservation) {
    return absl::ResourceExhaustedError(
        "memory for messages (sessions.memory_bytes_max) is used up");
  }
  const uint64_t declared = envelope->declared_bytes.value_or(0);
  const uint64_t disk_bytes = declared > 0 ? declared : kUndeclaredBytes;
  std::optional<DiskBudget::Reservation> disk = parts_.health.disk().TryReserve(disk_bytes);
  if (!disk) return NoRoom();
  auto submission = std::make_unique<GroupSubmission>(
      *this, *group, queue_id.empty() ? NextQueueId() : queue_id, std::move(envelope),
      *std::move(reservation), disk_bytes, *std::move(disk));
  return submission;
}

}  // namespace holdfast::node
