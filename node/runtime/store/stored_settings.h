// node/runtime/store/stored_settings.h
// `holdfastd stored-settings`: tells `holdfast setup` which of its options a stopped node already
// has. It changes nothing in the data directory.
// Threads: one. Limits: memory for the control group, as in raft/storage/raw_store.h.
#pragma once

#include <ostream>
#include <string>

namespace holdfast::node {

// Writes a serialized admin::Backup with only the policy versions and the plaintext part of each
// record. Returns the exit code: 0 done; 1 the store is in use, damaged or of a newer build.
int PrintStoredSettings(const std::string& data_dir, std::ostream& out, std::ostream& err);

}  // namespace holdfast::node
