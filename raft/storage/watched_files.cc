#include "raft/storage/watched_files.h"

#include <rocksdb/file_system.h>

#include <utility>

#include "base/status.h"
#include "raft/storage/rocksdb_status.h"

namespace holdfast::raft {
namespace {

using Failed = std::function<void(const std::string&)>;

class WatchedFile final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  WatchedFile(std::unique_ptr<rocksdb::FSWritableFile> file, std::string name,
              std::shared_ptr<HeldFile> held, std::shared_ptr<const Failed> failed)
      : FSWritableFileOwnerWrapper(std::move(file)),
        name_(std::move(name)),
        held_(std::move(held)),
        failed_(std::move(failed)) {}
  ~WatchedFile() override { held_->Close(); }

  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           rocksdb::IODebugContext* debug) override {
    const auto original = [&] { return target()->Append(data, options, debug); };
    return Seen("writing", held_->Append(FromSlice(data), std::cref(original)));
  }
  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           const rocksdb::DataVerificationInfo& verification,
                           rocksdb::IODebugContext* debug) override {
    const auto original = [&] { return target()->Append(data, options, verification, debug); };
    return Seen("writing", held_->Append(FromSlice(data), std::cref(original)));
  }
  rocksdb::IOStatus PositionedAppend(const rocksdb::Slice& data, uint64_t offset,
                                     const rocksdb::IOOptions& options,
                                     rocksdb::IODebugContext* debug) override {
    return Seen("writing", target()->PositionedAppend(data, offset, options, debug));
  }
  rocksdb::IOStatus PositionedAppend(const rocksdb::Slice& data, uint64_t offset,
                                     const rocksdb::IOOptions& options,
                                     const rocksdb::DataVerificationInfo& verification,
                                     rocksdb::IODebugContext* debug) override {
    return Seen("writing", target()->PositionedAppend(data, offset, options, verification, debug));
  }
  rocksdb::IOStatus Flush(const rocksdb::IOOptions& options,
                          rocksdb::IODebugContext* debug) override {
    return Seen("writing", target()->Flush(options, debug));
  }
  rocksdb::IOStatus Sync(const rocksdb::IOOptions& options,
                         rocksdb::IODebugContext* debug) override {
    return Seen("syncing", held_->Sync([&] { return target()->Sync(options, debug); }));
  }
  rocksdb::IOStatus Fsync(const rocksdb::IOOptions& options,
                          rocksdb::IODebugContext* debug) override {
    return Seen("syncing", held_->Sync([&] { return target()->Fsync(options, debug); }));
  }
  rocksdb::IOStatus RangeSync(uint64_t offset, uint64_t bytes, const rocksdb::IOOptions& options,
                              rocksdb::IODebugContext* debug) override {
    return Seen("syncing", target()->RangeSync(offset, bytes, options, debug));
  }
  rocksdb::IOStatus Close(const rocksdb::IOOptions& options,
                          rocksdb::IODebugContext* debug) override {
    held_->Close();
    return Seen("closing", target()->Close(options, debug));
  }

 private:
  rocksdb::IOStatus Seen(const char* what, rocksdb::IOStatus status) {
    if (status.ok() || status.IsNotSupported()) return status;
    (*failed_)(format("{} {}: {}", what, name_, status.ToString()));
    return status;
  }

  const std::string name_;
  const std::shared_ptr<HeldFile> held_;
  const std::shared_ptr<const Failed> failed_;
};

class WatchedFiles final : public rocksdb::FileSystemWrapper {
 public:
  WatchedFiles(const std::shared_ptr<rocksdb::FileSystem>& base, std::shared_ptr<HeldFiles> held,
               Failed failed)
      : FileSystemWrapper(base),
        held_(std::move(held)),
        failed_(std::make_shared<const Failed>(std::move(failed))) {}

  const char* Name() const override { return "WatchedFiles"; }

