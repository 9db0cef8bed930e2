// node/backup_mx/outage/primary_monitor.h
// PrimaryMonitor is the state machine of one primary. It runs on the control group's leader, which
// tells it the outcomes of all nodes' attempts and replicates its state().
//
//   kUp ── failed attempt, or down ──► kFailing ── answer ──► kReturning ── guard over ──► kUp
//
// A primary that answers is judged by domain. Refusals and deferrals open an *episode*, which a
// mailbox probe (mailbox_probe.h) tests. An accepted recipient of the domain refutes it. Otherwise:
//
//   evidence                             the domain                 the primary
//   several known mailboxes are refused  is paused                  is paused
//   this relay is refused                has a fault                has a fault
//   several mailboxes are deferred       has one after down_after   is down after down_after
//
// The last column needs the same evidence from another domain, and no success at the primary. A
// probe sends no content, so it does not refute system errors for kBrokenMailboxesMin mailboxes.
//
// Episodes are not replicated: the next attempts give a new leader the same evidence.
//
// Threads: thread-compatible. Pure.
// Limits:  the constants below.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "node/backup_mx/outage/mailbox_probe.h"
#include "node/backup_mx/outage/primary_state.h"

namespace holdfast::node {

inline constexpr size_t kFailedMailboxesMin = 2;
// After a return, this many refusals of unknown addresses pause too, if none is accepted.
inline constexpr size_t kUnknownMailboxesMin = 20;
inline constexpr size_t kBrokenMailboxesMin = 3;
inline constexpr absl::Duration kGuardPause = absl::Hours(30 * 24);
// A few refusals may be for deleted mailboxes, so their mail must go on ageing.
inline constexpr absl::Duration kGuardPauseOnFewRefusals = absl::Hours(4);
// These keep the state within a table row.
inline constexpr size_t kPrimaryFaultsMax = 100;
inline constexpr size_t kRefutationsMax = 500;
inline constexpr size_t kGuardHashesMax = 10'000;
inline constexpr size_t kOutageNoticesMax = 20;

// The outcome of an attempt for one recipient.
struct PrimaryOutcome {
  std::optional<DeferralKind> deferral;  // nullopt: delivered.
  std::string_view domain;
  std::string_view address;
  absl::Time started;           // Of the attempt.
  absl::Time accepted;          // Of the message.
  std::string_view reply = {};  // Of a deferral.
  bool known = false;           // Of a refusal: the address is listed or verified.
  std::string_view sender = {};
  bool denied = true;  // Of a refusal: it says that the address does not exist.
  std::string_view delimiters = {};
};

// What Advance() needs to know about the rest of the cluster.
struct PrimaryContext {
  uint64_t waiting = 0;  // Recipients that are queued for the primary and not held.
  std::function<uint64_t(const std::string& domain)> waiting_at;
  std::set<uint64_t> expiring = {};  // NameHash() of the contacts whose mail expires soon.
  bool suspects_network = false;
};

class PrimaryMonitor {
 public:
  // Continues from the replicated state.
  PrimaryMonitor(PrimaryState state, const OutageTimes& times, absl::Time now);

  const PrimaryState& state() const { return state_; }
  void SetTimes(const OutageTimes& times) { times_ = times; }
  // Whether Advance() has nothing to do.
  bool idle() const;

  void OnOutcome(const PrimaryOutcome& outcome, absl::Time now);
  // Makes the decisions that depend on time. Call about once a second.
  void Advance(const PrimaryContext& context, absl::Time now);

  // For ETRN. Has no effect while the primary is paused.
  void RequestProbe() { probe_requested_ = !state_.paused(); }
  // Whether a probe is to start now. OnProbe() must follow before there is another.
  bool TakeProbe(absl::Time now);
  void OnProbe(bool ready, absl::Time now);
  // The same for a mailbox probe.
  std::optional<MailboxQuestion> TakeMailboxProbe(absl::Time now);
  void OnMailboxProbe(const MailboxProbe& probe, absl::Time now);
  // Whether to read the primary's reply to EHLO now.
  bool TakeOffersProbe(absl::Time now);
  void RequestOffersProbe() { offers_due_ = kNotYet; }
  void OnOffersUnavailable(absl::Time now) { silent_at_ = now; }
  void OnOffers(const PrimaryLimits& offers, absl::Time now);

  // The pause of `domain` ("" for the primary) has ended; if `passed`, by a delivery.
  void OnResumed(const std::string& domain, absl::Time now, bool passed = false);
  // All contacts' messages for this notice are queued.
  void OnNoticeQueued(const OutageNotice& notice);

