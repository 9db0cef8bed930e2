// raft/storage/raw_files.h
// Parsers for the files of RocksDB 7.8 that continue after damage, for RawStore. Each file is read
// on its own, and a table needs neither its footer nor its index. Only what rocksdb_engine.cc
// configures is supported: no compression, XXH3 block checksums, no recycled logs.
//
// Threads: one for each file.
// Errors:  a scan returns kDataLoss for the first damage, after it has visited all that it can.
// Limits:  memory for one table file or one write batch.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "base/status.h"

namespace holdfast::raft {

struct RawFile {
  std::string path;
  uint64_t size = 0;
  // The bits, by their number in the file, that ScanTableFile() found flipped.
  std::set<uint64_t> corrections = {};
  // The first failure of Read() since the caller cleared it.
  mutable absl::Status read_error = {};

  // Shorter at the end of the file. Unreadable sectors are returned as zeroes.
  std::string Read(uint64_t offset, uint64_t bytes) const;
  // The value at a RawRecord's offset, which in a write-ahead log may span several blocks.
  std::string ReadValue(uint64_t offset, uint64_t bytes) const;
  // `read_error` in place of the `damage` that its zeroes have caused.
  absl::Status CauseOf(const absl::Status& damage) const {
    return damage.ok() || read_error.ok() ? damage : read_error;
  }
};

// The views are valid during the visit.
struct RawRecord {
  enum class Kind : uint8_t {
    kValue,
    kDeletion,
    kRangeDeletion,  // `value` is the end of the range.
    kUnverified,     // A value from a write batch with a wrong checksum. It has no sequence number.
    kBlob,           // Found in a blob file, which does not say whether it was deleted since.
  };
  Kind kind = Kind::kValue;
  uint64_t sequence = 0;
  std::string_view key;
  std::string_view value;  // Empty if it is in a blob file.
  uint64_t offset = 0;     // Of the value.
  uint64_t bytes = 0;
  uint64_t blob_file = 0;  // If not 0, the value is in that file.
};
using RawVisitor = std::function<void(const RawRecord&)>;

// `next_sequence` detects missing writes between files: 0 for the first, and then passed on.
absl::Status ScanWriteAheadLog(const RawFile& file, uint64_t* next_sequence,
                               const RawVisitor& visit);
// A data block with one flipped bit is corrected in memory, and still reported.
absl::Status ScanTableFile(RawFile& file, const RawVisitor& visit);
// Reads only the headers and keys of the records.
void ScanBlobFile(const RawFile& file, const RawVisitor& visit);

// File numbers.
struct RawManifest {
  std::map<uint64_t, bool> tables;  // True: in use. False: replaced by a compaction.
  std::set<uint64_t> logs;
  uint64_t first_log = 0;  // Earlier write-ahead logs are obsolete.
};
absl::StatusOr<RawManifest> ReadRawManifest(const RawFile& file);

}  // namespace holdfast::raft
