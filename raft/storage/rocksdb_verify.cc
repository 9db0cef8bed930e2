#include "raft/storage/rocksdb_verify.h"

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/table.h>

#include <algorithm>
#include <bit>
#include <cstdlib>
#include <memory>
#include <numeric>
#include <utility>
#include <vector>

#include "base/crc32c.h"
#include "base/log.h"
#include "raft/storage/byte_codec.h"
#include "raft/storage/raw_files.h"
#include "raft/storage/rocksdb_status.h"
#include "raft/storage/store_keys.h"
#include "raft/storage/store_records.h"
#include "raft/storage/witness.h"

namespace holdfast::raft {
namespace {

// The manifest and the write-ahead log consist of blocks of records (db/log_format.h):
//   masked CRC-32C of type and payload(4) | length(2) | type(1) | payload
constexpr size_t kRecordBlockBytes = 32768;
constexpr size_t kRecordHeadBytes = 7;
constexpr uint32_t kRecordCrcMask = 0xa282ead8;
constexpr uint32_t kCrc32cPolynomial = 0x82f63b78;

// In order of severity.
enum class RecordDamage {
  kNone,
  kMayBeCut,  // The file ends within a record, or with a full block.
  kMayBeTorn,
  kAltered,  // The record was written completely, and changed later.
};

// Whether one flipped bit in `bytes` bytes explains that the two checksums
// differ by `difference`. A CRC is linear, so this depends only on the bit's distance from the end.
bool IsOneFlippedBit(uint32_t difference, size_t bytes) {
  uint32_t effect = 1;
  for (size_t bit = 0; bit < 8 * bytes; ++bit) {
    effect = (effect >> 1) ^ ((effect & 1) != 0 ? kCrc32cPolynomial : 0);
    if (effect == difference) return true;
  }
  return false;
}

uint32_t MaskedRecordCrc(uint32_t crc) { return std::rotr(crc, 15) + kRecordCrcMask; }

// `rest` begins at the type of a record that fails its checksum.
bool WasAltered(uint32_t stored, size_t length, std::string_view rest) {
  uint32_t crc = 0;
  for (size_t at = 0; at < rest.size(); ++at) {
    crc = Crc32c(rest.substr(at, 1), crc);
    if (MaskedRecordCrc(crc) == stored) return true;  // Only its length is wrong.
  }
  // A torn write that lacks only a few bits ends with zeros.
  if (length >= rest.size() || rest.find_first_not_of('\0', length) == rest.npos) return false;
  crc = Crc32c(rest.substr(0, length + 1));
  return std::has_single_bit(MaskedRecordCrc(crc) ^ stored) ||
         IsOneFlippedBit(crc ^ std::rotl(stored - kRecordCrcMask, 15), length + 1);
}

RecordDamage VerifyRecordBlock(std::string_view block) {
  ByteReader in(block);
  while (in.rest().size() >= kRecordHeadBytes) {
    const auto stored = static_cast<uint32_t>(in.LittleEndian(4));
    const size_t length = in.LittleEndian(2);
    const std::string_view rest = in.rest();
    const uint32_t crc = Crc32c(in.Take(length + 1));
    if (in.ok() && MaskedRecordCrc(crc) == stored) continue;
    if (WasAltered(stored, length, rest)) return RecordDamage::kAltered;
    const bool is_incomplete = !in.ok() && block.size() < kRecordBlockBytes;
    return is_incomplete ? RecordDamage::kMayBeCut : RecordDamage::kMayBeTorn;
  }
  const bool is_cut = block.empty() || (!in.AtEnd() && block.size() < kRecordBlockBytes);
  return is_cut ? RecordDamage::kMayBeCut : RecordDamage::kNone;
}

// The first damage in a file of records, which may grow meanwhile, and the end of its block.
absl::StatusOr<RecordDamage> VerifyRecordFile(rocksdb::Env& env, const std::string& path,
                                              uint64_t* block_end = nullptr) {
  std::unique_ptr<rocksdb::RandomAccessFile> file;
  const rocksdb::Status opened = env.NewRandomAccessFile(path, &file, rocksdb::EnvOptions());
  if (!opened.ok() && env.FileExists(path).IsNotFound()) return RecordDamage::kNone;
  HOLDFAST_RETURN_IF_ERROR(FromRocksDb(opened, path));
  std::string buffer(kRecordBlockBytes, '\0');
  for (uint64_t offset = 0;; offset += kRecordBlockBytes) {
    rocksdb::Slice block;
    HOLDFAST_RETURN_IF_ERROR(
        FromRocksDb(file->Read(offset, buffer.size(), &block, buffer.data()), path));
    const RecordDamage damage = VerifyRecordBlock(FromSlice(block));
    if (block_end != nullptr) *block_end = offset + kRecordBlockBytes;
    if (damage != RecordDamage::kNone || block.size() < kRecordBlockBytes) return damage;
  }
}

absl::Status DamagedRecordIn(const std::string& path) {
  return MakeStatus(absl::StatusCode::kDataLoss, "{}: a record is damaged or missing", path);
}

absl::Status VerifyWholeRecords(rocksdb::Env& env, const std::string& path) {
  HOLDFAST_ASSIGN_OR_RETURN(const RecordDamage damage, VerifyRecordFile(env, path));
  return damage <= RecordDamage::kMayBeCut ? absl::OkStatus() : DamagedRecordIn(path);
}

// A manifest that was truncated has only valid records.
absl::Status VerifyOpenManifest(const Engine& engine, rocksdb::Env& env, const std::string& path) {
  std::vector<std::string> names;
  uint64_t written = 0;
  uint64_t found = 0;
  rocksdb::Status status = engine.db->GetLiveFiles(names, &written, /*flush_memtable=*/false);
  if (status.ok()) status = env.GetFileSize(path, &found);
  HOLDFAST_RETURN_IF_ERROR(FromRocksDb(status, path));
  return found < written ? DamagedRecordIn(path) : VerifyWholeRecords(env, path);
}

RawFile RawFileAt(rocksdb::Env& env, const std::string& path) {
  RawFile file{path};
  if (!env.GetFileSize(path, &file.size).ok()) file.size = 0;
  return file;
}

uint64_t NumberOfLogFile(const std::string& path) {
  return std::strtoull(&path[path.rfind('/') + 1], nullptr, 10);
}

// RocksDB takes a record header of zeros for preallocated space, and silently continues with the
// next block or log (db/log_reader.cc). So recovery can reach the write number `synced` although it
// has skipped earlier ones. `paths` has the manifest, and then the logs.
bool PrecedesSyncedWrite(rocksdb::Env& env, const std::vector<std::string>& paths,
                         const std::string& damaged_log, uint64_t block_end, uint64_t synced) {
  const std::pair<uint64_t, uint64_t> damage(NumberOfLogFile(damaged_log), block_end);
  const absl::StatusOr<RawManifest> manifest = ReadRawManifest(RawFileAt(env, paths[0]));
  if (!manifest.ok() || damage.first < manifest->first_log) return false;
  const std::string key = MetaKey(MetaKind::kDurableWrite);
  uint64_t last_before = 0;
  bool follows = false;
  for (size_t i = 1; i < paths.size(); ++i) {
    const uint64_t log = NumberOfLogFile(paths[i]);
    if (log < manifest->first_log) continue;
    const RawVisitor visit = [&](const RawRecord& record) {
      if (record.kind != RawRecord::Kind::kValue || record.key != key) return;
      const absl::StatusOr<uint64_t> number = DecodeNumber(record.value);
      if (!number.ok()) return;
      if (std::pair(log, record.offset) < damage) {
        last_before = *number;
      } else if (*number <= synced) {
        follows = true;
      }
    };
    uint64_t next_sequence = 0;
    // The caller knows of the damage.
    ScanWriteAheadLog(RawFileAt(env, paths[i]), &next_sequence, visit).IgnoreError();
  }
  return last_before > 0 ? last_before < synced : follows;
}

absl::Status VerifyTableFile(rocksdb::Env& env, const std::string& path) {
  rocksdb::Options options;
  options.env = &env;
  rocksdb::SstFileReader table(options);
  rocksdb::Status status = table.Open(path);
  if (status.ok()) status = table.VerifyChecksum();
  if (!status.ok() && env.FileExists(path).IsNotFound()) return absl::OkStatus();  // Compacted.
  return FromRocksDb(status, path);
}

std::vector<std::string> LiveTablesOf(const Engine& engine) {
  std::vector<rocksdb::LiveFileMetaData> tables;
  engine.db->GetLiveFilesMetaData(&tables);
  std::vector<std::string> paths;
  for (const auto& table : tables) paths.push_back(engine.directory + table.name);
  return paths;
}

// The files whose name begins or ends with `part`, in order.
absl::StatusOr<std::vector<std::string>> StoreFilesWith(rocksdb::Env& env,
                                                        const std::string& directory,
                                                        std::string_view part) {
  std::vector<std::string> names;
  HOLDFAST_RETURN_IF_ERROR(FromRocksDb(env.GetChildren(directory, &names), directory));
  std::erase_if(names, [part](const std::string& name) {
    return !name.starts_with(part) && !name.ends_with(part);
  });
  std::sort(names.begin(), names.end());
  for (std::string& name : names) name = format("{}/{}", directory, name);
  return names;
}

// The path of the manifest that CURRENT names. If there is only one manifest, and CURRENT differs
// from its name in one byte, CURRENT is written again and `repaired` is incremented.
absl::StatusOr<std::string> FindManifest(rocksdb::Env& env, const std::string& directory,
                                         uint64_t& repaired) {
  const std::string path = directory + "/CURRENT";
  std::string named;
  if (env.FileExists(path).IsNotFound()) return absl::DataLossError(path + ": the file is missing");
  HOLDFAST_RETURN_IF_ERROR(FromRocksDb(rocksdb::ReadFileToString(&env, path, &named), path));
  HOLDFAST_ASSIGN_OR_RETURN(const auto manifests, StoreFilesWith(env, directory, "MANIFEST-"));
  std::string line;
  for (const std::string& manifest : manifests) {
    line = manifest.substr(directory.size() + 1) + "\n";
    if (line == named) return manifest;
  }
  if (manifests.size() != 1 || line.size() != named.size() ||
      std::inner_product(line.begin(), line.end(), named.begin(), 0, std::plus<>(),
                         std::not_equal_to<>()) != 1) {
    return MakeStatus(absl::StatusCode::kDataLoss, "{}: it names no existing manifest", path);
  }
  rocksdb::Status status = rocksdb::WriteStringToFile(&env, line, path + ".new", true);
  if (status.ok()) status = env.RenameFile(path + ".new", path);
  HOLDFAST_RETURN_IF_ERROR(FromRocksDb(status, path));
  Log(LogLevel::kWarn, "store_file_repaired", {{"file", path}});
  ++repaired;
  return manifests.front();
}

class PacedFile final : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  PacedFile(std::unique_ptr<rocksdb::FSRandomAccessFile> file, const ReadPace& pace)
      : FSRandomAccessFileOwnerWrapper(std::move(file)), pace_(pace) {}

