// node/security/mta_sts/https_reach.h
// HttpsReach detects that this node has no outbound HTTPS access, for example behind a firewall
// that allows only SMTP. Policies are then fetched only occasionally, and mail does not wait.
// Threads: thread-compatible; pure.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <map>
#include <string>

namespace holdfast::node {

class HttpsReach {
 public:
  enum class Transition { kNone, kClosed, kOpen };
  // Access counts as blocked after kServersMin consecutive servers fail within kWithin. The window
  // is short because broken servers are retried often and would dominate a longer one.
  static constexpr size_t kServersMin = 4;
  static constexpr absl::Duration kWithin = absl::Minutes(2);
  static constexpr absl::Duration kTryInterval = absl::Minutes(15);

  bool closed() const { return silent_.size() >= kServersMin; }

  // Whether a fetch is allowed now. Returning true uses up the interval's probe.
  bool MayTry(absl::Time now) {
    if (!closed()) return true;
    if (now < next_ && now > next_ - 2 * kTryInterval) return false;
    next_ = now + kTryInterval;
    return true;
  }

  // `answered`: the server sent any response at all.
  Transition OnAnswer(const std::string& server, bool answered, absl::Time now) {
    const bool before = closed();
    if (answered) {
      silent_.clear();
    } else if (!before) {
      std::erase_if(silent_, [now](const auto& one) { return now - one.second > kWithin; });
      silent_[server] = now;
      next_ = now + kTryInterval;
    }
    if (before == closed()) return Transition::kNone;
    return before ? Transition::kOpen : Transition::kClosed;
  }

 private:
  std::map<std::string, absl::Time> silent_;  // Time of the last fetch, by server.
  absl::Time next_ = absl::InfinitePast();
};

}  // namespace holdfast::node
