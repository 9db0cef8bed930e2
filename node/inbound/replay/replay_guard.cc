#include "node/inbound/replay/replay_guard.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/log.h"
#include "node/replication/peers/peer_links.h"
#include "proto/command.pb.h"
#include "queue/state/queue_state.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kLinksInterval = absl::Milliseconds(250);
constexpr absl::Duration kRecentReport = absl::Milliseconds(1250);

// The state machine has not spoken; it will be asked again, which does no harm if it has after all.
bool ConfirmAgain(const raft::ProposeResult& result) {
  return result.index == raft::LogIndex{} && !result.status.ok() &&
         result.status.code() != absl::StatusCode::kInvalidArgument;
}

}  // namespace

ReplayGuard::ReplayGuard(Parts parts, const ReplayGuardOptions& options)
    : parts_(std::move(parts)),
      options_(options),
      lost_groups_({parts_.groups, parts_.apply, parts_.find}),
      answers_(AnswerParts()),
      watch_(options.silence_max),
      recent_(options.linger, options.recent_max),
      confirms_(options.confirm_interval, queue::kConfirmedPerCommandMax,
                options.confirms_waiting_max),
      questions_(QuestionParts(), options.questions) {}

ReplayGuard::~ReplayGuard() { Stop(); }

ReplayAnswerParts ReplayGuard::AnswerParts() {
  return {[this](const std::string& sha256) {
            MutexLock lock(mutex_);
            return recent_.About(sha256);
          },
          [this](GroupId group, raft::ReadCallback done, raft::PointCallback confirmed) {
            // Rows are read after it: not on the raft context, which answers reads.
            parts_.groups.Read(
                group,
                [&apply = parts_.apply, done = std::move(done)](const auto& point) {
                  apply.Post([done, point] { done(point); });
                },
                std::move(confirmed));
          },
          parts_.find,
          [this](const peer_call::LostGroup& asked,
                 std::shared_ptr<const peer_call::DidYouSee> question, LostGroups::Answer done) {
            lost_groups_.Ask(asked, std::move(question), std::move(done));
          }};
}

ReplayQuestions::Parts ReplayGuard::QuestionParts() {
  return {parts_.groups,
          [this] {
            const absl::Duration now = parts_.clock.SinceBoot();
            MutexLock lock(mutex_);
            std::vector<NodeId> heard = watch_.Heard(now);
            for (const auto& [node, via] : via_) {
              std::erase(heard, node);
              if (via != NodeId{}) heard.push_back(node);
            }
            return heard;
          },
          [this](NodeId node, peer_call::DidYouSee asked, absl::Duration timeout, auto done) {
            AskNode(node, std::move(asked), timeout, std::move(done));
          },
          parts_.find,
          parts_.apply,
          parts_.clock,
          [this](NodeId node) {
            MutexLock lock(mutex_);
            return via_.contains(node);
          }};
}

void ReplayGuard::AskNode(NodeId node, peer_call::DidYouSee asked, absl::Duration timeout,
                          std::function<void(absl::StatusOr<peer_call::DidYouSee>)> done) {
  if (node == options_.questions.self) {
    return Answer(std::move(asked),
                  [done](peer_call::DidYouSee answer) { done(std::move(answer)); });
  }
  NodeId first_hop = node;
  {
    MutexLock lock(mutex_);
    const auto via = via_.find(node);
    if (via != via_.end() && via->second != NodeId{}) first_hop = via->second;
  }
  peer_call::Request request;
  if (first_hop == node) {
    *request.mutable_did_you_see() = std::move(asked);
  } else {
    peer_call::Forward& forward = *request.mutable_forward();
    forward.set_to_node_id(node.value());
    forward.set_timeout_ms(static_cast<uint32_t>(absl::ToInt64Milliseconds(timeout)));
    *forward.mutable_did_you_see() = std::move(asked);
  }
  parts_.peers.Call(
      first_hop, std::move(request), timeout,
      [done = std::move(done)](absl::StatusOr<peer_call::Answer> answer) {
        if (!answer.ok()) return done(answer.status());
        done(std::move(answer->has_forward() ? *answer->mutable_forward()->mutable_did_you_see()
                                             : *answer->mutable_did_you_see()));
      });
}

