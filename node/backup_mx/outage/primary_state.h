// node/backup_mx/outage/primary_state.h
// PrimaryState is what the cluster knows about one primary. The control group's leader maintains it
// (primary_monitor.h), and every node applies the rules below to its copy.
//
// A failure to reach the primary, however brief, arms the *guard*: after the next answer, permanent
// refusals count as temporary until an accepted recipient shows that the primary has the domain's
// mailboxes. The primary is *down* only after mail has waited for OutageTimes::down_after.
//
// Threads: values and pure functions.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "node/backup_mx/hosted/primary_limits.h"
#include "smtp/protocol/reply_meaning.h"

namespace holdfast::node {

inline constexpr absl::Time kNotYet = absl::InfinitePast();
inline constexpr uint32_t kRampFirstConnections = 2;
// A node may see the end of the guard this much later than the leader.
inline constexpr absl::Duration kGuardSlack = absl::Seconds(10);
// In rows from below feature level 5, it ends the text of each refusal that the guard has deferred.
inline constexpr std::string_view kGuardRemark =
    "treated as temporary because the primary has just returned";
// With the limits in primary_monitor.h, this keeps the state within a table row.
inline constexpr size_t kGuardDomainPausesMax = 100;
// The refusal of a known recipient is tested, and the recipient retried, after at most this time.
inline constexpr absl::Duration kRefusalRecheck = absl::Seconds(5);
inline constexpr absl::Duration kOffersLifetime = absl::Hours(24);

// The intervals of one primary, from the profiles of its domains.
struct OutageTimes {
  absl::Duration down_after = absl::Minutes(15);
  absl::Duration probe_interval = absl::Minutes(1);
  absl::Duration guard = absl::Hours(1);
  absl::Duration ramp_interval = absl::Seconds(10);
};

enum class PrimaryPhase {
  kUp,
  kFailing,    // The last attempt did not reach it, or it was just declared down. It is probed.
  kReturning,  // It answers again, and the guard is in force.
};

// A pause that the guard has decided. The pause record (node/replication/control/pauses.h) follows
// from it.
struct GuardPause {
  absl::Time since;
  absl::Time until;
  std::string reason;

  bool operator==(const GuardPause&) const = default;
};

// The primary answers, but refuses this relay or defers all recipients of a domain. That mail waits
// in any case, so a fault is reported and pauses nothing.
struct PrimaryFault {
  absl::Time since;
  std::string reason;
  // NameHash() of the sender domain of a delivery that ends it. 0: any.
  uint64_t sender = 0;

  bool operator==(const PrimaryFault&) const = default;
};

// A notification that the contacts of the primary's domains have yet to get.
struct OutageNotice {
  enum class Kind { kDown, kExpiry, kPaused, kRecovered, kRefusing };
  Kind kind = Kind::kDown;
  absl::Time at;
  absl::Time since;  // The start of the outage.
  // NameHash() of the contacts (kExpiry) or else of the domains concerned. Empty: all.
  std::set<uint64_t> only;
  std::string detail;

  bool operator==(const OutageNotice&) const = default;
};

struct PrimaryState {
  PrimaryPhase phase = PrimaryPhase::kUp;
  absl::Time stalled_since = kNotYet;  // The first failed attempt since the last delivery.
  absl::Time down_since = kNotYet;     // `stalled_since`, once that was long enough ago.
  absl::Time returned_at = kNotYet;    // The guard covers the failures before this.
  absl::Time guard_until = kNotYet;    // In kUp: when the last guard ended.
  absl::Time ramp_from = kNotYet;
  absl::Time retry_at = kNotYet;  // Mail that was last attempted before this is due.
  // Whether a recipient was accepted since this return: at all, and by domain (NameHash()).
  bool passed = false;
  std::set<uint64_t> passed_domains;
  std::map<std::string, GuardPause, std::less<>> pauses;  // By domain; "" is the whole primary.
  std::string last_error;
  // What the contacts were told: NameHash() of keys of `pauses` and `faults`, and of contacts.
  bool told_down = false;
  std::set<uint64_t> told_paused;
  std::set<uint64_t> told_expiry;
  std::vector<OutageNotice> notices;                             // Oldest first.
  std::map<std::string, PrimaryFault, std::less<>> faults = {};  // Keyed like `pauses`.
  // By NameHash() of the domain: a success has followed the refusals up to this attempt's start.
  std::map<uint64_t, absl::Time> refuted = {};
  PrimaryLimits offers = {};  // From its reply to EHLO at `offers_at`.
  absl::Time offers_at = kNotYet;

  bool down() const { return down_since != kNotYet; }
  bool paused() const { return pauses.contains(""); }
  // The pause of the primary, or else of the domain; nullptr if there is none.
  const GuardPause* PauseFor(std::string_view domain) const;
  const PrimaryFault* FaultFor(std::string_view domain) const;  // Likewise.
  // "up", "unreachable", "down", "returning" or "paused".
  std::string_view Word() const;

  bool operator==(const PrimaryState&) const = default;
};

// Stable across builds, because it is stored.
uint64_t NameHash(std::string_view name);

std::string EncodePrimaryState(const PrimaryState& state);
std::optional<PrimaryState> DecodePrimaryState(const std::string& row);

// What the reply of a deferred recipient says about the primary.
enum class DeferralKind {
  kUnreachable,  // No reply, or 421.
  kBroken,       // It answers, but its mail system does not work, at least for this recipient.
  kRefused,      // A permanent refusal that the guard made temporary.
  kDoubted,      // The same without an outage, for a known recipient.
  kRelay,        // It refuses relaying, our address, or a sender that passed SPF here.
  kMailbox,      // About one mailbox, message or sender.
  kOther,
};
struct PrimaryDeferral {
  DeferralKind kind = DeferralKind::kOther;
  smtp::ReplyCause cause = smtp::ReplyCause::kUnknown;
  absl::Time doubted_until = kNotYet;  // With kDoubted.
};
// The reply text without kGuardRemark, or the like remark on a known recipient's refusal.
std::string_view WithoutRemark(std::string_view text);
// The reply's code is 0 if there was none. `rule` and its deadline are those of the recipient's
// row; without a rule, the remarks are read.
PrimaryDeferral ClassifyDeferral(smtp::ReplyFacts reply, smtp::ReplyRules rules,
                                 std::string_view rule = {}, int64_t final_after_us = 0);

// What the node that made an attempt knows beyond the replicated state, which may lag.
struct RefusalEvidence {
  absl::Time started;               // Of the attempt.
  absl::Time failed_at = kNotYet;   // The start of the last attempt known not to have reached it.
  absl::Time refused_at = kNotYet;  // When the guard last deferred this recipient.
};

// Whether the primary is believed when it says that an address of this domain does not exist.
bool IsPrimaryTrusted(const PrimaryState& state, std::string_view domain, absl::Time failed_at);
// Whether a permanent refusal ends the recipient.
bool IsRefusalFinal(const PrimaryState& state, std::string_view domain,
                    const RefusalEvidence& evidence);

// The connection limit during a ramp that began at `from`; nullopt once it is over.
std::optional<uint32_t> RampConnections(absl::Time from, absl::Time now, absl::Duration interval);

}  // namespace holdfast::node
