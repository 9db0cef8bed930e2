#include "ops/cli/formats/relay_conversion.h"

#include <google/protobuf/text_format.h>

#include <algorithm>
#include <map>

#include "base/ascii.h"
#include "base/text.h"
#include "node/config/config_reader.h"
#include "node/config/config_values.h"
#include "node/config/domain_profiles.h"
#include "node/config/primary.h"
#include "node/config/written_names.h"
#include "node/lists/list_text.h"
#include "proto/config.pb.h"

namespace holdfast::cli {
namespace {

using google::protobuf::TextFormat;

// The patterns that match a domain, the most specific first.
std::vector<std::string> PatternsMatching(const std::string& domain) {
  std::vector<std::string> patterns = {domain};
  for (size_t dot = 0; (dot = domain.find('.', dot + 1)) != std::string::npos;) {
    patterns.push_back(domain.substr(dot));
  }
  patterns.emplace_back("*");
  return patterns;
}

// The primary that takes the place of the domain's route.
std::string ConvertRoute(const node::PolicySettings& policy, const std::string& domain,
                         const node::DomainProfile& profile, std::vector<std::string>* losses) {
  const auto lose = [&](const node::RouteSettings& route, std::string_view what) {
    losses->push_back(format("the route for {} in line {} has {}", domain, route.line, what));
  };
  const node::RouteSettings* route = nullptr;
  for (const std::string& pattern : PatternsMatching(domain)) {
    for (const auto& [key, one] : policy.routes) {
      if (one.pattern != pattern || one.is_fallback) continue;
      if (one.sender.empty()) {
        route = &one;
      } else {
        lose(one, "a sender, which hosted domains ignore");
      }
    }
    if (route != nullptr) break;
  }
  std::string primary;
  for (; route != nullptr; route = route->fallback.get()) {
    if (route->login) lose(*route, "a login, which hosted domains lack");
    if (!route->client_certificate.empty())
      lose(*route, "a client_certificate, which hosted domains lack");
    if (!route->ehlo_name.empty()) lose(*route, "an ehlo_name, which hosted domains lack");
    if (route->implicit_tls != (route->port == 465)) {
      lose(*route, "implicit_tls, which for hosted domains follows from port 465");
    }
    if (route->tls != profile.tls) {
      lose(*route,
           format("another `tls` than the profile `{}`; select one with --profile", profile.name));
    }
    node::PrimaryAddress address{route->kind, route->host, route->port, route->lmtp};
    if (route->kind == node::NextHopKind::kMx)
      address = {node::NextHopKind::kMxOf, domain, route->port};
    if (primary.starts_with("lmtp:") && !route->lmtp)
      lose(*route, "an SMTP fallback for an LMTP host");
    primary += (primary.empty() ? "" : ",") + address.ToString();
  }
  return primary;
}

size_t OffsetInText(const std::string& text, TextFormat::ParseLocation place) {
  constexpr int kTabColumns = 8;
  size_t at = 0;
  for (int line = 0; line < place.line; ++line) at = text.find('\n', at) + 1;
  for (int column = 0; column < place.column && at < text.size(); ++at) {
    column += text[at] == '\t' ? kTabColumns - column % kTabColumns : 1;
  }
  return at;
}

// Also removes the line, if at most a comment remains of it.
void EraseEntry(size_t begin, size_t end, std::string* text) {
  text->erase(begin, end - begin);
  const size_t line = begin == 0 ? 0 : text->rfind('\n', begin - 1) + 1;
  const size_t size = std::min(text->find('\n', begin), text->size()) - line;
  const std::string_view rest = Trimmed(std::string_view(*text).substr(line, size));
  if (rest.empty() || rest.starts_with('#')) text->erase(line, size + 1);
}

// Whether the primary can take the place of the route for all subdomains.
bool ReplacesWildcardRoute(const node::PolicySettings& policy, const ConvertedDomain& domain,
                           const node::DomainProfile& profile) {
  const std::string wildcard = "." + domain.name;
  for (const auto& [name, relay] : policy.relay_domains) {
    if (name != wildcard && name.ends_with(wildcard)) return false;  // It may use that route.
  }
  std::vector<std::string> losses;
  return ConvertRoute(policy, wildcard, profile, &losses) == domain.primary && losses.empty();
}

void RemoveEntries(const std::set<std::string>& relayed, const std::set<std::string>& routed,
                   RelayConversion* plan) {
  config::Policy policy;
  TextFormat::ParseInfoTree tree;
  TextFormat::Parser parser;
  parser.WriteLocationsTo(&tree);
  std::string& text = plan->policy;
  (void)parser.ParseFromString(text, &policy);  // ReadPolicy() has accepted it.
  std::map<size_t, size_t, std::greater<>> spans;
  const auto remove = [&](const char* field, auto* entries, const std::set<std::string>& patterns,
                          const auto& pattern_of) {
    for (int i = entries->size() - 1; i >= 0; --i) {
      const std::string written = pattern_of(entries->Get(i));
      const std::string dot = written.starts_with('.') ? "." : "";
      if (!patterns.contains(dot + node::WrittenDomain(written.substr(dot.size())).value_or("")))
        continue;
      const auto range = tree.GetLocationRange(policy.GetDescriptor()->FindFieldByName(field), i);
      spans[OffsetInText(text, range.start)] = OffsetInText(text, range.end);
      entries->DeleteSubrange(i, 1);
    }
  };
  remove("relay_domains", policy.mutable_relay_domains(), relayed,
         [](const auto& one) { return one.domain(); });
  remove("routes", policy.mutable_routes(), routed,
         [](const auto& one) { return one.destination(); });
  for (const auto& [begin, end] : spans) EraseEntry(begin, end, &text);
  // The parser has no locations for the elements of `routes: [{...}, {...}]`.
  const std::string wanted = node::CanonicalPolicyText(policy.Utf8DebugString());
  if (node::CanonicalPolicyText(text) == wanted) return;
  text = wanted;
  plan->notes.emplace_back(
      "the policy lists entries in brackets, so its new version has no comments");
}

}  // namespace

absl::StatusOr<RelayConversion> PlanRelayConversion(const std::string& policy_text,
                                                    const std::set<std::string>& domains,
                                                    std::string_view profile_name) {
  const auto read = node::ReadPolicy(policy_text, {.in_force = true});
  if (!read.ok()) return absl::InvalidArgumentError(read.problems.front().ToString("policy"));
  const node::PolicySettings& policy = read.settings;
  const auto profile = policy.domain_profiles->by_name.find(profile_name);
  if (profile == policy.domain_profiles->by_name.end()) {
    return absl::InvalidArgumentError(
        format("the policy has no profile `{}` in domain_profiles", profile_name));
  }
  RelayConversion plan;
  std::set<std::string> relayed = domains;
  std::set<std::string> routed = domains;
  for (const std::string& domain : domains) {
    const auto relay = policy.relay_domains.find(domain);
    if (relay == policy.relay_domains.end()) {
      return absl::InvalidArgumentError(format(
          "{} is not in the policy's relay_domains; see `holdfast hosted list` and `hosted add`",
          domain));
    }
    for (const std::string& pattern : PatternsMatching(domain)) {
      const auto parent = policy.relay_domains.find(pattern);
      if (parent == relay || parent == policy.relay_domains.end()) continue;
      if (!parent->second.recipients) break;
      return absl::InvalidArgumentError(format(
          "the recipients of `{}` in relay_domains would apply to {}; change the policy first",
          pattern, domain));
    }
    for (const std::string& name : relay->second.recipients.value_or(std::set<std::string>())) {
      const std::optional<lists::ListAddress> address =
          lists::ReadListAddress(format("{}@{}", name, domain));
      if (address && !address->had_invisible && address->local_part != "*") continue;
      return absl::InvalidArgumentError(
          format("a list cannot hold the recipient {} of {}; change the policy first",
                 lists::ListExcerpt(name), domain));
    }
    plan.domains.push_back({domain, ConvertRoute(policy, domain, profile->second, &plan.losses),
                            relay->second.recipients});
    if (relay->second.defer_unknown_recipients && !profile->second.defer_unknown_recipients) {
      plan.losses.push_back(format("{} has defer_unknown_recipients, which the profile `{}` lacks",
                                   domain, profile_name));
    }
    const auto below = policy.relay_domains.find("." + domain);
    if (!profile->second.include_subdomains || below == policy.relay_domains.end()) continue;
    if (below->second.recipients) {
      return absl::InvalidArgumentError(
          format("a hosted domain cannot hold the recipients of `{}`; change the policy first",
                 below->first));
    }
    relayed.insert(below->first);
    if (ReplacesWildcardRoute(policy, plan.domains.back(), profile->second))
      routed.insert(below->first);
  }
  plan.notes.push_back(format("the profile `{}` decides on verification, DSNs and expiry ({})",
                              profile_name, node::DurationText(profile->second.expiry)));
  plan.policy = policy_text;
  RemoveEntries(relayed, routed, &plan);
  return plan;
}

}  // namespace holdfast::cli