  rocksdb::IOStatus Read(uint64_t offset, size_t bytes, const rocksdb::IOOptions& options,
                         rocksdb::Slice* result, char* scratch,
                         rocksdb::IODebugContext* debug) const override {
    const rocksdb::IOStatus status = target()->Read(offset, bytes, options, result, scratch, debug);
    // After a cancellation the rest of the file is read without waiting.
    if (status.ok()) (void)pace_(result->size());
    return status;
  }

 private:
  const ReadPace& pace_;
};

class PacedFiles final : public rocksdb::FileSystemWrapper {
 public:
  PacedFiles(const rocksdb::Env& base, const ReadPace& pace)
      : FileSystemWrapper(base.GetFileSystem()), pace_(pace) {}

  const char* Name() const override { return "PacedFiles"; }
  rocksdb::IOStatus NewRandomAccessFile(const std::string& name,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* out,
                                        rocksdb::IODebugContext* debug) override {
    const rocksdb::IOStatus status = target()->NewRandomAccessFile(name, options, out, debug);
    if (!status.ok()) return status;
    (void)(*out)->InvalidateCache(0, 0);  // The page cache would hide damage on the disk.
    *out = std::make_unique<PacedFile>(std::move(*out), pace_);
    return status;
  }

 private:
  const ReadPace& pace_;
};

// Other errors, such as too many open files, say nothing about the file.
bool IsFileDamage(const absl::Status& status) {
  return absl::IsDataLoss(status) || holdfast::Message(status).contains("Input/output error");
}

absl::Status NoteFileResult(const absl::Status& status, const ReadPace& pace, FileCheck& check) {
  if (!pace(0)) return absl::CancelledError("the verification was cancelled");
  if (!IsFileDamage(status)) return status;
  check.damaged.emplace_back(holdfast::Message(status));
  return absl::OkStatus();
}

}  // namespace

