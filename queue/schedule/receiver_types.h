// queue/schedule/receiver_types.h
// What ReceiverLimits is told and what it answers. See receiver_limits.h.
// Threads: values. Times are since boot.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <optional>
#include <string>

namespace holdfast::queue {

// The hosts that count our mail together, with the policy's bounds for each source address there.
struct Receiver {
  static constexpr uint32_t kNoCeiling = 1'000'000;

  std::string id;    // The same on all nodes that get the same answers from DNS.
  std::string name;  // For operators: one of its hosts, or a suffix such as ".google.com".
  bool is_configured = false;  // A smarthost or primary, and not an MX host.
  uint32_t connections_max = kNoCeiling;
  absl::Duration wait_max = absl::Minutes(15);  // Between probes.
  absl::Duration recovery_interval = {};        // Zero: the policy sets none.
};

// The mail that a limit covers at one receiver. An empty member stands for any. The scope of one
// attempt has both.
struct Scope {
  std::string sender = {};  // See queue/state/sender_domain.h.
  std::string domain = {};  // The destination.

  bool is_all() const { return sender.empty() && domain.empty(); }
  bool is_narrowest() const { return !sender.empty() && !domain.empty(); }
  bool Covers(const Scope& mail) const {
    return (sender.empty() || sender == mail.sender) && (domain.empty() || domain == mail.domain);
  }
  // The same if the sender or the domain of that mail may be unknown, and empty.
  bool MayCover(const Scope& mail) const {
    return Covers(
        {mail.sender.empty() ? sender : mail.sender, mail.domain.empty() ? domain : mail.domain});
  }
  // Such as "mail from a.example to b.example".
  std::string Text() const {
    return (is_all() ? "all mail" : "mail") + (sender.empty() ? "" : " from " + sender) +
           (domain.empty() ? "" : " to " + domain);
  }
  friend bool operator==(const Scope&, const Scope&) = default;
};

// A source address that a stream may use at a receiver.
struct UsableSource {
  std::string source;
  bool is_metered = false;  // Warm-up or a configured rate may refuse any further message.
  absl::Duration not_before = -absl::InfiniteDuration();
};

// A slot of AttemptPermits.
struct SlotName {
  uint32_t number = 0;
  std::string place;
  friend bool operator==(const SlotName&, const SlotName&) = default;
};

// One attempt's part of the limit, and what it needs to know to provoke no further refusal.
struct ReceiverLease {
  std::string receiver;
  std::string source;
  SlotName slot;
  absl::Duration began;
  Scope mail = {};
  bool may_be_open = false;  // The slot may have a connection there from this address.
  // The connection of this slot must be closed before a new one is opened.
  std::optional<SlotName> close_first = std::nullopt;
  uint32_t messages_max = UINT32_MAX;  // On one connection.
  uint64_t rate_signature = 0;         // Of the reply that is known to be about rate.
  uint32_t probe = 0;                  // The rounds of refusals since the last delivery.
  bool has_worked = false;             // Mail was delivered in the last seconds.
};

// A temporary refusal that may be throttling.
struct Deferral {
  enum class Stage : uint8_t { kGreeting, kMail, kLater };  // kGreeting includes EHLO.
  // What its words are known to mean. kOther: such as greylisting, or a block of our address.
  enum class Words : uint8_t { kUnknown, kLimit, kOther };
  Stage stage = Stage::kLater;
  Words words = Words::kUnknown;
  bool ends_session = false;  // 421.
  // With kLimit, the limit that its words name.
  enum class Limit : uint8_t { kUnclear, kRate, kConnections };
  Limit limit = Limit::kUnclear;
  bool blocks_address = false;   // With kOther.
  uint32_t messages_before = 0;  // On the same connection.
  bool was_repeated = false;     // On a new connection of the same attempt.
  uint64_t signature = 0;        // Of its command, codes and first words; never 0.
  std::string text = {};

  bool names_connections() const { return limit == Limit::kConnections; }
  // It may as well be greylisting, or a fault at the receiver.
  bool is_doubtful() const {
    return words == Words::kUnknown && !ends_session && stage != Stage::kGreeting;
  }
};

// What one attempt has seen at its receiver.
struct ReceiverFeedback {
  bool begun = true;
  bool delivered = false;
  uint32_t messages = 0;   // On its last connection, including its own.
  bool left_open = false;  // That connection is kept for another attempt.
  // Also if another host then accepted the mail.
  std::optional<Deferral> deferral = std::nullopt;
  uint64_t mailbox = 0;   // A hash of the first recipient.
  uint32_t attempts = 0;  // Earlier ones of this mail, and those of them that used no retry step.
  uint32_t extra_attempts = 0;
};

// What a deferral means.
enum class Throttling : uint8_t {
  kNone,
  kConnections,
  kMessagesPerConnection,
  kRate,
  kUnavailable,  // No session works. It may be a rate limit, an outage or this node's network.
  kOneMailbox,   // A limit that no other mail has met yet.
};

struct ThrottleVerdict {
  Throttling kind = Throttling::kNone;
  // Set if the mail waits for the limit instead of its retry schedule: for at least this long.
  // Zero: it keeps its place in the queue.
  std::optional<absl::Duration> wait = std::nullopt;
  bool lowered_rate = false;
  bool may_be_path_failure = true;  // Other nodes are to compare their view with ours.
};

// What slows some mail from one source address.
struct ThrottleState {
  Scope scope = {};
  double rate = 0;       // Messages per second; 0: the mail is not throttled.
  double full_rate = 0;  // Of the address before it was throttled; 0 if it never was.
  uint32_t rounds = 0;   // Of refusals since the last delivery.
  absl::Duration wait_until = -absl::InfiniteDuration();
  std::string reply = {};

  bool is_closed() const { return rounds > 1; }
};

// The adaptive limit of one source address at one receiver on this node, for operators.
struct ReceiverState {
  enum class LimitedBy : uint8_t {
    kNothing,      // No mail has waited for this limit in the last seconds.
    kSlowStart,    // The connections are still growing.
    kCeiling,      // Receiver::connections_max.
    kConnections,  // The receiver refuses further connections.
    kRate,         // The receiver refuses a higher rate.
    kClosed,       // The receiver accepts nothing.
  };
  std::string id;
  std::string name;
  std::string source;  // Empty: this node's own address.
  LimitedBy limited_by = LimitedBy::kNothing;
  uint32_t connections = 0;        // Allowed.
  bool has_ceiling = false;        // The default limit of connections applies to this address.
  uint32_t attempts = 0;           // Under way.
  double rate = 0;                 // Allowed messages per second; 0: any.
  double delivery_rate = 0;        // Messages per second over about the last ten seconds.
  absl::Duration next_probe = {};  // With kClosed.
  std::string reply = {};          // The last throttling reply, if any.
  Scope scope = {};                // With kRate and kClosed.
};

}  // namespace holdfast::queue
