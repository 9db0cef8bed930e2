#include "raft/storage/missing_log.h"

#include <absl/strings/numbers.h>
#include <rocksdb/file_system.h>
#include <rocksdb/wal_filter.h>

#include <algorithm>
#include <cstdarg>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string_view>

namespace holdfast::raft {
namespace {

std::optional<uint64_t> MissingLog(const rocksdb::Status& failure) {
  constexpr std::string_view kWords = "Missing WAL with log number: ";
  const std::string text = failure.ToString();
  const size_t at = text.find(kWords);
  if (!failure.IsCorruption() || at == std::string::npos) return std::nullopt;
  std::string digits = text.substr(at + kWords.size());
  digits.resize(std::min(digits.size(), digits.find_first_not_of("0123456789")));
  uint64_t number = 0;
  if (!absl::SimpleAtoi(digits, &number)) return std::nullopt;
  return number;
}

// Allows reading a database, but not creating or removing files.
class ReadOnlyFileSystem final : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;
  const char* Name() const override { return "LookingOnly"; }

  rocksdb::IOStatus NewWritableFile(const std::string&, const rocksdb::FileOptions&,
                                    std::unique_ptr<rocksdb::FSWritableFile>*,
                                    rocksdb::IODebugContext*) override {
    return Refusal();
  }
  rocksdb::IOStatus ReopenWritableFile(const std::string&, const rocksdb::FileOptions&,
                                       std::unique_ptr<rocksdb::FSWritableFile>*,
                                       rocksdb::IODebugContext*) override {
    return Refusal();
  }
  rocksdb::IOStatus ReuseWritableFile(const std::string&, const std::string&,
                                      const rocksdb::FileOptions&,
                                      std::unique_ptr<rocksdb::FSWritableFile>*,
                                      rocksdb::IODebugContext*) override {
    return Refusal();
  }
  rocksdb::IOStatus DeleteFile(const std::string&, const rocksdb::IOOptions&,
                               rocksdb::IODebugContext*) override {
    return Refusal();
  }
  rocksdb::IOStatus RenameFile(const std::string&, const std::string&, const rocksdb::IOOptions&,
                               rocksdb::IODebugContext*) override {
    return Refusal();
  }
  rocksdb::IOStatus Truncate(const std::string&, size_t, const rocksdb::IOOptions&,
                             rocksdb::IODebugContext*) override {
    return Refusal();
  }

 private:
  static rocksdb::IOStatus Refusal() { return rocksdb::IOStatus::NotSupported("only looking"); }
};

// RocksDB's info log is a file too.
class NoDiary final : public rocksdb::Logger {
 public:
  using rocksdb::Logger::Logv;
  void Logv(const char*, va_list) override {}
};

// Finds the oldest log file that any column family needs.
class OldestNeeded final : public rocksdb::WalFilter {
 public:
  const char* Name() const override { return "OldestNeeded"; }
  void ColumnFamilyLogNumberMap(const std::map<uint32_t, uint64_t>& logs,
                                const std::map<std::string, uint32_t>&) override {
    for (const auto& [family, log] : logs) oldest_ = std::min(oldest_.value_or(log), log);
  }
  WalProcessingOption LogRecordFound(unsigned long long, const std::string&,
                                     const rocksdb::WriteBatch&, rocksdb::WriteBatch*,
                                     bool*) override {
    return WalProcessingOption::kStopReplay;
  }
  const std::optional<uint64_t>& oldest() const { return oldest_; }

 private:
  std::optional<uint64_t> oldest_;
};

}  // namespace

bool MissesNothingNeeded(const rocksdb::Status& failure, const rocksdb::DBOptions& options,
                         const std::string& directory,
                         const std::vector<rocksdb::ColumnFamilyDescriptor>& families) {
  const std::optional<uint64_t> missing = MissingLog(failure);
  if (!missing) return false;
  const std::unique_ptr<rocksdb::Env> env =
      rocksdb::NewCompositeEnv(std::make_shared<ReadOnlyFileSystem>(options.env->GetFileSystem()));
  OldestNeeded needed;
  rocksdb::DBOptions looking = options;
  looking.env = env.get();
  looking.info_log = std::make_shared<NoDiary>();
  looking.listeners.clear();
  looking.track_and_verify_wals_in_manifest = false;
  looking.wal_filter = &needed;
  std::vector<rocksdb::ColumnFamilyHandle*> handles;
  rocksdb::DB* db = nullptr;
  // Open() fails after reading everything, because it cannot create a new manifest.
  const rocksdb::Status looked = rocksdb::DB::Open(looking, directory, families, &handles, &db);
  if (looked.ok()) {
    for (rocksdb::ColumnFamilyHandle* handle : handles) (void)db->DestroyColumnFamilyHandle(handle);
    delete db;
  }
  return needed.oldest() && *missing < *needed.oldest();
}

}  // namespace holdfast::raft