void ReplayGuard::Forward(peer_call::Forward asked, PeerAnswer reply) {
  const absl::Duration timeout =
      std::min(absl::Milliseconds(asked.timeout_ms()), options_.questions.timeout);
  peer_call::Request request;
  *request.mutable_did_you_see() = std::move(*asked.mutable_did_you_see());
  parts_.peers.Call(NodeId{asked.to_node_id()}, std::move(request), timeout,
                    [reply = std::move(reply)](absl::StatusOr<peer_call::Answer> answer) {
                      if (!answer.ok()) return reply(answer.status());
                      peer_call::Answer forwarded;
                      *forwarded.mutable_forward()->mutable_did_you_see() =
                          std::move(*answer->mutable_did_you_see());
                      reply(std::move(forwarded));
                    });
}

void ReplayGuard::FollowLinks(const std::vector<NodeId>& peers, absl::Duration now) {
  if (!options_.forwards || now < next_links_) return;
  next_links_ = now + kLinksInterval;
  const std::map<NodeId, HeardBeat> beats = parts_.peers.beats().All();
  // Without a recent report it is unknown whether a node behind a broken link still runs. It may
  // have a submission under way, so it is asked until a report says otherwise.
  const bool has_report = std::ranges::any_of(
      beats, [now](const auto& one) { return now - one.second.heard < kRecentReport; });
  if (!has_report) return;
  std::map<NodeId, NodeId> via;
  for (const auto& [node, link] :
       FindBrokenLinks(options_.questions.self, peers, beats, started_, now)) {
    via[node] = link.via;
  }
  // A node that cannot replicate is treated like one that is down. It accepts nothing new, and the
  // new leaders of its groups decide what it had proposed.
  for (const NodeId peer : peers) {
    const auto heard = beats.find(peer);
    if (heard == beats.end() || !heard->second.beat.groups().empty()) continue;
    if (heard->second.beat.fitness().cannot_replicate()) via[peer] = NodeId{};
  }
  MutexLock lock(mutex_);
  via_ = std::move(via);
}

void ReplayGuard::Answer(peer_call::DidYouSee asked,
                         std::function<void(peer_call::DidYouSee)> done) {
  const absl::Duration now = parts_.clock.SinceBoot();
  HurryReplays hurry = AnswerReplays(answers_, std::move(asked), std::move(done));
  MutexLock lock(mutex_);
  answering_.push_back({now, std::move(hurry)});
}

void ReplayGuard::HurryAnswers(absl::Duration now) {
  std::deque<Answering> late;
  {
    MutexLock lock(mutex_);
    while (!answering_.empty() && now - answering_.front().since >= options_.apply_max) {
      late.push_back(std::move(answering_.front()));
      answering_.pop_front();
    }
  }
  std::erase_if(late, [&](const Answering& one) {
    return one.hurry(now - one.since < options_.answer_max ? ReplayHurry::kConfirmed
                                                           : ReplayHurry::kNow);
  });
  if (late.empty()) return;
  MutexLock lock(mutex_);
  answering_.insert(answering_.begin(), std::make_move_iterator(late.begin()),
                    std::make_move_iterator(late.end()));
}

void ReplayGuard::SetRestarted() {
  const absl::Duration now = parts_.clock.SinceBoot();
  MutexLock lock(mutex_);
  watch_.OnRestart(now);
}

absl::Duration ReplayGuard::window() const {
  return parts_.policy.Current()->settings().replays.remember_for;
}

bool ReplayGuard::MustAsk() const {
  const absl::Duration longest = window();
  const absl::Duration now = parts_.clock.SinceBoot();
  MutexLock lock(mutex_);
  // A node behind a broken link cannot say when one of its clients has missed a reply.
  return watch_.MustAsk(now, longest) || (!via_.empty() && longest > absl::ZeroDuration());
}

