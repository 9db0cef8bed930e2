#include "tests/sim/situations/targets.h"

#include <algorithm>

#include "base/text.h"
#include "tests/sim/situations/bound.h"

namespace holdfast::raft_test {
namespace {

constexpr double kBoundFactor = 2;
constexpr double kSlackSeconds = 10;
constexpr double kRecoverySeconds = 120;
constexpr double kShortLimitSecondsMax = 180;
// Transactional mail whose bound is higher is a backlog, and has the target of one.
constexpr double kPromptBoundMax = 3;
// For each node. At a lower rate, no early retry is accepted.
constexpr double kNoticeableRate = 0.1;
constexpr double kRepliesPerMinuteMax = 1.5;

// Such a limit cannot be told from greylisting, so its mail is retried on its schedule.
bool ResemblesGreylisting(const Situation& situation, const ReceiverLimit& limit) {
  const bool by_address = limit.scope == ReceiverLimit::Scope::kAddress;
  return limit.kind == ReceiverLimit::Kind::kGreylisting ||
         (limit.reply == ReceiverLimit::kUnknownDeferral &&
          limit.rate < kNoticeableRate * (by_address ? 1 : situation.nodes));
}

FlowTarget TargetOf(const Situation& situation, const Flow& flow, const std::vector<double>& best) {
  FlowTarget target{TimeOfFlow(flow, best)};
  const double usual = kBoundFactor * target.bound + kSlackSeconds;
  target.allowed = usual;
  for (const ReceiverLimit& limit : situation.limits) {
    // A sender within the target may meet a limit that begins after the best one has finished.
    if (!limit.Covers(flow) || limit.from > best.back() + usual - target.bound) continue;
    if (limit.until <= flow.start) {
      // Other mail may have found a closure, and its end is not known at once.
      if (limit.rate > 0 || limit.until + kRecoverySeconds <= flow.start) continue;
      target.is_limited = true;
      target.allowed = std::max(target.allowed, limit.until + kRecoverySeconds - flow.start);
      continue;
    }
    target.is_limited = true;
    if (limit.kind == ReceiverLimit::Kind::kRate && ResemblesGreylisting(situation, limit)) {
      target.allowed =
          std::max(target.allowed, usual + kBoundFactor * Situation::kFirstRetrySeconds);
    } else if (limit.until - limit.from <= kShortLimitSecondsMax &&
               best.back() < limit.from + kSlackSeconds && limit.from > flow.start) {
      target.allowed = std::max(
          target.allowed, limit.until - flow.start + usual - kSlackSeconds + kRecoverySeconds);
    } else if (limit.until - limit.from <= kShortLimitSecondsMax && limit.until <= best.back()) {
      // The part of the bound after the limit's end may double too.
      const double after = std::min(best.back() - limit.until, target.bound);
      target.allowed = std::max(target.bound + (kBoundFactor - 1) * after + kRecoverySeconds,
                                situation.limits.size() > 1 ? target.allowed : 0);
    }
  }
  if (!target.is_limited && !flow.is_bulk && target.bound <= kPromptBoundMax) {
    target.allowed = kSlackSeconds;
  }
  return target;
}

// Attempts that were under way at an address's first refusal could not have avoided theirs.
double CountedReplies(const ReceiverSpeed& speed, const std::vector<double>& refusals) {
  const double known = refusals.front() + speed.connect_seconds() + speed.message_seconds();
  return static_cast<double>(refusals.end() - std::ranges::upper_bound(refusals, known));
}

// `minutes`: the sum over the source addresses.
double AllowedReplies(const Situation& situation, const ReceiverLimit& limit, double minutes) {
  double messages = 0;
  for (const Flow& flow : situation.flows) {
    if (limit.Covers(flow)) messages += static_cast<double>(flow.messages);
  }
  return std::max(situation.replies_per_100_max * messages / 100, kRepliesPerMinuteMax * minutes);
}

}  // namespace

std::vector<FlowTarget> TargetsOf(const Situation& situation) {
  const Arrivals best = BestArrivals(situation);
  std::vector<FlowTarget> targets;
  targets.reserve(best.size());
  for (const Flow& flow : situation.flows) {
    targets.push_back(TargetOf(situation, flow, best[targets.size()]));
  }
  return targets;
}

double SecondsToRun(const Situation& situation, const std::vector<FlowTarget>& targets) {
  constexpr double kOverrunSeconds = 600;
  double seconds = 0;
  for (size_t number = 0; number < targets.size(); ++number) {
    const Flow& flow = situation.flows[number];
    seconds = std::max(seconds, flow.SubmittedAt(flow.messages) + targets[number].allowed);
  }
  return seconds + kOverrunSeconds;
}

SituationVerdict Compare(const Situation& situation, const std::vector<FlowTarget>& targets,
                         const SituationRun& run) {
  SituationVerdict verdict;
  for (size_t number = 0; number < targets.size(); ++number) {
    const Flow& flow = situation.flows[number];
    const FlowTarget& target = targets[number];
    std::vector<double> arrivals = run.arrivals[number];
    const bool is_cut_short = !std::isfinite(TimeOfFlow(flow, arrivals));
    for (double& arrival : arrivals) arrival = std::min(arrival, run.seconds);
    const double seconds = TimeOfFlow(flow, is_cut_short ? arrivals : run.arrivals[number]);
    verdict.time_ratio = std::max(verdict.time_ratio, seconds / target.allowed);
    verdict.text += format(
        "  {:6} {} {} messages of sender {} to domain {}: {}{:.1f} s; bound {:.1f}, target "
        "{:.0f}\n",
        seconds > target.allowed ? "MISSED" : "ok", flow.messages,
        format("{}{}", target.is_limited ? "limited " : "",
               flow.is_bulk ? "bulk" : "transactional"),
        flow.sender, flow.domain, is_cut_short ? "over " : "", seconds, target.bound,
        target.allowed);
  }
  for (size_t number = 0; number < run.refusals.size(); ++number) {
    const ReceiverLimit& limit = situation.limits[number];
    if (run.refusals[number].empty() || ResemblesGreylisting(situation, limit)) continue;
    double replies = 0;
    double minutes = 0;
    for (const auto& [node, refusals] : run.refusals[number]) {
      replies += CountedReplies(situation.receivers[limit.receiver], refusals);
      minutes += std::floor((refusals.back() - refusals.front()) / 60) + 1;
    }
    const double allowed = AllowedReplies(situation, limit, minutes);
    verdict.reply_ratio = std::max(verdict.reply_ratio, replies / allowed);
    verdict.text += format("  {:6} {} throttling replies of limit {}; target {:.0f}\n",
                           replies > allowed ? "MISSED" : "ok", replies, number + 1, allowed);
  }
  return verdict;
}

}  // namespace holdfast::raft_test
