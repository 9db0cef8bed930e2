#include "smtp/mime/mime_reader.h"

#include <algorithm>
#include <utility>

#include "base/characters.h"
#include "base/check.h"

namespace holdfast::smtp {
namespace {

constexpr size_t kFieldNameBytesMax = 80;
// "--", the boundary, "--", blanks that gateways add, and the line end.
constexpr size_t kDelimiterBytesMax = MimeReader::kBoundaryBytesMax + 100;

// The length of the field name that `line` begins with, or 0 (RFC 5322 2.2, and blanks before the
// colon, 4.5).
size_t FieldNameBytes(std::string_view line) {
  size_t size = 0;
  while (size < line.size() && line[size] > ' ' && line[size] < 0x7F && line[size] != ':') ++size;
  size_t colon = size;
  while (colon < line.size() && IsBlank(line[colon])) ++colon;
  return colon < line.size() && line[colon] == ':' ? size : 0;
}

bool HasUsableBoundary(const MimeType& type) {
  return type.boundary.size() <= MimeReader::kBoundaryBytesMax &&
         std::all_of(type.boundary.begin(), type.boundary.end(),
                     [](char c) { return c >= ' ' && c < 0x7F; });
}

}  // namespace

MimeReader::MimeReader(MimeVisitor& visitor) : visitor_(visitor) { BeginHeader(true); }

void MimeReader::Feed(std::string_view bytes) {
  normal_.clear();
  line_ends_.Feed(bytes, &normal_);
  ReadPiece(normal_);
}

void MimeReader::Finish() {
  normal_.clear();
  line_ends_.Finish(&normal_);
  const uint64_t bytes = line_ends_.facts().bytes;
  if (bytes > 0 && !line_ends_.facts().ends_with_crlf) normal_ += "\r\n";
  ReadPiece(normal_);
  HOLDFAST_CHECK(line_.empty()) << "a line without its end";
  if (section_ == Section::kHeader) EndHeader(false);
  if (section_ == Section::kHeader) EndHeader(false);  // An empty message in the last part.
  if (std::exchange(line_end_held_, false)) visitor_.OnLineEnd();
  if (section_ == Section::kBody) visitor_.OnBodyEnd(true);
}

// CRLF is never split between two calls: ContentScanner writes it as one.
void MimeReader::ReadPiece(std::string_view piece) {
  while (!piece.empty()) {
    const size_t newline = piece.find('\n');
    bool whole = newline != std::string_view::npos;
    std::string_view line = piece.substr(0, whole ? newline + 1 : newline);
    const bool perhaps_delimiter = line_start_ && !levels_.empty() && line.front() == '-';
    if (section_ != Section::kHeader && line_.empty() && !perhaps_delimiter) {
      piece.remove_prefix(line.size());
      ReadText(line);
      continue;
    }
    // Whether a line is too long to buffer does not depend on how the input is split, so a second
    // pass with other pieces finds the same parts.
    const size_t held_max = section_ == Section::kHeader ? kFieldBytesMax : kDelimiterBytesMax;
    if (line_.size() + line.size() - (whole ? 2 : 0) > held_max) {
      whole = false;
      line = line.substr(0, held_max + 1 - line_.size());
    }
    piece.remove_prefix(line.size());
    line_ += line;
    if (!whole && line_.size() <= held_max) continue;
    std::string held = std::exchange(line_, std::string());
    if (section_ == Section::kHeader) {
      ReadHeaderPiece(std::move(held));
    } else if (!whole || !ReadDelimiter(held)) {
      ReadText(held);
    }
  }
}

void MimeReader::ReadText(std::string_view piece) {
  const bool whole = piece.ends_with("\r\n");
  line_start_ = whole;
  if (section_ == Section::kBetween) return visitor_.OnBetween(piece);
  if (std::exchange(line_end_held_, false)) visitor_.OnLineEnd();
  if (whole) piece.remove_suffix(2);
  if (!piece.empty()) visitor_.OnText(piece);
  line_end_held_ = whole;
}

// --- delimiters ---

bool MimeReader::ReadDelimiter(std::string_view line) {
  if (!line.starts_with("--") || levels_.empty()) return false;
  std::string_view text = line.substr(2, line.size() - 4);
  while (!text.empty() && IsBlank(text.back())) text.remove_suffix(1);
  // Innermost first. A delimiter of an outer level ends the inner ones, whose last delimiters are
  // missing.
  size_t level = levels_.size();
  bool closes = false;
  while (level > 0) {
    const std::string& boundary = levels_[level - 1].boundary;
    closes = text.size() == boundary.size() + 2 && text.ends_with("--");
    if (text.starts_with(boundary) && (closes || text.size() == boundary.size())) break;
    --level;
  }
  if (level == 0) return false;
  if (section_ == Section::kHeader) {  // The part has no body.
    FlushField();
    visitor_.OnHeaderEnd(facts_);
    section_ = Section::kBody;
  }
  if (section_ == Section::kBody) visitor_.OnBodyEnd(false);
  if (std::exchange(line_end_held_, false)) visitor_.OnBetween("\r\n");
  visitor_.OnBetween(line);
  levels_.resize(closes ? level - 1 : level);
  section_ = Section::kBetween;
  line_start_ = true;
  if (!closes) BeginHeader(false);
  return true;
}

// --- header sections ---

void MimeReader::BeginHeader(bool of_message) {
  section_ = Section::kHeader;
  header_of_message_ = of_message;
  facts_ = PartFacts{};
  visitor_.OnHeader(of_message, levels_.size());
}

// A whole line, or the beginning of one that is too long to be held.
void MimeReader::ReadHeaderPiece(std::string line) {
  const bool whole = line.ends_with("\r\n");
  if (in_token_) {
    visitor_.OnField({field_name_, line, false});
    in_token_ = !whole;
    return;
  }
  if (whole && ReadDelimiter(line)) return;
  if (line == "\r\n") return EndHeader(true);
  const bool goes_on = !field_name_.empty() && IsBlank(line.front());
  const size_t name_bytes = goes_on ? 0 : FieldNameBytes(line);
  if (!goes_on && name_bytes == 0) {
    EndHeader(false);
    // A nested message whose header section is missing, too.
    if (section_ == Section::kHeader) EndHeader(false);
    // The empty line is missing before the first delimiter.
    if (!whole || !ReadDelimiter(line)) ReadText(line);
    return;
  }
  if (!goes_on) {
    FlushField();
    field_name_ =
        LowerCase(std::string_view(line).substr(0, std::min(name_bytes, kFieldNameBytesMax)));
  } else if (field_.size() + line.size() > kFieldBytesMax && !field_.empty()) {
    visitor_.OnField({field_name_, field_, std::exchange(field_first_, false)});
    field_.clear();
  }
  if (whole) {
    field_ += line;
  } else {
    DivideLongLine(std::move(line));
  }
}

// Folds the line at its last blank, and buffers the rest as a continuation line. A line without a
// blank is passed on unchanged.
void MimeReader::DivideLongLine(std::string line) {
  size_t blank = line.find_last_of(" \t");
  while (blank != std::string::npos && blank > 0 && IsBlank(line[blank - 1])) --blank;
  if (blank == std::string::npos || blank == 0) {
    visitor_.OnField({field_name_, line, std::exchange(field_first_, false)});
    in_token_ = true;
    return;
  }
  line_ = line.substr(blank);
  line.resize(blank);
  line += "\r\n";
  visitor_.OnField({field_name_, line, std::exchange(field_first_, false)});
}

void MimeReader::FlushField() {
  if (!field_.empty()) {
    const std::string_view value = std::string_view(field_).substr(field_.find(':') + 1);
    if (!field_first_) {
      // Only the first piece of such a long field is examined, and it says nothing about MIME.
    } else if (field_name_ == "content-type" && facts_.type.type.empty()) {
      facts_.type = ParseContentType(value);
    } else if (field_name_ == "content-transfer-encoding" && !facts_.has_encoding) {
      facts_.has_encoding = true;
      facts_.encoding = ParseTransferEncoding(value);
    } else if (field_name_ == "mime-version") {
      facts_.has_version = true;
    }
    visitor_.OnField({field_name_, field_, field_first_});
  }
  field_.clear();
  field_name_.clear();
  field_first_ = true;
}

PartShape MimeReader::ShapeOf(const MimeType& type) const {
  const bool encoded = facts_.encoding == TransferEncoding::kBase64 ||
                       facts_.encoding == TransferEncoding::kQuotedPrintable;
  if (type.is("multipart", "signed") || type.is("multipart", "encrypted") ||
      type.is("message", "partial") || type.is("message", "external-body")) {
    return PartShape::kUntouched;
  }
  if (type.is("message", "rfc822")) return encoded ? PartShape::kSingle : PartShape::kMessage;
  // Without a boundary there are no parts, and RFC 2045 5.2 treats it as plain text.
  if (type.type != "multipart" || type.boundary.empty()) return PartShape::kSingle;
  const bool fits = levels_.size() < kLevelsMax && HasUsableBoundary(type);
  return fits ? PartShape::kMultipart : PartShape::kUnknown;
}

void MimeReader::EndHeader(bool empty_line) {
  FlushField();
  const bool in_digest = !header_of_message_ && levels_.back().digest;
  if (in_digest && facts_.type.type.empty()) {
    facts_.type.type = "message";
    facts_.type.subtype = "rfc822";
  }
  facts_.ends_with_empty_line = empty_line;
  facts_.shape = ShapeOf(facts_.type);
  visitor_.OnHeaderEnd(facts_);
  line_start_ = true;
  line_end_held_ = false;
  if (facts_.shape == PartShape::kMessage) return BeginHeader(true);
  section_ = Section::kBody;
  if (facts_.shape != PartShape::kMultipart) return;
  levels_.push_back({facts_.type.boundary, facts_.type.subtype == "digest"});
  section_ = Section::kBetween;
}

}  // namespace holdfast::smtp
