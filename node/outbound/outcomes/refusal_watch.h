// node/outbound/outcomes/refusal_watch.h
// RefusalWatch detects destinations that block this cluster or a sender domain, as opposed to
// single messages. A wrong DNS record or a blocklist entry causes a permanent rejection of every
// message, which would bounce a whole mailing.
//
// It counts a destination's replies from the first such rejection on. Once there are enough replies
// and most are such rejections, the destination *refuses* until it accepts a message again.
// Authentication failures are counted per sender domain; they mean a block of all senders only if
// nearly all of several domains are rejected.
// Threads: owned by the apply context; pure.
// Limits:  places_max destinations, and as many pairs of destination and sender. Further ones are
//          not tracked.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>

namespace holdfast::node {

struct RefusalWatchOptions {
  size_t answers = 100;       // Size of the window of replies.
  size_t answers_least = 20;  // Minimum for a verdict.
  size_t places_max = 10'000;
};

class RefusalWatch {
 public:
  enum class Answer { kRefusesUs, kRefusesSender, kTaken, kOther };

  explicit RefusalWatch(const RefusalWatchOptions& options = {}) : options_(options) {}

  // Counts the reply for one recipient of mail from the domain `sender`.
  void OnAnswer(const std::string& destination, const std::string& sender, Answer answer);
  // Whether the destination blocks all senders.
  bool Refuses(std::string_view destination) const;
  // Whether the destination blocks this sender domain in particular.
  bool Refuses(std::string_view destination, std::string_view sender) const;
  // Records a block that was detected earlier or elsewhere. An empty `sender` means all senders.
  void Assume(const std::string& destination, const std::string& sender);
  // Increases whenever a destination starts or stops blocking all senders.
  uint64_t changes() const { return changes_; }

 private:
  struct Said {
    Answer answer = Answer::kOther;
    uint64_t sender = 0;  // A hash.
  };
  struct TargetState {
    std::deque<Said> answers;  // Oldest first.
    bool refuses = false;
  };
  using Places = std::map<std::string, TargetState, std::less<>>;

  // Returns whether the block has just started or ended.
  bool Count(Places& places, const std::string& name, const Said& said, bool is_refusal);
  bool IsRefusal(const TargetState& place, bool of_everybody) const;

  const RefusalWatchOptions options_;
  Places places_;
  Places senders_;  // By PairOf(destination, sender).
  uint64_t changes_ = 0;
};

}  // namespace holdfast::node
