// node/common/dialogue_watches.h
// DialogueWatches collects the SMTP dialogues on this node that operators follow with `holdfast
// debug`. A viewer polls its watch, which ends by itself when the polls stop. A watch sees the
// client connections and delivery attempts that begin while it exists.
//
// Mail never waits for a viewer: lines that do not fit the buffer are counted and dropped.
//
// Threads:  thread-safe. Without a watch, ForClient() and ForAttempt() read one atomic.
// Lifetime: the clock outlives it. A transcript may outlive both.
// Limits:   kWatchesMax watches of kLinesMax lines, each cut at kLineBytesMax before escaping.
#pragma once

#include <absl/status/statusor.h>
#include <absl/time/time.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "smtp/protocol/ip_address.h"
#include "smtp/protocol/transcript.h"

namespace holdfast::node {

struct WatchedLine {
  absl::Time time;
  std::string dialogue;  // The client's "address:port", or the queue id of an attempt.
  smtp::Transcript::Kind kind = smtp::Transcript::Kind::kNote;
  std::string text;  // Printable ASCII: other bytes are written as \xNN, and a backslash as two.
};

class DialogueWatches {
 public:
  static constexpr size_t kWatchesMax = 8;
  static constexpr size_t kLinesMax = 1000;
  static constexpr size_t kLineBytesMax = 600;
  static constexpr absl::Duration kLease = absl::Seconds(15);

  // One of the two is set.
  struct Selector {
    std::optional<smtp::IpNetwork> client;
    std::string destination;  // A routing key.
  };
  struct Polled {
    std::vector<WatchedLine> lines;  // Since the previous poll.
    uint64_t lines_total = 0;        // Since the watch began, including dropped ones.
  };

  explicit DialogueWatches(const Clock& clock) : clock_(clock) {}

  // Starts the watch or renews it for kLease, and takes its lines. kResourceExhausted: there are
  // too many watches.
  absl::StatusOr<Polled> Poll(uint64_t id, const Selector& selector);
  void End(uint64_t id);

  // Null: nobody follows this dialogue.
  std::shared_ptr<smtp::Transcript> ForClient(const smtp::Endpoint& client);
  std::shared_ptr<smtp::Transcript> ForAttempt(std::string_view destination,
                                               std::string_view queue_id);

 private:
  struct Watch;
  class WatchTranscript;

  void DropExpired() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  template <typename Matches>
  std::shared_ptr<smtp::Transcript> Open(std::string dialogue, Matches matches);

  const Clock& clock_;
  std::atomic<bool> any_{false};
  Mutex mutex_;
  std::map<uint64_t, std::shared_ptr<Watch>> watches_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
