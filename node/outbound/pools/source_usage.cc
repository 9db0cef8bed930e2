#include "node/outbound/pools/source_usage.h"

#include <algorithm>
#include <utility>

#include "node/config/pool_settings.h"
#include "node/outbound/pools/source_allowance.h"
#include "node/replication/groups/group_tables.h"
#include "node/replication/groups/groups.h"
#include "queue/state/rows.h"

namespace holdfast::node {
namespace {

constexpr uint32_t kWarmUpDaysMax = 1000;

void AddSourceRow(std::string_view value, absl::Time now, queue::rows::SourceRow* sum) {
  queue::rows::SourceRow row;
  if (!queue::DecodeRow(value, &row).ok()) return;
  sum->set_attempts(sum->attempts() + row.attempts());
  if (now - absl::FromUnixMicros(row.last_us()) > queue::kSourceRowLifetime) return;
  if (row.restriction().changed_us() > sum->restriction().changed_us()) {
    *sum->mutable_restriction() = row.restriction();
  }
  const int64_t day = queue::DayNumber(row.last_us());
  if (day < queue::DayNumber(sum->last_us())) return;
  if (day > queue::DayNumber(sum->last_us())) {
    sum->clear_intents();
    sum->clear_deferrals();
    sum->clear_warm_up_step();
  }
  sum->set_last_us(std::max(sum->last_us(), row.last_us()));
  sum->set_warm_up_step(std::max(sum->warm_up_step(), row.warm_up_step()));
  sum->set_intents(sum->intents() + row.intents());
  sum->set_deferrals(sum->deferrals() + row.deferrals());
}

}  // namespace

SourceUsage::SourceUsage(const Groups& groups, uint32_t queue_groups) {
  for (uint32_t number = 1; number <= queue_groups; ++number) {
    const std::shared_ptr<const raft::StateReader> rows = groups.Rows(GroupId{number});
    const auto reader = std::make_shared<const GroupReader>(*rows);
    owned_.push_back(rows);
    owned_.push_back(reader);
    readers_.push_back(reader.get());
  }
}

SourceUsage::SourceUsage(std::vector<const queue::TablesReader*> readers)
    : readers_(std::move(readers)) {}

queue::rows::SourceRow SourceUsage::Of(const queue::SourceName& name, absl::Time now) const {
  const std::string key = queue::SourceKey(name);
  queue::rows::SourceRow sum;
  for (const queue::TablesReader* reader : readers_) {
    if (const std::optional<std::string> value = reader->Get(key)) AddSourceRow(*value, now, &sum);
  }
  return sum;
}

std::map<std::string, queue::rows::SourceRow> SourceUsage::OfAddress(const std::string& address,
                                                                     absl::Time now) const {
  std::map<std::string, queue::rows::SourceRow> sums;
  const queue::KeyRange range = queue::SourceRowsOf(address);
  const auto add = [&](std::string_view key, std::string_view value) {
    if (const auto name = queue::DecodeSourceKey(key)) {
      AddSourceRow(value, now, &sums[name->receiver]);
    }
    return true;
  };
  for (const queue::TablesReader* reader : readers_) {
    reader->Scan(range.from, range.to, kRowsPerGroupMax, add);
  }
  std::erase_if(sums, [](const auto& one) { return one.second.last_us() == 0; });
  return sums;
}

std::optional<uint32_t> SourceUsage::WarmUpDays(const IpPool& pool, uint64_t messages,
                                                absl::Time now) const {
  std::vector<uint32_t> steps;
  for (const PoolAddress& address : pool.addresses) {
    if (!address.warm_up) return std::nullopt;
    uint32_t step = 0;
    for (const auto& [receiver, usage] : OfAddress(address.ip.ToString(), now)) {
      step = std::max(step, WarmUpStep(*address.warm_up, usage, now));
    }
    if (!WarmUpAllowance(*address.warm_up, step)) return std::nullopt;
    steps.push_back(step);
  }
  uint32_t days = 0;
  for (uint64_t sent = 0; sent < messages && days < kWarmUpDaysMax; ++days) {
    for (size_t i = 0; i < steps.size(); ++i) {
      sent += WarmUpAllowance(*pool.addresses[i].warm_up, steps[i] + days).value_or(messages);
    }
  }
  return days;
}

}  // namespace holdfast::node
