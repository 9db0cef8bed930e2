#include "smtp/server/relay_rules.h"

#include <utility>

#include "base/status.h"
#include "base/text.h"
#include "smtp/protocol/address_extension.h"

namespace holdfast::smtp {
namespace {

// A domain of configuration as a key; "" if it is none.
std::string ConfiguredKey(std::string_view domain) { return DomainKey(domain).value_or(""); }

// Signs that a local part is an address of its own, which some host behind us might unpack and
// send on: user%far@here, far!user@here, "user@far"@here (smuggled routes).
bool LooksLikeRoute(std::string_view local_part) {
  return UnquoteLocalPart(local_part).find_first_of("%!@") != std::string::npos;
}

bool IsMailerDaemon(std::string_view local_part) {  // Notices come from there (queue/dsn).
  return EqualsIgnoreCase(UnquoteLocalPart(local_part), "MAILER-DAEMON");
}

}  // namespace

Reply RelayingDenied(bool defers) {
  if (defers) return Reply(454, {4, 7, 1}, RefusalReason::kRelayDenied, "Relaying denied");
  return Reply(550, {5, 7, 1}, RefusalReason::kRelayDenied, "Relaying denied");
}

Reply UnknownRecipientReply(bool defers) {
  if (defers) return Reply(450, {4, 1, 1}, RefusalReason::kUnknownRecipient, "No such user here");
  return Reply(550, {5, 1, 1}, RefusalReason::kUnknownRecipient, "No such user here");
}

absl::StatusOr<RelayRules> RelayRules::Create(const RelayRulesOptions& options) {
  RelayRules rules;
  rules.recipient_delimiter_ = options.recipient_delimiter;
  rules.defers_relaying_ = options.defers_relaying;
  for (const std::string& text : options.trusted_networks) {
    const std::optional<IpNetwork> network = IpNetwork::Parse(text);
    if (!network) {
      return MakeStatus(absl::StatusCode::kInvalidArgument,
                        "trusted network \"{}\" is not an address or prefix", text);
    }
    if (network->prefix_bits() == 0) {
      return MakeStatus(absl::StatusCode::kInvalidArgument,
                        "trusted network \"{}\" would make an open relay", text);
    }
    rules.trusted_networks_.push_back(*network);
  }
  for (const RelayDomain& entry : options.relay_domains) {
    const bool below = !entry.domain.empty() && entry.domain.front() == '.';
    const std::string key = ConfiguredKey(std::string_view(entry.domain).substr(below ? 1 : 0));
    if (key.empty() || key.front() == '[') {
      return MakeStatus(absl::StatusCode::kInvalidArgument,
                        "relay domain \"{}\" is not a domain name", entry.domain);
    }
    Domain domain{std::nullopt, entry.defers_unknown};
    if (entry.recipients) {
      domain.recipients.emplace();
      for (const std::string& recipient : *entry.recipients) {
        domain.recipients->insert(ToLowerAscii(UnquoteLocalPart(recipient)));
      }
    }
    if (!(below ? rules.below_ : rules.exact_).emplace(key, std::move(domain)).second) {
      return MakeStatus(absl::StatusCode::kInvalidArgument, "relay domain \"{}\" is given twice",
                        entry.domain);
    }
  }
  for (const std::string& name : options.local_names) {
    const std::string key = ConfiguredKey(name);
    if (key.empty()) {
      return MakeStatus(absl::StatusCode::kInvalidArgument,
                        "local name \"{}\" is not a domain name or address literal", name);
    }
    rules.local_names_.insert(key);
  }
  for (const std::string& name : options.hosts) rules.hosts_.insert(ConfiguredKey(name));
  if (!options.postmaster_address.empty()) {
    PathRules path_rules;
    path_rules.allow_utf8 = true;
    PathResult parsed = ParseMailbox(options.postmaster_address, path_rules);
    if (!parsed.path) {
      return MakeStatus(absl::StatusCode::kInvalidArgument,
                        "postmaster address \"{}\" is not a mailbox", options.postmaster_address);
    }
    rules.postmaster_ = *std::move(parsed.path);
  }
  if (!options.mail_domain.empty() && ConfiguredKey(options.mail_domain).empty()) {
    return MakeStatus(absl::StatusCode::kInvalidArgument, "mail domain \"{}\" is not a domain name",
                      options.mail_domain);
  }
  rules.mail_domain_ = options.mail_domain;
  return rules;
}

bool RelayRules::IsTrusted(const ClientFacts& client) const {
  if (client.roles.trusted || !client.auth_user.empty()) return true;
  if (client.unnamed || client.roles.ignore_trusted_networks) return false;
  for (const IpNetwork& network : trusted_networks_) {
    if (network.Contains(client.address)) return true;
  }
  return false;
}

const RelayRules::Domain* RelayRules::FindRelayDomain(std::string_view domain_key) const {
  if (const auto found = exact_.find(domain_key); found != exact_.end()) return &found->second;
  if (hosts_.contains(domain_key)) return nullptr;
  // The nearest parent wins.
  for (size_t dot = domain_key.find('.'); dot != std::string_view::npos;
       dot = domain_key.find('.')) {
    domain_key.remove_prefix(dot + 1);
    if (const auto found = below_.find(domain_key); found != below_.end()) return &found->second;
  }
  return nullptr;
}

bool RelayRules::Knows(const Domain& domain, std::string_view local_part) const {
  if (!domain.recipients) return true;
  const std::string plain = ToLowerAscii(UnquoteLocalPart(local_part));
  return domain.recipients->contains(plain) ||
         domain.recipients->contains(std::string(WithoutExtension(plain, recipient_delimiter_)));
}

ClientStanding RelayRules::StandingOf(const ClientFacts& client) const {
  if (!IsTrusted(client)) return {};
  return {.trusted = true, .mail_domain = mail_domain_};
}

MailDecision RelayRules::OnMail(const ClientFacts& client, const MailCommand& command) const {
  (void)command;  // Who may send as whom is the business of users, not of relaying.
  MailDecision decision;
  decision.trusted = IsTrusted(client);
  decision.add_missing_fields = decision.trusted;
  decision.header.removes_blind_copies = decision.trusted;
  if (decision.trusted)
    decision.header.bare_name_domain =
        IsAscii(mail_domain_) ? mail_domain_ : ConfiguredKey(mail_domain_);
  if (!decision.trusted && !client.roles.mx) {
    decision.refusal = Reply(530, {5, 7, 0}, RefusalReason::kNotAllowed, "Authentication required");
  }
  return decision;
}

bool RelayRules::IsOurMailbox(const ClientFacts& client, const Path& to) const {
  if (to.domain_key.empty()) return true;  // The grammar lets only <Postmaster> be so.
  const bool is_own_literal = to.domain_key.starts_with('[') &&
                              to.domain_key == ConfiguredKey(client.listener.address.ToLiteral());
  if (!is_own_literal && !local_names_.contains(to.domain_key)) return false;
  // A domain that is relayed has a postmaster of its own, and may have the other.
  const auto relayed = exact_.find(to.domain_key);
  if (IsPostmaster(to.local_part)) return relayed == exact_.end();
  return IsMailerDaemon(to.local_part) &&
         (relayed == exact_.end() || !Knows(relayed->second, to.local_part));
}

RcptDecision RelayRules::OnRcpt(const ClientFacts& client, const RcptCommand& command,
                                bool is_hosted_postmaster) const {
  RcptDecision decision;
  const Path& to = command.recipient;
  if (postmaster_ && IsOurMailbox(client, to) && !is_hosted_postmaster) {
    decision.redirect = postmaster_;
    return decision;
  }
  if (to.domain_key.empty()) {
    const std::string mailbox = format("{}@{}", to.local_part, mail_domain_);
    const PathResult completed = ParseMailbox(mailbox, PathRules());
    if (IsTrusted(client) && completed.path) {
      decision.redirect = completed.path;
    } else {
      decision.refusal = UnknownRecipientReply(/*defers=*/false);
    }
    return decision;
  }
  if (IsTrusted(client)) return decision;

  const Domain* domain = FindRelayDomain(to.domain_key);
  if (domain == nullptr) {
    decision.refusal = RelayingDenied(defers_relaying_);
    decision.unknown_domain = !LooksLikeRoute(to.local_part);
  } else if (IsPostmaster(to.local_part)) {
    return decision;
  } else if (LooksLikeRoute(to.local_part)) {
    decision.refusal = RelayingDenied(defers_relaying_);
  } else if (!Knows(*domain, to.local_part)) {
    decision.refusal = UnknownRecipientReply(domain->defers_unknown);
  }
  return decision;
}

}  // namespace holdfast::smtp
