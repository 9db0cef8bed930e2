#include "node/security/dkim/dkim_making.h"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <optional>
#include <thread>
#include <utility>

namespace holdfast::node {
namespace {

// For setpriority(2): mail has priority. A few keys are cheap, so they run at normal priority.
constexpr int kNiceness = 10;
constexpr size_t kFewKeys = 4;

}  // namespace

absl::StatusOr<std::vector<smtp::DkimKey>> MakeDkimKeys(const std::vector<DkimKeySpec>& specs) {
  std::vector<std::optional<absl::StatusOr<smtp::DkimKey>>> made(specs.size());
  std::atomic<size_t> next{0};
  const auto work = [&] {
    if (specs.size() > kFewKeys) {
      (void)setpriority(PRIO_PROCESS, static_cast<id_t>(gettid()), kNiceness);
    }
    for (size_t i = next++; i < specs.size(); i = next++) {
      made[i] = specs[i].ed25519 ? smtp::DkimKey::GenerateEd25519()
                                 : smtp::DkimKey::Generate(specs[i].bits);
    }
  };
  {
    std::vector<std::jthread> threads;
    const size_t processors = std::max(1U, std::thread::hardware_concurrency());
    for (size_t i = 0; i < std::min(processors, specs.size()); ++i) threads.emplace_back(work);
  }
  std::vector<smtp::DkimKey> keys;
  for (std::optional<absl::StatusOr<smtp::DkimKey>>& one : made) {
    HOLDFAST_RETURN_IF_ERROR(one->status());
    keys.push_back(**std::move(one));
  }
  return keys;
}

}  // namespace holdfast::node