void ReplayGuard::Ask(const std::string& sha256, ReplayQuestions::SeenCallback done) {
  questions_.Ask(sha256, std::move(done));
}

void ReplayGuard::Proposing(const SeenMessage& message, const std::string& sha256) {
  // Half of commit_timeout. The other half is longer than silence_max, so before the client gets
  // 451 the peers have heard the warning or have missed this node's heartbeats.
  const absl::Duration slow_at = parts_.clock.SinceBoot() + options_.questions.timeout;
  MutexLock lock(mutex_);
  recent_.Propose(message, sha256);
  open_.Add(message, slow_at);
}

void ReplayGuard::Decided(const std::string& queue_id, const absl::Status& status) {
  if (!absl::IsDeadlineExceeded(status)) {
    MutexLock lock(mutex_);
    open_.Remove(queue_id);
    return status.ok() ? recent_.Answer(queue_id) : recent_.Refuse(queue_id);
  }
  const absl::Duration give_up = parts_.clock.SinceBoot() + window();
  {
    MutexLock lock(mutex_);
    open_.TimedOut(queue_id, give_up);
  }
  Unsettled();
}

void ReplayGuard::ProposeAbandon(const SeenMessage& message) {
  // An abandoned id is remembered by its time stamp.
  if (!parts_.health.MayStamp().ok()) return OnAbandonAnswer(message.queue_id, false);
  command::Command command;
  command::Abandon& abandon = *command.mutable_abandon();
  abandon.set_queue_id(message.queue_id);
  abandon.set_reason("the submission was not committed in time");
  abandon.set_stamped_us(absl::ToUnixMicros(parts_.clock.Now()));
  parts_.groups.Propose(message.group, std::move(command), {},
                        [this, queue_id = message.queue_id](const raft::ProposeResult& result) {
                          OnAbandonAnswer(queue_id, result.index != raft::LogIndex{});
                        });
}

void ReplayGuard::OnAbandonAnswer(const std::string& queue_id, bool applied) {
  const absl::Duration now = parts_.clock.SinceBoot();
  MutexLock lock(mutex_);
  if (!applied) return open_.AbandonAgain(queue_id);
  open_.Remove(queue_id);
  recent_.LoseSight(queue_id, now);
}

void ReplayGuard::Repeated(const SeenMessage& message, const std::string& sha256) {
  MutexLock lock(mutex_);
  recent_.Accept(message, sha256);
}

void ReplayGuard::Confirmed(const std::string& queue_id) {
  MutexLock lock(mutex_);
  std::optional<RecentSubmissions::Confirmation> confirmation = recent_.Confirm(queue_id);
  if (!confirmation) return;
  confirms_.Add(confirmation->group, {queue_id, std::move(confirmation->sha256)});
}

void ReplayGuard::Unconfirmed(const std::string& queue_id) {
  {
    const absl::Duration now = parts_.clock.SinceBoot();
    MutexLock lock(mutex_);
    if (!recent_.Leave(queue_id, now)) return;
  }
  Unsettled();
}

void ReplayGuard::Unsettled() {
  bool is_news = false;
  {
    const absl::Duration longest = window();
    const absl::Duration now = parts_.clock.SinceBoot();
    MutexLock lock(mutex_);
    // While peers ask anyway, the next beat is early enough. A few seconds of theirs are left.
    const std::optional<absl::Duration> before = watch_.UnsettledAgo(now);
    is_news = !before || *before > longest - 2 * options_.silence_max;
    watch_.OnUnsettled(now);
  }
  if (is_news) parts_.peers.BeatSoon();
}

