// node/mta_sts/https_reach.h
// HttpsReach notices that this node can't get out to HTTPS servers at all: behind a firewall that
// lets only mail through, say. Then one policy is tried now and then, and no mail waits for it.
// Threads: thread-compatible; pure.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <map>
#include <string>

namespace holdfast::node {

class HttpsReach {
 public:
  enum class News { kNone, kClosed, kOpen };
  // So many servers in a row gave no answer within that time. Broken ones are asked again and
  // again, and good ones seldom: over a longer time they would be all that is heard of.
  static constexpr size_t kServersMin = 4;
  static constexpr absl::Duration kWithin = absl::Minutes(2);
  static constexpr absl::Duration kTryInterval = absl::Minutes(15);

  bool closed() const { return silent_.size() >= kServersMin; }

  // Whether a server may be asked now; true counts as having asked.
  bool MayTry(absl::Time now) {
    if (!closed()) return true;
    if (now < next_ && now > next_ - 2 * kTryInterval) return false;
    next_ = now + kTryInterval;
    return true;
  }

  // `answered`: the server said something, whatever it was.
  News OnAnswer(const std::string& server, bool answered, absl::Time now) {
    const bool before = closed();
    if (answered) {
      silent_.clear();
    } else if (!before) {
      std::erase_if(silent_, [now](const auto& one) { return now - one.second > kWithin; });
      silent_[server] = now;
      next_ = now + kTryInterval;
    }
    if (before == closed()) return News::kNone;
    return before ? News::kOpen : News::kClosed;
  }

 private:
  std::map<std::string, absl::Time> silent_;  // When each was asked last.
  absl::Time next_ = absl::InfinitePast();
};

}  // namespace holdfast::node
