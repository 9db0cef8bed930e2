// smtp/mime/mime_reader.h
// MimeReader is a streaming parser for the parts of a message: header sections, the bodies of
// single parts, and the text between them. It calls a MimeVisitor in byte order, and all bytes
// together are the message as SMTP carries it: every line ends in CRLF, including the last. Equal
// content gives equal calls however it is split, except that text may come in other pieces.
//
// Multiparts are read to any useful depth, as are nested messages. Signed and encrypted
// multiparts are single parts here: nothing in them may be changed, so nothing in them needs to be
// known.
//
// Threads:  owned by one conversion. Lifetime: the visitor outlives it.
// Limits:   memory is at most kFieldBytesMax for the current field, as much for its last line, and
//           kLevelsMax boundaries of kBoundaryBytesMax, besides a copy of the current piece.
//           Multiparts beyond these limits are single parts that may not be changed.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "smtp/mime/mime_type.h"
#include "smtp/protocol/data_framing.h"

namespace holdfast::smtp {

// The structure of the body after a header section.
enum class PartShape {
  kSingle,     // One body.
  kMultipart,  // Parts between delimiters.
  kMessage,    // Another message: a header section follows at once.
  kUntouched,  // One body in which no byte may change: signed, encrypted, or a fragment.
  kUnknown,    // The same, because its structure exceeds the limits.
};

struct PartFacts {
  PartShape shape = PartShape::kSingle;
  MimeType type;
  TransferEncoding encoding = TransferEncoding::kSevenBit;
  bool has_encoding = false;  // There is a Content-Transfer-Encoding.
  bool has_version = false;   // There is a MIME-Version.
  // The section ended with an empty line, not with a line that is no field, or with a delimiter.
  bool ends_with_empty_line = false;
};

struct FieldPiece {
  std::string_view name;  // Lower case, cut to 80 bytes.
  std::string_view text;  // With the name, folded as it was, with line ends.
  // A field over kFieldBytesMax comes in pieces, cut at line ends or blanks if it has any.
  bool first = true;
};

class MimeVisitor {
 public:
  virtual ~MimeVisitor() = default;
  // A header section begins: that of a whole message (the outermost, or one in a part), or of a
  // part of a multipart. `levels`: multiparts that are open around it.
  virtual void OnHeader(bool of_message, size_t levels) = 0;
  virtual void OnField(const FieldPiece& field) = 0;
  virtual void OnHeaderEnd(const PartFacts& facts) = 0;
  // The body of a single part, without line ends in the text.
  virtual void OnText(std::string_view text) = 0;
  virtual void OnLineEnd() = 0;
  // `last`: nothing follows it, not even a delimiter.
  virtual void OnBodyEnd(bool last) = 0;
  // Delimiters with the line ends that belong to them, and text that readers skip.
  virtual void OnBetween(std::string_view bytes) = 0;
};

class MimeReader {
 public:
  static constexpr size_t kFieldBytesMax = 64 * 1024;
  static constexpr size_t kLevelsMax = 100;
  static constexpr size_t kBoundaryBytesMax = 200;  // RFC 2046 5.1.1 allows 70.

  explicit MimeReader(MimeVisitor& visitor);

  // Takes the content in order, in pieces of any size, with any line ends.
  void Feed(std::string_view bytes);
  // Call once, when the content is complete.
  void Finish();

 private:
  enum class Section { kHeader, kBody, kBetween };
  struct Level {
    std::string boundary;
    bool digest = false;  // Its parts are messages unless they say otherwise (RFC 2046 5.1.5).
  };

  void ReadPiece(std::string_view piece);
  void ReadText(std::string_view piece);
  void ReadHeaderPiece(std::string line);
  void DivideLongLine(std::string line);
  void BeginHeader(bool of_message);
  void FlushField();
  void EndHeader(bool empty_line);
  PartShape ShapeOf(const MimeType& type) const;
  // If `line` is a delimiter of any level, closes the parts that it ends and opens the next one.
  bool ReadDelimiter(std::string_view line);

  MimeVisitor& visitor_;
  ContentScanner line_ends_{BareLineEnds::kNormalise};
  std::string normal_;  // The current piece, with CRLF line ends.
  std::vector<Level> levels_;
  Section section_ = Section::kHeader;
  bool line_start_ = true;
  std::string line_;  // A header line or possible delimiter, buffered until it is complete.
  bool line_end_held_ = false;  // A body's line end, which may belong to a delimiter.

  // The current header section.
  bool header_of_message_ = true;
  PartFacts facts_;
  std::string field_;
  std::string field_name_;
  bool field_first_ = true;
  bool in_token_ = false;  // In the middle of a line that is too long to be held.
};

}  // namespace holdfast::smtp
