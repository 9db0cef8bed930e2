#include "node/admin/explain/mailing_estimator.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "node/admin/explain/delivery_pace.h"
#include "node/admin/explain/mailing_estimate.h"
#include "node/config/stream_settings.h"
#include "node/outbound/limits/destination_limits.h"
#include "node/outbound/pools/source_selector.h"
#include "node/replication/groups/queue_readers.h"
#include "queue/state/sender_domain.h"
#include "queue/state/subqueue_rows.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kEstimateLifetime = absl::Seconds(2);
constexpr absl::Duration kMailingRateWindow = absl::Seconds(15);
constexpr absl::Duration kCountsAsDueWithin = absl::Seconds(10);
constexpr size_t kLargestDomainsRead = 24;
constexpr size_t kDeferredRowsRead = 10'000;
constexpr size_t kWarmingReceiversRead = 10;
constexpr uint32_t kWarmUpStepsRead = 365;

struct BacklogSample {
  std::map<std::string, double> due;  // By destination.
  double deferred = 0;
  std::map<std::string, uint64_t> deferred_at;  // As in MailingOutlook.
};

queue::rows::SubqueueRow SubqueueRowAt(const queue::TablesReader& reader, const std::string& key) {
  queue::rows::SubqueueRow row;
  const std::optional<std::string> value = reader.Get(key);
  if (value && !queue::DecodeRow(*value, &row).ok()) row.Clear();
  return row;
}

// Reads the `largest` destinations, and `rows_max` others that stand for all the rest.
void SampleGroupBacklog(const queue::TablesReader& reader, const queue::Subqueue& subqueue,
                        const std::set<std::string>& largest, size_t rows_max, int64_t due_us,
                        BacklogSample* sample) {
  std::vector<std::string> others;
  bool rest_is_due = true;
  const queue::KeyRange range = queue::WakeRange(subqueue);
  reader.Scan(range.from, range.to, rows_max, [&](std::string_view key, std::string_view) {
    const std::optional<queue::WakeParts> wake = queue::DecodeWakeKey(subqueue, key);
    rest_is_due = wake && wake->wake_us <= due_us;
    if (rest_is_due && !largest.contains(wake->destination)) others.push_back(wake->destination);
    return rest_is_due;
  });
  auto rest =
      static_cast<double>(SubqueueRowAt(reader, queue::SubqueueKey(subqueue)).ready_units());
  const auto add = [&](const std::string& name) {
    const auto row = SubqueueRowAt(reader, queue::SubqueueDestinationKey(name, subqueue));
    const auto units = static_cast<double>(row.ready_units());
    if (units > 0) (row.wake_us() <= due_us ? sample->due[name] : sample->deferred) += units;
    rest -= units;
  };
  for (const std::string& name : largest) add(name);
  for (const std::string& name : others) add(name);
  if (rest <= 0) return;
  if (!rest_is_due) {
    sample->deferred += rest;
    return;
  }
  for (const std::string& name : others)
    sample->due[name] += rest / static_cast<double>(others.size());
}

// A destination's row tells only when its first unit is due.
void CountDeferredUnits(const std::vector<const queue::TablesReader*>& readers,
                        const queue::Subqueue& subqueue, const queue::rows::MailingStatsRow& stats,
                        absl::Time now, BacklogSample* sample) {
  size_t rows_left = kDeferredRowsRead;
  for (const queue::rows::ReceiverCounts& one : stats.receivers()) {
    if (one.last_deferral().empty() || !sample->due.contains(one.domain())) continue;
    const queue::KeyRange range = queue::ReadyRange(subqueue, one.domain(), absl::ToUnixMicros(now),
                                                    std::numeric_limits<int64_t>::max());
    uint64_t count = 0;
    for (const queue::TablesReader* const reader : readers) {
      const auto end = reader->Scan(range.from, range.to, rows_left,
                                    [](std::string_view, std::string_view) { return true; });
      if (!end.complete || end.rows >= rows_left) return;
      rows_left -= end.rows;
      count += end.rows;
    }
    sample->deferred_at[one.domain()] = count;
  }
}