void ReplayGuard::AddToBeat(peer_call::Beat& beat) const {
  const absl::Duration now = parts_.clock.SinceBoot();
  MutexLock lock(mutex_);
  const std::optional<absl::Duration> ago = watch_.UnsettledAgo(now);
  if (ago) beat.set_unsettled_ago_us(std::max<int64_t>(absl::ToInt64Microseconds(*ago), 1));
}

void ReplayGuard::OnBeat(NodeId peer, const peer_call::Beat& beat) {
  std::optional<absl::Duration> ago;
  if (beat.unsettled_ago_us() != 0) {
    ago = absl::Microseconds(std::min<uint64_t>(beat.unsettled_ago_us(), INT64_MAX));
  }
  const absl::Duration now = parts_.clock.SinceBoot();
  MutexLock lock(mutex_);
  watch_.OnBeat(peer, beat.started_us(), ago, now);
}

void ReplayGuard::OnUnreachable(NodeId peer) {
  {
    const absl::Duration now = parts_.clock.SinceBoot();
    MutexLock lock(mutex_);
    if (!watch_.OnUnreachable(peer, now)) return;
  }
  // What waits for that node need not.
  questions_.Tick();
}

void ReplayGuard::Tick() {
  const std::vector<NodeId> peers = parts_.peers.peers();
  const absl::Duration now = parts_.clock.SinceBoot();
  FollowLinks(peers, now);
  std::vector<ConfirmBatch::Command> commands;
  OpenOutcomes::Due due;
  {
    MutexLock lock(mutex_);
    watch_.KeepOnly({peers.begin(), peers.end()}, now);
    due = open_.Take(now);
    for (const std::string& queue_id : due.given_up) recent_.LoseSight(queue_id, now);
    recent_.ForgetOld(now);
    commands = confirms_.Take(now);
  }
  if (due.slow) Unsettled();
  for (const SeenMessage& message : due.abandon) ProposeAbandon(message);
  HurryAnswers(now);
  ProposeConfirms(std::move(commands));
  questions_.Tick();
}

bool ReplayGuard::FlushConfirms() {
  std::vector<ConfirmBatch::Command> commands;
  bool done = false;
  {
    MutexLock lock(mutex_);
    commands = confirms_.Take(parts_.clock.SinceBoot(), true);
    done = confirms_.empty();
  }
  ProposeConfirms(std::move(commands));
  return done;
}

void ReplayGuard::ProposeConfirms(std::vector<ConfirmBatch::Command> commands) {
  for (ConfirmBatch::Command& one : commands) {
    command::Command command;
    command::Confirm& confirm = *command.mutable_confirm();
    for (const ToConfirm& item : one.items) {
      command::Confirmed& message = *confirm.add_messages();
      message.set_queue_id(item.queue_id);
      message.set_sha256(item.sha256);
    }
    // Without a stamp nothing is forgotten by time.
    if (parts_.health.MayStamp().ok())
      confirm.set_stamped_us(absl::ToUnixMicros(parts_.clock.Now()));
    command.set_policy_version(parts_.policy.Current()->version());
    const GroupId group = one.group;
    auto shared = std::make_shared<ConfirmBatch::Command>(std::move(one));
    parts_.groups.Propose(group, std::move(command), {}, [this, shared](const auto& result) {
      if (result.index == raft::LogIndex{} && absl::IsInvalidArgument(result.status)) {
        Log(LogLevel::kError, "confirm_failed", {{"reason", Message(result.status)}});
      }
      OnConfirmAnswer(std::move(*shared), result);
    });
  }
}

void ReplayGuard::OnConfirmAnswer(ConfirmBatch::Command command,
                                  const raft::ProposeResult& result) {
  const bool again = ConfirmAgain(result);
  const absl::Duration now = parts_.clock.SinceBoot();
  MutexLock lock(mutex_);
  if (!again) {
    for (const ToConfirm& item : command.items) recent_.EndConfirm(item.queue_id, now);
  }
  confirms_.OnAnswer(std::move(command), again);
}

void ReplayGuard::Stop() { questions_.Stop(); }

}  // namespace holdfast::node
