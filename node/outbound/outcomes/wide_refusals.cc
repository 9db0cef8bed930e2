#include "node/outbound/outcomes/wide_refusals.h"

#include <algorithm>
#include <climits>
#include <memory>
#include <vector>

#include "base/log.h"
#include "base/text.h"
#include "node/config/pool_settings.h"
#include "node/outbound/delivery/connect_probe.h"
#include "node/outbound/delivery/failure_classes.h"
#include "node/outbound/delivery/reply_rules.h"
#include "node/outbound/limits/destination_limits.h"
#include "node/outbound/outcomes/pause_evidence.h"
#include "node/outbound/outcomes/refusal_pause.h"
#include "node/outbound/pools/source.h"

namespace holdfast::node {
namespace {

using smtp::OutcomeClass;
using smtp::ReplyCause;

constexpr int kNodesPerMessageMax = 2;
constexpr int kPoolAddressesPerMessageMax = 4;
// After that a pause needs new evidence, so that one odd mailbox cannot keep restoring it.
constexpr uint32_t kRestorationsMax = 2;
// A filter that refuses part of a mailing also produces short series.
constexpr size_t kBulkRefusalsToPause = 20;

bool IsForRefusals(const Pause& pause) { return !pause.mail.is_fault && !pause.is_path_fault(); }

std::string EvidenceText(const smtp::Answer& answer) {
  const smtp::ReplyExplanation* const known = answer.meaning.explanation;
  const std::string reply = smtp::Printable(answer.ToString(), kEvidenceReplyBytesMax);
  if (known == nullptr || known->meaning.empty()) return reply;
  if (known->setting == smtp::RefusedSetting::kNone) return format("{}. {}", known->meaning, reply);
  return format("{}; {}. {}", known->meaning, known->advice, reply);
}

// Nodes that only failed to connect are in both lists. They get another turn once the host answers.
void ForgetUnreached(command::SourceHistory* history) {
  auto& blocked = *history->mutable_blocked();
  for (const std::string& address : history->refused()) {
    blocked.erase(std::remove(blocked.begin(), blocked.end(), address), blocked.end());
  }
  history->clear_refused();
}

}  // namespace

struct WideRefusals::Case {
  const AttemptTask& task;
  const AttemptReport& report;
  std::shared_ptr<const PolicySnapshot> policy;
  MailPath path;
  absl::Time now;
  bool configured = false;
  bool hosted = false;
  std::vector<const Pause*> pauses = {};