BacklogSample SampleBacklog(const NodeEnv& env, const queue::MailingStatus& status) {
  queue::Subqueue subqueue = queue::SubqueueOf(status.definition.envelope());
  subqueue.mailing = status.definition.id();
  const QueueReaders readers(env.groups, env.queue_groups);
  std::vector<const queue::TablesReader*> active;
  for (const queue::TablesReader* const reader : readers.all()) {
    if (!subqueue.is_default() && reader->Get(queue::SubqueueKey(subqueue)))
      active.push_back(reader);
  }
  BacklogSample sample;
  std::set<std::string> largest;
  for (const queue::rows::ReceiverCounts& one : status.stats.receivers()) {
    if (one.domain().empty() || one.counts().waiting() == 0) continue;
    if (largest.size() == kLargestDomainsRead) break;
    largest.insert(one.domain());
    // The parts of a campaign have subqueues of their own.
    if (active.empty()) sample.due[one.domain()] = static_cast<double>(one.counts().waiting());
  }
  const int64_t due_us = absl::ToUnixMicros(env.clock.Now() + kCountsAsDueWithin);
  for (const queue::TablesReader* const reader : active) {
    const size_t rows_max = (kPaceDestinationsMax - kLargestDomainsRead) / active.size();
    SampleGroupBacklog(*reader, subqueue, largest, rows_max, due_us, &sample);
  }
  if (!active.empty()) CountDeferredUnits(active, subqueue, status.stats, env.clock.Now(), &sample);
  return sample;
}

double RecentMailingRate(const queue::rows::MailingStatsRow& stats, absl::Time now) {
  if (stats.progress().empty()) return 0;
  const int64_t length = int64_t{1} << stats.progress_bits();
  const int64_t since =
      std::max<int64_t>(absl::ToUnixSeconds(now - kMailingRateWindow) / length * length,
                        stats.progress(0).start_seconds());
  double ended = 0;
  for (const queue::rows::ProgressPoint& point : stats.progress()) {
    if (point.start_seconds() < since) continue;
    ended += static_cast<double>(point.delivered() + point.undelivered());
  }
  return ended / std::max(absl::ToDoubleSeconds(now - absl::FromUnixSeconds(since)), 1.0);
}

double UsableRate(const PolicySnapshot& policy, const queue::LimitKey& key) {
  const queue::DestinationLimits limits = LimitsOf(policy, key);
  return limits.rate_messages / absl::ToDoubleSeconds(limits.rate_period) * queue::kUsableRatePart;
}

void LowerRateMax(double rate, const char* setting, ReceiverBacklog* backlog) {
  if (rate <= 0 || (backlog->rate_max > 0 && backlog->rate_max <= rate)) return;
  backlog->rate_max = rate;
  backlog->setting = setting;
}

struct GroupedBacklog {
  ReceiverBacklog backlog;
  std::string next_hop;
  std::map<NodeId, double> rates;
};

