// node/runtime/store/file_watch.h
// FileWatch restores the files that another program deletes, renames or truncates while the node
// runs: those of the store (raft/storage/lost_files.h), and the small ones that the next start
// needs. It reports the problem `store_file_lost` for a day afterwards.
// Threads:  it works on a thread of its own, every one to five seconds.
// Lifetime: everything in Parts outlives Stop(), and this object outlives the ticker.
#pragma once

#include <sys/stat.h>

#include <cstdio>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/context.h"
#include "node/common/problem.h"
#include "node/replication/env/node_env.h"
#include "raft/storage/lost_files.h"

namespace holdfast::node {

// A file that its owner only ever replaces by a rename, and never deletes. Thread-compatible.
class WatchedSmallFile {
 public:
  WatchedSmallFile(std::string directory, std::string name)
      : directory_(std::move(directory)), name_(std::move(name)) {}

  // Remembers the present content, or writes the last one again. A failure is returned only once.
  std::optional<raft::LostFile> Check();

 private:
  void Remember();
  absl::Status WriteAgain(bool exists) const;

  std::string directory_;
  std::string name_;
  std::shared_ptr<FILE> open_;  // So that no later version gets the same inode number.
  struct stat seen_{};
  std::string content_;
  bool has_failed_ = false;
};

class FileWatch {
 public:
  struct Parts : NodeEnv {
    std::string data_dir;
    std::function<std::vector<raft::LostFile>()> save_store_files;
  };
  explicit FileWatch(Parts parts);

  // Checks the files a last time. Call it before the store is closed.
  void Stop();

 private:
  void Check();
  Problem CurrentProblem() const;

  const Parts parts_;
  std::vector<WatchedSmallFile> small_files_;
  uint64_t losses_ = 0;
  std::string last_name_;
  absl::Duration last_loss_ = -absl::InfiniteDuration();
  std::map<std::string, std::string> failures_;  // By name.
  ThreadContext context_{"hf-file-watch", 2};
};

}  // namespace holdfast::node
