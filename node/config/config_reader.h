// node/config/config_reader.h
// Reads the two configuration files (protobuf text format) and checks what they mean. Every problem
// found is reported, with the place of the field that causes it, so that one run shows all of them:
//
//   node.textproto:7:13: no field `lisener` in NodeConfig; did you mean `listeners`?
//   node.textproto:9:3: hostname is required when a listener can be reached from outside ...
//   node.textproto:12:3: warning: the certificate in `mail.pem` expired on 2026-01-02 ...
//
// What is in force already is never refused by a newer build: mistakes that earlier builds took are
// warnings there.
//
// Threads: functions without state.
// Errors:  bad input makes problems, never a crash. Limits: text over kConfigBytesMax is refused.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <limits>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "node/config/settings.h"

namespace holdfast::node {

inline constexpr size_t kConfigBytesMax = 1 << 20;

// Lines and columns count from 1, columns in characters; 0 when the problem has no place of its
// own.
enum class ProblemKind {
  kMistake,
  kLateMistake,  // Earlier builds took it. Never in a result: there it is one of the others.
  kWarning,      // It works, and may not be what was meant.
};

struct ConfigProblem {
  int line = 0;
  int column = 0;
  std::string text;
  ProblemKind kind = ProblemKind::kMistake;
  std::string missing_secret = {};  // Its name, if PolicyReadOptions::secrets lacks it.
  // `text` with its remedy (node/common/error_detail.h); OK if it has none.
  absl::Status detailed = {};

  // "file:line:column: text", with "warning: " before the text of one.
  std::string ToString(std::string_view file) const;
};

// One problem a line, each ended by a newline.
std::string ProblemLines(const std::vector<ConfigProblem>& problems, std::string_view file);

template <typename Settings>
struct ConfigResult {
  Settings settings;  // Meaningful only without problems.
  std::vector<ConfigProblem> problems;
  std::vector<ConfigProblem> warnings;
  bool ok() const { return problems.empty(); }
  std::string ProblemText(std::string_view file) const { return ProblemLines(problems, file); }
};

struct NodeReadOptions {
  // Looks at the files and directories that the settings name. Off in the fuzzer.
  bool check_files = true;
  // The node is to run with it now, or does. It is in force if the data directory has a store.
  bool to_run = false;
  // ReadMemoryLimit(), to which the default budgets are fitted. 0: no limit.
  uint64_t memory_limit_bytes = 0;
  // The node will wait for a data directory that it cannot use now, so that is no problem.
  bool waits_for_storage = false;
};

// The node file's meaning. An empty text is valid: all defaults.
ConfigResult<NodeSettings> ReadNodeConfig(std::string_view text,
                                          const NodeReadOptions& options = {});

struct PolicyReadOptions {
  // Some node of the cluster can be reached from outside: postmaster_address is required.
  bool beyond_loopback = false;
  // NodeSettings::ProxiesAtOpenDoors(): trusted ones are warned of.
  std::vector<Network> proxies_at_open_doors = {};
  // It is the cluster's policy, and not one that is to be.
  bool in_force = false;
  // Of the cluster that is to have it: what needs more (`since_level` in proto/config.proto) is a
  // mistake. Not for a policy that is in force: what it says holds.
  uint32_t feature_level = std::numeric_limits<uint32_t>::max();
  // Names of the cluster's secrets, of which others are no use; nullopt: whatever is named may
  // come.
  std::optional<std::set<std::string>> secrets = std::nullopt;
  // It was the cluster's once, and is to be again: mail waits for a secret that is gone.
  bool is_earlier = false;
  // When it is to come into force: what has ended by then is a mistake. Default: nobody asks.
  std::optional<absl::Time> now = std::nullopt;
};

// The policy's meaning. An empty text is the default policy.
ConfigResult<PolicySettings> ReadPolicy(std::string_view text,
                                        const PolicyReadOptions& options = {});

// The text in one canonical form: fields in order, no comments, one field a line. For comparing.
// Text that does not parse is returned as it is.
std::string CanonicalPolicyText(std::string_view text);

// Either a text or problems.
struct FileText {
  std::string text;
  std::vector<ConfigProblem> problems;
};
// The whole file as it is, or why not: absent, too long, not readable.
FileText ReadWholeFile(const std::string& path);
// A configuration file as ReadNodeConfig() and ReadPolicy() take it, whatever program saved it; see
// base/written_text.h.
FileText ReadConfigFile(const std::string& path);
// The same of a text that came another way. What is replicated must be plain: other builds read it.
FileText PlainConfigText(std::string_view text);

}  // namespace holdfast::node
