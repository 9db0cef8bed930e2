#include "node/common/backup_file.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <filesystem>

#include "base/crc32c.h"
#include "node/common/new_file.h"

namespace holdfast {
namespace {

constexpr std::string_view kMagic = "holdfast backup ";
constexpr uint64_t kPlainFormat = 1;
constexpr uint64_t kFormatWithRows = 2;
constexpr std::string_view kRowsWord = "rows ";
// Far more than a node writes, and less than it accepts in a message.
constexpr uint64_t kRowsBytesMax = 2 << 20;
// A damaged length must not decide how much memory is allocated.
constexpr uint64_t kBackupReadBytes = 1 << 20;
// An upper bound for the first line, and for those of sections.
constexpr size_t kLineBytesMax = 80;

constexpr char kNameFormat[] = "holdfast-%E4Y%m%d-%H%M%S.backup";
// No backup is still being written after this time.
constexpr absl::Duration kAbandonedAfter = absl::Hours(12);

absl::Status Wrong(std::string_view what) { return absl::InvalidArgumentError(ToAbsl(what)); }

// Consumes a number and its terminator from the start of `line`.
bool TakeNumber(std::string_view* line, int base, char end, uint64_t* number) {
  const char* const last = line->data() + line->size();
  const auto [rest, error] = std::from_chars(line->data(), last, *number, base);
  if (error != std::errc() || rest == last || *rest != end) return false;
  line->remove_prefix(static_cast<size_t>(rest - line->data()) + 1);
  return true;
}

// The infinite future if `name` is not that of a backup.
absl::Time TimeOfBackup(const std::string& name) {
  absl::Time made;
  const bool is_backup = absl::ParseTime(kNameFormat, name, &made, nullptr) &&
                         BackupName(made) == name && made != absl::InfinitePast();
  return is_backup ? made : absl::InfiniteFuture();
}

}  // namespace

std::string BackupFileWriter::Content(std::string_view content, bool has_rows) {
  checksum_ = Crc32c(content);
  return format("{}{} {} {:08x}\n{}", kMagic, has_rows ? kFormatWithRows : kPlainFormat,
                content.size(), checksum_, content);
}

std::string BackupFileWriter::Rows(std::string_view rows) {
  checksum_ = Crc32c(rows, checksum_);
  return format("{}{} {:08x}\n{}", kRowsWord, rows.size(), checksum_, rows);
}

std::string BackupFileReader::Line() {
  std::string line;
  for (char c = 0; c != '\n' && line.size() < kMagic.size() + kLineBytesMax && in_.get(c);) {
    line += c;
  }
  return line;
}

absl::StatusOr<std::string> BackupFileReader::Checked(uint64_t bytes, uint64_t checksum) {
  std::string read;
  while (read.size() < bytes && in_) {
    const size_t before = read.size();
    read.resize(before + std::min(bytes - before, kBackupReadBytes));
    in_.read(read.data() + before, static_cast<std::streamsize>(read.size() - before));
    read.resize(before + static_cast<size_t>(in_.gcount()));
  }
  if (read.size() < bytes) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "is truncated: it has {} of {} bytes; copy it again", read.size(), bytes);
  }
  checksum_ = Crc32c(read, checksum_);
  if (checksum_ != checksum || (ended_ && in_.peek() != std::istream::traits_type::eof())) {
    return Wrong("is damaged: the checksum does not match; copy it again");
  }
  return read;
}

absl::StatusOr<std::string> BackupFileReader::Content() {
  const std::string line = Line();
  if (line.empty()) return Wrong("is empty");
  if (!line.starts_with(kMagic)) {
    return Wrong(kMagic.starts_with(line) ? "is truncated in its first line"
                                          : "is not a Holdfast backup");
  }
  std::string_view rest = std::string_view(line).substr(kMagic.size());
  uint64_t format_number = 0;
  uint64_t bytes = 0;
  uint64_t checksum = 0;
  if (!rest.ends_with('\n')) {
    return Wrong(rest.size() < kLineBytesMax ? "is truncated in its first line"
                                             : "is damaged in its first line");
  }
  if (!TakeNumber(&rest, 10, ' ', &format_number)) return Wrong("is damaged in its first line");
  if (format_number > kFormatWithRows) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "was created by a newer version of Holdfast (format {}): use the `holdfast` "
                      "program of that version",
                      format_number);
  }
  if (format_number < kPlainFormat || !TakeNumber(&rest, 10, ' ', &bytes) ||
      !TakeNumber(&rest, 16, '\n', &checksum)) {
    return Wrong("is damaged in its first line");
  }
  ended_ = format_number == kPlainFormat;
  return Checked(bytes, checksum);
}

absl::StatusOr<std::string> BackupFileReader::Rows() {
  if (ended_) return std::string();
  const std::string line = Line();
  std::string_view rest = std::string_view(line).substr(std::min(line.size(), kRowsWord.size()));
  uint64_t bytes = 0;
  uint64_t checksum = 0;
  const bool has_line = line.starts_with(kRowsWord) && TakeNumber(&rest, 10, ' ', &bytes) &&
                        TakeNumber(&rest, 16, '\n', &checksum) && bytes <= kRowsBytesMax;
  absl::StatusOr<std::string> rows = Wrong("is damaged in its tables; copy it again");
  if (has_line) {
    ended_ = bytes == 0;
    rows = Checked(bytes, checksum);
  }
  if (!rows.ok() && in_.fail()) return Wrong("is truncated in its tables; copy it again");
  return rows;
}

std::string BackupName(absl::Time made) {
  return absl::FormatTime(kNameFormat, made, absl::UTCTimeZone());
}

std::optional<absl::Time> NewestBackup(const std::vector<std::string>& names, absl::Time now) {
  std::optional<absl::Time> newest;
  for (const std::string& name : names) {
    const absl::Time made = TimeOfBackup(name);
    if (made <= now) newest = std::max(made, newest.value_or(made));
  }
  return newest;
}

std::vector<std::string> TooManyBackups(std::vector<std::string> names, size_t keep,
                                        absl::Time now) {
  std::sort(names.rbegin(), names.rend());
  std::vector<std::string> unwanted;
  size_t backups = 0;
  for (const std::string& name : names) {
    const size_t suffix = name.find(kTemporaryInfix);
    const absl::Time made = TimeOfBackup(name.substr(0, suffix));
    if (made > now) continue;
    if (suffix == name.npos ? ++backups > keep : now - made > kAbandonedAfter)
      unwanted.push_back(name);
  }
  return unwanted;
}

absl::Status PruneBackups(const std::string& directory, size_t keep, absl::Time now) {
  absl::Status status;
  for (const std::string& name : TooManyBackups(FileNamesIn(directory), keep, now)) {
    std::error_code error;
    std::filesystem::remove(std::filesystem::path(directory) / name, error);
    if (!error) continue;
    status.Update(MakeStatus(absl::StatusCode::kUnavailable, "cannot remove {}/{}: {}", directory,
                             name, error.message()));
  }
  return status;
}

}  // namespace holdfast
