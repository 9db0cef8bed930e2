// raft/storage/held_files.h
// HeldFiles knows which files an open store must have, and how long each is. It keeps a descriptor
// of each and the content of the manifest and the small files, so that it can write a file again
// that another program has deleted, renamed or truncated.
//
// RocksDB's own changes all pass through WatchFiles(), which announces them here before they reach
// the disk. So they never look like a loss. Private to raft/storage: includes rocksdb.
//
// Threads: thread-safe. Its mutexes are held across disk work, and taken in this order:
//          HeldFile::restoring_, mutex_, HeldFile::mutex_.
// Limits:  descriptors for a sixteenth of the process's limit on open files, tables before blob
//          files. The loss of a further file is found, but the file is not restored.
#pragma once

#include <rocksdb/io_status.h>
#include <sys/types.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/status.h"
#include "raft/storage/lost_files.h"

namespace holdfast::raft {

class HeldDescriptor;

// One file. If it is restored while RocksDB writes it, RocksDB's descriptor still refers to the
// lost one. So Append() and Sync() use the copy from then on, instead of calling `original`.
class HeldFile {
 public:
  using Original = std::function<rocksdb::IOStatus()>;

  rocksdb::IOStatus Append(std::string_view bytes, const Original& original);
  rocksdb::IOStatus Sync(const Original& original);
  void Close();

 private:
  friend class HeldFiles;

  bool IsLost(const std::string& path) const;
  void SetHeld(const std::string& path, bool is_held);
  // Makes a file at `path` with all or the beginning of the content, and sets `copied`.
  absl::StatusOr<std::shared_ptr<HeldDescriptor>> BeginCopy(const std::string& path,
                                                            uint64_t* copied) const;
  absl::Status FinishCopy(const HeldDescriptor& copy, uint64_t copied) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  Mutex restoring_;
  mutable Mutex mutex_;
  std::shared_ptr<HeldDescriptor> descriptor_ ABSL_GUARDED_BY(mutex_);  // May be null.
  std::optional<std::string> content_ ABSL_GUARDED_BY(mutex_);
  uint64_t size_ ABSL_GUARDED_BY(mutex_) = 0;
  bool is_written_ ABSL_GUARDED_BY(mutex_) = false;  // RocksDB has it open for writing.
  bool is_copy_ ABSL_GUARDED_BY(mutex_) = false;
  bool was_truncated_ ABSL_GUARDED_BY(mutex_) = false;
  std::atomic<bool> has_failed_{false};  // It is lost, and that was reported.
};

class HeldFiles {
 public:
  explicit HeldFiles(std::string directory) : directory_(std::move(directory)) {}

  // Call before the database is opened.
  void AddExisting();
  // Call after creating the file. Null: it is gone already.
  std::shared_ptr<HeldFile> AddNew(const std::string& path);
  // Call before deleting or overwriting the file.
  void Forget(const std::string& path);
  rocksdb::IOStatus Rename(const std::string& from, const std::string& to,
                           const HeldFile::Original& rename);

  // Creates the directory again if it is gone. An error: the path now leads to another file system,
  // or to another directory that has files. Nothing may be written there.
  absl::Status CheckDirectory();
  // If that file is lost. Call CheckDirectory() first.
  void Restore(const std::string& path);
  // Errors: as CheckDirectory().
  absl::Status RestoreAll();

  struct Loss {
    std::string failure;  // Empty: the file is restored.
    uint64_t bytes = 0;
  };
  // By name: those since the last call, and those that remain.
  std::map<std::string, Loss> TakeLosses();
  // The file is lost, but its content is saved elsewhere.
  void Dismiss(const std::string& name);

 private:
  using Named = std::pair<std::string, std::shared_ptr<HeldFile>>;

  std::string PathOf(const std::string& name) const { return directory_ + "/" + name; }
  // The most important first.
  std::vector<Named> Sorted() const;
  std::shared_ptr<HeldFile> Find(const std::string& name) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Restore(const std::string& name, HeldFile& file);
  // kCancelled: RocksDB has deleted or renamed the file meanwhile.
  absl::Status WriteAgain(const std::string& name, const std::string& scratch, HeldFile& file);
  void RestoreLock();

  const std::string directory_;
  mutable Mutex mutex_;
  std::map<std::string, std::shared_ptr<HeldFile>> files_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, Loss> losses_ ABSL_GUARDED_BY(mutex_);
  std::shared_ptr<HeldDescriptor> lock_file_ ABSL_GUARDED_BY(mutex_);  // Only once it was restored.

  Mutex directory_mutex_;
  std::optional<std::pair<dev_t, ino_t>> inode_ ABSL_GUARDED_BY(directory_mutex_);
  // It keeps another directory from getting the same inode number.
  std::shared_ptr<HeldDescriptor> directory_descriptor_ ABSL_GUARDED_BY(directory_mutex_);
  std::atomic<bool> has_new_directory_{false};
};

}  // namespace holdfast::raft
