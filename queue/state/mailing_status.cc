#include "queue/state/mailing_status.h"

#include <algorithm>
#include <map>
#include <utility>

#include "queue/state/mailing_entry.h"
#include "queue/state/mailing_keys.h"
#include "queue/state/rows.h"

namespace holdfast::queue {
namespace {

void AddMailingCounts(const rows::MailingCounts& part, rows::MailingCounts* sum) {
  sum->set_accepted(sum->accepted() + part.accepted());
  sum->set_waiting(sum->waiting() + part.waiting());
  sum->set_delivered(sum->delivered() + part.delivered());
  sum->set_bounced(sum->bounced() + part.bounced());
  sum->set_expired(sum->expired() + part.expired());
  sum->set_suppressed(sum->suppressed() + part.suppressed());
  sum->set_cancelled(sum->cancelled() + part.cancelled());
}

class MailingSum {
 public:
  void Add(const rows::MailingStatsRow& part) {
    AddMailingCounts(part.counts(), sum_.mutable_counts());
    sum_.set_unexpanded(sum_.unexpanded() + part.unexpanded());
    sum_.set_batches(sum_.batches() + part.batches());
    sum_.set_invalid_rows(sum_.invalid_rows() + part.invalid_rows());
    sum_.set_duplicate_rows(sum_.duplicate_rows() + part.duplicate_rows());
    sum_.set_in_doubt(sum_.in_doubt() + part.in_doubt());
    sum_.set_unknown_users(sum_.unknown_users() + part.unknown_users());
    sum_.set_late_bounces(sum_.late_bounces() + part.late_bounces());
    sum_.set_late_unknown_users(sum_.late_unknown_users() + part.late_unknown_users());
    sum_.set_complaints(sum_.complaints() + part.complaints());
    sum_.set_unsubscribes(sum_.unsubscribes() + part.unsubscribes());
    sum_.set_opens(sum_.opens() + part.opens());
    sum_.set_clicks(sum_.clicks() + part.clicks());
    sum_.set_active_us(std::max(sum_.active_us(), part.active_us()));
    for (const rows::ReceiverCounts& receiver : part.receivers()) AddReceiver(receiver);
    for (const rows::ReasonCount& reason : part.reasons()) {
      const auto [found, is_new] =
          reasons_.try_emplace(std::pair(reason.reason(), reason.enhanced()), reason);
      if (!is_new) found->second.set_recipients(found->second.recipients() + reason.recipients());
    }
    WidenProgress(part.progress_bits(), &sum_);
    for (const rows::ProgressPoint& point : part.progress()) {
      AddProgress(point.start_seconds(), point.delivered(), point.undelivered(), &sum_);
    }
  }

  rows::MailingStatsRow Take() {
    for (auto& [domain, receiver] : receivers_) *sum_.add_receivers() = std::move(receiver);
    for (auto& [key, reason] : reasons_) *sum_.add_reasons() = std::move(reason);
    std::stable_sort(sum_.mutable_receivers()->pointer_begin(),
                     sum_.mutable_receivers()->pointer_end(),
                     [](const rows::ReceiverCounts* a, const rows::ReceiverCounts* b) {
                       return a->counts().accepted() > b->counts().accepted();
                     });
    std::stable_sort(sum_.mutable_reasons()->pointer_begin(), sum_.mutable_reasons()->pointer_end(),
                     [](const rows::ReasonCount* a, const rows::ReasonCount* b) {
                       return a->recipients() > b->recipients();
                     });
    return std::move(sum_);
  }

 private:
  void AddReceiver(const rows::ReceiverCounts& part) {
    rows::ReceiverCounts& sum = receivers_[part.domain()];
    sum.set_domain(part.domain());
    AddMailingCounts(part.counts(), sum.mutable_counts());
    sum.set_deferrals(sum.deferrals() + part.deferrals());
    if (part.last_deferral_us() <= sum.last_deferral_us()) return;
    sum.set_last_deferral(part.last_deferral());
    sum.set_last_deferral_us(part.last_deferral_us());
  }