// The largest first. A domain that is stopped, or has a rate of its own, is listed by itself.
std::vector<GroupedBacklog> GroupByReceiver(const PolicySnapshot& policy,
                                            const BacklogSample& sample,
                                            const ClusterPaces& paces) {
  std::map<std::pair<bool, std::string>, GroupedBacklog> by_id;
  int index = 0;
  for (const auto& [destination, waiting] : sample.due) {
    peer_call::DestinationPace known;
    auto limit = peer_call::DestinationPace::NONE;
    for (const auto& [id, answer] : paces.by_node) {
      if (known.receiver_id().empty()) known = answer.paces(index);
      limit = std::max(limit, answer.paces(index).limit());
    }
    const double rate_max = UsableRate(policy, queue::LimitKey::Destination(destination));
    const bool is_paused = limit == peer_call::DestinationPace::PAUSED;
    const bool is_unknown = known.receiver_id().empty();
    const bool is_alone =
        is_paused || (is_unknown && limit == peer_call::DestinationPace::CLOSED) ||
        (rate_max > 0 && waiting / rate_max > absl::ToDoubleSeconds(kCountsAsDueWithin));
    GroupedBacklog& group = by_id[{is_alone, is_alone ? destination : known.receiver_id()}];
    group.next_hop = known.next_hop();
    group.backlog.name = is_alone ? destination : known.receiver();
    group.backlog.waiting += waiting;
    group.backlog.limit = std::max(group.backlog.limit, limit);
    if (const WaitText wait = paces.LimitAt(index); !wait.delay.setting().empty()) {
      group.backlog.waits_for_setting = wait.delay.setting();
    }
    if (is_alone || group.backlog.waits_for_setting == "destinations.message_rate")
      LowerRateMax(rate_max, "destinations.message_rate", &group.backlog);
    for (const auto& [id, answer] : paces.by_node) {
      group.rates[id] = std::max(group.rates[id], answer.paces(index).delivery_rate());
    }
    ++index;
  }
  std::vector<GroupedBacklog> groups;
  for (auto& [key, group] : by_id) {
    for (const auto& [id, rate] : group.rates) group.backlog.rate += rate;
    groups.push_back(std::move(group));
  }
  std::stable_sort(groups.begin(), groups.end(), [](const auto& a, const auto& b) {
    return a.backlog.waiting > b.backlog.waiting;
  });
  return groups;
}

// Without the receivers' replies, which may concern another user's mail.
std::map<std::string, uint64_t> DueMailByLimit(const queue::rows::MailingStatsRow& stats,
                                               const BacklogSample& sample,
                                               const ClusterPaces& paces) {
  // The rest of the list is assumed to be like its expanded part.
  double expanded = 0;
  for (const auto& [destination, waiting] : sample.due) expanded += waiting;
  const double scale = 1 + static_cast<double>(stats.unexpanded()) / std::max(expanded, 1.0);
  std::map<std::string, uint64_t> limited;
  int index = 0;
  for (const auto& [destination, waiting] : sample.due) {
    WaitText wait = paces.LimitAt(index++);
    const auto deferred = sample.deferred_at.find(destination);
    const int64_t count =
        std::llround(waiting * scale) -
        static_cast<int64_t>(deferred == sample.deferred_at.end() ? 0 : deferred->second);
    if (wait.text.empty() || count <= 0) continue;
    const size_t reply = wait.waits_for.rfind(": " + wait.delay.reason());
    limited[wait.delay.reason().empty() ? wait.waits_for : wait.waits_for.substr(0, reply)] +=
        static_cast<uint64_t>(count);
  }
  return limited;
}

double RateOfAllReceivers(const ClusterPaces& paces) {
  double sum = 0;
  for (const auto& [id, answer] : paces.by_node) {
    std::set<std::string> counted;
    for (const peer_call::DestinationPace& one : answer.paces()) {
      if (one.delivery_rate() > 0 && counted.insert(one.receiver_id()).second) {
        sum += one.delivery_rate();
      }
    }
  }
  return sum;
}

void AddNextHopRates(const PolicySnapshot& policy, size_t addresses, GroupedBacklog* group) {
  const std::string& name = group->next_hop;
  LowerRateMax(UsableRate(policy, queue::LimitKey::NextHop(name)), "next_hops.message_rate",
               &group->backlog);
  const auto& rules = policy.settings().next_hops;
  const auto rule = rules.find(rules.contains(name) ? name : name.substr(0, name.rfind(':')));
  if (rule == rules.end() || !rule->second.address_message_rate) return;
  const RateLimit& rate = *rule->second.address_message_rate;
  LowerRateMax(static_cast<double>(addresses) * rate.count / absl::ToDoubleSeconds(rate.per),
               "next_hops.address_message_rate", &group->backlog);
}

