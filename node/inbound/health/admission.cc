#include "node/inbound/health/admission.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "node/config/mail_rules.h"
#include "node/replication/control/hosted_domains.h"
#include "node/security/auth/users.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/ip_address.h"

namespace holdfast::node {
namespace {

smtp::RelayRulesOptions OptionsOf(const PolicySettings& settings, const std::string& hostname) {
  smtp::RelayRulesOptions options;
  options.trusted_networks.clear();
  for (const Network& network : settings.trusted_networks) {
    options.trusted_networks.push_back(network.ToString());
  }
  // They may relay, too; OnMail() looks as whom.
  for (const ClientSettings& client : settings.clients) {
    for (const Network& network : client.networks) {
      options.trusted_networks.push_back(network.ToString());
    }
  }
  for (const auto& [name, domain] : settings.relay_domains) {
    smtp::RelayDomain relay{.domain = domain.domain, .recipients = std::nullopt};
    relay.defers_unknown = domain.defer_unknown_recipients;
    if (domain.recipients)
      relay.recipients.emplace(domain.recipients->begin(), domain.recipients->end());
    options.relay_domains.push_back(std::move(relay));
  }
  options.local_names.assign(settings.own_names.begin(), settings.own_names.end());
  options.local_names.push_back(hostname);
  std::copy_if(options.local_names.begin(), options.local_names.end(),
               std::back_inserter(options.hosts), [&settings](const std::string& name) {
                 return !smtp::EqualsIgnoreCase(name, settings.mail_name);
               });
  for (const std::string& address : settings.own_addresses) {
    const std::optional<smtp::IpAddress> parsed = smtp::IpAddress::Parse(address);
    if (parsed) options.local_names.push_back(parsed->ToLiteral());
  }
  if (!settings.mail_name.empty()) options.local_names.push_back(settings.mail_name);
  options.postmaster_address = settings.postmaster_address;
  options.recipient_delimiter = settings.recipient_delimiter;
  options.defers_relaying = settings.defer_unknown_domains;
  options.mail_domain = settings.mail_name;
  if (options.mail_domain.empty() && !hostname.starts_with('[')) options.mail_domain = hostname;
  return options;
}

smtp::Reply RefusalOf(const absl::Status& status, const std::string& hostname) {
  if (status.code() == absl::StatusCode::kResourceExhausted) {
    return smtp::Reply(452, {4, 3, 1}, smtp::RefusalReason::kNoRoom, Message(status));
  }
  // The session ends with it (RFC 5321, 3.8): the client is better off with another host, and
  // should not try its next message here.
  if (absl::IsAborted(status)) {
    return smtp::Reply(421, {4, 3, 2}, smtp::RefusalReason::kNotReady,
                       format("{} {}; try another host", hostname, Message(status)));
  }
  return smtp::Reply(451, {4, 3, 2}, smtp::RefusalReason::kNotReady, Message(status));
}

bool MayBeSrsAddress(const PolicySettings& policy, const smtp::Path& to) {
  return policy.forwarding && to.domain_key == policy.forwarding->domain &&
         smtp::EqualsIgnoreCase(smtp::UnquoteLocalPart(to.local_part).substr(0, 3), "SRS");
}

void ApplyMessageRules(const PolicySettings& policy, const smtp::ClientFacts& client,
                       const smtp::Path& sender, smtp::MailDecision* decision) {
  if (policy.rules == nullptr || !decision->trusted) return;
  MessageActions actions = MatchingRules(policy, RuleClientOf(client), sender).ForMessage();
  decision->rules = NamesOf(actions.rules);
  decision->sender = std::move(actions.sender);
  actions.header.bare_name_domain = std::move(decision->header.bare_name_domain);
  actions.header.removes_blind_copies = decision->header.removes_blind_copies;
  decision->header = std::move(actions.header);
  decision->hides_client = actions.hides_client;
}

}  // namespace

RuleClient RuleClientOf(const smtp::ClientFacts& client) {
  return {.address = client.address, .user = client.auth_user, .listener = client.listener.address};
}

Admission::Admission(const NodeHealth& health, const RecordHolder& records, std::string hostname,
                     const PolicyHolder* hosted)
    : health_(health), records_(records), hostname_(std::move(hostname)), hosted_(hosted) {}

absl::Status Admission::OnPolicy(std::shared_ptr<const PolicySnapshot> policy) {
  HOLDFAST_ASSIGN_OR_RETURN(smtp::RelayRules relay,
                            smtp::RelayRules::Create(OptionsOf(policy->settings(), hostname_)));
  auto rules = std::make_shared<const Rules>(Rules{std::move(relay), std::move(policy)});
  MutexLock lock(mutex_);
  rules_ = std::move(rules);
  return absl::OkStatus();
}

std::shared_ptr<const Admission::Rules> Admission::Current() const {
  MutexLock lock(mutex_);
  return rules_;
}

smtp::ClientStanding Admission::StandingOf(const smtp::ClientFacts& client) {
  const std::shared_ptr<const Rules> rules = Current();
  if (rules == nullptr) return {};
  smtp::ClientStanding standing = rules->relay.StandingOf(client);
  standing.smtputf8 = rules->policy->settings().smtputf8;
  return standing;
}

std::optional<smtp::ReleaseOffer> Admission::OfferFutureRelease(const smtp::ClientFacts& client) {
  const Clock* const clock = clock_.load(std::memory_order_acquire);
  const std::shared_ptr<const Rules> rules = Current();
  if (clock == nullptr || rules == nullptr) return std::nullopt;
  const absl::Duration hold_max = rules->policy->settings().limits.future_release_max;
  if (hold_max == absl::ZeroDuration()) return std::nullopt;
  if (!client.roles.submission && !StandingOf(client).trusted) return std::nullopt;
  return smtp::ReleaseOffer{clock->Now(), hold_max};
}

smtp::MailDecision Admission::OnMail(const smtp::ClientFacts& client,
                                     const smtp::MailCommand& command) {
  smtp::MailDecision decision;
  // Before any content is read. A size of 0 says nothing.
  const uint64_t declared = command.parameters.size_bytes.value_or(0);
  const absl::Status health = health_.MayAccept(declared > 0 ? declared : kUndeclaredBytes);
  if (!health.ok()) {
    decision.refusal = RefusalOf(health, hostname_);
    return decision;
  }
  const std::shared_ptr<const Rules> rules = Current();
  if (rules == nullptr) {
    decision.refusal = smtp::Reply(451, {4, 3, 2}, smtp::RefusalReason::kNotReady,
                                   "Not ready yet: the policy is not known");
    return decision;
  }
  const uint64_t bytes_max = rules->policy->settings().limits.message_bytes_max;
  if (command.parameters.size_bytes.value_or(0) > bytes_max) {
    decision.refusal = smtp::Reply(552, {5, 3, 4}, smtp::RefusalReason::kTooLarge,
                                   format("Message size exceeds the limit of {} bytes", bytes_max));
    return decision;
  }
  decision = rules->relay.OnMail(client, command);
  if (command.release_at && !decision.trusted && !decision.refusal) {
    decision.refusal = smtp::Reply(530, {5, 7, 0}, smtp::RefusalReason::kNotAllowed,
                                   "Authentication is required for future release");
  }
  decision.refuse_bare_newlines =
      !decision.trusted && rules->policy->settings().bare_newlines == BareNewlines::kRefuse;
  decision.keep_subject = rules->policy->settings().keep_subjects;
  ApplyMessageRules(rules->policy->settings(), client, command.reverse_path, &decision);
  const std::optional<SenderIdentity> identity =
      IdentityOf(client, rules->policy->settings(), *records_.Current());
  if (identity && client.auth_user.empty()) decision.policy_client = identity->name;
  if (identity && !decision.refusal) Judge(*identity, client, command, &decision);
  return decision;
}

void Admission::Judge(const SenderIdentity& sender, const smtp::ClientFacts& client,
                      const smtp::MailCommand& command, smtp::MailDecision* decision) const {
  decision->inspect_header = true;
  decision->refusal =
      sender.CheckReversePath(decision->sender ? *decision->sender : command.reverse_path);
  if (decision->refusal) return;
  const uint64_t bytes_max = sender.limits.message_bytes_max;
  decision->message_bytes_max = bytes_max;
  if (bytes_max > 0 && command.parameters.size_bytes.value_or(0) > bytes_max) {
    decision->refusal =
        smtp::Reply(552, {5, 3, 4}, smtp::RefusalReason::kTooLarge,
                    format("{} may send messages of at most {} bytes", sender.name, bytes_max));
    return;
  }
  SenderRateLimiter* const rates = rates_.load(std::memory_order_acquire);
  if (rates != nullptr) decision->refusal = rates->OnMail(sender, client, hostname_);
}

std::optional<smtp::Reply> Admission::OnHeader(const smtp::ClientFacts& client,
                                               std::string_view fields) {
  const std::shared_ptr<const Rules> rules = Current();
  const std::optional<SenderIdentity> identity =
      IdentityOf(client, rules->policy->settings(), *records_.Current());
  return identity ? identity->CheckHeader(fields) : std::nullopt;
}

smtp::RcptDecision Admission::OnRcpt(const smtp::ClientFacts& client, const smtp::MailCommand& mail,
                                     const smtp::RcptCommand& command) {
  smtp::RcptDecision decision;
  const std::shared_ptr<const Rules> rules = Current();
  if (rules == nullptr) {
    decision.refusal = smtp::Reply(451, {4, 3, 2}, smtp::RefusalReason::kNotReady,
                                   "Not ready yet: the policy is not known");
    return decision;
  }
  if (command.accepted >= rules->policy->settings().limits.recipients_max) {
    decision.refusal = smtp::Reply(452, {4, 5, 3}, smtp::RefusalReason::kLimits,
                                   "Too many recipients; send the rest again");
    return decision;
  }
  SenderRateLimiter* const rates = rates_.load(std::memory_order_acquire);
  // More at once than its limit could never go.
  std::optional<SenderIdentity> limited;
  if (rates != nullptr && command.accepted > 0) limited = rates->LimitedSender(client);
  if (limited && command.accepted >= limited->limits.recipients->count) {
    decision.refusal =
        smtp::Reply(452, {4, 5, 3}, smtp::RefusalReason::kLimits,
                    format("{} may send to {} recipients at once; send the rest later",
                           limited->name, command.accepted));
    return decision;
  }
  decision = rules->relay.OnRcpt(client, command, IsPostmasterOfHostedDomain(command.recipient));
  // Only SrsBounces can tell whether the cluster has made such an address.
  if (decision.refusal && MayBeSrsAddress(rules->policy->settings(), command.recipient))
    decision.unknown_domain = true;
  if (!decision.refusal && rules->relay.IsTrusted(client))
    Readdress(*rules, client, mail.original_path(), command.recipient, &decision);
  return decision;
}

bool Admission::IsPostmasterOfHostedDomain(const smtp::Path& recipient) const {
  if (hosted_ == nullptr || !smtp::IsPostmaster(recipient.local_part)) return false;
  const std::shared_ptr<const PolicySnapshot> policy = hosted_->Current();
  const HostedDomain* const domain = policy->hosted_domains()->Find(recipient.domain_key);
  return domain != nullptr && domain->profile->own_postmaster;
}

void Admission::Readdress(const Rules& rules, const smtp::ClientFacts& client,
                          const smtp::Path& sender, const smtp::Path& recipient,
                          smtp::RcptDecision* decision) const {
  const PolicySnapshot& policy = *rules.policy;
  const LocalAccounts& accounts = health_.local_accounts();
  if (accounts.Contains(policy, recipient))
    decision->redirect = accounts.Resolve(policy, recipient);
  if (policy.settings().rules == nullptr) return;
  const RecipientActions actions =
      MatchingRules(policy.settings(), RuleClientOf(client), sender).ForRecipient(recipient);
  if (actions.rejection && decision->redirect) return;  // The postmaster: RFC 5321 4.5.1.
  if (actions.rejection)
    decision->refusal = smtp::Reply(550, {5, 7, 1}, smtp::RefusalReason::kRule, *actions.rejection);
  decision->rules = NamesOf(actions.rules);
  const auto resolve = [&](const smtp::Path& to) {
    return rules.relay.OnRcpt(client, {to, {}}).redirect.value_or(accounts.Resolve(policy, to));
  };
  std::ranges::transform(actions.redirects, std::back_inserter(decision->targets), resolve);
  std::ranges::transform(actions.copies, std::back_inserter(decision->copies), resolve);
}

}  // namespace holdfast::node
