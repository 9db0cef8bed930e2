// node/common/backup_file.h
// The backup file format: a header line, followed by a serialized Backup (proto/backup.proto).
//
//   holdfast backup 1 48213 9d1f03ac
//
// The numbers are the format version, the length of the content, and its CRC-32C. Format 2 is used
// only for a backup with replicated tables. Its content is followed by sections, each with a line
// and a serialized BackupRows, so that it can be written and read in bounded memory:
//
//   rows 262190 5be0cd19
//
// Each checksum continues the previous one. A section of length 0 ends the file. Also defines the
// file names of scheduled backups.
// Threads: thread-compatible.
// Errors:  kInvalidArgument, with a text that is meant to follow the file name.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <istream>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace holdfast {

// Makes the bytes of a file, piece by piece.
class BackupFileWriter {
 public:
  // The beginning; without `has_rows`, the whole file.
  std::string Content(std::string_view content, bool has_rows);
  // A section. Empty `rows` end the file.
  std::string Rows(std::string_view rows);

 private:
  uint32_t checksum_ = 0;
};

class BackupFileReader {
 public:
  explicit BackupFileReader(std::istream& in) : in_(in) {}

  // Call it first, and once.
  absl::StatusOr<std::string> Content();
  // The next section. Empty: the file has ended, and all of it was intact.
  absl::StatusOr<std::string> Rows();

 private:
  // Up to and including the line's end, but of bounded length.
  std::string Line();
  absl::StatusOr<std::string> Checked(uint64_t bytes, uint64_t checksum);

  std::istream& in_;
  uint32_t checksum_ = 0;
  bool ended_ = false;
};

// "holdfast-20261223-031104.backup", in UTC, so that names sort by age.
std::string BackupName(absl::Time made);
// The time of the newest backup among `names`. Backups dated after `now` come from a wrong clock;
// here and below they do not count.
std::optional<absl::Time> NewestBackup(const std::vector<std::string>& names, absl::Time now);
// The files among `names` that are to be deleted: all backups but the `keep` newest, and the
// temporary files of interrupted ones.
std::vector<std::string> TooManyBackups(std::vector<std::string> names, size_t keep,
                                        absl::Time now);
// Deletes those from `directory`. kUnavailable: one of them remains.
absl::Status PruneBackups(const std::string& directory, size_t keep, absl::Time now);

}  // namespace holdfast
