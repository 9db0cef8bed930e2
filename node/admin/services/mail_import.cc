#include "node/admin/services/mail_import.h"

#include <google/protobuf/util/json_util.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/crc32c.h"
#include "base/log.h"
#include "base/text.h"
#include "node/admin/core/admin_requests.h"
#include "node/backup_mx/forwarding/forwarder.h"
#include "node/backup_mx/hosted/alias_expansion.h"
#include "node/config/mail_rules.h"
#include "node/config/stream_settings.h"
#include "node/replication/control/features.h"
#include "node/replication/groups/body_compression.h"
#include "node/replication/groups/fresh_rows.h"
#include "node/replication/groups/propose_and_wait.h"
#include "node/replication/groups/queue_readers.h"
#include "node/runtime/store/kept_mail.h"
#include "node/runtime/store/salvage_files.h"
#include "proto/command.pb.h"
#include "proto/queue_rows.pb.h"
#include "proto/request_limits.h"
#include "queue/state/keys.h"
#include "queue/state/rows.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kImportAuditInterval = absl::Minutes(10);
constexpr absl::Duration kImportLeaderWait = absl::Seconds(10);
constexpr size_t kImportedPieceBytesMax = size_t{1} << 20;
constexpr size_t kEnvelopeBytesMax = size_t{1} << 20;  // What one Raft command can hold.
constexpr size_t kEnvelopeValuesMax = 150'000;
constexpr uint64_t kImportedBytesMax = uint64_t{4} << 30;

absl::Status EnvelopeTooLarge() {
  return absl::InvalidArgumentError(
      "the envelope is too large: a message can have about 10,000 recipients; divide them among "
      "several copies of the files");
}

// Apply validates the addresses.
absl::StatusOr<salvage::Mail> ParseSalvagedMail(const std::string& json) {
  if (HasMoreJsonValues(json, kEnvelopeValuesMax)) return EnvelopeTooLarge();
  salvage::Mail mail;
  if (const auto parsed = google::protobuf::util::JsonStringToMessage(json, &mail); !parsed.ok()) {
    const std::string why(parsed.message());
    return absl::InvalidArgumentError(
        format("not an envelope file of this release: {}", why.substr(0, why.find('\n'))));
  }
  const command::Envelope& envelope = mail.envelope();
  std::string parameters = envelope.envid();
  for (const command::Recipient& one : envelope.recipients()) parameters += one.orcpt();
  const std::pair<bool, const char*> faults[] = {
      {mail.format() != kSalvageFormat, "the file has an unknown format"},
      {mail.kept(), "kept copies are not queued"},
      {!queue::QueueId::Parse(mail.queue_id()) || !queue::QueueId::Parse(OriginalIdOf(mail)),
       "the queue id is invalid"},
      {envelope.recipients().empty(), "the envelope has no recipients"},
      {envelope.content_bytes() == 0 || envelope.content_bytes() > kImportedBytesMax ||
           envelope.header_bytes() > envelope.content_bytes(),
       "the envelope has an invalid size"},
      {std::any_of(parameters.begin(), parameters.end(), [](unsigned char c) { return c <= ' '; }),
       "the envelope has an invalid envid or orcpt"}};
  for (const auto& [found, text] : faults) {
    if (found) return absl::InvalidArgumentError(text);
  }
  for (command::Recipient& one : *mail.mutable_envelope()->mutable_recipients()) {
    if (one.destination().empty()) one.set_destination(ImpliedDestination(one.address()));
    if (one.destination().empty()) {
      return absl::InvalidArgumentError("a recipient is not an address");
    }
  }
  if (mail.ByteSizeLong() > kEnvelopeBytesMax) return EnvelopeTooLarge();
  // Such a hold says that the content is lost, but only whole content is imported.
  if (mail.hold().actor() == "store") mail.clear_hold();
  return mail;
}

command::Command AbandonImport(const std::string& queue_id, absl::Time now) {
  command::Command command;
  command.mutable_abandon()->set_queue_id(queue_id);
  command.mutable_abandon()->set_reason("the message was not imported");
  command.mutable_abandon()->set_stamped_us(absl::ToUnixMicros(now));
  return command;
}

bool IsQueuedOrEnded(const queue::TablesReader& rows, const std::string& queue_id) {
  const queue::QueueId id = *queue::QueueId::Parse(queue_id);
  queue::rows::RememberedRow row;
  return rows.Get(queue::MessageKey(id)) ||
         (queue::DecodeRow(rows.Get(queue::RememberedKey(id)).value_or(""), &row).ok() &&
          row.why() == queue::rows::RememberedRow::ENDED);
}

