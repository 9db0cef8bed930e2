#include "node/inbound/checks/access_verdict.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/text.h"

namespace holdfast::node {
namespace {

template <typename Answer>
MailDomainStatus StatusOfAnswer(const Answer* answer) {
  if (answer == nullptr) return MailDomainStatus::kLookupFailed;
  if (answer->status == smtp::DnsStatus::kOk) return MailDomainStatus::kExists;
  const bool is_missing =
      answer->status == smtp::DnsStatus::kNxDomain || answer->status == smtp::DnsStatus::kNoData;
  return is_missing ? MailDomainStatus::kMissing : MailDomainStatus::kLookupFailed;
}

bool IsHostName(std::string_view name) {
  return !name.starts_with('[') && smtp::DomainKey(name) &&
         name.find_first_not_of("0123456789.") != std::string_view::npos;
}

bool IsQualifiedName(std::string_view name) { return IsHostName(name) && name.contains('.'); }

// Why a check matches, with the subject and detail of the enhanced status code.
struct AccessCause {
  std::string text;
  int subject = 7;
  int detail = 1;
  bool dns_failed = false;
};

AccessCause FailedLookup(std::string_view what) {
  return {format("The DNS lookup of {} failed", what), 4, 3, true};
}

class AccessMatcher {
 public:
  using Cause = std::optional<AccessCause>;

  AccessMatcher(const smtp::CheckQuestion& question, const AccessFacts& facts)
      : question_(question),

        facts_(facts),
        helo_(smtp::NormalName(question.client.ehlo_name)) {
    helo_ = smtp::DomainKey(helo_).value_or(helo_);
  }

  // The first lookup that Match() lacked.
  AccessVerdict::Lookup needs() const { return needs_; }

  Cause Match(const AccessCheck& check) {
    const auto has = [](const AccessList& list, const auto&... what) {
      return list.empty() || list.Find(what...).value_or(false);
    };
    if (!has(check.helo_names, helo_) ||
        !has(check.senders, question_.mail.reverse_path, facts_.sender_delimiters) ||
        !has(check.recipients, question_.rcpt.recipient, facts_.recipient_delimiters)) {
      return std::nullopt;
    }
    Cause listed = MatchClient(check);
    if (!listed || check.requirements.empty()) return listed;
    // RFC 5321 4.5.1. A sender with a broken setup must be able to ask for help.
    if (smtp::IsPostmaster(question_.rcpt.recipient.local_part)) return std::nullopt;
    for (const AccessRequirement requirement : check.requirements) {
      if (const Cause unmet = Unmet(requirement)) return listed->dns_failed ? listed : unmet;
    }
    return std::nullopt;
  }

 private:
  template <typename Fact>
  Fact Get(const std::optional<Fact>& fact, AccessVerdict::Lookup lookup) {
    if (!fact && needs_ == AccessVerdict::Lookup::kNone) needs_ = lookup;
    return fact.value_or(Fact());
  }

  Cause MatchClient(const AccessCheck& check) {
    const AccessCause listed{"Access denied"};
    if (check.clients.empty()) return listed;
    if (question_.client.unnamed && check.action == AccessAction::kAllow) return std::nullopt;
    bool matches = check.clients.Find(question_.client.address).value_or(false);
    const auto differs = [matches](const auto& name) { return name.second != matches; };
    if (std::any_of(check.clients.names.begin(), check.clients.names.end(), differs)) {
      const ClientName client = Get(facts_.client, AccessVerdict::Lookup::kClient);
      if (client.status == smtp::ClientNameStatus::kTemporaryFailure) {
        return FailedLookup("the client's name");
      }
      if (client.status == smtp::ClientNameStatus::kVerified) {
        matches = check.clients.Find(client.name).value_or(matches);
      }
    }
    return matches ? Cause(listed) : std::nullopt;
  }

  Cause Unmet(AccessRequirement requirement) {
    switch (requirement) {
      case AccessRequirement::kValidHelo:
      case AccessRequirement::kFqdnHelo:
      case AccessRequirement::kResolvableHelo:
        return UnmetByHelo(requirement);
      case AccessRequirement::kFqdnSender:
      case AccessRequirement::kResolvableSender:
        return UnmetBySender(requirement);
      case AccessRequirement::kReverseDns:
      case AccessRequirement::kConfirmedReverseDns:
        break;
    }
    return UnmetByClient(requirement);
  }

  Cause UnmetByHelo(AccessRequirement requirement) {
    if (helo_.starts_with('[') && smtp::DomainKey(helo_)) return std::nullopt;
    if (requirement == AccessRequirement::kValidHelo) {
      if (IsHostName(helo_) || smtp::IpAddress::Parse(helo_)) return std::nullopt;
      return AccessCause{"The HELO name is not a valid host name"};
    }
    if (requirement == AccessRequirement::kFqdnHelo) {
      if (IsQualifiedName(helo_)) return std::nullopt;
      return AccessCause{"The HELO name is not a fully qualified domain name"};
    }
    const MailDomainStatus status = IsHostName(helo_)
                                        ? Get(facts_.helo, AccessVerdict::Lookup::kHelo)
                                        : MailDomainStatus::kMissing;
    if (status == MailDomainStatus::kLookupFailed) return FailedLookup("the HELO name");
    if (status != MailDomainStatus::kMissing) return std::nullopt;
    return AccessCause{"The HELO name has no A, AAAA or MX record"};
  }

