#include "raft/storage/raw_files.h"

#include <fcntl.h>
#include <rocksdb/table.h>
#include <unistd.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <cstring>
#include <optional>
#include <utility>
#include <vector>

#include "base/crc32c.h"
#include "raft/storage/byte_codec.h"
#include "raft/storage/store_keys.h"

namespace rocksdb {
// The library exports this function, but does not install its header, table/format.h.
uint32_t ComputeBuiltinChecksum(ChecksumType type, const char* data, size_t size);
}  // namespace rocksdb

namespace holdfast::raft {
namespace {

using RawKind = RawRecord::Kind;

constexpr uint64_t kRawSectorBytes = 4096;

// db/log_format.h: a record is split into fragments that do not cross blocks. A fragment begins
// with crc32c(4) | length(2) | type(1).
constexpr uint64_t kWalBlockBytes = 32768;
constexpr uint64_t kWalHeaderBytes = 7;
constexpr uint64_t kWalRecordBytesMax = uint64_t{256} << 20;
enum WalFragmentType { kWalFull = 1, kWalFirst = 2, kWalMiddle = 3, kWalLast = 4 };

// db/dbformat.h
enum RawValueType {
  kTableDeletion = 0x0,
  kBatchDeletion = 0x4,
  kBatchValue = 0x5,
  kBatchRangeDeletion = 0xE,
  kTableRangeDeletion = 0xF,
  kTableBlobIndex = 0x11,
};

// The cost of a correction grows with the square of a block's size, which is normally 4 KiB.
constexpr uint64_t kCorrectedBlockBytesMax = 16384;
constexpr uint64_t kTableTrailerBytes = 5;  // Compression type and checksum.

std::string_view TakeRawString(ByteReader& in) { return in.Take(in.Varint()); }

// RocksDB stores every CRC in this form (util/crc32c.h).
uint32_t AsStoredCrc(uint32_t crc) { return std::rotr(crc, 15) + 0xA282EAD8; }

void FlipRawBit(std::string& bytes, uint64_t bit) {
  bytes[bit / 8] = static_cast<char>(bytes[bit / 8] ^ (1 << bit % 8));
}

absl::Status RawDamageAt(uint64_t offset, std::string_view what) {
  return MakeStatus(absl::StatusCode::kDataLoss, "{} at byte {}", what, offset);
}

// The file offset of the byte that comes `bytes` later in the same record.
uint64_t AdvanceInWal(uint64_t offset, uint64_t bytes) {
  const uint64_t room = (kWalBlockBytes - offset % kWalBlockBytes) % kWalBlockBytes;
  if (bytes < room) return offset + bytes;
  const uint64_t headers = 1 + (bytes - room) / (kWalBlockBytes - kWalHeaderBytes);
  return offset + bytes + headers * kWalHeaderBytes;
}

struct WalFragment {
  uint64_t type = 0;
  std::string_view payload;
  bool verified = false;
};

// `rest` extends to the end of the block. It is not searched for the next header, because the
// content of a message could imitate one.
WalFragment ParseWalFragment(std::string_view rest) {
  ByteReader in(rest);
  const uint64_t crc = in.LittleEndian(4);
  const uint64_t stored = in.LittleEndian(3);
  const auto parse = [&](uint64_t length_and_type) {
    WalFragment fragment{length_and_type >> 16, in.rest().substr(0, length_and_type & 0xFFFF)};
    const auto type = static_cast<char>(fragment.type);
    fragment.verified = AsStoredCrc(Crc32c(fragment.payload, Crc32c({&type, 1}))) == crc;
    return fragment;
  };
  const WalFragment as_stored = parse(stored);
  if (as_stored.verified) return as_stored;
  // A flipped bit in the length would otherwise cost the rest of the block.
  for (int bit = 0; bit < 24; ++bit) {
    const WalFragment other = parse(stored ^ (uint64_t{1} << bit));
    if (other.verified) return other;
  }
  if (as_stored.type >= kWalFull && as_stored.type <= kWalLast) return as_stored;
  return {kWalMiddle, in.rest()};
}

struct WalRecord {
  uint64_t offset = 0;
  std::string bytes = {};
  bool verified = true;
};

// The MANIFEST has this format too.
absl::Status ScanWalRecords(const RawFile& file,
                            const std::function<void(const WalRecord&)>& visit) {
  absl::Status damage;
  std::optional<WalRecord> record;
  const auto finish = [&](bool complete) {
    if (!record) return;
    if (!complete) damage.Update(RawDamageAt(record->offset, "incomplete record"));
    record->verified &= complete;
    visit(*record);
    record.reset();
  };
  for (uint64_t start = 0; start < file.size; start += kWalBlockBytes) {
    const std::string block = file.Read(start, kWalBlockBytes);
    for (uint64_t at = 0; at + kWalHeaderBytes <= block.size();) {
      const WalFragment fragment = ParseWalFragment(std::string_view(block).substr(at));
      if (fragment.type == kWalFull || fragment.type == kWalFirst) {
        finish(/*complete=*/false);
        record = WalRecord{start + at + kWalHeaderBytes};
      }
      if (!fragment.verified || !record) {
        damage.Update(RawDamageAt(start + at, "damaged or incomplete record"));
      }
      at += kWalHeaderBytes + fragment.payload.size();
      if (!record) continue;
      record->bytes += fragment.payload;
      record->verified &= fragment.verified;
      const bool is_last = fragment.type == kWalFull || fragment.type == kWalLast;
      if (is_last || record->bytes.size() > kWalRecordBytesMax) finish(is_last);
    }
  }
  finish(/*complete=*/false);
  return damage;
}

// db/write_batch.cc: sequence(8) | count(4) | { type(1) | family | key | value }*
absl::Status VisitWriteBatch(const WalRecord& batch, uint64_t* next_sequence,
                             const RawVisitor& visit) {
  ByteReader in(batch.bytes);
  uint64_t sequence = in.LittleEndian(8);
  const uint64_t count = in.LittleEndian(4);
  const bool follows_gap = batch.verified && *next_sequence != 0 && sequence > *next_sequence;
  *next_sequence = batch.verified ? sequence + count : 0;
  while (!in.AtEnd()) {
    const uint64_t type = in.LittleEndian(1);
    in.Varint();
    RawRecord record;
    record.key = TakeRawString(in);
    if (type != kBatchDeletion) record.value = TakeRawString(in);
    if (type == kBatchDeletion) record.kind = RawKind::kDeletion;
    if (type == kBatchRangeDeletion) record.kind = RawKind::kRangeDeletion;
    if (!in.ok() || (batch.verified && record.kind == RawKind::kValue && type != kBatchValue)) {
      return RawDamageAt(batch.offset, "unreadable write batch");
    }
    record.bytes = record.value.size();
    record.offset =
        AdvanceInWal(batch.offset, batch.bytes.size() - in.rest().size() - record.bytes);
    record.sequence = batch.verified ? sequence++ : 0;
    if (!batch.verified) record.kind = RawKind::kUnverified;
    if (batch.verified || type != kBatchDeletion) visit(record);
  }
  return follows_gap ? RawDamageAt(batch.offset, "earlier writes are missing") : absl::OkStatus();
}

bool HasTableChecksum(std::string_view block) {
  const size_t covered = block.size() - 4;
  return rocksdb::ComputeBuiltinChecksum(rocksdb::kXXH3, block.data(), covered) ==
         ByteReader(block.substr(covered)).LittleEndian(4);
}

struct RawTableBlock {
  std::vector<std::pair<std::string, std::string_view>> entries;
  uint64_t bytes = 0;
};

// The intact block of records or of properties at the front of `bytes`, if there is one.
// table/block_based/block_builder.cc: entries | restart offset(4)* | their count(4) | trailer
std::optional<RawTableBlock> ParseTableBlock(std::string_view bytes) {
  constexpr std::string_view kFirstRestart("\0\0\0\0", 4);  // No entry begins like this.
  ByteReader in(bytes);
  RawTableBlock block;
  std::string key;
  do {
    const uint64_t shared = in.Varint();
    if (shared > key.size()) return std::nullopt;
    const uint64_t unshared = in.Varint();
    const uint64_t value_bytes = in.Varint();
    key.resize(shared);
    key += in.Take(unshared);
    const bool is_known =
        key[0] == kKeyFormat || key[0] == kStateKeyFormat || key.starts_with("rocksdb.");
    if (!in.ok() || key.size() <= 8 || !is_known) return std::nullopt;
    block.entries.emplace_back(key, in.Take(value_bytes));
  } while (!in.rest().starts_with(kFirstRestart));
  in.Take(kFirstRestart.size());
  // Every further offset is greater than the number of those before it.
  for (uint64_t count = 1; in.LittleEndian(4) != count; ++count) {
    if (count > block.entries.size()) return std::nullopt;
  }
  in.Take(kTableTrailerBytes);
  block.bytes = bytes.size() - in.rest().size();
  if (!in.ok() || !HasTableChecksum(bytes.substr(0, block.bytes))) return std::nullopt;
  return block;
}

// A key ends with type(1) | sequence(7). `table` is the whole file.
void VisitTableBlock(const RawTableBlock& block, std::string_view table, const RawVisitor& visit) {
  for (const auto& [key, value] : block.entries) {
    ByteReader in(key);
    RawRecord record;
    record.key = in.Take(key.size() - 8);
    const uint64_t type = in.LittleEndian(1);
    record.sequence = in.LittleEndian(7);
    if (type == kTableDeletion) record.kind = RawKind::kDeletion;
    if (type == kTableRangeDeletion) record.kind = RawKind::kRangeDeletion;
    if (type == kTableBlobIndex) {
      ByteReader index(value);  // db/blob/blob_index.h
      index.Take(1);
      record.blob_file = index.Varint();
      record.offset = index.Varint();
      record.bytes = index.Varint();
    } else {
      record.value = value;
      record.offset = static_cast<uint64_t>(value.data() - table.data());
      record.bytes = value.size();
    }
    visit(record);
  }
}

// Finds and flips the bit that makes [from, to) an intact block.
std::optional<uint64_t> CorrectTableBlock(std::string& table, uint64_t from, uint64_t to) {
  if (to - from <= kTableTrailerBytes || to - from > kCorrectedBlockBytesMax) return std::nullopt;
  const std::string_view block = std::string_view(table).substr(from, to - from);
  for (uint64_t bit = from * 8; bit < to * 8; ++bit) {
    FlipRawBit(table, bit);
    if (HasTableChecksum(block) && ParseTableBlock(block)) return bit;
    FlipRawBit(table, bit);
  }
  return std::nullopt;
}

// db/version_edit.cc. False: the edit cannot be parsed. `needed_logs` has the first log
// that each column family needs.
bool ApplyVersionEdit(std::string_view edit, RawManifest* manifest,
                      std::map<uint64_t, uint64_t>* needed_logs) {
  constexpr uint64_t kLogNumber = 2, kColumnFamily = 200;
  constexpr uint64_t kDeletedFile = 6, kMinLogToKeep = 10, kNewFile = 103, kEndOfNewFile = 1;
  constexpr uint64_t kIgnorable = 1 << 13, kWalAddition = 8199, kWalDeletion = 8200;
  // The fields after each tag: 'n' is a number, and 's' a string. An ignorable tag has one string.
  static const std::map<uint64_t, std::string_view> kFields = {
      {1, "s"},   {2, "n"},   {3, "n"},        {4, "n"},         {5, "ns"},  {6, "nn"},
      {9, "n"},   {10, "n"},  {200, "n"},      {103, "nnnssnn"}, {201, "s"}, {202, ""},
      {203, "n"}, {300, "n"}, {400, "nnnssn"}, {401, "nnnn"}};
  ByteReader in(edit);
  uint64_t family = 0;
  uint64_t log = 0;
  while (!in.AtEnd()) {
    const uint64_t tag = in.Varint();
    std::vector<uint64_t> numbers;
    if ((tag & kIgnorable) != 0) {
      ByteReader inner(TakeRawString(in));
      numbers.push_back(inner.Varint());
    } else if (kFields.contains(tag)) {
      for (const char field : kFields.at(tag)) {
        numbers.push_back(in.Varint());
        if (field == 's') in.Take(numbers.back());
      }
    } else {
      return false;
    }
    while (tag == kNewFile && in.ok() && in.Varint() != kEndOfNewFile) TakeRawString(in);
    if (tag == kNewFile || tag == kDeletedFile) manifest->tables[numbers[1]] = tag == kNewFile;
    if (tag == kWalAddition) manifest->logs.insert(numbers[0]);
    if (tag == kWalDeletion || tag == kMinLogToKeep) {
      manifest->first_log = std::max(manifest->first_log, numbers[0]);
    }
    if (tag == kLogNumber) log = numbers[0];
    if (tag == kColumnFamily) family = numbers[0];
  }
  uint64_t& needed = (*needed_logs)[family];
  needed = std::max(needed, log);
  return true;
}

}  // namespace

std::string RawFile::Read(uint64_t offset, uint64_t bytes) const {
  std::string out(std::min(bytes, size - std::min(offset, size)), '\0');
  const int descriptor = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (descriptor < 0) {
    read_error.Update(RawDamageAt(offset, std::strerror(errno)));
    return out;
  }
  for (uint64_t done = 0; done < out.size();) {
    const uint64_t at = offset + done;
    const uint64_t sector = std::min(out.size() - done, kRawSectorBytes - at % kRawSectorBytes);
    // One bad sector may fail a whole read, so the rest is read sector by sector.
    ssize_t count =
        done == 0 ? pread(descriptor, out.data(), out.size(), static_cast<off_t>(at)) : 0;
    if (count <= 0) count = pread(descriptor, &out[done], sector, static_cast<off_t>(at));
    if (count < 0) read_error.Update(RawDamageAt(at, std::strerror(errno)));
    done += count > 0 ? static_cast<uint64_t>(count) : sector;
  }
  close(descriptor);
  for (const uint64_t bit : corrections) {
    if (bit / 8 >= offset && bit / 8 < offset + out.size()) FlipRawBit(out, bit - offset * 8);
  }
  return out;
}

std::string RawFile::ReadValue(uint64_t offset, uint64_t bytes) const {
  if (!path.ends_with(".log")) return Read(offset, bytes);
  const std::string framed = Read(offset, AdvanceInWal(offset, bytes) - offset);
  std::string value;
  for (uint64_t at = 0; at < framed.size();) {
    const uint64_t room = kWalBlockBytes - (offset + at) % kWalBlockBytes;
    value.append(framed, at, room);
    at += room + kWalHeaderBytes;
  }
  return value;
}

absl::Status ScanWriteAheadLog(const RawFile& file, uint64_t* next_sequence,
                               const RawVisitor& visit) {
  absl::Status in_batches;
  const absl::Status in_records = ScanWalRecords(file, [&](const WalRecord& batch) {
    in_batches.Update(VisitWriteBatch(batch, next_sequence, visit));
  });
  return in_records.ok() ? in_batches : in_records;
}

absl::Status ScanTableFile(RawFile& file, const RawVisitor& visit) {
  std::string table = file.Read(0, file.size);
  const std::string_view view = table;
  std::optional<uint64_t> data_bytes;  // The filter and the index follow the data blocks.
  std::map<uint64_t, uint64_t> gaps;
  uint64_t parsed = 0;
  for (uint64_t at = 0; at < view.size() && !data_bytes;) {
    const std::optional<RawTableBlock> block = ParseTableBlock(view.substr(at));
    if (!block) {
      at = view.find('\0', at + 1);  // A block's first key shares no bytes.
      continue;
    }
    if (at > parsed) gaps[parsed] = at;
    parsed = at += block->bytes;
    if (!block->entries[0].first.starts_with("rocksdb.")) VisitTableBlock(*block, view, visit);
    for (const auto& [key, value] : block->entries) {
      if (ByteReader in(value); key == "rocksdb.data.size") data_bytes = in.Varint();
    }
  }
  absl::Status damage;
  for (auto [from, to] : gaps) {
    to = std::min(to, data_bytes.value_or(to));
    if (from >= to) break;
    if (const std::optional<uint64_t> bit = CorrectTableBlock(table, from, to)) {
      file.corrections.insert(*bit);
      VisitTableBlock(*ParseTableBlock(view.substr(from)), view, visit);
    } else {
      damage.Update(RawDamageAt(from, "damaged block"));
    }
  }
  if (!data_bytes) damage.Update(RawDamageAt(parsed, "truncated or damaged"));
  for (const uint64_t bit : file.corrections) {
    damage.Update(RawDamageAt(bit / 8, "one flipped bit, corrected in memory,"));
  }
  return damage;
}

// db/blob/blob_log_format.h: after the file's header, each record is
// key length(8) | value length(8) | expiration(8) | crc32c of these(4) | crc32c(4) | key | value
void ScanBlobFile(const RawFile& file, const RawVisitor& visit) {
  constexpr uint64_t kFileHeaderBytes = 30, kCoveredBytes = 24, kHeaderBytes = 32;
  const uint64_t key_bytes = BodyDiskKey(0, {}).size();
  for (uint64_t at = kFileHeaderBytes; at + kHeaderBytes + key_bytes <= file.size;) {
    const std::string window = file.Read(at, kRawSectorBytes);
    ByteReader in(window);
    if (const uint32_t crc = AsStoredCrc(Crc32c(in.Take(kCoveredBytes)));
        crc != in.LittleEndian(4)) {
      at += std::min(window.find(std::string{static_cast<char>(key_bytes), '\0'}, 1),
                     window.size() - 1);
      continue;
    }
    RawRecord record;
    record.kind = RawKind::kBlob;
    record.key = std::string_view(window).substr(kHeaderBytes, key_bytes);
    record.offset = at + kHeaderBytes + key_bytes;
    record.bytes = std::min(ByteReader(window.substr(8, 8)).LittleEndian(8), file.size);
    visit(record);
    at = record.offset + record.bytes;
  }
}

absl::StatusOr<RawManifest> ReadRawManifest(const RawFile& file) {
  RawManifest manifest;
  std::map<uint64_t, uint64_t> needed_logs;
  bool parsed = file.size > 0;
  HOLDFAST_RETURN_IF_ERROR(ScanWalRecords(file, [&](const WalRecord& edit) {
    parsed = parsed && edit.verified && ApplyVersionEdit(edit.bytes, &manifest, &needed_logs);
  }));
  if (!parsed) return absl::DataLossError("empty, or of an unknown format");
  // RocksDB 7.8 does not raise kMinLogToKeep if a start finds no complete write in the logs.
  uint64_t oldest = needed_logs[0];
  for (const auto& [family, log] : needed_logs) oldest = std::min(oldest, log);
  manifest.first_log = std::max(manifest.first_log, oldest);
  return manifest;
}

}  // namespace holdfast::raft