  rocksdb::IOStatus NewWritableFile(const std::string& name, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* out,
                                    rocksdb::IODebugContext* debug) override {
    held_->Forget(name);
    return WithRestored(name, [&]() -> rocksdb::IOStatus {
      rocksdb::IOStatus status = target()->NewWritableFile(name, options, out, debug);
      if (!status.ok()) return status;
      std::shared_ptr<HeldFile> held = held_->AddNew(name);
      if (held == nullptr) return rocksdb::IOStatus::PathNotFound(name, "deleted at once");
      *out = std::make_unique<WatchedFile>(std::move(*out), name, std::move(held), failed_);
      return status;
    });
  }
  // RocksDB does this only to cut preallocated space off the logs that it has recovered.
  rocksdb::IOStatus ReopenWritableFile(const std::string& name, const rocksdb::FileOptions& options,
                                       std::unique_ptr<rocksdb::FSWritableFile>* out,
                                       rocksdb::IODebugContext* debug) override {
    return WithRestored(name,
                        [&] { return target()->ReopenWritableFile(name, options, out, debug); });
  }
  rocksdb::IOStatus ReuseWritableFile(const std::string&, const std::string&,
                                      const rocksdb::FileOptions&,
                                      std::unique_ptr<rocksdb::FSWritableFile>*,
                                      rocksdb::IODebugContext*) override {
    return rocksdb::IOStatus::NotSupported("the store does not recycle log files");
  }
  rocksdb::IOStatus NewRandomAccessFile(const std::string& name,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* out,
                                        rocksdb::IODebugContext* debug) override {
    return WithRestored(name,
                        [&] { return target()->NewRandomAccessFile(name, options, out, debug); });
  }
  rocksdb::IOStatus GetFileSize(const std::string& name, const rocksdb::IOOptions& options,
                                uint64_t* size, rocksdb::IODebugContext* debug) override {
    return WithRestored(name, [&] { return target()->GetFileSize(name, options, size, debug); });
  }
  rocksdb::IOStatus NewDirectory(const std::string& name, const rocksdb::IOOptions& options,
                                 std::unique_ptr<rocksdb::FSDirectory>* out,
                                 rocksdb::IODebugContext* debug) override {
    return WithRestored(name, [&] { return target()->NewDirectory(name, options, out, debug); });
  }
  rocksdb::IOStatus RenameFile(const std::string& from, const std::string& to,
                               const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* debug) override {
    return WithRestored(from, [&] {
      return held_->Rename(from, to,
                           [&] { return target()->RenameFile(from, to, options, debug); });
    });
  }
  rocksdb::IOStatus DeleteFile(const std::string& name, const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* debug) override {
    held_->Forget(name);
    const rocksdb::IOStatus same = CheckDirectory();
    return same.ok() ? target()->DeleteFile(name, options, debug) : same;
  }

 private:
  rocksdb::IOStatus CheckDirectory() const {
    const absl::Status same = held_->CheckDirectory();
    if (same.ok()) return rocksdb::IOStatus::OK();
    const std::string text(holdfast::Message(same));
    (*failed_)(text);
    return rocksdb::IOStatus::IOError(text);
  }
  // A missing file would end the process, and with it the chance to restore any.
  rocksdb::IOStatus WithRestored(const std::string& name,
                                 const HeldFile::Original& operation) const {
    constexpr int kTriesMax = 4;  // The other program may still be deleting.
    for (int tries = 1;; ++tries) {
      rocksdb::IOStatus status = CheckDirectory();
      if (!status.ok()) return status;
      held_->Restore(name);
      status = operation();
      if (!status.IsPathNotFound() || tries == kTriesMax) return status;
    }
  }

  const std::shared_ptr<HeldFiles> held_;
  const std::shared_ptr<const Failed> failed_;
};

}  // namespace

std::unique_ptr<rocksdb::Env> WatchFiles(rocksdb::Env* base, std::shared_ptr<HeldFiles> held,
                                         std::function<void(const std::string&)> failed) {
  return rocksdb::NewCompositeEnv(
      std::make_shared<WatchedFiles>(base->GetFileSystem(), std::move(held), std::move(failed)));
}

}  // namespace holdfast::raft
