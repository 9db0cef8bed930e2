#include "node/backup_mx/outage/waiting_totals.h"

#include <algorithm>
#include <utility>

#include "proto/queue_rows.pb.h"
#include "queue/state/keys.h"
#include "queue/state/rows.h"

namespace holdfast::node {
namespace {

// The row has the oldest message only to within a slot of its histogram. `seen` is more exact, if
// it lies in that slot.
QueuedMail QueuedMailOf(const queue::rows::DestinationRow& row, absl::Time seen) {
  QueuedMail mail;
  mail.messages = row.ready_units() + row.intent_units() + row.held_units();
  mail.bytes = row.content_bytes();
  if (mail.messages > row.held_units()) mail.recipients = row.recipients() - row.held_units();
  if (row.ages_size() == 0) return mail;
  const absl::Time from = absl::UnixEpoch() + absl::Minutes(row.ages(0).start());
  const absl::Time to = from + absl::Minutes(int64_t{1} << row.ages(0).width_bits());
  mail.oldest = seen >= from && seen < to ? seen : from;
  return mail;
}

}  // namespace

void WaitingTotals::Touch(size_t group, const std::string& domain, absl::Time accepted) {
  absl::Time& oldest = groups_[group].touched.try_emplace(domain, accepted).first->second;
  oldest = std::min(oldest, accepted);
}

void WaitingTotals::OnEnded(size_t group, const queue::RecipientFinal& ended) {
  if (!ended.destination_empty) return Touch(group, ended.destination);
  groups_[group].touched.erase(ended.destination);
  Set(groups_[group], ended.destination, {});
}

void WaitingTotals::Rescan(size_t number) {
  Group& group = groups_[number];
  group.scan_again = group.scan_from.has_value() && !group.scan_from->empty();
  if (!group.scan_from) group.scan_from = "";
}

bool WaitingTotals::complete() const {
  return std::ranges::all_of(groups_, [](const Group& group) { return group.scanned; });
}

void WaitingTotals::Step(size_t number, const queue::TablesReader& reader,
                         const HostedDomains& hosted) {
  Group& group = groups_[number];
  if (group.scan_from) Scan(group, reader, hosted);
  auto next = group.touched.lower_bound(group.touched_from);
  for (size_t read = 0; read < kRowsPerStep && !group.touched.empty(); ++read) {
    if (next == group.touched.end()) next = group.touched.begin();
    const auto one = group.touched.extract(next++);
    const absl::StatusOr<queue::rows::DestinationRow> row =
        queue::ReadDestination(reader, one.key());
    if (!row.ok()) continue;  // The reader keeps the error.
    const auto known = group.domains.find(one.key());
    // Before the first scan, an older message may be there that no event has shown.
    absl::Time seen = group.scanned ? one.mapped() : kNotYet;
    if (known != group.domains.end()) seen = std::min(seen, known->second.oldest);
    Set(group, one.key(), QueuedMailOf(*row, seen));
  }
  group.touched_from = next == group.touched.end() ? "" : next->first;
}

void WaitingTotals::Scan(Group& group, const queue::TablesReader& reader,
                         const HostedDomains& hosted) {
  const queue::KeyRange all =
      queue::PrefixRange(queue::FamilyPrefix(queue::KeyFamily::kDestination));
  const std::string from = *group.scan_from;
  std::string last = from;
  std::map<std::string, QueuedMail> found;
  const auto visit = [&](std::string_view key, std::string_view value) {
    std::optional<std::string> domain = queue::DecodeDestinationKey(key);
    if (!domain) return true;
    last = *std::move(domain);
    queue::rows::DestinationRow row;
    if (hosted.Find(last) == nullptr && hosted.FindParent(last) == nullptr) return true;
    if (!queue::DecodeRow(value, &row).ok()) return true;
    const auto known = group.domains.find(last);
    const auto touched = group.touched.find(last);
    absl::Time seen = known == group.domains.end() ? kNotYet : known->second.oldest;
    if (seen == kNotYet && group.scanned && touched != group.touched.end()) seen = touched->second;
    found[last] = QueuedMailOf(row, seen);
    return true;
  };
  const queue::ScanEnd end = reader.Scan(
      from.empty() ? all.from : queue::DestinationKey(from) + '\0', all.to, kRowsPerStep, visit);
  // Domains in this range without a row have no mail any more, or are no longer hosted.
  for (auto one = group.domains.upper_bound(from);
       one != group.domains.end() && (end.complete || one->first <= last); ++one) {
    found.try_emplace(one->first);
  }
  for (const auto& [domain, mail] : found) Set(group, domain, mail);
  group.scan_from = last;
  if (!end.complete) return;
  group.scanned = true;
  group.scan_from.reset();
  if (std::exchange(group.scan_again, false)) group.scan_from = "";
}

void WaitingTotals::Set(Group& group, const std::string& domain, const QueuedMail& mail) {
  if (mail.messages > 0) {
    group.domains[domain] = mail;
  } else if (group.domains.erase(domain) == 0) {
    return;
  }
  QueuedMail total;
  for (const Group& one : groups_) {
    if (const auto found = one.domains.find(domain); found != one.domains.end()) {
      total += found->second;
    }
  }
  changed_(domain, total);
}

}  // namespace holdfast::node
