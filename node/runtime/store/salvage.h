// node/runtime/store/salvage.h
// `holdfastd salvage`: writes the mail in a stopped node's data directory to files, even if the
// store is damaged, and changes nothing there. Only content that matches the checksums from its
// acceptance gets into messages/ and kept/. docs/runbooks/salvage.md describes the files.
//
// Threads: one.
// Limits:  memory for one body, and as in raft/storage/raw_store.h for one group at a time.
#pragma once

#include <ostream>
#include <string>

namespace holdfast::node {

struct SalvageOptions {
  std::string data_dir;
  std::string into;
};

// Returns the exit code: 0 done; 1 failed; 3 done, but mail may be missing because of damage.
int RunSalvage(const SalvageOptions& options, std::ostream& out, std::ostream& err);

}  // namespace holdfast::node
