#include "ops/cli/setup/member_options.h"

#include <absl/strings/escaping.h>
#include <absl/strings/str_replace.h>
#include <google/protobuf/text_format.h>

#include <algorithm>
#include <set>

#include "base/ascii.h"
#include "base/text.h"
#include "base/written_text.h"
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
    if (!network.starts_with("127.") && network != "::1/128")
      lines.insert(format("trusted_networks: \"{}\"", network));
  }
  return lines;
}

std::string DefaultRouteLine(const std::string& hop) {
  return format(R"(routes {{ destination: "*" next_hop: "{}" }})", absl::CEscape(hop));
}

std::string MarkedAnswer(const std::string& line) { return format("{}{}", line, kAnswerMark); }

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

bool IsMovableListener(const config::Listener& one) {
  return one.roles().empty() || (std::ranges::count(one.roles(), config::MX) > 0 &&
                                 std::ranges::count(one.roles(), config::TRUSTED) == 0);
}

}  // namespace

absl::StatusOr<std::string> PolicyWithAnswers(const std::string& policy, SetupAnswers given) {
  for (std::string& network : given.trusted) HOLDFAST_RETURN_IF_ERROR(ReadNetwork(network));
  given.next_hop = std::string(Trimmed(given.next_hop));
  config::Policy parsed;
  if (!google::protobuf::TextFormat::ParseFromString(ReadWrittenText(policy).text, &parsed))
    return absl::FailedPreconditionError("the policy has a syntax error");
  const AnswerLines networks = TrustLines(parsed.trusted_networks());
  AnswerLines routes;
  for (const config::Route& one : parsed.routes()) {
    if (one.destination() == "*" && one.sender().empty())
      routes.insert(DefaultRouteLine(one.next_hop()));
  }
  std::string text = policy.ends_with('\n') ? policy : policy + '\n';
  if (IsUntouched(SplitPolicy(policy).rest)) {
    for (const AnswerLines& lines : {networks, routes}) {
      for (const std::string& line : lines)
        absl::StrReplaceAll({{line + '\n', MarkedAnswer(line)}}, &text);
    }
  }
  if (!given.trusted.empty() && parsed.trusted_networks().empty())
    text += "trusted_networks: \"127.0.0.0/8\"\ntrusted_networks: \"::1\"\n";  // The default.
  const std::string unchanged = text;
  if (!given.trusted.empty()) {
    HOLDFAST_RETURN_IF_ERROR(ReplaceAnswerLines(networks, TrustLines(given.trusted), text));
  }
  if (!given.next_hop.empty()) {
    if (routes.empty() && !(parsed.domain_profiles().empty() && parsed.relay_domains().empty())) {
      return absl::FailedPreconditionError(
          "--next-hop: each domain of a backup MX has its own primary; see `holdfast hosted "
          "--help`, or use `holdfast policy edit`");
    }
    HOLDFAST_RETURN_IF_ERROR(
        ReplaceAnswerLines(routes, {DefaultRouteLine(PrimaryOf(given, ""))}, text));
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
    if ((given.trusted.empty() && given.return_domain.empty()) || first == all.end() ||
        first->address() != "127.0.0.1:25" || std::ranges::count_if(all, is_smtp) > 1)
      return node_file;
    first->set_address("0.0.0.0:25");
    const config::Listener opened = *first;
    if (given.ipv6) (*all.Add() = opened).set_address("[::]:25");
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

}  // namespace holdfast::cli
