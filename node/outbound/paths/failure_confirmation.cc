#include "node/outbound/paths/failure_confirmation.h"

#include <algorithm>
#include <utility>
#include "node/outbound/outcomes/mail_path.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kDnsConfirmationTimeout = absl::Seconds(5);
constexpr absl::Duration kSessionConfirmationTimeout = absl::Seconds(15);
constexpr absl::Duration kConfirmationLifetime = absl::Seconds(20);
constexpr absl::Duration kConfirmationWaitMin = absl::Seconds(2);
constexpr absl::Duration kConfirmationWaitMax = absl::Minutes(10);

std::string ConfirmationKey(const AttemptTask& task, const PathResult& failure) {
  if (failure.phase == smtp::Phase::kRcpt)
    return ConnectFaultMonitor::NextHopName(task) + " " + SenderDomainOf(task.route_sender());
  return ConnectFaultMonitor::NextHopName(task) +
         (failure.phase == smtp::Phase::kRoute ? " DNS" : "");
}

bool RefutesFailure(const PathResult& probe, const PathResult& failure) {
  return failure.phase == smtp::Phase::kMail ? Overcomes(probe, failure)
                                             : probe.phase > failure.phase;
}

bool SharesFailure(const PathResult& probe, const PathResult& failure) {
  return probe.phase == failure.phase &&
         (probe.phase == smtp::Phase::kMail ? !Overcomes(probe, failure) : probe.permanent);
}

}  // namespace

void FailureConfirmation::Await(const AttemptTask& task, const AttemptReport& report,
                                std::function<void()> go) {
  // An open intent must not wait, because a crash would leave the mail in doubt.
  const bool may_wait = !report.intent_made && task.early_intent == nullptr;
  const auto is_denial = [](const smtp::RecipientOutcome& one) {
    return one.outcome == smtp::OutcomeClass::kPermanent && one.phase == smtp::Phase::kRoute;
  };
  if (std::ranges::any_of(report.outcomes, is_denial)) {
    go = [this, &task, may_wait, go = std::move(go)] {
      if (OfOtherNodes(task, {smtp::Phase::kRoute, /*permanent=*/true}, false)) return go();
      if (may_wait) return resolver_.Await(task.destination, go);
      resolver_.Await(task.destination, [] {});
      go();
    };
  }
  for (const smtp::RecipientOutcome& one : report.outcomes) {
    if (one.outcome != smtp::OutcomeClass::kPermanent || probes_.IsOff()) continue;
    const std::optional<PathResult> failure = PathFailureOf(one, task);
    Round* const round = failure ? Begin(task, *failure) : nullptr;
    if (round != nullptr && may_wait) return round->waiters.push_back(std::move(go));
  }
  go();
}

FailureConfirmation::Round* FailureConfirmation::Begin(const AttemptTask& task,
                                                       const PathResult& failure) {
  const absl::Duration now = env_.clock.SinceBoot();
  const std::string key = ConfirmationKey(task, failure);
  Round next{now, now, now, now};
  if (const auto found = rounds_.find(key); found != rounds_.end()) {
    Round& last = found->second;
    if (last.missing > 0) return &last;
    const bool is_confirmed =
        last.Any(SharesFailure, failure) && !last.Any(RefutesFailure, failure);
    if (now - last.answered < kConfirmationLifetime) return nullptr;
    if (!is_confirmed && now - last.answered < 2 * kConfirmationWaitMax) {
      next.first_asked = last.first_asked;
      if (!last.Any(RefutesFailure, failure) || last.Any(SharesFailure, failure))
        next.unrefuted_since = last.unrefuted_since;
      if (last.others.empty()) next.unanswered_since = last.unanswered_since;
    }
  }
  if (running_ >= kRoundsMax) return nullptr;
  if (rounds_.size() >= kNextHopsMax) {
    std::erase_if(rounds_, [](const auto& one) { return one.second.missing == 0; });
  }
  const bool connect = failure.phase > smtp::Phase::kRoute;
  std::vector<NodeId> nodes = env_.peers.peers();
  std::erase_if(nodes, [&](NodeId node) {
    const std::optional<HeardBeat> heartbeat = env_.peers.beats().Of(node);
    return !heartbeat || now - heartbeat->heard > Peers::kSilentAfter;
  });
  if (connect) nodes.push_back(env_.self);
  Round& round = rounds_[key] = std::move(next);
  round.missing = nodes.size();
  if (nodes.empty()) return nullptr;
  ++running_;
  for (const NodeId node : nodes) {
    probes_.Probe(
        node,
        {task.destination, task.route_sender(), task.policy, connect,
         failure.phase == smtp::Phase::kRcpt},
        connect ? kSessionConfirmationTimeout : kDnsConfirmationTimeout,
        [this, &round, node](const absl::StatusOr<PathResult>& answer) {
          env_.apply.Post([this, &round, node, answer] { OnAnswer(round, node, answer); });
        });
  }
  return &round;
}