absl::Status CatchUpForImport(const IdempotencyKeys::Parts& cluster, GroupId group) {
  const FreshRows fresh({cluster.groups, cluster.peers, cluster.clock, cluster.self});
  const auto late = fresh.Wait({group}, kImportLeaderWait);
  if (late.empty()) return absl::OkStatus();
  return absl::UnavailableError(format("group {}: {}", group.value(), late[0].reason));
}

enum class QueuedCopy { kAbsent, kWaiting, kHeld };

absl::StatusOr<QueuedCopy> FindQueuedCopy(const IdempotencyKeys::Parts& cluster,
                                          const std::string& queue_id) {
  const std::optional<queue::QueueId> id = queue::QueueId::Parse(queue_id);
  if (!id) return absl::DataLossError("the record of an import has an invalid queue id");
  const QueueReaders readers(cluster.groups, cluster.queue_groups);
  for (const queue::TablesReader* rows : readers.all()) {
    const std::optional<std::string> value = rows->Get(queue::MessageKey(*id));
    HOLDFAST_RETURN_IF_ERROR(rows->status());
    if (!value) continue;
    queue::rows::MessageRow row;
    HOLDFAST_RETURN_IF_ERROR(queue::DecodeRow(*value, &row));
    return row.held() ? QueuedCopy::kHeld : QueuedCopy::kWaiting;
  }
  return QueuedCopy::kAbsent;
}

GroupId SourceGroupOf(const IdempotencyKeys::Parts& cluster, const salvage::Mail& mail) {
  return GroupId(std::clamp(mail.group(), 1U, cluster.queue_groups));
}

// `queue_id` if that message of `group` is queued.
FirstAnswer IfStillQueued(const IdempotencyKeys::Parts& cluster, GroupId group,
                          const std::string& queue_id) {
  HOLDFAST_RETURN_IF_ERROR(CatchUpForImport(cluster, group));
  HOLDFAST_ASSIGN_OR_RETURN(const QueuedCopy copy, FindQueuedCopy(cluster, queue_id));
  return copy == QueuedCopy::kAbsent ? std::nullopt : std::optional(queue_id);
}

// Sets `held` if the message is queued as `queue_id` without the export's hold. The hold is not
// applied, because an operator may have released the message since.
absl::Status DescribeSkippedImport(const IdempotencyKeys::Parts& cluster, const salvage::Mail& mail,
                                   const std::string& queue_id,
                                   admin::QueueImportResponse* response) {
  response->set_queue_id(queue_id);
  if (!mail.has_hold()) return absl::OkStatus();
  HOLDFAST_ASSIGN_OR_RETURN(const QueuedCopy copy, FindQueuedCopy(cluster, queue_id));
  response->set_held(copy == QueuedCopy::kWaiting);
  return absl::OkStatus();
}

void DescribeImport(const salvage::Mail& mail, const PolicySettings& policy,
                    admin::QueueImportResponse* response) {
  response->set_result(admin::QueueImportResponse::QUEUED);
  response->set_held(ImportedMessage(mail, policy, absl::UnixEpoch()).held());
  response->set_uncommitted(mail.uncommitted());
  response->set_in_doubt(!mail.in_doubt().empty());
  const std::string& stream = mail.envelope().stream();
  if (stream != kApiStream && FindStream(policy, stream) == nullptr) {
    response->set_unknown_stream(stream);
  }
}

}  // namespace

absl::StatusOr<salvage::Mail> MergeSalvagedMail(const admin::QueueImportRequest& request) {
  constexpr int kOtherEnvelopesMax = 16;
  if (request.other_envelopes_size() > kOtherEnvelopesMax) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "a message can be merged with at most {} other exports", kOtherEnvelopesMax);
  }
  HOLDFAST_ASSIGN_OR_RETURN(salvage::Mail mail, ParseSalvagedMail(request.envelope()));
  if (!mail.damage().empty()) return absl::InvalidArgumentError("the content is damaged");
  auto& recipients = *mail.mutable_envelope()->mutable_recipients();
  std::set<std::string> in_doubt(mail.in_doubt().begin(), mail.in_doubt().end());
  for (const std::string& json : request.other_envelopes()) {
    const absl::StatusOr<salvage::Mail> other = ParseSalvagedMail(json);
    if (!other.ok() || other->queue_id() != mail.queue_id() ||
        (other->damage().empty() && other->content_crc32c() != mail.content_crc32c())) {
      continue;
    }
    std::set<std::string_view> remaining;
    for (const auto& one : other->envelope().recipients()) remaining.insert(one.address());
    const auto has_ended = [&](const auto& one) { return !remaining.contains(one.address()); };
    recipients.erase(std::remove_if(recipients.begin(), recipients.end(), has_ended),
                     recipients.end());
    in_doubt.insert(other->in_doubt().begin(), other->in_doubt().end());
    if (!mail.has_hold() && other->has_hold()) *mail.mutable_hold() = other->hold();
    mail.set_uncommitted(mail.uncommitted() && other->uncommitted());
  }
  mail.clear_in_doubt();
  for (const command::Recipient& one : recipients) {
    if (in_doubt.contains(one.address())) mail.add_in_doubt(one.address());
  }
  return mail;
}

