#include "smtp/client/handshake_failures.h"

#include <algorithm>

namespace holdfast::smtp {

void HandshakeFailures::OnHandshakeFailure(const Endpoint& host, absl::Time now) {
  MutexLock lock(mutex_);
  const auto [found, is_new] = hosts_.try_emplace(host, Trouble{now, now});
  Trouble& trouble = found->second;
  if (now - trouble.last > kRemembered) trouble.first = now;
  trouble.last = now;
  if (!is_new || hosts_.size() <= kHostsMax) return;
  hosts_.erase(std::min_element(hosts_.begin(), hosts_.end(), [](const auto& a, const auto& b) {
    return a.second.last < b.second.last;
  }));
}

void HandshakeFailures::OnHealthy(const Endpoint& host) {
  MutexLock lock(mutex_);
  hosts_.erase(host);
}

bool HandshakeFailures::IsLasting(const Endpoint& host, absl::Time now) const {
  MutexLock lock(mutex_);
  const auto found = hosts_.find(host);
  if (found == hosts_.end() || now - found->second.last > kRemembered) return false;
  return now - found->second.first >= kLasting;
}

size_t HandshakeFailures::size() const {
  MutexLock lock(mutex_);
  return hosts_.size();
}

}  // namespace holdfast::smtp