void FailureConfirmation::OnAnswer(Round& round, NodeId node,
                                   const absl::StatusOr<PathResult>& answer) {
  if (node == env_.self) {
    if (answer.ok()) round.own = *answer;
  } else if (!absl::IsUnavailable(answer.status())) {
    // A node that is slow or busy could be asked, and counts as one with another failure.
    round.others.push_back(answer.value_or(PathResult{smtp::Phase::kRoute}));
  }
  if (--round.missing > 0) return;
  --running_;
  round.answered = env_.clock.SinceBoot();
  for (const auto& go : std::exchange(round.waiters, {})) go();
}

std::optional<Unconfirmed> FailureConfirmation::Of(const AttemptTask& task,
                                                   const PathResult& failure,
                                                   bool is_known_domain) const {
  const std::optional<Unconfirmed> doubt = OfOtherNodes(task, failure, is_known_domain);
  if (doubt || failure.phase != smtp::Phase::kRoute || !resolver_.Doubts(task.destination))
    return doubt;
  return Unconfirmed{ResolverCheck::kResultLifetime * (1 << std::min(task.attempts_before, 5U))};
}

std::optional<Unconfirmed> FailureConfirmation::OfOtherNodes(const AttemptTask& task,
                                                             const PathResult& failure,
                                                             bool is_known_domain) const {
  if (probes_.IsOff() || env_.peers.peers().empty()) return std::nullopt;
  const auto found = rounds_.find(ConfirmationKey(task, failure));
  if (found == rounds_.end() || found->second.missing > 0 ||
      env_.clock.SinceBoot() > found->second.answered + kConfirmationLifetime) {
    return Unconfirmed{kConfirmationWaitMin * (1 << std::min(task.attempts_before, 3U))};
  }
  const Round& round = found->second;
  const absl::Duration waited = round.answered - round.first_asked;
  const absl::Duration wait = std::clamp(waited, kConfirmationLifetime, kConfirmationWaitMax);
  // A signature or a conversion can make a message too large for a limit that all nodes see.
  // Likewise, a refusal that this node's own probe does not get is about the mail.
  const bool may_be_about_mail = failure.bytes > 0 || failure.phase == smtp::Phase::kRcpt;
  if (may_be_about_mail && round.own && Overcomes(*round.own, failure)) return std::nullopt;
  const bool is_shared = round.Any(SharesFailure, failure);
  if (!round.Any(RefutesFailure, failure)) {
    if (is_shared) return std::nullopt;
  } else if (!is_shared || is_known_domain) {
    return Unconfirmed{wait, /*is_refuted=*/true};
  }
  const bool is_overdue = round.others.empty()
                              ? round.answered - round.unanswered_since >= kUnansweredMax
                              : round.answered - round.unrefuted_since >= kInconclusiveMax;
  return is_overdue ? std::nullopt : std::optional(Unconfirmed{wait});
}

}  // namespace holdfast::node