 private:
  // What a domain's mail has met with since its last success.
  struct Evidence {
    absl::Time first = kNotYet;  // The start of an attempt.
    // By NameHash() of the address, and at most kUnknownMailboxesMin each.
    std::set<uint64_t> refused;
    std::set<uint64_t> refused_unknown;
    std::set<uint64_t> deferred;
    bool denied = false;                   // As in PrimaryOutcome, for any of the refusals.
    std::set<uint64_t> senders;            // The domains of those in other words.
    absl::Time unreproduced_at = kNotYet;  // A probe first found a refused address accepted.
    std::string refusal;
    std::string deferral;
    absl::Time broken_at = kNotYet;  // The last attempt with DeferralKind::kBroken.
  };
  struct Episode {
    Evidence evidence;
    std::optional<PrimaryFault> relay;  // A refusal of this relay that no probe has tested.
    std::string address;                // For MailboxQuestion::failed.
    absl::Time last = kNotYet;          // The start of the last attempt that failed.
    absl::Time doubted = kNotYet;       // The same, of a known recipient that awaits a refutation.
    absl::Time probed_at = kNotYet;
    absl::Time probed_last = kNotYet;  // `last` at that time.
    bool untested = false;
    bool blocked = true;  // The last probe saw the domain's fault too.
  };

  // --- primary_monitor.cc: the whole primary, and the contacts ---
  static std::string StoredReply(std::string_view reply);
  void OnDelivery(const PrimaryOutcome& outcome, absl::Time now);
  void OnFailure(const PrimaryOutcome& outcome, absl::Time now);
  void Stall(absl::Time since, std::string_view reply);
  void Fail(absl::Time since, absl::Time now);
  void Return(absl::Time now);
  void BeginGuard(absl::Time now);
  // The primary has accepted a recipient of `domain`, or of some domain if that is empty.
  void Pass(std::string_view domain, absl::Time now);
  void FollowOutage(const PrimaryContext& context, absl::Time now);
  void EndOutage(absl::Time now);
  void TellContacts(absl::Time now);
  void Notify(OutageNotice::Kind kind, std::set<uint64_t> only, std::string detail, absl::Time now);

  // --- primary_episodes.cc ---
  void AddEvidence(const PrimaryOutcome& outcome);
  void RefuteByDelivery(const PrimaryOutcome& outcome, absl::Time now);
  // A success has followed the attempts that began up to `until`.
  void Refute(const std::string& domain, Episode& episode, absl::Time until, absl::Time now);
  void RecordRefutation(std::string_view name, absl::Time until, absl::Time now);
  // Whether the primary defers all mail.
  bool JudgeStall(const MailboxProbe& probe, const Episode& episode, absl::Time now);
  void JudgeFault(const MailboxProbe& probe, Episode& episode, absl::Time now);
  void JudgeRefusals(const MailboxProbe& probe, const Evidence& evidence, absl::Time now);
  void AddFault(const std::string& domain, PrimaryFault fault, absl::Time now);
  void Pause(const std::string& domain, size_t refused, const std::string& reply, absl::Time now);
  void ExpireEpisodes(const PrimaryContext& context, absl::Time now);

  PrimaryState state_;
  OutageTimes times_;
  uint64_t waiting_ = 0;                                  // At the last Advance().
  std::map<std::string, Episode, std::less<>> episodes_;  // By domain, and by key of a fault.
  std::optional<std::string> probed_domain_;        // Of the mailbox probe whose result is awaited.
  std::map<uint64_t, std::string> last_delivered_;  // An address, by NameHash() of its domain.
  std::set<uint64_t> broken_;  // Addresses with DeferralKind::kBroken since the last delivery.
  // By NameHash() of the key of a pause or fault.
  std::map<uint64_t, absl::Time> told_at_;
  std::set<uint64_t> recovered_;
  absl::Time notified_at_ = kNotYet;      // Of a pause, a fault or their end.
  absl::Time resumed_at_ = kNotYet;       // Attempts that began earlier are no evidence.
  absl::Time trial_passed_at_ = kNotYet;  // A delivery while the whole primary was paused.
  absl::Time offers_due_ = kNotYet;
  absl::Time silent_at_ = kNotYet;
  absl::Time failing_since_ = kNotYet;
  absl::Time failed_at_ = kNotYet;  // Attempts that began earlier say nothing about the return.
  absl::Time delivered_at_ = kNotYet;
  absl::Time suspected_at_ = kNotYet;
  absl::Time probed_at_ = kNotYet;
  // It passed a probe and then deferred the mail. Each time doubles the interval between probes,
  // because each successful probe causes an attempt for all waiting mail.
  int futile_returns_ = 0;
  bool probing_ = false;
  bool probe_requested_ = false;
};

}  // namespace holdfast::node
