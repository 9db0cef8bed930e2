// ops/cli/setup/setup_plan.h
// The node file and the first policy that `holdfast setup` generates. The first line of each has a
// checksum of the rest, so that an edited file is recognized and never overwritten.
// Threads: pure.
// Errors:  kInvalidArgument: the node file does not parse.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>

#include "base/status.h"
#include "ops/cli/setup/setup_answers.h"

namespace holdfast::cli {

// Ends the lines of a policy that a later run of `setup` may replace.
inline constexpr std::string_view kAnswerMark = "  # Set by `holdfast setup`.\n";

std::string NodeFileText(const SetupAnswers& answers);
std::string PolicyText(const SetupAnswers& answers);

// The profile in PolicyText() for the hosted domains of a backup MX.
inline constexpr std::string_view kSetupProfile = "backup";
// Whether the domains have only aliases, and no primary: `--next-hop none`.
bool IsForwarderOnly(const SetupAnswers& answers);
// The primary of such a domain: the next hop, or else the domain's MX hosts.
std::string PrimaryOf(const SetupAnswers& answers, const std::string& domain);
// Its contact for outage warnings: the postmaster, unless that address is in one of the domains.
std::string ContactOf(const SetupAnswers& answers);

// Prepends the line with the checksum.
std::string Signed(std::string_view text);
// True for unmodified output of Signed().
bool IsUntouched(std::string_view file);
// What follows such output at the start of `file`; empty if it does not start with any.
std::string_view AppendedText(std::string_view file);

// The identity and addresses of a node, from its node file.
struct NodeFacts {
  uint64_t node_id = 1;
  std::string hostname;
  std::string socket;  // Of its admin service.
  // The SMTP listener for local programs.
  std::string address = "127.0.0.1";
  std::string port = "2525";
  std::set<std::string> tls_files = {};  // The certificates and keys of SMTP and the HTTP API.
};
absl::StatusOr<NodeFacts> FactsOf(std::string_view node_file);
// Empty if the policy has no postmaster or does not parse.
std::string PostmasterOf(std::string_view policy);
// Whether the policy's relay_domains have `domain`; if that is empty, any domain.
bool HasRelayDomain(std::string_view policy, std::string_view domain = "");

}  // namespace holdfast::cli
