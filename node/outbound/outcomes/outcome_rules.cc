#include "node/outbound/outcomes/outcome_rules.h"

#include <algorithm>

#include "base/text.h"
#include "node/outbound/delivery/connect_probe.h"
#include "node/outbound/delivery/failure_classes.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kRetryAtOnce = absl::Microseconds(1);

// One rule's view of one failed recipient. A rule returns whether it claims the recipient, which
// every rule but the last defers.
struct Ruling {
  const AttemptFacts& facts;
  const smtp::RecipientOutcome& failure;  // As it was heard.
  const RecipientFacts& recipient;
  AttemptReport& result;
  RecipientRuling& verdict;

  bool is_permanent() const { return failure.outcome == smtp::OutcomeClass::kPermanent; }
  bool is_wide() const { return facts.wide && facts.wide->cause == failure.answer.meaning.cause; }
  bool IsFault(bool passed_spf) const {
    return facts.configured && IsConfigurationFault(failure.answer.meaning, passed_spf);
  }
  bool RefusesOwnSetting() const {
    const smtp::ReplyExplanation* const known = failure.answer.meaning.explanation;
    switch (known == nullptr ? smtp::RefusedSetting::kNone : known->setting) {
      case smtp::RefusedSetting::kSigning:
        return !facts.report.dkim.empty();
      case smtp::RefusedSetting::kEhloName:
        return true;
      case smtp::RefusedSetting::kTls:
        return facts.tls_off;
      case smtp::RefusedSetting::kLogin:
        return facts.configured && !facts.hosted && failure.phase >= smtp::Phase::kMail;
      case smtp::RefusedSetting::kNone:
        break;
    }
    return false;
  }
  // Later rules keep such mail for longer.
  bool is_left_to_others() const {
    return facts.hosted || IsFault(/*passed_spf=*/false) || RefusesOwnSetting();
  }
  void WaitUnlessSet(absl::Duration wait) const {
    if (result.wait == absl::ZeroDuration()) result.wait = wait;
  }
};

template <PrimaryDoubt::Kind kKind>
bool DoubtsPrimary(const Ruling& on) {
  const PrimaryDoubt& doubt = on.recipient.doubt;
  if (doubt.kind != kKind || on.verdict.rule) return false;
  if (doubt.wait > absl::ZeroDuration()) on.result.wait = doubt.wait;
  on.result.postpones_expiry |= doubt.postpones_expiry;
  on.verdict.final_after = doubt.until;
  return true;
}

// Nodes often share a resolver, so their agreement proves little about such a domain.
bool AwaitsKnownDomain(const Ruling& on) {
  if (!on.is_permanent() || on.failure.phase != smtp::Phase::kRoute || on.verdict.rule)
    return false;
  const absl::Time now = on.result.ended;
  const absl::Time until = on.facts.domain_awaited_until.value_or(
      on.facts.is_known_domain ? now + kKnownDomainTime : now);
  if (now >= until) return false;
  const absl::Duration waited = now - (until - kKnownDomainTime);
  on.result.wait =
      std::min({std::max(waited, absl::Minutes(1)), on.facts.first_retry, until - now});
  on.verdict.final_after = until;
  return true;
}

struct NamedRule {
  OutcomeRule id;
  std::string_view name;
  std::string_view condition;
  std::string_view effect;
  bool (*claims)(const Ruling&);
};

