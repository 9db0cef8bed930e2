#include "node/outbound/paths/expiry_guard.h"

#include <algorithm>

#include "node/outbound/delivery/attempt_finding.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kSecondNodeWaitMin = absl::Milliseconds(100);
constexpr absl::Duration kSecondNodeWaitMax = absl::Minutes(1);
constexpr absl::Duration kBackoffEndInterval = absl::Seconds(5);
constexpr absl::Duration kGreylistedWaitMin = absl::Seconds(10);
constexpr absl::Duration kGreylistedWaitMax = absl::Minutes(5);

// Many greylisting replies do not name their cause.
bool HasTemporaryReply(const AttemptReport& report) {
  return std::ranges::any_of(report.outcomes, [](const smtp::RecipientOutcome& one) {
    return one.outcome == smtp::OutcomeClass::kTemporary && one.answer.from_remote;
  });
}

}  // namespace

void ExpiryGuard::Note(const Attempt& attempt) {
  const AttemptReport& report = attempt.report;
  const NodeId node = attempt.path.HolderOf(attempt.path.used);
  if (attempt.tunnel_failed || node == NodeId{}) return;
  // A backoff can outlast the cached MX records, and its mail then has no known next hop.
  for (const std::string& name : {attempt.path.hop, "@" + attempt.path.destination}) {
    const auto found = hops_.find(name);
    const bool is_unanswered = FindUnanswered(report) != nullptr;
    if (found != hops_.end() && found->second.first != node &&
        !(is_unanswered && found->second.answered_since)) {
      found->second.answered_since |= !is_unanswered && !report.destination_failed;
      found->second.second_failed = report.destination_failed ? report.ended : absl::InfinitePast();
      found->second.second_deferred = HasTemporaryReply(report);
    } else if (!is_unanswered) {
      hops_.erase(name);
    } else if (!name.empty()) {
      Hop& hop = hops_[name];
      if (hop.answered_since) hop = {};
      hop.first = node;
      hop.failed = report.ended;
    }
  }
  while (hops_.size() > kHopsMax) {
    hops_.erase(
        std::ranges::min_element(hops_, {}, [](const auto& one) { return one.second.failed; }));
  }
}

std::optional<ExpiryDelay> ExpiryGuard::Judge(const Attempt& attempt,
                                              const std::vector<std::string>& open,
                                              command::SourceHistory* history) {
  const MailPath& path = attempt.path;
  const absl::Time now = attempt.report.ended;
  if (history->unanswered_us() != 0 && HasTemporaryReply(attempt.report)) {
    const absl::Duration delayed = now - absl::FromUnixMicros(history->unanswered_us());
    if (delayed >= kDelayMax) return std::nullopt;
    return ExpiryDelay{
        std::max(attempt.report.wait, std::clamp(delayed, kGreylistedWaitMin, kGreylistedWaitMax))};
  }
  if (FindUnanswered(attempt.report) == nullptr) return std::nullopt;
  NodeId first{history->unanswered_node()};
  NodeId node = path.HolderOf(path.used);
  Hop* hop = nullptr;
  if (attempt.report.hosts.empty()) {  // See ReportWithoutAttempt().
    const auto found = hops_.find(path.hop.empty() ? "@" + path.destination : path.hop);
    if (found == hops_.end()) return std::nullopt;
    hop = &found->second;
    if (now - hop->second_failed < kEvidenceLifetime && !hop->second_deferred) return std::nullopt;
    node = hop->first;
  } else if (first != NodeId{} && node != first && !attempt.tunnel_failed) {
    return std::nullopt;
  }
  if (first == NodeId{} && !attempt.tunnel_failed) first = node;
  if (history->unanswered_us() == 0) history->set_unanswered_us(absl::ToUnixMicros(now));
  const absl::Duration delayed = now - absl::FromUnixMicros(history->unanswered_us());
  if (delayed >= kDelayMax || AddressesElsewhere(path, open, first).empty()) return std::nullopt;
  history->set_unanswered_node(first.value());
  const bool ends_backoff = hop != nullptr && now - hop->second_failed >= kEvidenceLifetime &&
                            now - hop->backoff_ended >= kBackoffEndInterval;
  if (ends_backoff) hop->backoff_ended = now;
  const absl::Duration least = hop != nullptr ? kBackoffEndInterval : kSecondNodeWaitMin;
  return ExpiryDelay{std::clamp(delayed, least, kSecondNodeWaitMax), ends_backoff};
}

}  // namespace holdfast::node
