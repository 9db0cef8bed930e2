#include "ops/cli/setup/member_options.h"

#include <absl/strings/escaping.h>
#include <absl/strings/str_replace.h>
#include <google/protobuf/text_format.h>

#include <algorithm>
#include <set>

#include "base/ascii.h"
#include "base/text.h"
#include "base/written_text.h"
#include "node/common/member_settings.h"
#include "node/config/saved_settings.h"
#include "ops/cli/setup/grow_plan.h"
#include "ops/cli/setup/service_plan.h"
#include "ops/cli/setup/setup_plan.h"
#include "proto/config.pb.h"

namespace holdfast::cli {
namespace {

using AnswerLines = std::set<std::string>;

template <typename Networks>
AnswerLines TrustLines(const Networks& networks) {
  AnswerLines lines;
  for (std::string network : networks) {
    ReadNetwork(network).IgnoreError();  // A policy may have what the option refuses.
    lines.insert(format("trusted_networks: \"{}\"", network));
  }
  return lines;
}

bool TrustsLoopback(const std::string& line) {
  return line.starts_with("trusted_networks: \"127.") || line == "trusted_networks: \"::1/128\"";
}

std::string AnswerRouteLine(const std::string& destination, const std::string& hop) {
  return format(R"(routes {{ destination: "{}" next_hop: "{}" }})", absl::CEscape(destination),
                absl::CEscape(hop));
}

std::string RelayDomainLine(const config::RelayDomain& one) {
  return format(R"(relay_domains {{ domain: "{}" }})", one.domain());
}

absl::StatusOr<config::Policy> ParseAnswerPolicy(const std::string& policy) {
  config::Policy parsed;
  if (google::protobuf::TextFormat::ParseFromString(ReadWrittenText(policy).text, &parsed))
    return parsed;
  return absl::FailedPreconditionError("the policy has a syntax error");
}

std::string MarkedAnswer(const std::string& line) { return format("{}{}", line, kAnswerMark); }

// The checksum of a generated policy shows who wrote its lines only until the first change.
std::string WithAnswersMarked(const std::string& policy, const config::Policy& parsed) {
  std::string text = policy.ends_with('\n') ? policy : policy + '\n';
  if (!IsUntouched(SplitPolicy(policy).rest)) return text;
  AnswerLines lines = TrustLines(parsed.trusted_networks());
  std::erase_if(lines, TrustsLoopback);
  for (const config::Route& one : parsed.routes())
    lines.insert(AnswerRouteLine(one.destination(), one.next_hop()));
  for (const config::RelayDomain& one : parsed.relay_domains()) lines.insert(RelayDomainLine(one));
  for (const std::string& line : lines)
    absl::StrReplaceAll({{line + '\n', MarkedAnswer(line)}}, &text);
  return text;
}

absl::Status ReplaceAnswerLines(const AnswerLines& present, const AnswerLines& wanted,
                                std::string& text) {
  for (const std::string& line : present) {
    if (wanted.contains(line) ||
        absl::StrReplaceAll({{'\n' + MarkedAnswer(line), "\n"}}, &text) > 0)
      continue;
    return MakeStatus(
        absl::StatusCode::kFailedPrecondition,
        "the policy was edited, and this would remove `{}`; use `holdfast policy edit`", line);
  }
  for (const std::string& line : wanted) {
    if (!present.contains(line)) text += MarkedAnswer(line);
  }
  return absl::OkStatus();
}

absl::Status ReplaceTrustedNetworks(const std::vector<std::string>& trusted, std::string& text) {
  // The second pass finds a network that an operator has listed too.
  for (int pass = 0; pass < 2; ++pass) {
    HOLDFAST_ASSIGN_OR_RETURN(const config::Policy parsed, ParseAnswerPolicy(text));
    const AnswerLines present = TrustLines(parsed.trusted_networks());
    AnswerLines wanted = TrustLines(trusted);
    for (const std::string& line : present) {
      if (TrustsLoopback(line) && !text.contains(MarkedAnswer(line))) wanted.insert(line);
    }
    HOLDFAST_RETURN_IF_ERROR(ReplaceAnswerLines(present, wanted, text));
  }
  return absl::OkStatus();
}

absl::Status ReplacePostmaster(const std::string& present, std::string wanted, std::string& text) {
  HOLDFAST_RETURN_IF_ERROR(ReadPostmaster(wanted));
  const auto line = [](const std::string& one) {
    return format("postmaster_address: \"{}\"", one);
  };
  if (present.empty()) text += line(wanted) + '\n';
  absl::StrReplaceAll({{line(present), line(wanted)}}, &text);
  if (PostmasterOf(text) == wanted) return absl::OkStatus();
  return absl::FailedPreconditionError(
      "--postmaster: the policy was edited; use `holdfast policy edit`");
}

bool IsMovableListener(const config::Listener& one) {
  return one.roles().empty() || (std::ranges::contains(one.roles(), config::MX) &&
                                 !std::ranges::contains(one.roles(), config::TRUSTED));
}

}  // namespace

std::vector<std::string> SetupRelayDomains(const std::string& policy) {
  const config::Policy parsed = ParseAnswerPolicy(policy).value_or(config::Policy());
  const std::string text = WithAnswersMarked(policy, parsed);
  std::vector<std::string> domains;
  for (const config::RelayDomain& one : parsed.relay_domains()) {
    if (text.find(MarkedAnswer(RelayDomainLine(one))) != std::string::npos)
      domains.push_back(one.domain());
  }
  return domains;
}

bool IsBackupMxPolicy(const std::string& policy) {
  const config::Policy parsed = ParseAnswerPolicy(policy).value_or(config::Policy());
  // A smarthost may host domains too.
  const std::string text = WithAnswersMarked(policy, parsed);
  for (const config::Route& one : parsed.routes()) {
    if (text.find(MarkedAnswer(AnswerRouteLine("*", one.next_hop()))) != std::string::npos)
      return false;
  }
  return !SetupRelayDomains(policy).empty() ||
         std::ranges::any_of(parsed.domain_profiles(),
                             [](const auto& one) { return one.name() == kSetupProfile; });
}

absl::StatusOr<std::string> PolicyWithAnswers(const std::string& policy, SetupAnswers given) {
  for (std::string& network : given.trusted) HOLDFAST_RETURN_IF_ERROR(ReadNetwork(network));
  given.next_hop = std::string(Trimmed(given.next_hop));
  HOLDFAST_ASSIGN_OR_RETURN(const config::Policy parsed, ParseAnswerPolicy(policy));
  std::string text = WithAnswersMarked(policy, parsed);
  if (!given.trusted.empty() && parsed.trusted_networks().empty())
    text += "trusted_networks: \"127.0.0.0/8\"\ntrusted_networks: \"::1\"\n";  // The default.
  const std::string unchanged = text;
  if (!given.trusted.empty()) HOLDFAST_RETURN_IF_ERROR(ReplaceTrustedNetworks(given.trusted, text));
  if (!given.postmaster.empty())
    HOLDFAST_RETURN_IF_ERROR(
        ReplacePostmaster(parsed.postmaster_address(), given.postmaster, text));
  const bool is_default = given.domains.empty();
  for (const std::string& destination :
       is_default ? std::vector<std::string>{"*"} : given.domains) {
    if (given.next_hop.empty() || !(is_default || HasRelayDomain(policy, destination))) continue;
    AnswerLines routes;
    for (const config::Route& one : parsed.routes()) {
      if (one.destination() == destination && one.sender().empty())
        routes.insert(AnswerRouteLine(destination, one.next_hop()));
    }
    if (is_default && routes.empty() &&
        !(parsed.domain_profiles().empty() && parsed.relay_domains().empty())) {
      return absl::FailedPreconditionError(
          "--next-hop: each domain of a backup MX has its own primary; see `holdfast hosted "
          "--help`, or use `holdfast policy edit`");
    }
    HOLDFAST_RETURN_IF_ERROR(
        ReplaceAnswerLines(routes, {AnswerRouteLine(destination, PrimaryOf(given, ""))}, text));
  }
  return text == unchanged ? policy : text;
}

absl::StatusOr<std::string> NodeFileWithAnswers(const std::string& node_file,
                                                const SetupAnswers& given) {
  HOLDFAST_ASSIGN_OR_RETURN(config::NodeConfig node, ParseMemberFile(node_file));
  auto& all = *node.mutable_listeners();
  const auto first = std::ranges::find_if(all, IsMovableListener);
  const std::string listen(Trimmed(given.listen));
  if (listen.empty()) {
    const auto is_smtp = [](const config::Listener& one) { return one.address().ends_with(":25"); };
    const bool has_clients =
        !given.trusted.empty() || !given.return_domain.empty() || given.role == "backup-mx";
    if (!has_clients || first == all.end() || first->address() != "127.0.0.1:25" ||
        std::ranges::count_if(all, is_smtp) > 1)
      return node_file;
    first->set_address(given.ipv6 && given.dual_stack ? "*:25" : "0.0.0.0:25");
    const config::Listener& opened = *first;  // Add() invalidates `first`, but moves no element.
    if (given.ipv6 && !given.dual_stack) (*all.Add() = opened).set_address("[::]:25");
  } else if (node.store_only()) {
    return absl::InvalidArgumentError("--listen: this node is store-only");
  } else if (first == all.end()) {
    config::Listener& added = *all.Add();
    added.set_address(listen);
    added.add_roles(config::MX);
  } else {
    const bool was_default = first->address() == "0.0.0.0:25";
    first->set_address(listen);
    const auto twin =
        std::ranges::find(first + 1, all.end(), "[::]:25", &config::Listener::address);
    if (was_default && twin != all.end()) all.erase(twin);
  }
  std::string text;
  google::protobuf::TextFormat::PrintToString(node, &text);
  return text;
}

absl::StatusOr<admin::MemberSettings> WithChangedServices(admin::MemberSettings settings,
                                                          const std::string& node_file,
                                                          const std::string& after) {
  node::NodeFields before = node::ServiceFieldsOf(node::WithMemberSettings(node_file, settings));
  node::NodeFields changed = node::ServiceFieldsOf(after);
  if (settings.has_services())
    std::erase_if(changed, [&](const auto& one) { return before[one.first] == one.second; });
  for (const node::ServiceOverride& one : node::OverridesOf(node_file, settings)) {
    if (changed.contains(one.field) && !one.closed.empty())
      return absl::FailedPreconditionError(node::ClosedPortsText(node_file, settings));
  }
  node::NodeFields own = node::ServiceFieldsOf(node_file);
  node::NodeFields services = node::ServiceFieldsOf(settings.services());
  node::NodeFields adopted = node::MemberFieldsOf(settings.adopted());
  for (const auto& [name, lines] : changed) {
    services[name] = lines;
    adopted[name] = own[name];
  }
  settings.set_services(node::NodeFieldsText(services));
  settings.set_adopted(node::NodeFieldsText(adopted));
  return settings;
}

}  // namespace holdfast::cli
