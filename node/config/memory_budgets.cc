#include "node/config/memory_budgets.h"

#include <string>
#include <string_view>
#include <vector>

#include "base/text.h"
#include "node/config/config_text.h"

namespace holdfast::node {
namespace {

constexpr uint64_t kSupportedMemoryBytesMin = 256 << 20;
// The program, its threads, connections, and entries that are being replicated.
constexpr uint64_t kUnbudgetedBytes = 100 << 20;
// The caches and queues that use ScaledBudget(), at their full size.
constexpr uint64_t kInternalBudgetBytes = 384 << 20;

struct MemoryBudget {
  std::string_view section;
  std::string_view field;
  uint64_t* bytes;
  uint64_t mebibytes_min;
  uint64_t copies = 1;
  bool is_explicit = false;

  uint64_t Fitted(const NodeSettings& settings) const {
    return is_explicit ? *bytes : ScaledBudget(settings, *bytes, mebibytes_min << 20);
  }
};

std::vector<MemoryBudget> MemoryBudgetsOf(NodeSettings* settings) {
  StorageSettings& storage = settings->storage;
  std::vector<MemoryBudget> budgets = {
      // One memtable is being filled while four wait for the disk.
      {"storage", "body_memtable_bytes", &storage.body_memtable_bytes, 12, 5},
      // Two memtables each for the state and the log.
      {"storage", "state_memtable_bytes", &storage.state_memtable_bytes, 2, 4},
      {"storage", "cache_bytes", &storage.cache_bytes, 8},
      {"storage", "young_mail_bytes", &storage.young_mail_bytes, 2},
      {"resolver", "cache_bytes_max", &settings->resolver.cache_bytes_max, 2},
      {"sessions", "memory_bytes_max", &settings->sessions.memory_bytes_max, 24},
      {"attempts", "memory_bytes_max", &settings->attempts.memory_bytes_max, 16}};
  // The largest request must still fit.
  if (settings->api) {
    budgets.push_back({"api", "memory_bytes_max", &settings->api->memory_bytes_max, 32});
  }
  return budgets;
}

uint64_t MemoryNeeded(const std::vector<MemoryBudget>& budgets, const NodeSettings& settings) {
  uint64_t bytes = kUnbudgetedBytes + ScaledBudget(settings, kInternalBudgetBytes, 0);
  for (const MemoryBudget& one : budgets) bytes += one.copies * one.Fitted(settings);
  return bytes;
}

// An eighth is left for the kernel and for fragmentation, if the minimums allow it.
void LowerMemoryScale(const std::vector<MemoryBudget>& budgets, uint64_t limit_bytes,
                      NodeSettings* settings) {
  while (settings->memory_scale_permille > 0 &&
         MemoryNeeded(budgets, *settings) > limit_bytes - limit_bytes / 8) {
    --settings->memory_scale_permille;
  }
}

}  // namespace

void FitMemoryBudgets(const ConfigScope& root, uint64_t limit_bytes, NodeSettings* settings) {
  settings->memory_limit_bytes = limit_bytes;
  if (limit_bytes == 0) return;
  std::vector<MemoryBudget> budgets = MemoryBudgetsOf(settings);
  for (MemoryBudget& one : budgets) one.is_explicit = root.Nested(one.section).Has(one.field);
  // Explicit settings may take up to three quarters of what the defaults would get without them.
  NodeSettings plain;
  if (settings->api) plain.api.emplace();
  LowerMemoryScale(MemoryBudgetsOf(&plain), limit_bytes, &plain);
  LowerMemoryScale(budgets, limit_bytes, settings);
  settings->memory_scale_permille =
      std::max(settings->memory_scale_permille, plain.memory_scale_permille / 4);
  const uint64_t needed = MemoryNeeded(budgets, *settings);
  for (const MemoryBudget& one : budgets) {
    *one.bytes = one.Fitted(*settings);
    if (needed <= limit_bytes || !one.is_explicit || *one.bytes <= one.mebibytes_min << 20)
      continue;
    root.Nested(one.section)
        .Note(ProblemKind::kWarning, one.field, -1,
              format("{}.{} does not fit: the node may need {} MiB of memory, but its limit is {} "
                     "MiB; lower or remove this setting, or raise the limit",
                     one.section, one.field, needed >> 20, limit_bytes >> 20));
  }
  if (limit_bytes >= kSupportedMemoryBytesMin) return;
  root.Note(ProblemKind::kWarning, "storage", -1,
            format("the memory limit is {} MiB, but a node needs at least {} MiB; raise the limit",
                   limit_bytes >> 20, kSupportedMemoryBytesMin >> 20));
}

}  // namespace holdfast::node
