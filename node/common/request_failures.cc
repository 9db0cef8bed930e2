#include "node/common/request_failures.h"

#include <algorithm>

namespace holdfast::node {

void RequestFailures::Note(const std::string& name, const absl::Status& result,
                           absl::Duration now) {
  if (result.ok() && !has_series_) return;
  const MutexLock lock(mutex_);
  if (result.ok()) {
    series_.erase(name);
  } else {
    Series& series = series_.try_emplace(name, Series{now, now}).first->second;
    series.last = now;
    series.failures = std::min(series.failures + 1, 2);
    series.error = Message(result);
  }
  has_series_ = !series_.empty();
}

std::map<std::string, std::string> RequestFailures::Failing(absl::Duration now) {
  const MutexLock lock(mutex_);
  std::erase_if(series_, [now](const auto& one) { return now - one.second.last > kLifetime; });
  std::map<std::string, std::string> failing;
  for (const auto& [name, series] : series_) {
    if (series.failures > 1 && now - series.first >= kGrace) failing[name] = series.error;
  }
  return failing;
}

}  // namespace holdfast::node
