// node/replication/control/pauses.h
// A pause suspends delivery until a given time: to a destination or next hop (by name, by parent
// domain, or "*"), or only for one sender or user at a destination. Pauses are records of kind
// "pause" (proto/record.proto), so they apply on all nodes and survive restarts.
//
// An expired pause is kept for a while, because queued mail does not age during a pause.
// Threads: immutable.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "node/common/problem.h"
#include "node/replication/control/records.h"
#include "queue/schedule/paused_times.h"
#include "queue/schedule/route_lookup.h"
#include "smtp/protocol/reply_meaning.h"

namespace holdfast::node {

inline constexpr std::string_view kPauseKind = "pause";
// The actor of automatic pauses.
inline constexpr std::string_view kPausedByNode = "holdfastd";
// For this long after a successful trial, the same refusal restores a pause.
inline constexpr absl::Duration kPauseProbation = absl::Minutes(10);
inline constexpr absl::Duration kQuickTrialWait = absl::Seconds(5);
// Special values of PausedMail::stream.
inline constexpr std::string_view kBulkStreams = "(bulk)";
inline constexpr std::string_view kNoStream = "(none)";

enum class PausedKind { kDestination, kNextHop };

// The scope of a pause.
struct PausedMail {
  PausedKind kind = PausedKind::kDestination;
  std::string place = "*";  // "big.example", ".big.example" for all below it, or "*".
  // At most one is set, and only for destinations: "anna@shop.example", "@shop.example" or "<>".
  std::string sender = {};
  std::string user = {};
  std::string stream = {};  // With a sender or user: only their mail in this stream.
  std::string source = {};  // Only this IP address is not used there.
  bool is_fault = false;    // The record only reports a configuration fault of the next hop.
  // A domain or "*": the place is one host, and that mail prefers its other hosts.
  std::string avoided_for = {};
  // A hash of a login's user, or "-": routes that go there with it take their fallback.
  std::string diverted_for = {};

  bool stops_mail() const {
    return source.empty() && !is_fault && avoided_for.empty() && diverted_for.empty();
  }
  // Whether it applies to all senders.
  bool is_everybodys() const { return sender.empty() && user.empty(); }
  // "big.example", "next hop .big.example", "sender @shop.example at big.example", "user billing".
  std::string Text() const;
  // The name of its record.
  std::string RecordName() const;
  // The command that ends its pause.
  Remedy Resume() const;
};

class PolicySnapshot;
struct RouteSettings;
// The scope of the record that switches this route to its fallback.
PausedMail FallbackScope(const RouteSettings& route, std::string_view destination);
// Such a record lasts until it is ended, so a route does not depend on a clock.
inline constexpr absl::Duration kFallbackDuration = absl::Hours(24 * 365 * 30);

// How an automatic pause tests itself (node/outbound/outcomes/pause_trials.h).
struct PauseTest {
  smtp::ReplyCause cause = smtp::ReplyCause::kUnknown;  // Of the refusals that began it.
  absl::Duration interval = absl::Minutes(1);           // Before the first trial; zero: no trials.
  absl::Time next_trial = {};
  std::string last_trial = {};     // Its first recipient.
  absl::Time credited_until = {};  // Queued mail ages again from then on.
  bool passed = false;             // A delivery ended the pause,
  std::string passed_sender = {};  // with mail from this domain.
  uint32_t restorations = 0;       // In a row.
  // One of the refused messages, and its route. If set, the pause ends when that route changes.
  std::string destination = {};
  std::string sender = {};
  std::string route = {};
  std::string receiver = {};  // As in `holdfast pool list`.
  // Not 0: nothing was refused, but connections from this node's address stall or break.
  uint64_t failing_node = 0;
  uint64_t trial_bytes_min = 0;        // A smaller message does not test the pause.
  std::vector<uint32_t> refused = {};  // See node/outbound/outcomes/pause_evidence.h.
  absl::Time next_repeat = {};         // Mail within that evidence is no trial before this.
  uint32_t quick_trials = 0;           // So many more trials come after kQuickTrialWait.
};

struct Pause {
  PausedMail mail;
  absl::Time from;
  absl::Time until;
  std::string reason;
  std::string actor;
  std::vector<queue::PausedSpan> earlier;
  uint64_t version = 0;  // The version of its record.
  std::optional<PauseTest> test = std::nullopt;

