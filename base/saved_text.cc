#include "base/saved_text.h"

#include <absl/strings/str_replace.h>

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "base/ascii.h"
#include "base/charset.h"
#include "base/text.h"
#include "base/utf8.h"

namespace holdfast {
namespace {

using std::string_view_literals::operator""sv;

struct Encoding {
  std::string_view mark;
  const char* name;
  size_t unit_bytes;
};

constexpr Encoding kUtf8{"\xEF\xBB\xBF", "UTF-8", 1};
constexpr Encoding kUtf16Little{"\xFF\xFE", "UTF-16LE", 2};
constexpr Encoding kUtf16Big{"\xFE\xFF", "UTF-16BE", 2};
constexpr Encoding kWindows1252{"", "WINDOWS-1252", 1};
// The mark of UTF-32LE begins with that of UTF-16LE.
constexpr std::array kMarked{kUtf8, Encoding{"\xFF\xFE\0\0"sv, "UTF-32LE", 4},
                             Encoding{"\0\0\xFE\xFF"sv, "UTF-32BE", 4}, kUtf16Little, kUtf16Big};

// UTF-8 never has this byte, so it marks the place of an invalid code unit.
constexpr std::string_view kInvalidUnit = "\xFF";

std::optional<Encoding> UnmarkedUtf16(std::string_view bytes) {
  std::array<size_t, 2> zeros{};
  for (size_t i = 0; i < bytes.size(); ++i) zeros.at(i % 2) += bytes[i] == '\0';
  if (std::min(zeros[0], zeros[1]) != 0 || zeros[0] + zeros[1] <= bytes.size() / 4)
    return std::nullopt;
  return zeros[0] == 0 ? kUtf16Little : kUtf16Big;
}

// Iterates over the lines of a text, each as its value and its comment with the line end.
class SavedLines {
 public:
  SavedLines(std::string_view text, SavedFormat format) : rest_(text), format_(format) {}

  bool Next() {
    if (rest_.empty()) return false;
    const auto end = std::ranges::find_if(rest_, [](char c) { return c == '\r' || c == '\n'; });
    const std::string_view line(rest_.begin(), end);
    const size_t size = line.size() + (rest_.substr(line.size()).starts_with("\r\n") ? 2 : 1);
    value = line.substr(0, CommentAt(line));
    comment = rest_.substr(value.size(), size - value.size());
    rest_.remove_prefix(value.size() + comment.size());
    ++number;
    return true;
  }

  std::string_view value;
  std::string_view comment;
  size_t number = 0;

 private:
  size_t CommentAt(std::string_view line) {
    using enum SavedFormat;
    if (format_ == kCommentTails || format_ == kAddressList) return line.find('#');
    if ((format_ == kCommentLines || format_ == kAddressTable) && Trimmed(line).starts_with('#'))
      return 0;
    if (format_ != kPem) return line.size();
    const bool is_value = in_block_ || line.contains("-----BEGIN ");
    in_block_ = is_value && !line.contains("-----END ");
    return is_value ? line.size() : 0;
  }

  std::string_view rest_;
  const SavedFormat format_;
  bool in_block_ = false;
};

// The first line with a value for which `test` holds; 0: none.
size_t FirstLineWith(std::string_view text, SavedFormat format, bool (*test)(std::string_view)) {
  for (SavedLines lines(text, format); lines.Next();) {
    if (test(lines.value)) return lines.number;
  }
  return 0;
}

bool HasNul(std::string_view value) { return value.contains('\0'); }
bool IsNotUtf8(std::string_view value) { return !IsUtf8(value); }
bool HasUtf8Letters(std::string_view value) {
  return std::ranges::any_of(value, [](char c) { return (c & 0x80) != 0; }) && IsUtf8(value);
}

SavedText Converted(std::string_view bytes, const Encoding& encoding, SavedFormat format) {
  if (encoding.mark == kUtf8.mark) return {.text = std::string(bytes)};
  const bool is_lenient = format == SavedFormat::kConfiguration;
  if (is_lenient) bytes.remove_suffix(bytes.size() % encoding.unit_bytes);
  std::optional<std::string> text = CharsetToUtf8(encoding.name, bytes, encoding.unit_bytes,
                                                  is_lenient ? "\uFFFD" : kInvalidUnit);
  if (text) return {.text = *std::move(text)};
  return {.problem = fmt::format("this system's iconv cannot read {}; save the file as UTF-8",
                                 encoding.name),
          .line = 1};
}

// Refuses the invalid bytes of values, and replaces those of comments.
SavedText Checked(SavedText saved, const Encoding& encoding, SavedFormat format) {
  if (!saved.problem.empty() || (!HasNul(saved.text) && IsUtf8(saved.text))) return saved;
  // Also in a comment: a damaged file has a block of NULs in the place of its lines.
  if (const size_t line = FirstLineWith(saved.text, SavedFormat::kPlain, HasNul)) {
    return {.problem = "this is not a text file in UTF-8, or in UTF-16 with a byte order mark",
            .line = line,
            .is_binary = true};
  }
  if (const size_t line = FirstLineWith(saved.text, format, IsNotUtf8)) {
    return {.problem = fmt::format(
                "this line is not valid {}; correct it, and save the file as UTF-8", encoding.name),
            .line = line};
  }
  std::string text;
  for (SavedLines lines(saved.text, format); lines.Next();) {
    text += lines.value;
    text += ReadableComment(lines.comment);
  }
  saved.text = std::move(text);
  return saved;
}

}  // namespace

SavedText DecodeSavedText(std::string_view bytes, SavedFormat format) {
  using enum SavedFormat;
  const auto marked = std::ranges::find_if(
      kMarked, [bytes](const Encoding& one) { return bytes.starts_with(one.mark); });
  Encoding encoding = kUtf8;
  if (marked != kMarked.end()) {
    encoding = *marked;
    bytes.remove_prefix(encoding.mark.size());
  } else if (format == kConfiguration) {
    encoding = UnmarkedUtf16(bytes).value_or(kUtf8);
  } else if ((format == kAddressList || format == kAddressTable) && !IsUtf8(bytes) &&
             FirstLineWith(bytes, format, IsNotUtf8) != 0 &&
             FirstLineWith(bytes, format, HasUtf8Letters) == 0) {
    encoding = kWindows1252;
  }
  SavedText saved = Converted(bytes, encoding, format);
  if (format == kConfiguration) return saved;
  // Concatenated files have a mark in the middle.
  if (format != kPlain) absl::StrReplaceAll({{"\n\uFEFF", "\n"}}, &saved.text);
  saved.is_windows_1252 = encoding.mark.empty();
  return Checked(std::move(saved), encoding, format);
}

absl::StatusOr<std::string> SavedTextOf(std::string_view name, std::string_view bytes,
                                        SavedFormat format) {
  SavedText saved = DecodeSavedText(bytes, format);
  if (saved.problem.empty()) return std::move(saved.text);
  return MakeStatus(absl::StatusCode::kInvalidArgument, "{}:{}: {}", name, saved.line,
                    saved.problem);
}

std::string ReadableComment(std::string_view comment) {
  if (IsUtf8(comment)) return std::string(comment);
  return CharsetToUtf8(kWindows1252.name, comment, 1, "\uFFFD").value_or(MendUtf8(comment));
}

}  // namespace holdfast