command::Enqueue ImportedMessage(const salvage::Mail& mail, const PolicySettings& policy,
                                 absl::Time now) {
  command::Enqueue enqueue;
  command::Envelope& envelope = *enqueue.mutable_envelope() = mail.envelope();
  envelope.set_original_id(OriginalIdOf(mail));
  if (envelope.has_redelivery()) {
    // Its source is in the other cluster. A redelivery causes no DSN.
    envelope.clear_redelivery();
    for (auto& one : *envelope.mutable_recipients()) one.set_notify(command::NOTIFY_NEVER);
  }
  // The lifetime restarts, or mail from a long outage would expire at its first deferral.
  enqueue.set_accepted_us(absl::ToUnixMicros(now));
  enqueue.set_due_us(std::max(enqueue.accepted_us(), envelope.release_us()));
  const RetrySettings& retry = policy.destinations.at("*").retry;
  enqueue.set_expires_us(
      absl::ToUnixMicros(absl::FromUnixMicros(enqueue.due_us()) +
                         (envelope.sender().empty() ? retry.null_sender_expiry : retry.expiry)));
  if (mail.has_hold()) {
    enqueue.set_held(true);
    enqueue.set_held_reason(mail.hold().reason());
    enqueue.set_held_by(mail.hold().actor());
  } else if (!mail.in_doubt().empty() && policy.in_doubt_policy != InDoubtPolicy::kRetry) {
    enqueue.set_held(true);
    enqueue.set_held_reason("in doubt: it may have been delivered before it was salvaged");
    enqueue.set_held_by("salvage");
  }
  return enqueue;
}

absl::Status MailImport::Import(const AdminCall& call, const Reader& read,
                                admin::QueueImportResponse* response) {
  admin::QueueImportRequest request;
  if (!read(&request)) return absl::InvalidArgumentError("the request is empty");
  if (const absl::Status reason = CheckReason(request.reason(), /*required=*/false); !reason.ok()) {
    return absl::FailedPreconditionError(reason.message());
  }
  HOLDFAST_ASSIGN_OR_RETURN(const salvage::Mail mail, MergeSalvagedMail(request));
  response->set_result(admin::QueueImportResponse::ENDED);
  if (mail.envelope().recipients().empty()) return absl::OkStatus();

  // Another cluster's id says nothing here, unless that cluster had imported the message itself.
  const bool may_be_ours = request.cluster_id().empty() ||
                           request.cluster_id() == parts_.cluster_id ||
                           !mail.envelope().original_id().empty();
  const IdempotencyClaim first = ImportClaim(keys_, kImportedScope, mail);
  IdempotencyClaim replacement = ImportClaim(keys_, kReplacedScope, mail);
  replacement.group = first.group;  // A lookup that finds nothing brings this group up to date.
  const IdempotencyClaim& claim = request.again() ? replacement : first;
  HOLDFAST_ASSIGN_OR_RETURN(auto earlier, keys_.Find(replacement, call.deadline));
  if (!earlier) {
    HOLDFAST_ASSIGN_OR_RETURN(earlier, keys_.Find(first, call.deadline));
    if (request.again() && (earlier || may_be_ours)) {
      const GroupId group = earlier ? first.group : SourceGroupOf(parts_, mail);
      const std::string id = earlier.value_or(OriginalIdOf(mail));
      HOLDFAST_ASSIGN_OR_RETURN(earlier, IfStillQueued(parts_, group, id));
    }
  }
  if (!earlier && !request.again() && may_be_ours) {
    HOLDFAST_ASSIGN_OR_RETURN(const bool has_original, HasOriginal(mail, call.deadline));
    response->set_result(admin::QueueImportResponse::ORIGINAL_FOUND);
    if (has_original) {
      return DescribeSkippedImport(parts_, mail, OriginalIdOf(mail), response);
    }
  }
  if (!earlier) {
    HOLDFAST_RETURN_IF_ERROR(Audit(call, request.reason()));
    const absl::StatusOr<std::string> id = Enqueue(mail, claim, read, call.deadline);
    if (id.ok()) {
      Log(LogLevel::kInfo, "message_imported",
          {{"queue_id", *id}, {"original_id", OriginalIdOf(mail)}});
      response->set_queue_id(*id);
      DescribeImport(mail, parts_.policy.Current()->settings(), response);
      return absl::OkStatus();
    }
    if (!absl::IsAlreadyExists(id.status())) return id.status();
    // A concurrent import has queued it.
    HOLDFAST_ASSIGN_OR_RETURN(earlier, keys_.Find(claim, call.deadline));
    if (!earlier) return id.status();
  }
  response->set_result(admin::QueueImportResponse::IMPORTED_BEFORE);
  return DescribeSkippedImport(parts_, mail, *earlier, response);
}

