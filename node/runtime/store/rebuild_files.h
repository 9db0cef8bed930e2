// node/runtime/store/rebuild_files.h
// The files of a rebuild (docs/design/rebuild.md), in the data directory:
//
//   rebuild-request        from a node in service, for its next process
//   rebuild-token          the new directory's token, until the store is replaced
//   before-rebuild-N       an *old store*, until it has been compared with the cluster
//   kept-before-rebuild-N  a *kept store*, which only an operator's command deletes
//
// Threads: any; one writer of each file at a time.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include <vector>
#include "base/mutex.h"
#include "base/status.h"
#include "proto/peer_call.pb.h"

namespace holdfast::node {

absl::Status WriteRebuildRequest(const std::string& data_dir, const peer_call::Rebuild& request);
// Removes the file.
std::optional<peer_call::Rebuild> TakeRebuildRequest(const std::string& data_dir);

// The stored token, unless it is `used` or there is none; then a new one.
std::string RebuildToken(const std::string& data_dir, const std::string& used = "");

// Without the write-ahead log, whose size says little about the content.
uint64_t StoreContentBytes(const std::string& data_dir);
// What ReplaceStore() would free with `discard`.
uint64_t DiscardableBytes(const std::string& data_dir);

// Moves the store aside, or deletes it, so that the next start joins with `token`. Call it only
// after the cluster has answered CLEARED. It can be repeated after a crash. `discard` also deletes
// the old stores, and has the conditions of DeleteStore().
absl::Status ReplaceStore(const std::string& data_dir, const std::string& token, uint64_t count,
                          bool discard);

// Paths of directories that have a `store`, like a data directory.
std::vector<std::string> OldStores(const std::string& data_dir);
std::vector<std::string> KeptStores(const std::string& data_dir);
// The caller needs a proof (store_proof.h) or an operator's command.
absl::Status DeleteStore(const std::string& path);
// Held while kept stores are examined or exported, and while one is deleted. A store that is partly
// deleted looks as if its export were missing.
Mutex& KeptStoresMutex();
// Turns an old store into a kept one, and returns its new path.
absl::StatusOr<std::string> KeepStore(const std::string& path);
// The same for all, because after a loss of quorum they may have the only copy of a message.
absl::StatusOr<std::vector<std::string>> PreserveOldStores(const std::string& data_dir);

}  // namespace holdfast::node
