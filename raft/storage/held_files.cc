#include "raft/storage/held_files.h"

#include <fcntl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <tuple>

#include "base/log.h"
#include "base/text.h"

namespace holdfast::raft {

class HeldDescriptor {
 public:
  // Null: see errno.
  static std::shared_ptr<HeldDescriptor> Open(const std::string& path, int flags) {
    const int number = open(path.c_str(), flags | O_CLOEXEC, 0600);
    return number < 0 ? nullptr : std::make_shared<HeldDescriptor>(number);
  }
  explicit HeldDescriptor(int number) : number_(number) {}
  ~HeldDescriptor() { close(number_); }
  HeldDescriptor(const HeldDescriptor&) = delete;
  HeldDescriptor& operator=(const HeldDescriptor&) = delete;

  int number() const { return number_; }
  // Unlike fstat(), this does not make NFS write back the file.
  bool IsShorterThan(uint64_t bytes) const {
    const off_t end = lseek(number_, 0, SEEK_END);
    return end >= 0 && std::cmp_less(end, bytes);
  }
  bool IsOtherThan(const struct stat& file) const {
    struct stat own{};
    return fstat(number_, &own) == 0 && own.st_ino != file.st_ino;
  }

 private:
  const int number_;
};

namespace {

// A manifest grows by some hundred bytes with each flush, until the next start.
constexpr size_t kHeldContentBytesMax = 16 << 20;
constexpr size_t kCopiedPieceBytes = 1 << 20;
// A copy must not take the space for the next write, whose failure would end the process.
constexpr uint64_t kSpareBytesAfterCopy = 16 << 20;
constexpr std::string_view kScratchPrefix = "restoring-";

std::string HeldNameOf(const std::string& path) { return path.substr(path.rfind('/') + 1); }

// 0: small files and the manifest, 1: logs, 2: tables, 3: blob files.
int RankOfHeld(std::string_view name) {
  return name.ends_with(".log") ? 1 : name.ends_with(".sst") ? 2 : name.ends_with(".blob") ? 3 : 0;
}

bool IsOfStore(std::string_view name) {
  if (RankOfHeld(name) > 0) return name.find_first_not_of("0123456789") == name.rfind('.');
  return name == "CURRENT" || name == "IDENTITY" || name == "witness";
}

size_t HeldDescriptorsMax() {
  rlimit files{};
  return getrlimit(RLIMIT_NOFILE, &files) == 0 ? files.rlim_cur / 16 : 0;
}

absl::Status FailedCall(std::string_view what) {
  return MakeStatus(absl::StatusCode::kUnavailable, "{}: {}", what, std::strerror(errno));
}

absl::Status ContentIsGone() { return absl::DataLossError("it was truncated"); }

bool WriteWholeAt(const HeldDescriptor& file, std::string_view bytes, uint64_t offset) {
  while (!bytes.empty()) {
    const ssize_t count =
        pwrite(file.number(), bytes.data(), bytes.size(), static_cast<off_t>(offset));
    if (count < 0) return false;
    bytes.remove_prefix(static_cast<size_t>(count));
    offset += static_cast<uint64_t>(count);
  }
  return true;
}

absl::Status CopyHeldRange(const HeldDescriptor& from, const HeldDescriptor& to, uint64_t offset,
                           uint64_t end) {
  std::string piece(std::min<uint64_t>(kCopiedPieceBytes, end - offset), '\0');
  while (offset < end) {
    const ssize_t count =
        pread(from.number(), piece.data(), std::min<uint64_t>(piece.size(), end - offset),
              static_cast<off_t>(offset));
    if (count <= 0) return count == 0 ? ContentIsGone() : FailedCall("cannot read it");
    if (!WriteWholeAt(to, {piece.data(), static_cast<size_t>(count)}, offset))
      return FailedCall("cannot write a copy");
    offset += static_cast<uint64_t>(count);
  }
  return fdatasync(to.number()) == 0 ? absl::OkStatus() : FailedCall("cannot sync the copy");
}

absl::Status SyncHeldDirectory(const std::string& path) {
  const auto directory = HeldDescriptor::Open(path, O_RDONLY | O_DIRECTORY);
  return directory != nullptr && fsync(directory->number()) == 0
             ? absl::OkStatus()
             : FailedCall("cannot sync the directory");
}

// With its parents. False, and nothing is made, if that would be on another device.
bool MakeDirectoryOn(dev_t device, const std::filesystem::path& path) {
  struct stat found{};
  if (stat(path.c_str(), &found) == 0) return found.st_dev == device;
  if (errno != ENOENT) return true;  // The operation that needs it reports the error.
  const std::filesystem::path parent = path.has_parent_path() ? path.parent_path() : ".";
  if (!MakeDirectoryOn(device, parent)) return false;
  if (mkdir(path.c_str(), 0700) == 0) SyncHeldDirectory(parent).IgnoreError();  // Likewise.
  return true;
}

rocksdb::IOStatus OfCopy(bool succeeded) {
  return succeeded ? rocksdb::IOStatus::OK()
                   : rocksdb::IOStatus::IOError("in its restored copy", std::strerror(errno));
}

}  // namespace

void LogLostFile(const std::string& directory, const LostFile& file) {
  Log(LogLevel::kError, "store_file_lost",
      {{"file", directory + "/" + file.name},
       {"result", file.failure.empty() ? "restored" : file.failure}});
}

rocksdb::IOStatus HeldFile::Append(std::string_view bytes, const Original& original) {
  const MutexLock lock(mutex_);
  // The write would give the file its length again, with zeros for what it has lost.
  if (descriptor_ != nullptr && descriptor_->IsShorterThan(size_)) was_truncated_ = true;
  rocksdb::IOStatus status =
      is_copy_ ? OfCopy(WriteWholeAt(*descriptor_, bytes, size_)) : original();
  if (!status.ok()) return status;
  size_ += bytes.size();
  if (size_ > kHeldContentBytesMax) content_.reset();
  if (content_) content_->append(bytes);
  return status;
}

rocksdb::IOStatus HeldFile::Sync(const Original& original) {
  std::shared_ptr<HeldDescriptor> copy;
  {
    const MutexLock lock(mutex_);
    if (is_copy_) copy = descriptor_;
  }
  // A copy that is made meanwhile is synced with all that was appended before.
  return copy != nullptr ? OfCopy(fdatasync(copy->number()) == 0) : original();
}

void HeldFile::Close() {
  const MutexLock lock(mutex_);
  is_written_ = false;
}

bool HeldFile::IsLost(const std::string& path) const {
  uint64_t size = 0;
  std::shared_ptr<HeldDescriptor> written;
  {
    const MutexLock lock(mutex_);
    if (was_truncated_) return true;
    size = size_;
    if (is_written_) written = descriptor_;
  }
  struct stat found{};
  if (stat(path.c_str(), &found) != 0) return errno == ENOENT;
  // A complete file may have been replaced by a copy, which is as good.
  return std::cmp_less(found.st_size, size) || (written != nullptr && written->IsOtherThan(found));
}

void HeldFile::SetHeld(const std::string& path, bool is_held) {
  const MutexLock lock(mutex_);
  if (is_held && descriptor_ == nullptr) descriptor_ = HeldDescriptor::Open(path, O_RDONLY);
  if (!is_held && !is_written_ && !has_failed_) descriptor_ = nullptr;
}

absl::StatusOr<std::shared_ptr<HeldDescriptor>> HeldFile::BeginCopy(const std::string& path,
                                                                    uint64_t* copied) const {
  std::shared_ptr<HeldDescriptor> source;
  bool is_complete = false;
  {
    const MutexLock lock(mutex_);
    if (!content_) {
      if (descriptor_ == nullptr) return absl::DataLossError("the node did not have it open");
      if (was_truncated_ || descriptor_->IsShorterThan(size_)) return ContentIsGone();
      source = descriptor_;
      is_complete = !is_written_;
      *copied = size_;
    }
  }
  // This needs no space, but works only for a file that still has a name.
  if (is_complete && linkat(AT_FDCWD, format("/proc/self/fd/{}", source->number()).c_str(),
                            AT_FDCWD, path.c_str(), AT_SYMLINK_FOLLOW) == 0)
    return source;
  std::shared_ptr<HeldDescriptor> copy = HeldDescriptor::Open(path, O_RDWR | O_CREAT | O_TRUNC);
  if (copy == nullptr) return FailedCall("cannot create a copy");
  if (source == nullptr) return copy;
  if (struct statvfs space{};
      fstatvfs(copy->number(), &space) == 0 &&
      uint64_t{space.f_bavail} * space.f_frsize < *copied + kSpareBytesAfterCopy)
    return absl::ResourceExhaustedError("the disk has no room for a copy");
  HOLDFAST_RETURN_IF_ERROR(CopyHeldRange(*source, *copy, 0, *copied));
  return copy;
}

absl::Status HeldFile::FinishCopy(const HeldDescriptor& copy, uint64_t copied) const {
  if (content_) {
    return WriteWholeAt(copy, *content_, 0) && fdatasync(copy.number()) == 0
               ? absl::OkStatus()
               : FailedCall("cannot write a copy");
  }
  if (was_truncated_) return ContentIsGone();
  if (copied == size_) return absl::OkStatus();
  return descriptor_ != nullptr ? CopyHeldRange(*descriptor_, copy, copied, size_)
                                : ContentIsGone();
}

void HeldFiles::AddExisting() {
  CheckDirectory().IgnoreError();  // The first call only notes which directory it is.
  std::error_code error;           // RocksDB reports a directory that cannot be read.
  for (std::filesystem::directory_iterator one(directory_, error), end; !error && one != end;
       one.increment(error)) {
    const std::string name = one->path().filename();
    if (name.starts_with(kScratchPrefix)) (void)unlink(one->path().c_str());
    struct stat found{};
    if (!IsOfStore(name) || stat(one->path().c_str(), &found) != 0) continue;
    const auto file = std::make_shared<HeldFile>();
    const MutexLock lock(mutex_);
    files_[name] = file;
    const MutexLock file_lock(file->mutex_);
    file->size_ = static_cast<uint64_t>(found.st_size);
    if (RankOfHeld(name) > 0 || file->size_ > kHeldContentBytesMax) continue;
    std::string content(file->size_, '\0');
    const auto source = HeldDescriptor::Open(one->path(), O_RDONLY);
    if (source != nullptr &&
        read(source->number(), content.data(), content.size()) == found.st_size)
      file->content_ = std::move(content);
  }
  std::vector<Named> files = Sorted();
  files.resize(std::min(files.size(), HeldDescriptorsMax()));
  for (const auto& [name, file] : files) file->SetHeld(PathOf(name), true);
}

std::shared_ptr<HeldFile> HeldFiles::AddNew(const std::string& path) {
  // RocksDB syncs the directory that it has opened at the start.
  if (has_new_directory_)
    SyncHeldDirectory(directory_).IgnoreError();  // The file's sync fails too.
  std::shared_ptr<HeldDescriptor> descriptor = HeldDescriptor::Open(path, O_RDONLY);
  if (descriptor == nullptr && errno == ENOENT) return nullptr;
  const std::string name = HeldNameOf(path);
  auto file = std::make_shared<HeldFile>();
  const MutexLock lock(mutex_);
  files_[name] = file;
  const MutexLock file_lock(file->mutex_);
  file->descriptor_ = std::move(descriptor);
  file->is_written_ = true;
  if (RankOfHeld(name) == 0) file->content_.emplace();
  return file;
}

void HeldFiles::Forget(const std::string& path) {
  const MutexLock lock(mutex_);
  files_.erase(HeldNameOf(path));
}

void HeldFiles::Dismiss(const std::string& name) {
  const MutexLock lock(mutex_);
  files_.erase(name);
  losses_.erase(name);
}

rocksdb::IOStatus HeldFiles::Rename(const std::string& from, const std::string& to,
                                    const HeldFile::Original& rename) {
  const MutexLock lock(mutex_);
  rocksdb::IOStatus status = rename();
  if (!status.ok()) return status;
  files_.erase(HeldNameOf(to));
  if (const auto moved = files_.extract(HeldNameOf(from))) files_[HeldNameOf(to)] = moved.mapped();
  return status;
}

absl::Status HeldFiles::CheckDirectory() {
  const auto replaced = [this] {
    return MakeStatus(absl::StatusCode::kFailedPrecondition,
                      "{} was replaced, or its disk was unmounted or mounted over", directory_);
  };
  const MutexLock lock(directory_mutex_);
  struct stat found{};
  if (stat(directory_.c_str(), &found) != 0) {
    if (errno != ENOENT || !inode_) return absl::OkStatus();  // The operation reports this error.
    if (!MakeDirectoryOn(inode_->first, directory_)) return replaced();
    if (stat(directory_.c_str(), &found) != 0) return absl::OkStatus();
  }
  const std::pair inode(found.st_dev, found.st_ino);
  if (inode == inode_) return absl::OkStatus();
  if (inode_) {
    std::error_code error;
    if (inode.first != inode_->first || !std::filesystem::is_empty(directory_, error))
      return replaced();
    has_new_directory_ = true;
  }
  inode_ = inode;
  directory_descriptor_ = HeldDescriptor::Open(directory_, O_RDONLY | O_DIRECTORY);
  return absl::OkStatus();
}

std::shared_ptr<HeldFile> HeldFiles::Find(const std::string& name) const {
  const auto found = files_.find(name);
  return found == files_.end() ? nullptr : found->second;
}

std::vector<HeldFiles::Named> HeldFiles::Sorted() const {
  const MutexLock lock(mutex_);
  std::vector<Named> files(files_.begin(), files_.end());
  std::ranges::stable_sort(files, {}, [](const Named& one) { return RankOfHeld(one.first); });
  return files;
}

void HeldFiles::Restore(const std::string& path) {
  const std::string name = HeldNameOf(path);
  std::shared_ptr<HeldFile> file;
  {
    const MutexLock lock(mutex_);
    file = Find(name);
  }
  if (file != nullptr) Restore(name, *file);
}

void HeldFiles::Restore(const std::string& name, HeldFile& file) {
  const MutexLock restoring(file.restoring_);
  if (!file.IsLost(PathOf(name))) {
    // An operator may have put it back.
    if (!file.has_failed_.exchange(false)) return;
    const MutexLock lock(mutex_);
    losses_[name] = {};
    return;
  }
  const auto is_current = [&] {
    const MutexLock lock(mutex_);
    return Find(name).get() == &file;
  };
  // If it is, RocksDB had not begun to delete it when it was found missing.
  if (!is_current() || !CheckDirectory().ok()) return;
  const std::string scratch = PathOf(format("{}{}.tmp", kScratchPrefix, name));
  const absl::Status status = WriteAgain(name, scratch, file);
  if (!status.ok()) (void)unlink(scratch.c_str());
  const LostFile lost{name,
                      absl::IsCancelled(status) ? "" : std::string(holdfast::Message(status))};
  const bool has_failed = !lost.failure.empty();
  if (!file.has_failed_.exchange(has_failed) || !has_failed) LogLostFile(directory_, lost);
  const MutexLock lock(mutex_);
  const MutexLock file_lock(file.mutex_);
  losses_[name] = {lost.failure, file.size_};
}

absl::Status HeldFiles::WriteAgain(const std::string& name, const std::string& scratch,
                                   HeldFile& file) {
  uint64_t copied = 0;
  const absl::StatusOr<std::shared_ptr<HeldDescriptor>> copy = file.BeginCopy(scratch, &copied);
  // Writers wait only for what they have appended during the copy.
  const MutexLock lock(mutex_);
  if (Find(name).get() != &file) return absl::CancelledError("it is not needed any more");
  HOLDFAST_RETURN_IF_ERROR(copy.status());
  const MutexLock file_lock(file.mutex_);
  HOLDFAST_RETURN_IF_ERROR(file.FinishCopy(**copy, copied));
  const std::string path = PathOf(name);
  // What another program has put there may be the only copy of something.
  if (struct stat other{}; stat(path.c_str(), &other) == 0 && other.st_size > 0 &&
                           file.descriptor_ != nullptr && file.descriptor_->IsOtherThan(other))
    std::ignore = link(path.c_str(), PathOf(format("replaced-{}-{}", name, other.st_ino)).c_str());
  if (rename(scratch.c_str(), path.c_str()) != 0) return FailedCall("cannot rename the copy");
  file.descriptor_ = *copy;
  file.is_copy_ = true;
  file.was_truncated_ = false;
  return SyncHeldDirectory(directory_);
}

// Without it, a second process could open the store. RocksDB's own file is never opened here,
// because closing any descriptor of a file releases the process's lock on it.
void HeldFiles::RestoreLock() {
  const std::string path = PathOf("LOCK");
  if (struct stat found{}; stat(path.c_str(), &found) == 0 || errno != ENOENT) return;
  std::shared_ptr<HeldDescriptor> file = HeldDescriptor::Open(path, O_RDWR | O_CREAT | O_EXCL);
  if (file == nullptr || lockf(file->number(), F_TLOCK, 0) != 0) return;
  LogLostFile(directory_, {"LOCK", ""});
  const MutexLock lock(mutex_);
  lock_file_ = std::move(file);
  losses_["LOCK"] = {};
}

absl::Status HeldFiles::RestoreAll() {
  HOLDFAST_RETURN_IF_ERROR(CheckDirectory());
  RestoreLock();
  const size_t held_max = HeldDescriptorsMax();
  size_t count = 0;
  for (const auto& [name, file] : Sorted()) {
    Restore(name, *file);
    file->SetHeld(PathOf(name), ++count <= held_max);
  }
  return absl::OkStatus();
}

std::map<std::string, HeldFiles::Loss> HeldFiles::TakeLosses() {
  const MutexLock lock(mutex_);
  // What is not needed any more is no loss.
  for (auto& [name, loss] : losses_) {
    if (!files_.contains(name)) loss.failure.clear();
  }
  std::map<std::string, Loss> losses = losses_;
  std::erase_if(losses_, [](const auto& one) { return one.second.failure.empty(); });
  return losses;
}

}  // namespace holdfast::raft
