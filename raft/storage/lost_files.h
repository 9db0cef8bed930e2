// raft/storage/lost_files.h
// What an open store does about files that another program has deleted, renamed or truncated
// (docs/design/storage.md#files-that-disappear-are-restored).
// Threads: any, one call at a time, and not beside Store::Close().
#pragma once

#include <string>
#include <vector>

namespace holdfast::raft {

class Store;

struct LostFile {
  std::string name;
  std::string failure;  // Why its content is not saved; empty: it is.
};

// Writes each such file again, from memory or an open descriptor, and returns those that were found
// or restored since the last call. The next call tries again what has failed. A failure also counts
// in StoreCounters::damage_found. Without a loss it costs one stat() for each file.
// `store` is a result of CreateStore() or OpenStore().
std::vector<LostFile> SaveLostFiles(Store& store);

// The log event, also for files beside the store.
void LogLostFile(const std::string& directory, const LostFile& file);

}  // namespace holdfast::raft