constexpr NamedRule kOutcomeRules[] = {
    {OutcomeRule::kInDoubtAtFirstHop, "in_doubt_at_first_hop",
     "the first next hop of a route with a fallback may have the message, as after an unanswered "
     "dot",
     "retried there until it expires, and takes the fallback only after `holdfast queue reroute`",
     [](const Ruling& on) {
       return on.facts.is_in_doubt_at_first_hop &&
              (!on.is_permanent() || on.recipient.calls_for_fallback || on.recipient.is_unproven);
     }},
    {OutcomeRule::kFallback, "fallback",
     "the first next hop of a route with a fallback is unreachable, refuses our account or is over "
     "its quota",
     "sent to the fallback within a minute, unless other mail is delivered meanwhile",
     [](const Ruling& on) {
       if (!on.recipient.calls_for_fallback || !on.facts.fallback_wait || on.verdict.rule)
         return false;
       on.result.wait = *on.facts.fallback_wait;
       return true;
     }},
    {OutcomeRule::kReplyRule, "reply_rule",
     "a reply rule with a wait matches, such as for a provider's quota", "deferred for that wait",
     [](const Ruling& on) {
       return !on.is_permanent() && on.failure.answer.meaning.wait > absl::ZeroDuration();
     }},
    {OutcomeRule::kOtherAddress, "other_address",
     "the source address may be the cause, and another one has not been tried",
     "retried from that address at once",
     [](const Ruling& on) {
       if (!on.is_wide() || !on.facts.wide->has_untried_address) return false;
       if (on.facts.wide->moves) on.WaitUnlessSet(kRetryAtOnce);
       return true;
     }},
    {OutcomeRule::kPaused, "paused", "an automatic pause for the same cause covers the mail",
     "deferred until a trial ends the pause",
     [](const Ruling& on) {
       if (!on.is_wide() || !on.facts.wide->is_paused) return false;
       // Only mail that is due can be a trial, or flow when the pause ends.
       on.WaitUnlessSet(on.facts.wide->trial_interval);
       return !on.is_left_to_others();
     }},
    {OutcomeRule::kSuspectedFault, "suspected_fault",
     "the source address, the sender's domain or the lack of TLS is refused, "
     "or a pause for the same cause has just ended",
     "deferred until other mail of that sender domain is accepted there, or for an hour",
     [](const Ruling& on) {
       if (!on.is_wide() || !on.is_permanent() || on.facts.hosted) return false;
       if (on.facts.wide->ran_out_of_addresses) on.WaitUnlessSet(on.facts.wide->trial_interval);
       return on.facts.wide->is_suspected && !on.is_left_to_others();
     }},
    {OutcomeRule::kThrottled, "throttled",
     "the receiver limits the connections, or the rate of such mail",
     "retried as soon as the adaptive limit allows, without a step of the retry schedule",
     [](const Ruling& on) {
       const std::optional<absl::Duration>& wait = on.facts.throttle_wait;
       if (!wait || on.is_permanent() || on.verdict.rule ||
           on.facts.report.HasOutcome(smtp::OutcomeClass::kInDoubt))
         return false;
       on.WaitUnlessSet(std::max(std::min(*wait, on.facts.first_retry), kRetryAtOnce));
       on.result.is_extra = true;
       on.result.keeps_place = on.failure.answer.from_remote;
       return true;
     }},
    {OutcomeRule::kPoolAddress, "pool_address",
     "the address of mail in a stream is refused or gets no connection",
     "retried from another address, at once if one is free",
     [](const Ruling& on) {
       if (on.facts.source.has_free_address) on.WaitUnlessSet(kRetryAtOnce);
       if (!on.is_permanent()) return on.facts.source.has_free_address;
       return on.facts.source.may_be_accepted && on.failure.about == smtp::About::kAddress;
     }},
    {OutcomeRule::kStalledPath, "stalled_path",
     "the connection broke, and its source address is paused for such failures",
     "retried through another node in a second",
     [](const Ruling& on) {
       if (!on.facts.source.is_stalled || on.is_permanent()) return false;
       on.result.wait = absl::Seconds(1);
       return true;
     }},
    {OutcomeRule::kLostTunnel, "lost_tunnel", "the node that holds the source address has failed",
     "retried within a minute",
     [](const Ruling& on) {
       if (!on.facts.source.tunnel_failed || on.is_permanent()) return false;
       on.WaitUnlessSet(std::min(on.facts.first_retry, absl::Minutes(1)));
       return true;
     }},
    {OutcomeRule::kOwnSetting, "own_setting",
     "a host refuses a second DKIM signature that the relay added, its EHLO name, or a route "
     "without TLS or a login",
     "retried until it expires", [](const Ruling& on) { return on.RefusesOwnSetting(); }},
    {OutcomeRule::kConfigurationFault, "configuration_fault",
     "a route's next hop or a primary refuses relaying, the relay's address, or a sender that "
     "passed SPF on arrival",
     "retried until it expires",
     [](const Ruling& on) { return on.is_permanent() && on.IsFault(on.facts.passed_spf); }},
    {OutcomeRule::kUnreportedFullMailbox, "unreported_full_mailbox",
     "a hosted mailbox is full, and the DSN would be withheld", "retried until it expires",
     [](const Ruling& on) {
       return on.is_permanent() && on.recipient.dsn_withheld &&
              on.failure.answer.meaning.cause == smtp::ReplyCause::kMailboxFull;
     }},
    {OutcomeRule::kPrimaryUnreachable, "primary_unreachable",
     "a primary is missing from DNS, or answers 5xx in its greeting or for a system error",
     "retried until it expires", DoubtsPrimary<PrimaryDoubt::Kind::kUnreachable>},
    {OutcomeRule::kKnownRecipient, "known_recipient",
     "a primary refuses a listed or verified recipient",
     "deferred until it accepts another recipient of the domain, by default for an hour at most",
     DoubtsPrimary<PrimaryDoubt::Kind::kKnownRecipient>},
    {OutcomeRule::kPrimaryReturning, "primary_returning",
     "a primary refuses a recipient after an outage or during a pause",
     "deferred until it accepts another recipient of the domain",
     DoubtsPrimary<PrimaryDoubt::Kind::kReturning>},
    {OutcomeRule::kPrimaryUnknown, "primary_unknown",
     "a primary refuses a recipient, and this node may not know of its latest outage",
     "deferred until the node has caught up", DoubtsPrimary<PrimaryDoubt::Kind::kStateUnknown>},
    {OutcomeRule::kAvoidedHost, "avoided_host",
     "a host that accepts nobody refuses a recipient, and no other host accepts it",
     "retried until it expires",
     [](const Ruling& on) {
       return on.facts.report.distrusts_host && !on.is_permanent() && on.failure.answer.code >= 500;
     }},
    {OutcomeRule::kOtherHost, "other_host",
     "one host refuses our address or all mail, and another has failed temporarily or was not "
     "asked",
     "retried until it expires",
     [](const Ruling& on) { return on.is_permanent() && on.recipient.is_open_elsewhere; }},
    {OutcomeRule::kKnownDomain, "known_domain",
     "DNS has no host for a domain that accepted mail in the last hour", "retried for an hour",
     AwaitsKnownDomain},
    {OutcomeRule::kUnconfirmed, "unconfirmed",
     "DNS has no host, or the host refuses all mail or lacks an extension, and no other node "
     "confirms that, or the resolver denies every name",
     "deferred, and moves to a node that succeeds",
     [](const Ruling& on) {
       if (!on.recipient.unconfirmed || on.verdict.rule) return false;
       on.WaitUnlessSet(on.recipient.unconfirmed->wait);
       // A refutation can last, so the next rule decides about that mail.
       on.result.postpones_expiry |= !on.recipient.unconfirmed->is_refuted;
       return true;
     }},
    {OutcomeRule::kUnprovenPath, "unproven_path",
     "a host refuses the mail, and its path has accepted no other mail since, or another node has "
     "just delivered to that mailbox",
     "deferred until other mail or a second node settles the refusal, or for an hour without a "
     "pause",
     [](const Ruling& on) {
       if (!on.recipient.is_unproven) return false;
       const UnprovenFacts& unproven = *on.facts.unproven;
       if (unproven.moves) on.result.wait = kRetryAtOnce;
       if (on.verdict.rule) return false;
       // The rules for pauses and faults may have set a wait without claiming the recipient.
       if (on.facts.report.wait == absl::ZeroDuration() && !on.facts.SparesDestination() &&
           !on.facts.report.HasOutcome(smtp::OutcomeClass::kInDoubt))
         on.result.wait = unproven.wait;
       on.result.postpones_expiry |= unproven.postpones_expiry;
       on.verdict.final_after = unproven.until;
       return true;
     }},
    {OutcomeRule::kSecondNode, "second_node",
     "the mail would expire on a broken connection or a path failure that only one node has had",
     "deferred until another node has tried",
     [](const Ruling& on) {
       if (!on.facts.expiry_delay) return false;
       on.result.wait = on.facts.expiry_delay->wait;
       on.result.postpones_expiry = true;
       return !on.is_permanent();
     }},
    {OutcomeRule::kPathFailure, "path_failure",
     "DNS, the connection, the greeting or TLS fails temporarily, or an MX host defers all mail",
     "retried until it expires, and moves to a node that succeeds",
     [](const Ruling& on) {
       return !on.is_permanent() && PathFailureOf(on.failure, 0, !on.facts.configured);
     }},
    {OutcomeRule::kTemporary, "temporary", "any other temporary failure",
     "retried until it expires", [](const Ruling& on) { return !on.is_permanent(); }},
    {OutcomeRule::kPermanent, "permanent", "any other permanent failure", "bounced",
     [](const Ruling&) { return true; }},
};
static_assert(std::size(kOutcomeRules) == static_cast<size_t>(OutcomeRule::kPermanent) + 1 &&
              std::is_sorted(std::begin(kOutcomeRules), std::end(kOutcomeRules),
                             [](const auto& a, const auto& b) { return a.id < b.id; }));

}  // namespace

