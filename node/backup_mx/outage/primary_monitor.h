// node/backup_mx/outage/primary_monitor.h
// PrimaryMonitor is the state machine of one primary. It runs on the control group's leader, which
// tells it the outcomes of all nodes' attempts and replicates its state().
//
//   kUp ── failed attempt, or down ──► kFailing ── answer ──► kReturning ── guard over ──► kUp
//                                                               │    ▲
//                                       most recipients refused ▼    │ resumed
//                                                               paused
//
// After a return it takes a *sample* of distinct addresses, for the primary and for each domain. A
// sample passes unless most of its first kGuardSample known recipients are refused; if fewer wait,
// it is decided when all have been tried. An accepted address is known. Where only unknown
// recipients wait and all are refused, a *mailbox probe* asks for known ones. If that finds none
// either, kGuardSample refusals fail the primary. With fewer it stays undecided, and no refusal is
// final.
//
// A primary that answers and defers may have a problem with only that mail. It fails, or is down,
// only if a mailbox probe finds no known recipient either. A probe sends no content, so it does not
// refute system errors for kBrokenMailboxesMin mailboxes; only a delivery does.
//
// Samples are not replicated: a new leader makes the waiting mail due, and takes them again.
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

#include "node/backup_mx/outage/primary_state.h"

namespace holdfast::node {

inline constexpr size_t kGuardSample = 20;
inline constexpr size_t kBrokenMailboxesMin = 3;
// A sample is decided after this many deferrals, even if they were for fewer addresses.
inline constexpr uint64_t kGuardDeferralsMax = 1000;
inline constexpr absl::Duration kGuardPause = absl::Hours(30 * 24);
// A few refusals may be for deleted mailboxes, so the primary is tested again after this time.
inline constexpr absl::Duration kGuardPauseOnFewRefusals = absl::Hours(4);
// These keep the state within a table row. Further domains stay undecided.
inline constexpr size_t kGuardDomainPausesMax = 100;
inline constexpr size_t kGuardHashesMax = 10'000;
inline constexpr size_t kOutageNoticesMax = 20;

// Whether a freshly installed server accepts the address, or local part, without any mailbox.
bool IsRoleAddress(std::string_view lower_case);

// The outcome of an attempt for one recipient.
struct PrimaryOutcome {
  std::optional<DeferralKind> deferral;  // nullopt: delivered.
  std::string_view domain;
  std::string_view address;
  absl::Time started;           // Of the attempt.
  absl::Time accepted;          // Of the message.
  std::string_view reply = {};  // Of a deferral.
  // Whether the reply denies an address that is listed or verified. Called only for a sample.
  std::function<bool()> is_known = nullptr;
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

  void OnOutcome(const PrimaryOutcome& outcome, absl::Time now);
  // Makes the decisions that depend on time or on complete samples. Call about once a second.
  void Advance(const PrimaryContext& context, absl::Time now);

  // For ETRN. Has no effect while the primary is paused.
  void RequestProbe() { probe_requested_ = !state_.paused(); }
  // Whether a probe is to start now. OnProbe() must follow before there is another.
  bool TakeProbe(absl::Time now);
  void OnProbe(bool ready, absl::Time now);
  // The same for a mailbox probe. `accepted`: the primary accepted a known address.
  bool TakeMailboxProbe(absl::Time now);
  void OnMailboxProbe(bool accepted, absl::Time now);

  // The pause of `domain` ("" for the primary) was lifted or has run out. It is tested again.
  void OnResumed(const std::string& domain, absl::Time now);
  // All contacts' messages for this notice are queued.
  void OnNoticeQueued(const OutageNotice& notice);

 private:
  enum class MailboxProbe { kNotNeeded, kNeeded, kRunning, kDone };
  struct Sample {
    enum class Verdict { kUndecided, kPassed, kFailed };
    // By NameHash() of the address.
    std::set<uint64_t> accepted;
    std::set<uint64_t> refused;
    std::set<uint64_t> refused_unknown;
    uint64_t deferrals = 0;
    std::string reply;  // The first refusal.

    bool IsFull() const;
    Verdict Decide(bool complete) const;
  };

  void OnFailure(const PrimaryOutcome& outcome, absl::Time now);
  void OnDeferral(const PrimaryOutcome& outcome);
  void Stall(const PrimaryOutcome& outcome);
  void Fail(absl::Time since, absl::Time now);
  void Return(absl::Time now);
  void BeginSamples(absl::Time now);
  void Count(const PrimaryOutcome& outcome);
  void DecidePrimary(const PrimaryContext& context, absl::Time now);
  // Returns false if a domain has failed and could not be paused.
  bool DecideDomains(const PrimaryContext& context, absl::Time now);
  void Pause(const std::string& domain, const Sample& sample, absl::Time now);
  void FollowOutage(const PrimaryContext& context, absl::Time now);
  void EndOutage(absl::Time now);
  void Notify(OutageNotice::Kind kind, std::set<uint64_t> only, std::string detail, absl::Time now);

  PrimaryState state_;
  OutageTimes times_;
  Sample sample_;
  MailboxProbe mailbox_probe_ = MailboxProbe::kNotNeeded;
  MailboxProbe deferral_probe_ = MailboxProbe::kNotNeeded;  // Tests the cause of a stall.
  absl::Time deferral_probed_at_ = kNotYet;
  bool stall_confirmed_ = false;
  std::set<uint64_t> broken_;       // Addresses with DeferralKind::kBroken since the last delivery.
  absl::Time broken_at_ = kNotYet;  // The last such attempt that no probe has tested.
  std::map<std::string, Sample, std::less<>> domain_samples_;  // Of undecided domains.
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
