// ops/cli/postfix/postfix_import.h
// Converts a Postfix configuration to a policy and a node file, and reports a verdict for every
// setting: converted, no meaning here, not possible, or not understood. No setting is dropped
// silently, because the omission might only show weeks later as lost mail.
//
// The policy passes the node's own reader. Passwords are never in it.
// Threads: pure; files come through `read`.
#pragma once

#include <string>
#include <vector>

#include "base/status.h"
#include "ops/cli/postfix/postfix_domains.h"
#include "ops/cli/postfix/postfix_logins.h"
#include "ops/cli/postfix/postfix_notes.h"
#include "ops/cli/postfix/postfix_tables.h"

namespace holdfast::cli {

struct PostfixSource {
  std::string main;       // main.cf or the output of `postconf -n`, undecoded.
  std::string main_name;  // "main.cf", for source locations.
  std::string master;     // master.cf; empty: there is none.
  // The setting config_directory, where Postfix has these files.
  std::string folder = "/etc/postfix";
  std::string machine;         // Postfix's default for myhostname.
  std::string postmaster;      // The postmaster address; empty: taken from the aliases.
  ReadPostfixFile read;        // Tables and lists that settings name.
  bool prefer_hosted = false;  // See PostfixDomainOptions.
};

struct PostfixImport {
  // Names the first file and line in a wrong encoding. The other members are then incomplete.
  absl::Status encodings;
  std::string policy;
  std::string node_file;
  PostfixHostedLists hosted;
  std::vector<PostfixFinding> findings;
  std::vector<PostfixSecret> secrets;  // Those that the policy refers to.
  // Commands for users that log in, `holdfast user add ...`.
  std::vector<std::string> users;
  // Commands that store SRS secrets and client certificates.
  std::vector<std::string> secret_commands;
  std::vector<std::string> general;  // Differences that need no decision.
};

PostfixImport ImportPostfix(const PostfixSource& source);

}  // namespace holdfast::cli