AttemptVerdict Decide(const AttemptFacts& facts) {
  using smtp::OutcomeClass;
  AttemptVerdict verdict{facts.report, std::vector<RecipientRuling>(facts.recipients.size()),
                         facts.SparesDestination()};
  if (facts.wide) verdict.history = facts.wide->history;
  if (facts.expiry_delay && facts.expiry_delay->history) {
    verdict.history = facts.expiry_delay->history;
    verdict.ends_backoff = facts.expiry_delay->ends_backoff;
  }
  for (const NamedRule& rule : kOutcomeRules) {
    for (size_t i = 0; i < facts.recipients.size(); ++i) {
      const smtp::RecipientOutcome& heard = facts.report.outcomes[i];
      if (heard.outcome == OutcomeClass::kDelivered || heard.outcome == OutcomeClass::kNotAttempted)
        continue;
      const Ruling on{facts, heard, facts.recipients[i], verdict.report, verdict.recipients[i]};
      if (!rule.claims(on) || on.verdict.rule) continue;
      on.verdict.rule = rule.id;
      if (!on.is_permanent() || rule.id == OutcomeRule::kPermanent) continue;
      verdict.report.outcomes[i].outcome = OutcomeClass::kTemporary;
      verdict.report.outcomes[i].answer.MakeTemporary();
    }
  }
  // Otherwise the short waits for one recipient would use up the retry schedule of the others.
  const bool overrides_schedule =
      verdict.report.wait > absl::ZeroDuration() &&
      std::ranges::contains(verdict.recipients, OutcomeRule::kTemporary, &RecipientRuling::rule);
  verdict.report.is_extra |= overrides_schedule || verdict.report.wait == kRetryAtOnce;
  verdict.report.keeps_place &= verdict.report.wait == kRetryAtOnce;
  return verdict;
}

std::string_view RuleName(OutcomeRule rule) {
  return kOutcomeRules[static_cast<size_t>(rule)].name;
}

std::optional<OutcomeRule> ParseOutcomeRule(std::string_view name) {
  const NamedRule* const found = std::ranges::find(kOutcomeRules, name, &NamedRule::name);
  return found == std::end(kOutcomeRules) ? std::nullopt : std::optional(found->id);
}

std::string DescribeRule(OutcomeRule rule) {
  const NamedRule& one = kOutcomeRules[static_cast<size_t>(rule)];
  return format("{}: {}; {}", one.name, one.condition, EffectOfRule(rule));
}

std::string EffectOfRule(OutcomeRule rule) {
  return format("the mail is {}", kOutcomeRules[static_cast<size_t>(rule)].effect);
}

}  // namespace holdfast::node