void AddWarmUpAllowances(const NodeEnv& env, const std::vector<SourceSelector::Candidate>& sources,
                         GroupedBacklog* group) {
  if (sources.empty()) return;
  const absl::Time now = env.clock.Now();
  const SourceUsage usage(env.groups, env.queue_groups);
  std::vector<double> daily(kWarmUpStepsRead);
  for (const SourceSelector::Candidate& source : sources) {
    if (!source.address.warm_up) return;
    const queue::rows::SourceRow row =
        usage.Of({source.address.ip.ToString(), group->next_hop}, now);
    const uint32_t step = WarmUpStep(*source.address.warm_up, row, now);
    for (uint32_t day = 0; day < daily.size(); ++day) {
      const std::optional<uint64_t> allowance =
          WarmUpAllowance(*source.address.warm_up, step + day);
      daily[day] += static_cast<double>(allowance.value_or(0));
      if (!allowance) daily.resize(day);
    }
    if (queue::DayNumber(row.last_us()) >= queue::DayNumber(absl::ToUnixMicros(now))) {
      group->backlog.sent_today += static_cast<double>(row.intents());
    }
  }
  group->backlog.warm_up = std::move(daily);
}

std::optional<MailingOutlook> GatherEstimate(const MailingEstimator::Parts& parts,
                                             const queue::MailingStatus& status) {
  const command::Envelope& envelope = status.definition.envelope();
  const BacklogSample sample = SampleBacklog(parts, status);
  peer_call::Pace question;
  for (const auto& [destination, waiting] : sample.due) question.add_destinations(destination);
  question.set_sender(envelope.sender());
  question.set_sender_domain(queue::SenderDomainOf(envelope));
  question.set_user(envelope.auth_user());
  question.set_stream(envelope.stream());
  question.set_bulk(envelope.bulk());
  const ClusterPaces paces = AskPaces(parts, parts.shares, question);
  if (!paces.is_complete) return std::nullopt;

  const std::shared_ptr<const PolicySnapshot> policy = parts.policy.Current();
  const StreamSettings* const stream = FindStream(policy->settings(), envelope.stream());
  std::vector<SourceSelector::Candidate> sources;
  if (stream != nullptr && policy->settings().pools != nullptr) {
    sources = SourceSelector::Candidates(*policy->settings().pools, stream->pool,
                                         *parts.holders.Current());
  }
  MailingBacklog backlog;
  backlog.accepted = static_cast<double>(status.stats.counts().accepted());
  backlog.unexpanded = static_cast<double>(status.stats.unexpanded());
  backlog.deferred = sample.deferred;
  backlog.rate = RecentMailingRate(status.stats, parts.clock.Now());
  backlog.receivers_rate = RateOfAllReceivers(paces);
  backlog.stream_rate_max = UsableRate(*policy, queue::LimitKey::Stream(envelope.stream()));
  for (GroupedBacklog& group : GroupByReceiver(*policy, sample, paces)) {
    if (!group.next_hop.empty()) {
      AddNextHopRates(*policy, sources.size(), &group);
      if (backlog.receivers.size() < kWarmingReceiversRead)
        AddWarmUpAllowances(parts, sources, &group);
    }
    backlog.receivers.push_back(std::move(group.backlog));
  }
  return MailingOutlook{EstimateMailing(std::move(backlog), parts.clock.Now()),
                        DueMailByLimit(status.stats, sample, paces), sample.deferred_at};
}

}  // namespace

std::optional<MailingOutlook> MailingEstimator::Estimate(const queue::MailingStatus& status) {
  const absl::Duration now = parts_.clock.SinceBoot();
  {
    MutexLock lock(mutex_);
    std::erase_if(cache_, [now](const auto& one) { return one.second.until <= now; });
    const auto found = cache_.find(status.definition.id());
    if (found != cache_.end()) return found->second.estimate;
  }
  std::optional<MailingOutlook> estimate = GatherEstimate(parts_, status);
  MutexLock lock(mutex_);
  cache_[status.definition.id()] = Cached{now + kEstimateLifetime, estimate};
  return estimate;
}

}  // namespace holdfast::node
