#include "node/common/dialogue_watches.h"

#include <utility>

#include "base/status.h"
#include "base/text.h"
#include "node/common/error_detail.h"

namespace holdfast::node {
namespace {

std::string EscapedLine(std::string_view line) {
  std::string text;
  for (const char c : line.substr(0, DialogueWatches::kLineBytesMax)) {
    if (c == '\\') {
      text += "\\\\";
    } else if (c >= ' ' && c <= '~') {
      text += c;
    } else {
      text += format("\\x{:02X}", static_cast<unsigned char>(c));
    }
  }
  if (line.size() > DialogueWatches::kLineBytesMax) text += "...";
  return text;
}

}  // namespace

struct DialogueWatches::Watch {
  Selector selector;
  absl::Duration lease_end;  // On Clock::SinceBoot(); guarded by DialogueWatches::mutex_.
  Mutex mutex;
  Polled collected ABSL_GUARDED_BY(mutex);
};

class DialogueWatches::WatchTranscript final : public smtp::Transcript {
 public:
  WatchTranscript(const Clock& clock, std::string dialogue,
                  std::vector<std::weak_ptr<Watch>> watches)
      : clock_(clock), dialogue_(std::move(dialogue)), watches_(std::move(watches)) {}

  void Add(Kind kind, std::string_view line) override {
    for (const std::weak_ptr<Watch>& weak : watches_) {
      const std::shared_ptr<Watch> watch = weak.lock();
      if (watch == nullptr) continue;
      MutexLock lock(watch->mutex);
      ++watch->collected.lines_total;
      if (watch->collected.lines.size() >= kLinesMax) continue;
      watch->collected.lines.push_back({clock_.Now(), dialogue_, kind, EscapedLine(line)});
    }
  }

 private:
  const Clock& clock_;
  const std::string dialogue_;
  const std::vector<std::weak_ptr<Watch>> watches_;
};

void DialogueWatches::DropExpired() {
  const absl::Duration now = clock_.SinceBoot();
  std::erase_if(watches_, [now](const auto& entry) { return entry.second->lease_end <= now; });
  any_.store(!watches_.empty(), std::memory_order_release);
}

absl::StatusOr<DialogueWatches::Polled> DialogueWatches::Poll(uint64_t id,
                                                              const Selector& selector) {
  MutexLock lock(mutex_);
  DropExpired();
  if (!watches_.contains(id)) {
    if (watches_.size() >= kWatchesMax) {
      return WithCliText(
          MakeStatus(absl::StatusCode::kResourceExhausted,
                     "dialogues are already being followed {} times; end one of them", kWatchesMax),
          format("{} `holdfast debug` commands are already running; end one of them", kWatchesMax));
    }
    watches_.emplace(id, std::make_shared<Watch>()).first->second->selector = selector;
    any_.store(true, std::memory_order_release);
  }
  Watch& watch = *watches_.at(id);
  watch.lease_end = clock_.SinceBoot() + kLease;
  MutexLock collecting(watch.mutex);
  return Polled{std::exchange(watch.collected.lines, {}), watch.collected.lines_total};
}

void DialogueWatches::End(uint64_t id) {
  MutexLock lock(mutex_);
  watches_.erase(id);
  DropExpired();
}

template <typename Matches>
std::shared_ptr<smtp::Transcript> DialogueWatches::Open(std::string dialogue, Matches matches) {
  std::vector<std::weak_ptr<Watch>> matching;
  MutexLock lock(mutex_);
  DropExpired();
  for (const auto& [id, watch] : watches_) {
    if (matches(watch->selector)) matching.push_back(watch);
  }
  if (matching.empty()) return nullptr;
  return std::make_shared<WatchTranscript>(clock_, std::move(dialogue), std::move(matching));
}

std::shared_ptr<smtp::Transcript> DialogueWatches::ForClient(const smtp::Endpoint& client) {
  if (!any_.load(std::memory_order_acquire)) return nullptr;
  return Open(client.ToString(), [&client](const Selector& selector) {
    return selector.client && selector.client->Contains(client.address);
  });
}

std::shared_ptr<smtp::Transcript> DialogueWatches::ForAttempt(std::string_view destination,
                                                              std::string_view queue_id) {
  if (!any_.load(std::memory_order_acquire)) return nullptr;
  return Open(std::string(queue_id), [destination](const Selector& selector) {
    return !selector.client && selector.destination == destination;
  });
}

}  // namespace holdfast::node
