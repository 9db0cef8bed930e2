#include "queue/state/source_rows.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "proto/command.pb.h"
#include "proto/queue_rows.pb.h"
#include "queue/state/apply_step.h"
#include "queue/state/rows.h"

namespace holdfast::queue {
namespace {

constexpr size_t kSourceRowsSweptPerNewRow = 2;

// New keys fall between old ones at random, so all rows are visited in time.
void DeleteIdleSourceRows(const std::string& from, int64_t now_us, Tables& tables) {
  const int64_t oldest_us = now_us - absl::ToInt64Microseconds(kSourceRowLifetime);
  std::vector<std::string> idle;
  tables.Scan(from, PrefixRange(FamilyPrefix(KeyFamily::kSource)).to, kSourceRowsSweptPerNewRow,
              [&](std::string_view key, std::string_view value) {
                rows::SourceRow row;
                if (DecodeRow(value, &row).ok() && row.last_us() < oldest_us) {
                  idle.emplace_back(key);
                }
                return true;
              });
  for (const std::string& key : idle) tables.Delete(key);
}

void CountSourceUse(const command::SourceUse& use, bool is_intent, bool is_new_attempt,
                    Tables& tables) {
  if (!IsDestination(use.address()) || !IsDestination(use.receiver())) return;
  const std::string key = SourceKey({use.address(), use.receiver()});
  std::optional<rows::SourceRow> stored = Load<rows::SourceRow>(tables, key);
  if (!stored) DeleteIdleSourceRows(key, use.chosen_us(), tables);
  rows::SourceRow row = std::move(stored).value_or(rows::SourceRow());
  if (DayNumber(use.chosen_us()) > DayNumber(row.last_us())) {
    row.clear_intents();
    row.clear_deferrals();
    row.clear_warm_up_step();
  }
  row.set_last_us(std::max(row.last_us(), use.chosen_us()));
  if (DayNumber(use.chosen_us()) == DayNumber(row.last_us())) {
    row.set_warm_up_step(std::max(row.warm_up_step(), use.warm_up_step()));
    if (is_intent) row.set_intents(row.intents() + 1);
    if (use.deferred()) row.set_deferrals(row.deferrals() + 1);
  }
  if (is_new_attempt) row.set_attempts(row.attempts() + 1);
  if (use.restriction().changed_us() > row.restriction().changed_us()) {
    *row.mutable_restriction() = use.restriction();
  }
  tables.Put(key, EncodeRow(row));
}

}  // namespace

std::string SourceKey(const SourceName& name) {
  return SourceRowsOf(name.address).from.append(name.receiver).append(1, '\0');
}

std::optional<SourceName> DecodeSourceKey(std::string_view bytes) {
  const std::string prefix = FamilyPrefix(KeyFamily::kSource);
  if (!bytes.starts_with(prefix) || !bytes.ends_with('\0')) return std::nullopt;
  bytes = bytes.substr(prefix.size(), bytes.size() - prefix.size() - 1);
  const size_t end = bytes.find('\0');
  if (end == std::string_view::npos) return std::nullopt;
  return SourceName{std::string(bytes.substr(0, end)), std::string(bytes.substr(end + 1))};
}

KeyRange SourceRowsOf(std::string_view address) {
  return PrefixRange(FamilyPrefix(KeyFamily::kSource).append(address).append(1, '\0'));
}

void CountSourceIntent(const command::SourceUse& use, Tables& tables) {
  CountSourceUse(use, /*is_intent=*/true, /*is_new_attempt=*/true, tables);
}

void CountSourceOutcome(const command::SourceUse& use, bool had_intent, Tables& tables) {
  if (had_intent && !use.deferred() && !use.has_restriction()) return;
  CountSourceUse(use, /*is_intent=*/false, /*is_new_attempt=*/!had_intent, tables);
}

}  // namespace holdfast::queue