  rows::MailingStatsRow sum_;
  std::map<std::string, rows::ReceiverCounts> receivers_;
  std::map<std::pair<std::string, std::string>, rows::ReasonCount> reasons_;
};

// `versions` has the version of the state in each group that has the mailing.
std::vector<GroupId> LateMailingGroups(const QueueId& mailing, const command::MailingState& state,
                                       const std::map<GroupId, uint64_t>& versions,
                                       uint32_t queue_groups) {
  std::vector<GroupId> late;
  for (uint32_t batch = 0; batch < queue_groups; ++batch) {
    const GroupId group = BatchGroup(mailing, batch, queue_groups);
    // Any group may get the next message of a campaign.
    const bool is_expected = IsCampaign(mailing) ? state.version() > 0 : batch < state.batches();
    const auto found = versions.find(group);
    if (found == versions.end() ? is_expected : found->second < state.version()) {
      late.push_back(group);
    }
  }
  std::sort(late.begin(), late.end());
  return late;
}

}  // namespace

absl::StatusOr<MailingStatus> ReadMailingStatus(GroupReaders groups, const QueueId& mailing) {
  MailingStatus status;
  MailingSum sum;
  std::map<GroupId, uint64_t> versions;
  const auto count = static_cast<uint32_t>(groups.size());
  for (uint32_t batch = 0; batch < count; ++batch) {
    const GroupId group = BatchGroup(mailing, batch, count);
    const TablesReader& reader = *groups[group.value() - 1];
    // The state comes first: a group that has left the draft phase has counted all its batches.
    const absl::StatusOr<command::MailingState> state = ReadMailingState(reader, mailing);
    if (absl::IsNotFound(state.status())) continue;
    HOLDFAST_RETURN_IF_ERROR(state.status());
    const absl::StatusOr<rows::MailingStatsRow> stats = ReadMailingStats(reader, mailing);
    if (absl::IsNotFound(stats.status())) continue;  // Purged between the two reads.
    HOLDFAST_RETURN_IF_ERROR(stats.status());
    if (versions.empty()) {
      HOLDFAST_ASSIGN_OR_RETURN(rows::MailingRow row, ReadMailing(reader, mailing));
      status.definition = std::move(*row.mutable_definition());
    }
    if (versions.empty() || state->version() > status.state.version()) status.state = *state;
    versions[group] = state->version();
    sum.Add(*stats);
  }
  if (versions.empty()) return absl::NotFoundError("no such mailing");
  status.stats = sum.Take();
  status.late_groups = LateMailingGroups(mailing, status.state, versions, count);
  return status;
}

absl::StatusOr<FailurePage> ListFailures(GroupReaders groups, const QueueId& mailing,
                                         size_t page_size, std::string_view page_token,
                                         bool with_cancelled) {
  KeyRange range = PrefixRange(FailuresPrefix(mailing));
  const size_t prefix_bytes = range.from.size();
  range.from.append(page_token);
  if (!with_cancelled) range.to = FailureKey(mailing, kCancelledKeyTime, QueueId(), 0);
  if (range.from >= range.to) return FailurePage();
  // One more than the page holds, whose key is the next token.
  std::map<std::string, std::string> first;
  for (const TablesReader* const reader : groups) {
    reader->Scan(range.from, range.to, page_size + 1,
                 [&](std::string_view key, std::string_view value) {
                   if (first.size() > page_size && key > first.rbegin()->first) return false;
                   first.emplace(key, value);
                   if (first.size() > page_size + 1) first.erase(std::prev(first.end()));
                   return true;
                 });
    HOLDFAST_RETURN_IF_ERROR(reader->status());
  }
  FailurePage page;
  for (const auto& [key, value] : first) {
    if (page.failures.size() == page_size) {
      page.next_page_token = key.substr(prefix_bytes);
    } else {
      HOLDFAST_RETURN_IF_ERROR(DecodeRow(value, &page.failures.emplace_back()));
    }
  }
  return page;
}

}  // namespace holdfast::queue