  LoggedAttempt Attempt() const {
    return {path.hop,      task.destination, path.used, SenderDomainOf(task.mailer.sender),
            task.queue_id, report.started,   Account()};
  }
  std::string Account() const { return configured && Route().pattern == "*" ? Route().sender : ""; }
  WideFacts FactsOn(ReplyCause cause) const {
    return {cause, task.source ? task.source->history : command::SourceHistory(), FirstInterval()};
  }
  absl::Duration FirstInterval() const {
    return std::min(PauseTest().interval, LimitsOf(*policy, task.destination).backoff.first);
  }
  // Earlier refusals have had their pause.
  absl::Time LastEnd() const {
    absl::Time end = absl::InfinitePast();
    for (const Pause* pause : pauses) {
      if (!pause->Holds(now) && IsForRefusals(*pause)) end = std::max(end, pause->until);
    }
    return end;
  }
  template <typename Predicate>
  bool HasPause(Predicate matches) const {
    return std::any_of(pauses.begin(), pauses.end(),
                       [&](const Pause* one) { return IsForRefusals(*one) && matches(*one); });
  }
  // The policy's `block_pause`, if it has one and this mail is in a stream.
  std::optional<absl::Duration> FixedPause() const {
    const PoolSettings* const pools = policy->settings().pools.get();
    if (pools == nullptr || !pools->shaping.has_block_pause || !task.stream) return std::nullopt;
    return pools->shaping.block_pause;
  }
  bool IsWide(const smtp::RecipientOutcome& one) const {
    const ReplyCause cause = one.answer.meaning.cause;
    // The primary's list of allowed clients may lack this node.
    if (hosted && IsUnrecognized(one)) return path.addresses.size() > 1;
    if (!SuggestsWiderFault(one, configured)) return false;
    if (hosted) return IsConfigurationFault(one.answer.meaning, /*passed_spf=*/false);
    // The SPF record of the SRS domain may lack this node.
    if (task.is_forwarded && IsAboutSender(cause))
      return cause == ReplyCause::kSpf && HasSrsSender();
    // Anybody can forge the sender of incoming mail.
    if (IsAboutSender(cause)) return task.vouched != MailTrust::kNobody;
    // SourceSelector backs off an address that is deferred.
    return one.answer.code >= 500 || cause == ReplyCause::kRelaying || !task.stream;
  }
  bool HasSrsSender() const {
    const std::optional<ForwardingSettings>& forwarding = policy->settings().forwarding;
    return forwarding && task.transaction.reverse_path.ends_with("@" + forwarding->domain);
  }
  // No pause moves or keeps forwarded mail, so it does both for itself where that sends no content.
  bool StandsInForPause(const smtp::RecipientOutcome& one) const {
    return task.is_forwarded && one.phase <= smtp::Phase::kData && one.answer.meaning.certain &&
           IsWide(one);
  }
  const RouteSettings& Route() const {
    return task.policy->RouteFor(task.destination, task.mailer.sender);
  }
  // The content of bulk mail, for a cause that has no evidence of its own.
  bool RefusesBulkMail(const smtp::RecipientOutcome& one) const {
    const smtp::ReplyMeaning& meaning = one.answer.meaning;
    return !hosted && task.mailer.subqueue.bulk && one.outcome == OutcomeClass::kPermanent &&
           one.answer.from_remote && one.phase > smtp::Phase::kRcpt &&
           meaning.scope != smtp::ReplyScope::kMailbox && !meaning.rule &&
           meaning.cause != ReplyCause::kSize && !SuggestsWiderFault(one, configured) &&
           !(path.pooled && IsAboutAddress(one));
  }
  // PathEvidence decides what other refusals mean after the pause of a route's whole next hop.
  bool IsOnProbation(const Pause& pause) const {
    const bool is_of_path = configured && pause.mail.stops_mail() &&
                            (pause.mail.kind == PausedKind::kNextHop || pause.mail.place == "*");
    return pause.IsOnProbation(now) &&
           (!is_of_path ||
            std::ranges::any_of(report.outcomes, [this](const auto& one) { return IsWide(one); }));
  }
  bool AcceptsOtherSenders() const {
    return HasPause([this](const Pause& pause) {
      return pause.IsOnProbation(now) &&
             pause.test->passed_sender != SenderDomainOf(task.mailer.sender);
    });
  }
  // From how many addresses mail with this refusal is tried; 0: it does not move.
  int AddressesToTry(const smtp::RecipientOutcome& one) const;
  // What the refusal is evidence against. The first rule that applies decides.
  LoggedRefusal::Blames Blame(const smtp::RecipientOutcome& one,
                              const command::SourceHistory& history, bool is_weak) const;
  // A domain's backup MX does not speak for its preferred host.
  bool IsFromPreferredHost() const {
    const std::string host = path.hop.substr(0, path.hop.find(':'));
    return configured || report.host.remote.contains(host);
  }
};

int WideRefusals::Case::AddressesToTry(const smtp::RecipientOutcome& one) const {
  if (RefusesBulkMail(one)) return 0;
  const ReplyCause cause = one.answer.meaning.cause;
  // Where probes can reproduce a refusal, they compare the nodes.
  if (!IsWide(one)) return PathFailureOf(one, task) ? 0 : kNodesPerMessageMax;
  if (cause == ReplyCause::kRelaying) return path.pooled ? kPoolAddressesPerMessageMax : INT_MAX;
  if (hosted) return kNodesPerMessageMax;
  if (one.about != smtp::About::kAddress) return 0;
  if (StandsInForPause(one)) return INT_MAX;
  // Content that fails authentication is sent only twice.
  if (IsAboutSender(cause) && one.phase > smtp::Phase::kData) return kNodesPerMessageMax;
  if (path.pooled) return kPoolAddressesPerMessageMax;
  return cause == ReplyCause::kReputation || cause == ReplyCause::kContent ? 0
                                                                           : kNodesPerMessageMax;
}

LoggedRefusal::Blames WideRefusals::Case::Blame(const smtp::RecipientOutcome& one,
                                                const command::SourceHistory& history,
                                                bool is_weak) const {
  using enum LoggedRefusal::Blames;
  if (RefusesBulkMail(one)) return kOnlySender;
  const bool is_address = IsAboutAddress(one);
  // Unrecognized words may be about this node's address, unless another has had them too.
  if (!IsWide(one) && history.blocked().empty() && path.used == path.own &&
      OpenAddresses(path, pauses, now).size() > 1) {
    return kAddress;
  }
  if (is_address && path.pooled && (FixedPause() || path.addresses.size() == 1)) return kAddress;
  // A host that refuses sessions gets a backoff.
  if (!history.settled() || hosted || one.phase < smtp::Phase::kMail) return kNothingYet;
  // Other mail has other addresses or credentials.
  const PoolSettings* const pools = policy->settings().pools.get();
  if (path.pooled || (is_address && pools != nullptr && !pools->by_name.empty()))
    return kOnlySender;
  if (Route().sender != Account()) return kOnlySender;
  if (IsAboutSender(one.answer.meaning.cause)) return kSender;
  if (is_address && (history.blocked_size() > 1 || path.addresses.size() > 1)) return kSender;
  if (!one.answer.meaning.certain && !is_weak) return kSender;
  return AcceptsOtherSenders() ? kSender : kAllMail;
}

WideRefusals::Case WideRefusals::CaseOf(const AttemptTask& task,
                                        const AttemptReport& report) const {
  Case of{task, report, env_.policy.Current(), path_of_(task), env_.clock.Now()};
  of.configured = ReplyContextOf(*task.policy, task.destination, task.mailer.sender).configured;
  of.hosted = task.policy->Hosted(task.destination) != nullptr;
  of.pauses = PausesOnPath(*of.policy, of.path, task.mailer);
  return of;
}

std::optional<WideFacts> WideRefusals::Observe(const AttemptTask& task,
                                               const AttemptReport& report) {
  if (!task.policy->settings().pause_when_refused) return std::nullopt;
  // A delivery also refutes the refusals of the attempt's other recipients.
  if (report.HasOutcome(OutcomeClass::kDelivered)) {
    OnDelivery(task, report);
    return std::nullopt;
  }
  // Mail in doubt may have arrived, so it is not repeated early.
  if (report.outcomes.empty() || !report.begun || report.HasOutcome(OutcomeClass::kInDoubt)) {
    return std::nullopt;
  }
  const Case of = CaseOf(task, report);
  for (size_t i = 0; i < report.outcomes.size(); ++i) {
    if (of.IsWide(report.outcomes[i])) return ObserveRefusal(of, i);
  }
  for (size_t i = 0; i < report.outcomes.size() && !of.hosted; ++i) {
    const smtp::RecipientOutcome& one = report.outcomes[i];
    if (IsUnrecognized(one)) return ObserveRefusal(of, i);
    const auto is_same = [&](const Pause& pause) {
      return pause.Holds(of.now) && pause.mail.stops_mail() &&
             one.answer.meaning.cause == pause.test->cause &&
             (one.answer.meaning.certain || one.answer.meaning.doubtful);
    };
    if (one.outcome != OutcomeClass::kPermanent || !of.HasPause(is_same)) continue;
    WideFacts facts = of.FactsOn(one.answer.meaning.cause);
    facts.is_paused = true;
    return facts;
  }
  for (size_t i = 0; i < report.outcomes.size(); ++i) {
    if (of.RefusesBulkMail(report.outcomes[i])) return ObserveRefusal(of, i);
  }
  const bool is_moved = task.source && !task.source->is_local && !task.source->is_shaped();
  if (!is_moved || !report.destination_failed || report.outcomes.front().answer.from_remote) {
    return std::nullopt;
  }
  // The other node, or its network, has failed.
  WideFacts facts = of.FactsOn(ReplyCause::kUnknown);
  if (!UntriedAddresses({of.path.used}, facts.history).empty())
    facts.history.add_refused(of.path.used);
  Move(of, INT_MAX, &facts);
  facts.history.set_settled(task.source->history.settled());
  return facts;
}

void WideRefusals::OnDelivery(const AttemptTask& task, const AttemptReport& report) {
  for (size_t i = 0; i < report.outcomes.size(); ++i) {
    if (report.outcomes[i].outcome != OutcomeClass::kDelivered) continue;
    successes_.Add({.mailbox = task.recipients[i].recipient.mailbox}, report.started);
  }
  if ((log_.empty() && !task.is_forwarded) || !ShowsAcceptance(task, report)) return;
  const Case of = CaseOf(task, report);
  if (task.is_forwarded) log_.NoteSenderWorks(of.Attempt());
  for (const LoggedRefusal& confirmed : log_.OnDelivery(of.Attempt()))
    FollowEvidence(of, confirmed);
  if (env_.clock.SinceBoot() < next_expiry_) return;
  next_expiry_ = env_.clock.SinceBoot() + absl::Minutes(1);
  log_.Expire(of.now);
}

void WideRefusals::Move(const Case& of, int addresses_max, WideFacts* facts) {
  command::SourceHistory& history = facts->history;
  const auto block = [&history](const std::string& address) {
    if (address.empty() || UntriedAddresses({address}, history).empty()) return false;
    history.add_blocked(address);
    return true;
  };
  const std::vector<std::string> open = OpenAddresses(of.path, of.pauses, of.now);
  const bool is_trial = of.task.source && !of.task.source->trial.empty() &&
                        !std::ranges::contains(open, of.task.source->trial);
  const bool is_new = block(of.path.used);
  // Mail that has avoided this node's paused address has moved once already.
  if (std::count(open.begin(), open.end(), of.path.own) == 0) block(of.path.own);
  const bool has_next = !UntriedAddresses(open, history).empty();
  history.set_settled(!has_next || (history.blocked_size() >= addresses_max && !is_trial));
  facts->has_untried_address = !history.settled();
  facts->moves = !history.settled() && (is_new || is_trial);
}

std::optional<WideFacts> WideRefusals::ObserveRefusal(const Case& of, size_t position) {
  const smtp::RecipientOutcome& one = of.report.outcomes[position];
  const ReplyCause cause = one.answer.meaning.cause;
  const bool is_wide = of.IsWide(one);
  WideFacts facts = of.FactsOn(cause);
  command::SourceHistory& history = facts.history;
  const bool was_settled = history.settled();
  if (of.task.source && !of.task.source->is_shaped()) ForgetUnreached(&history);
  if (history.first_refused_us() == 0 && one.outcome == OutcomeClass::kPermanent) {
    history.set_first_refused_us(absl::ToUnixMicros(of.now));
  }
  if (const int addresses = of.AddressesToTry(one); addresses > 0) {
    Move(of, addresses, &facts);
  } else {
    history.set_settled(true);
  }
  absl::Time first = was_settled ? of.task.accepted : of.now;
  if (history.first_refused_us() != 0) first = absl::FromUnixMicros(history.first_refused_us());
  const bool sender_works = Weigh(of, position, first, &facts);
  const bool on_probation = of.HasPause(
      [&](const Pause& pause) { return pause.test->cause == cause && of.IsOnProbation(pause); });
  if (!is_wide && !facts.moves && !facts.is_paused && !on_probation) return std::nullopt;
  const bool is_recent = of.now < std::max(first, of.LastEnd()) + kDeferralMax;
  facts.is_suspected = on_probation || (!sender_works && (is_recent || of.StandsInForPause(one)));
  facts.ran_out_of_addresses = !was_settled && history.settled();
  return facts;
}

bool WideRefusals::Weigh(const Case& of, size_t position, absl::Time first_refused,
                         WideFacts* facts) {
  if (of.task.is_forwarded) {
    facts->is_paused = of.HasPause([&](const Pause& pause) {
      return pause.Holds(of.now) && pause.test->cause == facts->cause &&
             (pause.mail.stops_mail() || pause.mail.source == of.path.used);
    });
    return !of.IsWide(of.report.outcomes[position]) ||
           log_.SenderWorks(of.Attempt(), first_refused);
  }
  const LoggedRefusal refusal = log_.Add(Describe(of, position, facts->history), first_refused);
  facts->is_paused = FollowEvidence(of, refusal);
  facts->is_narrowed = refusal.is_narrowed;
  return refusal.sender_works;
}

absl::Time WideRefusals::SuspectedUntil(const AttemptTask& task, absl::Time last_attempt) const {
  if (!task.source) return absl::InfinitePast();
  const AttemptReport none;
  const Case of = CaseOf(task, none);
  if (of.HasPause([&of](const Pause& pause) { return pause.IsOnProbation(of.now); }))
    return absl::InfiniteFuture();
  LoggedAttempt mail = of.Attempt();
  if (log_.SenderWorks(mail, last_attempt)) return absl::InfinitePast();
  for (const std::string& address : of.path.addresses) {
    mail.source = address;
    if (log_.SenderWorks(mail, last_attempt)) return absl::InfinitePast();
  }
  const absl::Time first = absl::FromUnixMicros(task.source->history.first_refused_us());
  return std::max(first, of.LastEnd()) + kDeferralMax;
}

LoggedRefusal WideRefusals::Describe(const Case& of, size_t position,
                                     const command::SourceHistory& history) const {
  using Blames = LoggedRefusal::Blames;
  const smtp::RecipientOutcome& one = of.report.outcomes[position];
  const queue::Originator& mailer = of.task.mailer;
  LoggedRefusal refusal{of.Attempt()};
  refusal.cause = one.answer.meaning.cause;
  refusal.reply = EvidenceText(one.answer);
  const std::string& mailbox = of.task.recipients[position].recipient.mailbox;
  if (one.phase >= smtp::Phase::kRcpt) refusal.mailbox = mailbox;
  const bool is_bulk = of.RefusesBulkMail(one);
  refusal.is_weak =
      !is_bulk && !of.IsWide(one) && successes_.Last({.mailbox = mailbox}) == absl::InfinitePast();
  const bool is_address = IsAboutAddress(one);
  refusal.hop_works = (is_address && one.answer.meaning.scope == smtp::ReplyScope::kDomain) ||
                      refusal.is_weak || !of.IsFromPreferredHost();
  if (is_address || of.path.pooled || is_bulk) {
    refusal.stream = mailer.subqueue.stream.empty() ? kNoStream : mailer.subqueue.stream;
  }
  refusal.blames = of.Blame(one, history, refusal.is_weak);
  const absl::Time first_refused = history.first_refused_us() != 0
                                       ? absl::FromUnixMicros(history.first_refused_us())
                                   : of.task.attempts_before > 0 ? of.task.accepted
                                                                 : of.now;
  for (const Pause* pause : of.pauses) {
    if (pause->test->cause != refusal.cause) continue;
    const KnownRefusal known =
        FindInEvidence(*pause, {mailbox, refusal.destination, refusal.sender}, first_refused);
    refusal.is_narrowed |= known != KnownRefusal::kNone;
    refusal.hop_works |= refusal.is_narrowed;
    if (known != KnownRefusal::kOfMailbox) continue;
    refusal.destination_works = true;
    refusal.sender_works |= pause->test->passed_sender == refusal.sender;
  }
  // Incoming mail must not pause a sender whose domain it may have forged.
  if (of.task.vouched == MailTrust::kNobody &&
      (refusal.blames == Blames::kSender || refusal.blames == Blames::kOnlySender)) {
    refusal.sender_works |= !of.IsWide(one);
    if (of.IsWide(one)) refusal.blames = Blames::kNothingYet;
  }
  return refusal;
}

bool WideRefusals::FollowEvidence(const Case& of, const LoggedRefusal& refusal) {
  using Blames = LoggedRefusal::Blames;
  const bool blames_mail = refusal.blames > Blames::kAddress;
  const Pause* restored = nullptr;
  bool is_paused = false;
  for (const Pause* pause : of.pauses) {
    const PauseTest& test = *pause->test;
    const bool stops_mail = pause->mail.stops_mail();
    if (!IsForRefusals(*pause) || test.cause != refusal.cause ||
        (!stops_mail && pause->mail.source != refusal.source)) {
      continue;
    }
    is_paused |= pause->Holds(of.now);
    if (pause->Holds(of.now) && (stops_mail || !blames_mail)) return true;
    // If the trial had another sender, this one may be the cause.
    const bool is_same = !stops_mail || (blames_mail && test.passed_sender == refusal.sender);
    // Only mail like that of the trial shows that the fault of a narrowed pause is back.
    const bool is_like_trial =
        test.refused.empty() ||
        (!refusal.is_narrowed && (pause->mail.kind == PausedKind::kDestination ||
                                  test.last_trial.ends_with("@" + refusal.destination)));
    if (is_same && is_like_trial && of.IsOnProbation(*pause) && refusal.started >= pause->until &&
        test.restorations < kRestorationsMax) {
      restored = pause;
    }
  }
  if (restored != nullptr) {
    Begin(of, restored->mail, restored->reason,
          {.cause = refusal.cause,
           .restorations = restored->test->restorations + 1,
           .refused = restored->test->refused},
          {&refusal});
    return true;
  }
  const std::optional<RefusalLog::Finding> found = log_.Explain(refusal, of.LastEnd());
  const bool is_bulk = std::ranges::any_of(
      of.report.outcomes, [&of](const auto& one) { return of.RefusesBulkMail(one); });
  if (!found || (is_bulk && found->messages < kBulkRefusalsToPause)) return is_paused;
  const PausedMail& mail = found->mail;
  const bool is_whole =
      mail.stops_mail() && (mail.kind == PausedKind::kNextHop || mail.place == "*");
  if (is_premature_ && is_premature_(of.task, is_whole)) return is_paused;
  const std::string whose = mail.source + mail.sender;
  Begin(of, mail,
        format("the {} rejects all mail from {}: {} ({} messages in a row)",
               mail.place == refusal.destination && mail.kind == PausedKind::kDestination
                   ? "destination"
                   : "next hop",
               whose.empty() ? "this cluster" : whose, refusal.reply, found->messages),
        {.cause = refusal.cause}, found->refusals);
  return true;
}

void WideRefusals::Begin(const Case& of, const PausedMail& mail, const std::string& reason,
                         PauseTest test, const std::vector<const LoggedRefusal*>& evidence) {
  if (mail.stops_mail()) {
    for (const LoggedRefusal* one : evidence)
      AddToEvidence({one->mailbox, one->destination, one->sender}, &test);
    test.quick_trials = mail.kind == PausedKind::kNextHop ? kQuickTrialsOfNextHop : 1;
  }
  const bool is_fixed = !mail.source.empty() && of.FixedPause();
  const absl::Duration duration =
      is_fixed ? of.policy->settings().pools->shaping.block_pause : kAutoPauseDuration;
  test.interval = is_fixed || mail.is_fault ? absl::ZeroDuration() : of.FirstInterval();
  test.destination = of.task.destination;
  test.sender = of.task.mailer.sender;
  test.receiver = of.path.receiver;
  BeginRefusalPause(pause_store_, *of.task.policy, mail, duration, reason, std::move(test));
}

void WideRefusals::OnVerdict(const AttemptTask& task, const AttemptFacts& facts,
                             const AttemptVerdict& verdict) {
  const AttemptReport& report = facts.report;
  for (size_t i = 0; i < report.outcomes.size(); ++i) {
    const smtp::Answer& answer = report.outcomes[i].answer;
    const bool is_setting = verdict.recipients[i].rule == OutcomeRule::kOwnSetting;
    if (!is_setting &&
        !(facts.configured && IsConfigurationFault(answer.meaning, facts.passed_spf)))
      continue;
    if (!verdict.moves && (is_setting || !facts.hosted)) {
      RecordFault(CaseOf(task, report), answer);
    }
    if ((!is_setting && verdict.recipients[i].rule != OutcomeRule::kConfigurationFault) ||
        absl::AbsDuration(report.ended - fault_logged_) < absl::Minutes(1)) {
      return;
    }
    fault_logged_ = report.ended;
    const smtp::ReplyExplanation* const known = answer.meaning.explanation;
    Log(LogLevel::kError, "next_hop_refuses_relay",
        {{"destination", task.destination},
         {"remote", report.host.remote},
         {"cause", smtp::ToString(answer.meaning.cause)},
         {"reason", smtp::Printable(answer.ToString(), kEvidenceReplyBytesMax)},
         {"advice", known == nullptr ? "" : known->advice}});
    return;
  }
}

void WideRefusals::RecordFault(const Case& of, const smtp::Answer& answer) {
  // Thousands of MX hosts may refuse the same setting.
  const std::string place = of.configured ? of.path.hop : "*";
  for (const Pause* pause : of.pauses) {
    if (!pause->mail.is_fault || pause->mail.place != place || of.report.started > pause->until)
      continue;
    if (pause->Holds(of.now) && pause->until < of.now + kAutoPauseDuration / 2) {
      Pause extended = *pause;
      extended.until = of.now + kAutoPauseDuration;
      pause_store_.Update(extended);
    }
    return;
  }
  Begin(of, {.kind = PausedKind::kNextHop, .place = place, .is_fault = true},
        format("mail for {} stays queued until the route or the next hop is corrected: {}",
               of.task.destination, EvidenceText(answer)),
        {.cause = answer.meaning.cause});
}

}  // namespace holdfast::node
