// tests/sim/receivers/model_receiver.h
// A receiver whose limits for one source address, and whose replies, are drawn from a seed.
// Threads: one. Times are in seconds.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>

#include "base/random.h"
#include "queue/schedule/receiver_types.h"

namespace holdfast::raft_test {

struct ReceiverModel {
  enum class Kind : uint8_t {
    kSteady,
    kFalls,  // Its limits change by `factor` at `change_at`.
    kRises,
    kCountsMinutes,  // Its allowance returns at once, each minute.
    kPunishes,       // Ten refusals in a minute close it for two, which each further one renews.
    kBehindNat,      // Three nodes share the address without knowing it.
    kGreylists,      // Some mailboxes, in unknown words, and it has no rate limit.
    kDefersOnce,     // The same, but it accepts any retry.
    kCloses,         // For an hour from `change_at`.
  };
  static constexpr int kKinds = 9;
  static constexpr uint32_t kCeiling = 20;  // The sender's default.
  // The commands that it can refuse.
  enum class Step : uint8_t { kGreeting, kMail, kRcpt, kDot };
  struct Reply {
    Step step = Step::kGreeting;
    bool is_known = false;
    bool ends_session = false;
  };

  static ReceiverModel Draw(Kind kind, Random& random);
  static std::string NameOf(Kind kind);
  std::string Describe() const;
  uint32_t ConnectionsAt(double now) const;
  double RateAt(double now) const { return now < change_at ? rate : rate * factor; }
  // What a sender gets that knows all limits, pays the round trips and keeps to kCeiling.
  double AllowedAt(double now) const;

  Kind kind = Kind::kSteady;
  double round_trip = 0;  // A connection costs six, and a message two.
  double dot = 0;         // On average.
  uint32_t connections = 0;
  uint32_t messages_per_connection = 0;
  bool has_many_names = false;  // No connection can be used twice.
  double rate = 0;
  double burst_seconds = 0;
  double debt_seconds = 0;  // Refused messages count, up to this.
  double change_at = 0;
  double factor = 1;
  double greylisted = 0;
  Reply too_many_connections;
  Reply too_fast;
};

class ModelReceiver {
 public:
  explicit ModelReceiver(const ReceiverModel& model) : model_(model) {}

  struct Command {
    ReceiverModel::Step step;
    uint32_t sessions = 0;  // Other ones that were admitted.
    uint32_t messages_before = 0;
    uint64_t mailbox = 0;
  };
  std::optional<queue::Deferral> Answer(const Command& command, double now);
  uint64_t throttling_replies() const { return throttling_replies_; }

 private:
  bool TakesMessage(double now);
  queue::Deferral Throttle(const ReceiverModel::Reply& reply, uint64_t signature, double now);

  const ReceiverModel model_;
  double tokens_ = 1e9;
  double tokens_at_ = -60;
  double punished_until_ = 0;
  std::deque<double> refusals_;
  std::map<uint64_t, double> first_seen_;
  uint64_t throttling_replies_ = 0;
};

}  // namespace holdfast::raft_test
