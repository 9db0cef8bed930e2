// node/runtime/store/salvage.h
// `holdfastd salvage`: writes the mail in a stopped node's data directory to files, even if the
// store is damaged, and changes nothing there. Only content that matches the checksums from its
// acceptance gets into messages/ and kept/. docs/runbooks/salvage.md describes the files.
//
// Threads: one.
// Limits:  memory for one body, and as in raft/storage/raw_store.h for one group at a time.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <ostream>
#include <string>
#include <string_view>

#include "base/status.h"
#include "base/strong_id.h"

namespace holdfast::node {

struct SalvageOptions {
  std::string data_dir;
  std::string into;
};

// Returns the exit code: 0 done; 1 failed; 3 done, but mail may be missing because of damage.
int RunSalvage(const SalvageOptions& options, std::ostream& out, std::ostream& err);

// Selects the mail of a kept store that its cluster cannot be shown to have had.
struct UnconfirmedMail {
  std::map<GroupId, uint64_t> confirmed;  // As in StoreComparison.
  // Whether the cluster has a row with this key.
  std::function<bool(GroupId, std::string_view)> has_row;
  // Called before each group and message. An error ends the export.
  std::function<absl::Status()> may_continue;
};

// Exports that mail as held, and no kept copies. It has only one group in memory at a time, because
// a running node calls it. `into` may be beside the store.
absl::Status SalvageUnconfirmed(const SalvageOptions& options, const UnconfirmedMail& only);

}  // namespace holdfast::node
