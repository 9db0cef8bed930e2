#include "node/config/seed_policy.h"

#include <sys/stat.h>

#include <utility>

#include "base/text.h"
#include "node/config/config_reader.h"

namespace holdfast::node {

absl::StatusOr<std::string> ReadSeedPolicy(const NodeSettings& settings) {
  if (settings.policy_file.empty()) return std::string();
  FileText file = ReadConfigFile(settings.policy_file);
  if (!file.problems.empty()) {
    return absl::InvalidArgumentError(ProblemLines(file.problems, settings.policy_file));
  }
  const auto policy = ReadPolicy(file.text, {.beyond_loopback = settings.BeyondLoopback()});
  if (!policy.ok()) return absl::InvalidArgumentError(policy.ProblemText(settings.policy_file));
  return std::move(file.text);
}

absl::Status CheckSeedLevel(const NodeSettings& settings, const std::string& text, uint32_t level) {
  const auto policy = ReadPolicy(text, {.feature_level = level});
  if (policy.ok()) return absl::OkStatus();
  return absl::InvalidArgumentError(policy.ProblemText(settings.policy_file));
}

bool HasUnappliedEdit(const NodeSettings& settings, absl::Time last_change,
                      const std::vector<std::string>& versions) {
  const std::string& path = settings.policy_file;
  struct stat entry{};
  if (stat(path.c_str(), &entry) != 0 || absl::TimeFromTimespec(entry.st_mtim) <= last_change) {
    return false;
  }
  const FileText file = ReadConfigFile(path);
  if (!file.problems.empty()) return false;
  const std::string canonical = CanonicalPolicyText(file.text);
  for (const std::string& version : versions) {
    if (CanonicalPolicyText(version) == canonical) return false;
  }
  return true;
}

}  // namespace holdfast::node