absl::Status VerifyBeforeOpen(rocksdb::Env& env, const std::string& directory,
                              const std::function<bool()>& replays_synced_writes) {
  uint64_t repaired = 0;
  HOLDFAST_ASSIGN_OR_RETURN(const std::string manifest, FindManifest(env, directory, repaired));
  HOLDFAST_ASSIGN_OR_RETURN(auto paths, StoreFilesWith(env, directory, ".log"));
  paths.insert(paths.begin(), manifest);
  for (const std::string& path : paths) {
    uint64_t block_end = 0;
    HOLDFAST_ASSIGN_OR_RETURN(const RecordDamage damage, VerifyRecordFile(env, path, &block_end));
    // Opening deletes nothing because of a short log. The witness detects that loss afterwards.
    if (damage <= (path == manifest ? RecordDamage::kNone : RecordDamage::kMayBeCut)) continue;
    if (damage == RecordDamage::kAltered || !replays_synced_writes()) return DamagedRecordIn(path);
    const uint64_t synced = ReadWitness(env, directory).value_or(0);
    if (path != manifest && PrecedesSyncedWrite(env, paths, path, block_end, synced)) {
      return DamagedRecordIn(path);
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<FileCheck> VerifyOpenFiles(Engine& engine, const ReadPace& pace) {
  const std::unique_ptr<rocksdb::Env> env =
      rocksdb::NewCompositeEnv(std::make_shared<PacedFiles>(*engine.env, pace));
  HOLDFAST_RETURN_IF_ERROR(engine.held->RestoreAll());  // What can be restored is no damage.
  FileCheck check;
  HOLDFAST_ASSIGN_OR_RETURN(const auto logs, StoreFilesWith(*env, engine.directory, ".log"));
  for (const std::string& path : logs) {
    absl::Status status = VerifyWholeRecords(*env, path);
    if (IsFileDamage(status)) {
      // The memtables have all that the log has.
      HOLDFAST_RETURN_IF_ERROR(Annotate(engine.FlushAll(), holdfast::Message(status)));
      Log(LogLevel::kWarn, "store_file_repaired", {{"file", path}});
      ++check.repaired;
      break;
    }
    HOLDFAST_RETURN_IF_ERROR(NoteFileResult(status, pace, check));
  }
  const absl::StatusOr<std::string> manifest = FindManifest(*env, engine.directory, check.repaired);
  HOLDFAST_RETURN_IF_ERROR(NoteFileResult(
      manifest.ok() ? VerifyOpenManifest(engine, *env, *manifest) : manifest.status(), pace,
      check));
  for (const std::string& path : LiveTablesOf(engine)) {
    engine.held->Restore(path);
    if (env->FileExists(path).IsNotFound() && std::ranges::contains(LiveTablesOf(engine), path)) {
      check.damaged.push_back(path + ": the file is missing");
    }
    HOLDFAST_RETURN_IF_ERROR(NoteFileResult(VerifyTableFile(*env, path), pace, check));
  }
  HOLDFAST_ASSIGN_OR_RETURN(const auto blobs, StoreFilesWith(*env, engine.directory, ".blob"));
  for (const std::string& path : blobs) {
    // Opening drops the file from the page cache, so that ReadBody() reads the disk.
    std::unique_ptr<rocksdb::RandomAccessFile> file;
    (void)env->NewRandomAccessFile(path, &file, rocksdb::EnvOptions());
  }
  return check;
}

std::string WithDamagedTables(rocksdb::Env& env, const std::string& directory,
                              std::string failure) {
  const auto tables = StoreFilesWith(env, directory, ".sst");
  if (!tables.ok() || failure.contains(".sst")) return failure;
  for (const std::string& path : *tables) {
    if (IsFileDamage(VerifyTableFile(env, path))) failure += "; unreadable table: " + path;
  }
  return failure;
}

}  // namespace holdfast::raft