absl::StatusOr<bool> MailImport::HasOriginal(const salvage::Mail& mail, absl::Time deadline) const {
  const IdempotencyClaim claim = ImportClaim(keys_, kOriginalScope, mail);
  HOLDFAST_ASSIGN_OR_RETURN(const auto earlier, keys_.Find(claim, deadline));
  if (earlier) return true;
  HOLDFAST_RETURN_IF_ERROR(CatchUpForImport(parts_, SourceGroupOf(parts_, mail)));
  const QueueReaders readers(parts_.groups, parts_.queue_groups);
  bool found = false;
  for (const queue::TablesReader* rows : readers.all()) {
    found = found || IsQueuedOrEnded(*rows, OriginalIdOf(mail));
    HOLDFAST_RETURN_IF_ERROR(rows->status());
  }
  if (!found) return false;
  // A group forgets an ended message after an hour. This command has no effect but its key.
  command::Command command = AbandonImport(parts_.next_queue_id(), parts_.clock.Now());
  AttachIdempotencyKey(claim, "", parts_.clock.Now(), &command);
  const absl::Status status = Propose(claim.group, std::move(command), nullptr, deadline);
  if (!status.ok() && !absl::IsAlreadyExists(status)) return status;
  return true;
}

absl::Status MailImport::ExpandAliases(command::Enqueue* enqueue) const {
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  command::Envelope& envelope = *enqueue->mutable_envelope();
  const bool is_incoming = envelope.standing() == command::STANDING_STRANGER;
  ForwardedMessage mail{envelope.sender(), envelope.sender_spf(), {envelope.from_address()}, {}};
  std::set<std::string> known;
  for (const command::Recipient& one : envelope.recipients()) known.insert(one.address());
  google::protobuf::RepeatedPtrField<command::Recipient> given;
  given.Swap(envelope.mutable_recipients());
  for (const command::Recipient& one : given) {
    const smtp::Path address = MailboxPath(one.address());
    const absl::StatusOr<Resolution> found =
        ExpandAlias(address, *policy, StoredLists(parts_.tables));
    if (absl::IsFailedPrecondition(found.status())) {
      return MakeStatus(absl::StatusCode::kInvalidArgument,
                        "{} is an invalid alias: {}; correct it, and import the message again",
                        one.address(), Message(found.status()));
    }
    HOLDFAST_RETURN_IF_ERROR(found.status());
    // An alias that lists itself is a mailbox, and its other targets may have the message already.
    if (!found->aliased || std::ranges::contains(found->targets, address)) {
      *envelope.add_recipients() = one;
      continue;
    }
    for (command::Recipient& target : RecipientsOf(one, *found, *policy)) {
      if (!known.insert(target.address()).second) continue;
      target.clear_forwarded_for();
      if (is_incoming &&
          found->outside_domains.contains(MailboxPath(target.address()).domain_key)) {
        target.set_forwarded_for(found->aliases.front());
        mail.destinations.push_back(target.destination());
      }
      *envelope.add_recipients() = std::move(target);
    }
  }
  if (envelope.ByteSizeLong() > kEnvelopeBytesMax) return EnvelopeTooLarge();
  if (mail.destinations.empty()) return absl::OkStatus();
  HOLDFAST_ASSIGN_OR_RETURN(const ForwardedSender sender,
                            parts_.forwarder.SenderFor(*policy, mail));
  envelope.set_srs_sender(sender.srs_sender);
  envelope.set_keeps_sender(sender.keeps_sender);
  if (enqueue->held() || sender.hold_reason.empty()) return absl::OkStatus();
  enqueue->set_held(true);
  enqueue->set_held_reason(sender.hold_reason);
  return absl::OkStatus();
}