  bool is_tested() const { return test && test->interval > absl::ZeroDuration(); }
  bool diverts() const {
    return !mail.diverted_for.empty() && test && until - from >= kFallbackDuration;
  }
  // When the next attempt may begin.
  absl::Time Opens() const;
  bool IsOnProbation(absl::Time now) const {
    return test && test->passed && now < until + kPauseProbation;
  }
  // Also true before `from`, which another node's clock may have set.
  bool Holds(absl::Time now) const { return now < until && !(test && test->passed); }
  bool is_path_fault() const { return test && test->failing_node != 0; }
  // An operator's pause of a host covers all its ports, an automatic one only port 25.
  bool Covers(PausedKind of, std::string_view name, uint16_t port = 25) const;
  std::string TargetText() const { return mail.Text(); }
  // Adds this pause's time spans, including earlier ones; see Pauses.
  void AddSpans(bool by_node, std::vector<queue::PausedSpan>* spans) const;
  // The reason and the actor: "asked their postmaster (anna)".
  std::string Because() const;
};

class Pauses {
 public:
  explicit Pauses(std::vector<Pause> pauses);
  Pauses(const Pauses&) = delete;
  Pauses& operator=(const Pauses&) = delete;

  // Those that stop mail. Only records(), Find(), Has() and At() know the others.
  std::span<const Pause> all() const { return {pauses_.data(), stopping_}; }
  const std::vector<Pause>& records() const { return pauses_; }
  // Appends the past and present records with a PauseTest whose place has exactly this name.
  void At(PausedKind kind, std::string_view place, std::vector<const Pause*>* found) const;
  // Whether any record with a PauseTest, or any of a source address, lasts beyond `now`.
  bool HoldsTested(absl::Time now) const { return now < tested_until_; }
  bool HoldsSources(absl::Time now) const { return now < sources_until_; }
  // The pause with exactly this scope, or nullptr.
  const Pause* Find(const PausedMail& mail) const;
  bool Has(const std::string& record_name) const { return by_name_.contains(record_name); }
  // Adds the spans of all pauses there that apply to all senders. `by_node`: include automatic
  // pauses. Only the last of those is kept, so that they cannot keep mail queued forever.
  void AddSpans(PausedKind kind, std::string_view name, bool by_node,
                std::vector<queue::PausedSpan>* spans, uint16_t port = 25) const;
  // The active pause there for all senders that ends last, or nullptr.
  const Pause* HoldingAt(PausedKind kind, std::string_view name, absl::Time now,
                         uint16_t port = 25) const;

  // The past and present sender and user pauses that cover this mail to the destination. The pause
  // of an address covers its extensions. Without `policy`, every domain is taken to be foreign.
  std::vector<const Pause*> OfMailer(const queue::Originator& mailer, std::string_view destination,
                                     const PolicySnapshot* policy = nullptr) const;
  // Whether any sender or user pause is active.
  bool HoldsMailers(absl::Time now) const { return now < mailers_until_; }

 private:
  std::vector<Pause> pauses_;
  size_t stopping_ = 0;
  std::multimap<std::string, const Pause*, std::less<>> by_place_;
  absl::Time tested_until_ = absl::InfinitePast();
  absl::Time sources_until_ = absl::InfinitePast();
  std::map<std::string, const Pause*> by_name_;  // By record name.
  std::vector<const Pause*> everybodys_;
  std::multimap<std::string, const Pause*, std::less<>> by_mailer_;  // "sender <>", "user billing".
  absl::Time mailers_until_ = absl::InfinitePast();
};

// The record (the open part of record::Value) for a pause that begins now. `former`: the pause that
// it replaces, or nullptr.
std::string NewPause(const Pause* former, absl::Time now, absl::Duration duration,
                     const std::string& reason);
// The same for a pause that tests itself. It sets the times in `test`.
std::string NewTestedPause(const Pause* former, absl::Time now, absl::Duration duration,
                           const std::string& reason, PauseTest test);
// The record of a changed pause.
std::string EncodePause(const Pause& pause);
// Whether a pause that ended at `until` may still affect the expiry of queued mail.
bool PauseCounts(absl::Time until, absl::Time now);

// nullptr if no pause is active or still affects expiry.
std::shared_ptr<const Pauses> ReadPauses(const RecordSnapshot& records);

}  // namespace holdfast::node
