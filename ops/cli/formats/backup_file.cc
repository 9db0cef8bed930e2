#include "ops/cli/formats/backup_file.h"

#include <algorithm>
#include <charconv>
#include <cstdint>

#include "base/crc32c.h"

namespace holdfast::cli {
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

constexpr std::string_view kNameBegin = "holdfast-";
constexpr std::string_view kNameEnd = ".backup";
constexpr std::string_view kNameDigits = "########-######";

absl::Status Wrong(std::string_view what) { return absl::InvalidArgumentError(ToAbsl(what)); }

// Consumes a number and its terminator from the start of `line`.
bool TakeNumber(std::string_view* line, int base, char end, uint64_t* number) {
  const char* const last = line->data() + line->size();
  const auto [rest, error] = std::from_chars(line->data(), last, *number, base);
  if (error != std::errc() || rest == last || *rest != end) return false;
  line->remove_prefix(static_cast<size_t>(rest - line->data()) + 1);
  return true;
}

bool IsBackupName(std::string_view name) {
  if (name.size() != kNameBegin.size() + kNameDigits.size() + kNameEnd.size() ||
      !name.starts_with(kNameBegin) || !name.ends_with(kNameEnd)) {
    return false;
  }
  const std::string_view middle = name.substr(kNameBegin.size(), kNameDigits.size());
  return std::equal(middle.begin(), middle.end(), kNameDigits.begin(), [](char c, char form) {
    return form == '#' ? '0' <= c && c <= '9' : c == form;
  });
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
  return format("{}{}{}", kNameBegin, absl::FormatTime("%Y%m%d-%H%M%S", made, absl::UTCTimeZone()),
                kNameEnd);
}

std::vector<std::string> TooManyBackups(std::vector<std::string> names, size_t keep) {
  std::erase_if(names, [](const std::string& name) { return !IsBackupName(name); });
  std::sort(names.begin(), names.end());
  names.resize(names.size() - std::min(names.size(), keep));
  return names;
}

}  // namespace holdfast::cli