absl::StatusOr<std::string> MailImport::Enqueue(const salvage::Mail& mail,
                                                const IdempotencyClaim& claim, const Reader& read,
                                                absl::Time deadline) const {
  HOLDFAST_RETURN_IF_ERROR(parts_.health.MayAccept());
  const auto disk = parts_.health.disk().TryReserve(mail.envelope().content_bytes());
  if (!disk) return absl::ResourceExhaustedError("insufficient storage for this message");
  const absl::Time now = parts_.clock.Now();
  const std::string id = parts_.next_queue_id();
  command::Command command;
  command::Enqueue& enqueue = *command.mutable_enqueue();
  enqueue = ImportedMessage(mail, parts_.policy.Current()->settings(), now);
  HOLDFAST_RETURN_IF_ERROR(ExpandAliases(&enqueue));
  if (enqueue.envelope().keeps_sender())
    HOLDFAST_RETURN_IF_ERROR(parts_.level.Needs(Feature::kKeptSenders));
  enqueue.set_queue_id(id);
  enqueue.set_body_count(1);
  AttachIdempotencyKey(claim, id, now, &command);
  const auto last = ProposeChunks(mail, claim.group, read, deadline, &enqueue);
  const absl::Status status =
      last.ok() ? Propose(claim.group, command, *last, deadline) : last.status();
  if (status.ok()) return id;
  if (enqueue.chunk_count() > 0) {
    // If this fails too, the group's leader frees the chunks later.
    Propose(claim.group, AbandonImport(id, now), nullptr, deadline).IgnoreError();
  }
  return status;
}

absl::StatusOr<raft::Body> MailImport::ProposeChunks(const salvage::Mail& mail, GroupId group,
                                                     const Reader& read, absl::Time deadline,
                                                     command::Enqueue* enqueue) const {
  raft::Body last;
  uint64_t bytes = 0;
  uint32_t crc32c = 0;
  for (admin::QueueImportRequest next; bytes <= mail.envelope().content_bytes() && read(&next);) {
    const std::string& piece = next.content();
    if (piece.empty() || piece.size() > kImportedPieceBytesMax) {
      return absl::InvalidArgumentError("a piece of content must have 1 byte to 1 MiB");
    }
    if (last != nullptr) {
      command::Command command;
      command.mutable_chunk()->set_queue_id(enqueue->queue_id());
      command.mutable_chunk()->set_ordinal(enqueue->chunk_count());
      command.mutable_chunk()->set_stamped_us(absl::ToUnixMicros(parts_.clock.Now()));
      enqueue->set_chunk_count(enqueue->chunk_count() + 1);
      HOLDFAST_RETURN_IF_ERROR(Propose(group, std::move(command), last, deadline));
    }
    bytes += piece.size();
    crc32c = Crc32c(piece, crc32c);
    last = parts_.compress_bodies ? CompressBody(piece) : nullptr;
    enqueue->add_uncompressed_bytes(last == nullptr ? 0 : static_cast<uint32_t>(piece.size()));
    if (last == nullptr) last = std::make_shared<const std::string>(piece);
  }
  if (bytes != mail.envelope().content_bytes() || crc32c != mail.content_crc32c()) {
    return absl::InvalidArgumentError(
        "the content does not match the size and checksum in the envelope file");
  }
  return last;
}

absl::Status MailImport::Propose(GroupId group, command::Command command, raft::Body body,
                                 absl::Time deadline) const {
  HOLDFAST_RETURN_IF_ERROR(parts_.health.MayStamp());
  command.set_policy_version(parts_.policy.Current()->version());
  std::vector<raft::Body> bodies;
  if (body != nullptr) bodies.push_back(std::move(body));
  return ProposeAndWait(parts_.groups, parts_.clock, group, std::move(command), std::move(bodies),
                        deadline)
      .status;
}

// A record for each message would displace the rest of the audit log.
absl::Status MailImport::Audit(const AdminCall& call, const std::string& reason) {
  const AuditNote note{call.Audited(), call.action, reason,
                       format("salvaged mail, through node {}", parts_.self.value()),
                       parts_.clock.Now()};
  MutexLock lock(mutex_);
  if (note.actor == audited_.actor && note.reason == audited_.reason &&
      note.begun < audited_.begun + kImportAuditInterval) {
    return absl::OkStatus();
  }
  HOLDFAST_RETURN_IF_ERROR(WriteAudit(parts_.groups, parts_.clock, note, call.deadline));
  audited_ = note;
  return absl::OkStatus();
}

}  // namespace holdfast::node
