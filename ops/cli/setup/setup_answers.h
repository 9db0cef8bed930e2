// ops/cli/setup/setup_answers.h
// The inputs of `holdfast setup`. They come from options, from prompts, and from a comment in the
// node file of the previous run, so that adding one option keeps the others.
// Threads: pure.
// Errors:  kInvalidArgument names the option and the expected form.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace holdfast::cli {

struct SetupAnswers {
  std::string role;  // "smarthost", "backup-mx" or "bulk".
  std::string hostname;
  std::string postmaster;
  // Networks that may relay, in addition to loopback.
  std::vector<std::string> trusted;
  // The domains of a backup MX.
  std::vector<std::string> domains;
  // The next hop for all mail, or for the domains of a backup MX: "smtp.example.net" or
  // "smtp.example.net:587". Empty: MX lookup.
  std::string next_hop;
  // "0.0.0.0:25"; empty: the default for the role.
  std::string listen;
  // Whether that default includes "[::]:25" beside "0.0.0.0:25".
  bool ipv6 = false;
  // Whether the two are written as "*:25".
  bool dual_stack = false;
  // If the cluster holds the ports: the listeners that the node file keeps, usually none.
  std::optional<std::string> listener_lines;
  // Not empty: other servers send bounces to this node.
  std::string return_domain;
  // The configuration directory, and the data directory (empty: /var/lib/holdfast).
  std::string directory = "/etc/holdfast";
  std::string data_dir;
  // The user that the node runs as. Empty: the user who starts it.
  std::string user;
  // False for a policy file that an earlier release wrote without the field.
  bool recipient_delimiter = true;
  // The domains become hosted domains. Otherwise they are the policy's
  // relay_domains, as on nodes that an earlier release set up.
  bool hosted_domains = true;
  // Only a running node can be given hosted domains. Until then they are relay_domains, so that a
  // node that is started by hand accepts their mail.
  bool relay_meanwhile = false;
};

// Each validates one answer and normalizes it in place: blanks, letter case, a trailing dot.
absl::Status ReadRole(std::string& role);  // Also "1", "2" or "3".
absl::Status ReadHostname(std::string& name);
absl::Status ReadPostmaster(std::string& address);
absl::Status ReadDomain(std::string& domain);
absl::Status ReadNetwork(std::string& network);
// Those that are not empty.
absl::Status ReadGivenAnswers(SetupAnswers& answers);
// All of them.
absl::Status ReadAnswers(SetupAnswers& answers);

// "# holdfast setup --role bulk ...", the comment that Recall() parses.
std::string Remark(const SetupAnswers& answers);
// Fills in the empty answers from that comment in the node file, if it has one.
void Recall(std::string_view node_file, SetupAnswers& answers);

// `all` without the answers that `given` has.
SetupAnswers AnswersWithout(SetupAnswers all, SetupAnswers given);

// "example.com" of "ops@example.com"; empty: there is none.
std::string DomainOf(std::string_view address);

}  // namespace holdfast::cli