  Cause UnmetBySender(AccessRequirement requirement) {
    const smtp::Path& from = question_.mail.reverse_path;
    if (from.domain_kind != smtp::DomainKind::kName) return std::nullopt;
    if (requirement == AccessRequirement::kFqdnSender) {
      if (IsQualifiedName(from.domain_key)) return std::nullopt;
      return AccessCause{"The sender's domain is not fully qualified", 1, 8};
    }
    const MailDomainStatus status = Get(facts_.sender, AccessVerdict::Lookup::kSender);
    if (status == MailDomainStatus::kExists) return std::nullopt;
    if (status == MailDomainStatus::kLookupFailed) return FailedLookup("the sender's domain");
    if (status == MailDomainStatus::kNullMx) {
      return AccessCause{"The sender's domain has a null MX record", 7, 27};  // RFC 7505 4.2
    }
    return AccessCause{"The sender's domain has no MX, A or AAAA record", 1, 8};
  }

  // The code is that of RFC 7372 3.3.
  Cause UnmetByClient(AccessRequirement requirement) {
    const ClientName client = Get(facts_.client, AccessVerdict::Lookup::kClient);
    if (client.status == smtp::ClientNameStatus::kVerified) return std::nullopt;
    if (requirement == AccessRequirement::kReverseDns && !client.name.empty()) return std::nullopt;
    if (client.status == smtp::ClientNameStatus::kTemporaryFailure) {
      return FailedLookup("the client's name");
    }
    return AccessCause{
        format("Client address {} has no reverse DNS name{}", question_.client.address.ToLiteral(),
               client.name.empty() ? "" : " that resolves to it"),
        7, 25};
  }

  const smtp::CheckQuestion& question_;
  const AccessFacts& facts_;
  std::string helo_;
  AccessVerdict::Lookup needs_ = AccessVerdict::Lookup::kNone;
};

smtp::Reply AccessRefusal(const AccessCheck& check, const AccessCause& cause) {
  int code = check.action == AccessAction::kReject ? 550 : 450;
  if (cause.dns_failed) code = 451;
  const std::string& text = cause.dns_failed || check.text.empty() ? cause.text : check.text;
  return smtp::Reply(code, {code / 100, cause.subject, cause.detail},
                     smtp::RefusalReason::kInboundCheck, format("{} (check {})", text, check.name));
}

}  // namespace

MailDomainStatus FindMailDomain(std::string_view name, smtp::DnsNotes& dns) {
  const smtp::MxAnswer* const mx = dns.Mx(name);
  if (mx == nullptr) return MailDomainStatus::kLookupFailed;
  if (mx->status == smtp::DnsStatus::kNxDomain) return MailDomainStatus::kMissing;
  if (mx->status == smtp::DnsStatus::kOk) {
    const bool is_null = std::all_of(mx->records.begin(), mx->records.end(),
                                     [](const smtp::MxRecord& one) { return one.host.empty(); });
    return is_null ? MailDomainStatus::kNullMx : MailDomainStatus::kExists;
  }
  const MailDomainStatus v4 = StatusOfAnswer(dns.A(name));
  if (v4 == MailDomainStatus::kExists) return v4;
  const MailDomainStatus v6 = StatusOfAnswer(dns.Aaaa(name));
  if (v6 != MailDomainStatus::kMissing) return v6;
  return v4 == MailDomainStatus::kMissing ? StatusOfAnswer(mx) : v4;
}

AccessVerdict EvaluateAccess(const AccessSettings& settings, const smtp::CheckQuestion& question,
                             const AccessFacts& facts) {
  using smtp::Exemption;
  AccessVerdict verdict;
  AccessMatcher matcher(question, facts);
  std::map<std::string_view, Exemption> allowed;  // By group; "" stands for all checks.
  for (const AccessCheck& check : settings.checks) {
    const Exemption exempt = std::max(allowed[""], allowed[check.group]);
    if (exempt == Exemption::kYes) continue;
    std::optional<AccessCause> cause = matcher.Match(check);
    verdict.needs = matcher.needs();
    if (verdict.needs != AccessVerdict::Lookup::kNone) break;
    if (!cause) continue;
    const bool allows = check.action == AccessAction::kAllow;
    if (!allows && exempt == Exemption::kUnknown) cause = FailedLookup("the client's name");
    verdict.matches.push_back(
        {&check, cause->dns_failed, allows && !cause->dns_failed ? "Allowed" : cause->text});
    if (check.record_only) continue;
    if (!allows) {
      verdict.refusal = AccessRefusal(check, *cause);
      break;
    }
    const Exemption granted = cause->dns_failed ? Exemption::kUnknown : Exemption::kYes;
    allowed[check.group] = granted;
    if (check.skip_blocklists) verdict.from_blocklists = std::max(verdict.from_blocklists, granted);
    verdict.skips_verification |= check.skip_verification && granted == Exemption::kYes;
    for (const std::string& server : check.skip_policy_servers) {
      Exemption& from_server = verdict.from_policy_servers[server];
      from_server = std::max(from_server, granted);
    }
  }
  return verdict;
}

}  // namespace holdfast::node
