#include "node/outbound/outcomes/refusal_series.h"

#include <algorithm>
#include <set>

namespace holdfast::node {
namespace {

// Finds when there were `wanted` different values.
struct DistinctCount {
  void Add(std::string_view value, absl::Time at) {
    if (!is_met() && values.insert(value).second && is_met()) met_at = at;
  }
  bool is_met() const { return values.size() >= wanted; }

  size_t wanted = RefusalSeries::kSubjectsToFail;
  std::set<std::string_view> values = {};
  absl::Time met_at = absl::InfiniteFuture();
};

}  // namespace

void RefusalSeries::Add(PathRefusal refusal) {
  if (refusals.size() >= kRefusalsMax) {
    const auto middle = refusals.begin() + kRefusalsMax / 2;
    const auto plain = std::ranges::find(middle, refusals.end(), false, &PathRefusal::was_compared);
    refusals.erase(plain == refusals.end() ? middle : plain);
  }
  refusals.push_back(std::move(refusal));
}

SeriesSummary RefusalSeries::Summarize(const LastDelivery& delivery, absl::Duration settle,
                                       absl::Time now) const {
  // A delivery that was under way when a quota ran out refutes nothing, once no other follows it.
  const absl::Time refuted = now < delivery.ended + settle ? delivery.ended : delivery.started;
  SeriesSummary sum;
  DistinctCount subjects, inconclusive, messages, permanent, moved;
  DistinctCount mailboxes{kLongMailboxes};
  size_t unknown = 0, conclusive = 0;
  absl::Time first_moved = absl::InfiniteFuture();
  for (const PathRefusal& one : refusals) {
    if (one.ended < refuted) continue;
    if (sum.refusals++ == 0) {
      sum.only_sender = one.sender;
      sum.only_sender_domain = one.mail.sender;
    }
    if (sum.only_sender_domain != one.mail.sender) sum.only_sender_domain.clear();
    if (sum.only_sender != one.sender) sum.only_sender.clear();
    sum.first = std::min(sum.first, one.ended);
    sum.last = std::max(sum.last, one.started);
    sum.accepted_elsewhere = std::max(sum.accepted_elsewhere, one.accepted_elsewhere);
    sum.refused_elsewhere = std::max(sum.refused_elsewhere, one.refused_elsewhere);
    unknown += one.is_unknown_recipient;
    conclusive += one.is_conclusive;
    const bool has_moved = one.accepted_elsewhere != absl::InfinitePast();
    if (has_moved) first_moved = std::min(first_moved, one.accepted_elsewhere);
    if (one.subject.empty()) continue;
    subjects.Add(one.subject, one.ended);
    mailboxes.Add(one.mail.mailbox, one.ended);
    if (!one.is_conclusive) inconclusive.Add(one.subject, one.ended);
    if (!one.is_conclusive) messages.Add(one.queue_id, one.ended);
    if (one.is_permanent) permanent.Add(one.subject, one.ended);
    if (has_moved && one.accepted_elsewhere < one.ended + settle) moved.Add(one.subject, one.ended);
  }
  sum.is_long = mailboxes.is_met() && subjects.is_met();
  sum.is_suspect = sum.is_long || (inconclusive.is_met() && messages.is_met());
  const absl::Time met_at = std::min(std::max(inconclusive.met_at, messages.met_at),
                                     std::max(mailboxes.met_at, subjects.met_at));
  sum.has_failed = now >= met_at + settle || (sum.is_long && conclusive == 0);
  sum.is_permanent = permanent.is_met();
  sum.is_of_unknown_recipients = 2 * unknown > sum.refusals;
  sum.blames_source = sum.works_elsewhere() && (moved.is_met() || sum.last > first_moved);
  return sum;
}

}  // namespace holdfast::node
