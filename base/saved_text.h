// base/saved_text.h
// Turns a file that a person has saved into UTF-8, for every reader. A byte order mark decides the
// encoding, and is removed. Without one, the file is UTF-8. A comment may be in any encoding, which
// never changes how a value is read. Other invalid bytes, and NUL, are refused with their line.
// Threads: any.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "base/status.h"

namespace holdfast {

// Where a file has its comments, and what else its encoding may be.
enum class SavedFormat {
  kPlain,         // No comments.
  kCommentLines,  // A line whose first visible character is '#'.
  kCommentTails,  // From '#' to the end of the line.
  kPem,           // All lines outside the blocks.
  // Lists of addresses are read as Windows-1252 if no value is in UTF-8: spreadsheets save that.
  kAddressList,   // As kCommentTails.
  kAddressTable,  // As kCommentLines.
  // For ReadWrittenText(), which finds the comments and gets the invalid bytes. Stored node files
  // and policies may be UTF-16 without a mark, with a stray last byte or an unpaired surrogate.
  kConfiguration,
};

struct SavedText {
  std::string text = {};     // Empty with a problem.
  std::string problem = {};  // What is wrong in `line`, and what to do. Empty: nothing.
  size_t line = 0;           // From 1.
  bool is_binary = false;
  bool is_windows_1252 = false;
};

SavedText DecodeSavedText(std::string_view bytes, SavedFormat format);

// The same, with kInvalidArgument "NAME:LINE: problem".
absl::StatusOr<std::string> SavedTextOf(std::string_view name, std::string_view bytes,
                                        SavedFormat format);

// In UTF-8. A comment in another encoding is read as Windows-1252.
std::string ReadableComment(std::string_view comment);

}  // namespace holdfast
