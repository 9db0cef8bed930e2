// node/outbound/outcomes/unproven_mail.h
// UnprovenMail keeps a 5xx from being final until PathEvidence shows that its path works. The
// refused unit is deferred, and comes due at short intervals. Each time, Prepare() decides whether
// it goes on waiting, which is no attempt:
//
//                   when the path has delivered other mail    without such evidence
//   smarthost       it is repeated, and a refusal is final    the same after an unpaused hour
//   any other host  it bounces without a repeat               after ten seconds it is repeated from
//                                                             another source; a refusal is final
//
// An unknown recipient that another source has just delivered to always needs that repeat. Content
// that the rule suspected_fault defers waits in the same way, so that it is sent only twice.
//
// Forwarded mail waits too, unless its content is refused, but it is no evidence about the path.
// It begins no pause, so at a smarthost it is repeated every hour until other mail is delivered.
//
// Threads:  owned by the apply context.
// Lifetime: everything given outlives it.
// Limits:   the replies of kRecipientsMax recipients are kept; other mail has its regular retry.
//           A new leader also repeats the mail, unless a smarthost has refused it.
#pragma once

#include <map>

#include "node/outbound/outcomes/path_evidence.h"
#include "proto/queue_rows.pb.h"

namespace holdfast::node {

class UnprovenMail {
 public:
  static constexpr absl::Duration kWaitMax = absl::Hours(1);
  // If no other source can be asked, and nothing is delivered.
  static constexpr absl::Duration kWaitWithoutWitness = absl::Minutes(1);
  static constexpr absl::Duration kDelayDsnAfter = absl::Minutes(1);
  static constexpr size_t kRecipientsMax = 20'000;

  UnprovenMail(const Clock& clock, PathEvidence& evidence) : clock_(clock), evidence_(evidence) {}

  // Just before a retry that is no trial. It may choose the task's source address. A result takes
  // the place of the attempt: the mail is postponed, or its last refusals are replayed.
  // `suspected_until`: see WideRefusals::SuspectedUntil().
  std::optional<AttemptReport> Prepare(AttemptTask& task, const queue::rows::UnitRow& unit,
                                       bool is_expired,
                                       absl::Time suspected_until = absl::InfinitePast());
  // For a task that was not attempted. It postpones the task, so that an outcome is written.
  bool TakeDelayDsn(AttemptTask& task);

  // For every attempt, before and after Decide(). `facts` include those of WideRefusals.
  void AddFacts(const AttemptTask& task, const queue::rows::UnitRow& unit,
                AttemptFacts* facts) const;
  void OnVerdict(const AttemptTask& task, const AttemptFacts& facts, const AttemptVerdict& verdict);
  // An operator has asked for an attempt.
  void Release(const queue::UnitKey& key);

  static constexpr absl::Duration kTickInterval = absl::Minutes(1);
  void Tick();

 private:
  using Key = std::pair<std::string, uint32_t>;
  struct Waiting {
    HopKind kind = HopKind::kNone;
    std::string hop = {};
    PathSource source = {};
    std::string address = {};
    uint32_t attempts = 0;  // Of the unit. With any other number, this entry is out of date.
    absl::Time since = {};  // The first refusal.
    absl::Time seen = {};
    bool has_sent_content = true;
    bool is_released = false;
    bool is_reported = false;
    bool is_suspected = false;             // By the rule suspected_fault.
    bool is_contradicted = false;          // RecipientFacts::is_contradicted
    bool is_repeated = false;              // Its content was refused twice.
    bool is_confirmed = false;             // Two sources have refused it.
    bool has_met_fault = false;            // It has waited while all receivers refused the relay.
    std::string deferring = {};            // The witness that has answered with a 4xx.
    std::vector<std::string> failed = {};  // Witnesses that could not judge it.
    AttemptReport report = {};             // Of the recipients that stay open.
  };
  enum class Step { kWait, kWaitForTurn, kAttempt, kReplay };

  const Waiting* Find(const AttemptTask& task, const PathView& view) const;
  std::optional<absl::Time> RefusedSince(const AttemptTask& task, const queue::rows::UnitRow& unit,
                                         const PathView& view) const;
  bool IsProven(const PathView& view, const PathSource& source, absl::Time since) const;
  absl::Time Deadline(const PathView& view, absl::Time since) const;
  // Whether something has happened after which the last refusal says nothing.
  bool IsOutdated(const PathView& view, const Waiting& mail) const;
  bool WasRefusedElsewhere(const AttemptTask& task, const PathView& view) const;
  static Waiting AfterFailedWitness(Waiting mail, const std::string& address,
                                    const AttemptReport& report);
  Step StepAtSmarthost(const PathView& view, const Waiting& mail, AttemptTask& task) const;
  Step StepAtReceiver(const PathView& view, Waiting& mail, AttemptTask& task);
  Step AskWitness(const PathView& view, const Waiting& mail, AttemptTask& task);
  Step StepOfSuspected(const PathView& view, const Waiting& mail, absl::Time until, bool is_expired,
                       AttemptTask& task);
  absl::Duration NextLook(const PathView& view, absl::Time since) const;
  void Put(const AttemptTask& task, std::optional<Waiting> mail);

  const Clock& clock_;
  PathEvidence& evidence_;
  std::map<Key, Waiting> waiting_;
  size_t recipients_ = 0;  // An entry counts as one more.
  // By hop: when it last accepted mail that it had refused before a pause.
  std::map<std::string, absl::Time> recovered_;
  absl::Time released_ = absl::InfinitePast();
};

}  // namespace holdfast::node
