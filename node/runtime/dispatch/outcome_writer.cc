#include "node/runtime/dispatch/outcome_writer.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/text.h"
#include "node/outbound/bounce/backscatter.h"
#include "node/outbound/bounce/expiry.h"
#include "node/outbound/limits/pause_lookup.h"
#include "node/outbound/limits/route_selector.h"
#include "node/outbound/outcomes/outcome_rules.h"
#include "node/runtime/dispatch/keep_stamp.h"
#include "node/runtime/dispatch/suppression_sweep.h"
#include "queue/state/forwarded_rows.h"
#include "queue/state/queue_state.h"
#include "smtp/client/answer.h"

namespace holdfast::node {
namespace {

// The target of an alias is not asked for a success DSN: see forwarded_attempt.h.
queue::NoticeCause CauseOfDelivery(const queue::MessageView& message, uint32_t recipient,
                                   const AttemptReport& report) {
  const command::Recipient& to = message.row.envelope().recipients(static_cast<int>(recipient));
  return report.dsn_passed_on && !queue::IsPrivateTarget(to) ? queue::NoticeCause::kHandedOn
                                                             : queue::NoticeCause::kRelayed;
}

using Kind = queue::RecipientResult::Kind;

Kind OutcomeKindOf(smtp::OutcomeClass outcome, bool not_sent) {
  switch (outcome) {
    case smtp::OutcomeClass::kDelivered:
      return Kind::kDelivered;
    case smtp::OutcomeClass::kPermanent:
      return Kind::kPermanent;
    case smtp::OutcomeClass::kTemporary:
    case smtp::OutcomeClass::kInDoubt:
      return Kind::kTemporary;
    case smtp::OutcomeClass::kNotAttempted:
      break;
  }
  return not_sent ? Kind::kNotSent : Kind::kTemporary;
}

command::Result ResultOf(queue::Judgement judgement) {
  switch (judgement) {
    case queue::Judgement::kDelivered:
      return command::RESULT_DELIVERED;
    case queue::Judgement::kDeferred:
      return command::RESULT_DEFERRED;
    case queue::Judgement::kBounced:
      return command::RESULT_BOUNCED;
    case queue::Judgement::kExpired:
      return command::RESULT_EXPIRED;
    case queue::Judgement::kNotSent:
      return command::RESULT_NOT_SENT;
    case queue::Judgement::kSuppressed:
      return command::RESULT_SUPPRESSED;
  }
  return command::RESULT_DEFERRED;
}

// The reply's words without the codes, which stand beside it.
std::string TextOf(const smtp::Answer& answer) {
  std::string text;
  for (const std::string& line : answer.lines) {
    if (!text.empty()) text += " / ";
    text += line;
    // A remote may say 64 KiB; what is kept is bounded, and commands with it.
    if (text.size() > queue::kReplyTextBytesMax) break;
  }
  if (text.size() > queue::kReplyTextBytesMax) text.resize(queue::kReplyTextBytesMax);
  return text;
}

queue::RecipientResult ResultFor(const AttemptRecipient& recipient,
                                 const smtp::RecipientOutcome& outcome, bool not_sent) {
  queue::RecipientResult result;
  result.recipient = recipient.index;
  result.kind = OutcomeKindOf(outcome.outcome, not_sent);
  if (result.kind == Kind::kNotSent) return result;
  // Code 0 says that the words are ours.
  result.code = outcome.answer.from_remote ? static_cast<uint32_t>(outcome.answer.code) : 0;
  result.enhanced = outcome.answer.enhanced.ToString();
  result.text = TextOf(outcome.answer);
  return result;
}

void Suppress(const std::string& reason, queue::RecipientResult* result) {
  result->kind = Kind::kSuppressed;
  result->code = 0;
  result->enhanced.clear();
  result->text =
      reason.empty() ? "Suppressed by policy" : format("Suppressed by policy: {}", reason);
}

// Those whose attempt has not decided anything, and those who were left out of it.
void SuppressRecipients(const queue::MessageView& message, uint32_t unit,
                        const PolicySnapshot& policy,
                        std::vector<queue::RecipientResult>* results) {
  if (policy.settings().suppressions.empty()) return;
  std::map<uint32_t, size_t> attempted;
  for (size_t i = 0; i < results->size(); ++i) attempted.emplace((*results)[i].recipient, i);
  for (const queue::rows::RecipientRow& row : message.units[unit].row.recipients()) {
    if (row.end() != queue::rows::RecipientRow::OPEN) continue;
    const auto& to = message.row.envelope().recipients(static_cast<int>(row.recipient()));
    const std::string* const reason = SuppressedByPolicy(policy, to.address(), to.orcpt());
    if (reason == nullptr) continue;
    const auto found = attempted.find(row.recipient());
    if (found == attempted.end()) {
      results->emplace_back().recipient = row.recipient();
      Suppress(*reason, &results->back());
      continue;
    }
    queue::RecipientResult& result = (*results)[found->second];
    const bool open = result.kind == Kind::kTemporary || result.kind == Kind::kNotSent;
    if (open) Suppress(*reason, &result);
  }
}

// Of the result at `position`. Those who were left out of the attempt have the attempt's.
const AttemptHost& HostOf(const AttemptReport& report, size_t position) {
  const bool own = position < report.hosts.size() && !report.hosts[position].remote.empty();
  return own ? report.hosts[position] : report.host;
}

NoticeFact FactOf(const queue::RecipientResult& result, queue::NoticeCause cause,
                  const AttemptHost& host, absl::Time ended) {
  NoticeFact fact;
  fact.recipient = result.recipient;
  fact.cause = cause;
  fact.code = result.code;
  fact.enhanced = result.enhanced;
  fact.text = result.text;
  fact.remote = host.remote;
  fact.last_attempt = ended;
  return fact;
}

// A message's delay is told once, so whoever else of it still waits is told of as well.
void AddOthersDelayed(const queue::MessageView& message, uint32_t unit,
                      const PolicySnapshot& policy, const KnownRecipientLookup& is_known,
                      std::vector<NoticeFact>* delayed) {
  for (uint32_t other = 0; other < message.units.size(); ++other) {
    const queue::rows::UnitRow& row = message.units[other].row;
    if (other == unit || message.units[other].ended || row.attempts() == 0) continue;
    if (policy.DestinationFor(row.destination()).retry.delay_notice_after == absl::ZeroDuration()) {
      continue;
    }
    for (const queue::rows::RecipientRow& recipient : row.recipients()) {
      if (recipient.end() != queue::rows::RecipientRow::OPEN) continue;
      NoticeFact& fact = delayed->emplace_back();
      fact.recipient = recipient.recipient();
      fact.cause = queue::NoticeCause::kDelayed;
      fact.code = recipient.code();
      fact.enhanced = recipient.enhanced();
      fact.text = recipient.text();
      fact.remote = row.last_remote();
      fact.last_attempt = absl::FromUnixMicros(row.last_ended_us());
      fact.retry_until = ExpiryOf(message, row.destination(), policy);
      fact.evidence = JunkEvidenceOf(message.row.envelope(), recipient, policy, is_known);
    }
  }
}

void SetAttempt(const queue::UnitKey& unit, const queue::AttemptKey& attempt,
                command::AttemptOutcome* outcome) {
  outcome->set_queue_id(unit.queue_id.ToString());
  outcome->set_unit(unit.unit);
  outcome->set_attempt_id(attempt.attempt_id);
  outcome->set_node_id(attempt.node_id);
  outcome->set_boot_id(attempt.boot_id);
}

// Its acceptance or requested release, later by the pauses that held up its notice.
absl::Time DelayedSince(const queue::MessageView& message,
                        const std::shared_ptr<const queue::PausedTimes>& paused,
                        const queue::RetryRule& rule) {
  const absl::Time from = absl::FromUnixMicros(
      std::max(message.row.accepted_us(), message.row.envelope().release_us()));
  return queue::After(paused, from, rule.delay_notice_after) - rule.delay_notice_after;
}

}  // namespace

queue::RetryRule RetryRuleOf(const RetrySettings& settings) {
  queue::RetryRule rule;
  rule.waits = settings.waits;
  rule.jitter_percent = settings.jitter_percent;
  rule.delay_notice_after = settings.delay_notice_after;
  rule.delay_notice_always = settings.delay_notice_always;
  return rule;
}

bool OutcomeWriter::MayReportDelay(const queue::MessageView& message, uint32_t unit,
                                   const AttemptReport& report,
                                   const PolicySnapshot& policy) const {
  const auto is_final = [](const smtp::RecipientOutcome& one) {
    return one.outcome == smtp::OutcomeClass::kDelivered ||
           one.outcome == smtp::OutcomeClass::kPermanent;
  };
  const command::Envelope& envelope = message.row.envelope();
  if (message.row.warned_us() != 0 || envelope.sender().empty() ||
      std::all_of(report.outcomes.begin(), report.outcomes.end(), is_final)) {
    return false;
  }
  const std::string& destination = message.units[unit].row.destination();
  const queue::RetryRule rule = RetryRuleOf(policy.DestinationFor(destination).retry);
  // Of pauses that nobody asked for senders are to hear.
  const auto paused = PausedTimesOf(policy, next_hops_, destination,
                                    MailerOf(envelope, message.units[unit].row), /*by_node=*/false);
  if (!queue::DelayNoticeDue(report.ended, DelayedSince(message, paused, rule), rule)) return false;
  const auto wants_notice = [&policy](const command::Recipient& recipient) {
    return recipient.notify() == 0
               ? policy.DestinationFor(recipient.destination()).retry.delay_notice_always
               : (recipient.notify() & queue::kNotifyDelay) != 0;
  };
  return std::any_of(envelope.recipients().begin(), envelope.recipients().end(), wants_notice);
}

MadeOutcome OutcomeWriter::Make(const queue::MessageView& message, uint32_t unit,
                                const queue::AttemptKey& attempt,
                                const std::vector<AttemptRecipient>& recipients,
                                const AttemptReport& report, const PolicySnapshot& policy,
                                uint64_t luck) const {
  const queue::rows::UnitRow& row = message.units[unit].row;
  const queue::RetryRule rule = RetryRuleOf(policy.DestinationFor(row.destination()).retry);
  std::vector<queue::RecipientResult> results;
  MadeOutcome made;
  for (size_t i = 0; i < recipients.size(); ++i) {
    results.push_back(ResultFor(recipients[i], report.outcomes[i], report.not_sent));
    if (report.outcomes[i].outcome == smtp::OutcomeClass::kInDoubt) made.outcome.set_in_doubt(true);
  }
  SuppressRecipients(message, unit, policy, &results);
  const absl::Time expires = ExpiryOf(message, row.destination(), policy, next_hops_);
  queue::JudgedAttempt judged = queue::JudgeAttempt(
      results, report.ended, report.postpones_expiry ? absl::InfiniteFuture() : expires,
      row.attempts() - row.extra_attempts(), rule, luck);
  const bool by_rule = report.wait > absl::ZeroDuration();
  if (by_rule && judged.next_due != absl::InfiniteFuture()) {
    judged.next_due = report.keeps_place
                          ? std::min(absl::FromUnixMicros(row.due_us()), report.ended)
                          : report.ended + report.wait;
  }
  command::AttemptOutcome& outcome = made.outcome;
  SetAttempt({message.queue_id, unit}, attempt, &outcome);
  outcome.set_started_us(absl::ToUnixMicros(report.started));
  outcome.set_ended_us(absl::ToUnixMicros(report.ended));
  outcome.set_remote(report.host.remote);
  outcome.set_tls(report.host.tls);
  outcome.set_local(report.host.local);
  outcome.set_dkim(report.dkim);
  if (judged.next_due != absl::InfiniteFuture()) {
    outcome.set_next_due_us(absl::ToUnixMicros(judged.next_due));
  }
  std::vector<NoticeFact> facts;
  std::vector<NoticeFact> delayed;
  for (size_t i = 0; i < results.size(); ++i) {
    const queue::RecipientResult& result = results[i];
    command::RecipientOutcome& one = *outcome.add_recipients();
    one.set_recipient(result.recipient);
    one.set_result(ResultOf(judged.recipients[i]));
    one.set_code(result.code);
    one.set_enhanced(result.enhanced);
    one.set_text(result.text);
    const AttemptHost& host = HostOf(report, i);
    if (host != report.host) {
      one.set_remote(host.remote);
      one.set_tls(host.tls);
      one.set_local(host.local);
    }
    const auto evidence = [&] {
      const command::Envelope& envelope = message.row.envelope();
      const smtp::Answer& answer = report.outcomes[i].answer;
      if (envelope.standing() != command::STANDING_STRANGER || !answer.from_remote)
        return JunkEvidence::kNone;
      return JunkEvidenceOf(answer.meaning, envelope.recipients(static_cast<int>(result.recipient)),
                            policy, is_known_);
    };
    switch (judged.recipients[i]) {
      case queue::Judgement::kBounced:
      case queue::Judgement::kExpired:
        facts.push_back(FactOf(result, queue::NoticeCause::kFailed, host, report.ended));
        facts.back().stage = smtp::StageOf(report.outcomes[i].phase);
        facts.back().evidence = evidence();
        if (judged.recipients[i] == queue::Judgement::kExpired) {
          facts.back().verdict = queue::Verdict::kExpired;
        }
        break;
      case queue::Judgement::kDelivered:
        facts.push_back(
            FactOf(result, CauseOfDelivery(message, result.recipient, report), host, report.ended));
        break;
      case queue::Judgement::kDeferred:
        delayed.push_back(FactOf(result, queue::NoticeCause::kDelayed, host, report.ended));
        delayed.back().retry_until = expires;
        delayed.back().evidence = evidence();
        break;
      case queue::Judgement::kNotSent:
      case queue::Judgement::kSuppressed:
        break;
    }
  }
  if (!facts.empty()) made.notices = notices_.Make(message, facts, policy, report.ended);
  MarkWithheldDsns(message.row.envelope(), facts, policy, &outcome);
  if (!delayed.empty() && MayReportDelay(message, unit, report, policy)) {
    AddOthersDelayed(message, unit, policy, is_known_, &delayed);
    made.delay_notices = notices_.Make(message, delayed, policy, report.ended);
  }
  return made;
}

std::vector<MadeNotice> OutcomeWriter::MakeDelayNotices(const queue::MessageView& message,
                                                        const PolicySnapshot& policy,
                                                        absl::Time now) const {
  if (message.row.envelope().sender().empty()) return {};
  std::vector<NoticeFact> delayed;
  AddOthersDelayed(message, /*unit=*/UINT32_MAX, policy, is_known_, &delayed);
  for (NoticeFact& fact : delayed) {
    fact.needs_no_notify = true;
    fact.retry_until = absl::InfinitePast();  // It may bounce in a moment.
  }
  return notices_.Make(message, delayed, policy, now);
}

MadeOutcome OutcomeWriter::MakeSuppressed(const queue::MessageView& message, uint32_t unit,
                                          const queue::AttemptKey& attempt,
                                          const PolicySnapshot& policy, absl::Time now) const {
  const queue::rows::UnitRow& row = message.units[unit].row;
  AttemptReport report;
  report.started = report.ended = now;
  // What the row says of the last attempt is still true of the others.
  report.host = {row.last_remote(), row.last_tls(), ""};
  MadeOutcome made = Make(message, unit, attempt, {}, report, policy, 0);
  made.outcome.set_next_due_us(row.due_us());
  return made;
}

MadeOutcome OutcomeWriter::MakeUntried(const queue::MessageView& message, uint32_t unit,
                                       const queue::AttemptKey& attempt,
                                       const std::vector<AttemptRecipient>& recipients,
                                       absl::Time now) const {
  const queue::rows::UnitRow& row = message.units[unit].row;
  MadeOutcome made;
  command::AttemptOutcome& outcome = made.outcome;
  SetAttempt({message.queue_id, unit}, attempt, &outcome);
  outcome.set_started_us(absl::ToUnixMicros(now));
  outcome.set_ended_us(outcome.started_us());
  outcome.set_next_due_us(row.due_us());
  outcome.set_remote(row.last_remote());
  outcome.set_tls(row.last_tls());
  for (const AttemptRecipient& recipient : recipients) {
    command::RecipientOutcome& one = *outcome.add_recipients();
    one.set_recipient(recipient.index);
    one.set_result(command::RESULT_NOT_SENT);
  }
  return made;
}

MadeOutcome OutcomeWriter::MakeUnknown(const queue::MessageView& message,
                                       const queue::InDoubtUnit& unit, const PolicySnapshot& policy,
                                       absl::Time now) const {
  const bool bounce = policy.settings().in_doubt_policy == InDoubtPolicy::kBounce;
  const std::string& destination = message.units[unit.key.unit].row.destination();
  const RouteSettings& first = policy.FirstRouteFor(
      destination, MailerOf(message.row.envelope(), message.units[unit.key.unit].row).sender);
  const Pause* const fallback = policy.FallbackRecord(first, destination);
  const bool stays =
      first.fallback != nullptr && (fallback == nullptr || fallback->from > unit.since);
  MadeOutcome made;
  command::AttemptOutcome& outcome = made.outcome;
  SetAttempt(unit.key, unit.attempt, &outcome);
  outcome.set_started_us(absl::ToUnixMicros(unit.since));
  outcome.set_ended_us(absl::ToUnixMicros(now));
  outcome.set_next_due_us(absl::ToUnixMicros(now));
  outcome.set_in_doubt(true);
  std::vector<NoticeFact> facts;
  for (const queue::rows::RecipientRow& recipient : message.units[unit.key.unit].row.recipients()) {
    if (recipient.end() != queue::rows::RecipientRow::OPEN) continue;
    command::RecipientOutcome& one = *outcome.add_recipients();
    one.set_recipient(recipient.recipient());
    const auto& to = message.row.envelope().recipients(static_cast<int>(recipient.recipient()));
    const std::string* const suppressed = SuppressedByPolicy(policy, to.address(), to.orcpt());
    if (suppressed != nullptr) {
      queue::RecipientResult result;
      Suppress(*suppressed, &result);
      one.set_result(command::RESULT_SUPPRESSED);
      one.set_text(result.text);
      continue;
    }
    one.set_result(bounce ? command::RESULT_BOUNCED : command::RESULT_DEFERRED);
    one.set_enhanced(bounce ? "5.4.2" : "4.4.2");
    if (stays && !bounce) one.set_rule(std::string(RuleName(OutcomeRule::kInDoubtAtFirstHop)));
    one.set_text("The outcome of the last attempt is not known: its node stopped meanwhile");
    if (!bounce) continue;
    NoticeFact fact;
    fact.recipient = recipient.recipient();
    fact.enhanced = one.enhanced();
    fact.text = one.text();
    fact.last_attempt = unit.since;
    fact.verdict = queue::Verdict::kInDoubt;
    facts.push_back(std::move(fact));
  }
  if (!facts.empty()) made.notices = notices_.Make(message, facts, policy, now);
  MarkWithheldDsns(message.row.envelope(), facts, policy, &outcome);
  StampKeepPeriods(message.row.envelope(), policy, &outcome);
  return made;
}

}  // namespace holdfast::node
