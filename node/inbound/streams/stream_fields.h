// node/inbound/streams/stream_fields.h
// Reads and removes the header fields X-Holdfast-Stream and X-Holdfast-Campaign.
// Threads: pure functions.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"

namespace holdfast::node {

inline constexpr size_t kCampaignBytesMax = 200;

struct StreamFields {
  // Unfolded, and without surrounding blanks. Empty: the field is absent.
  std::string stream;
  std::string campaign;
  bool has_list_unsubscribe = false;  // That field stays in the content.
  // The content without the two fields; nullopt if it has neither.
  std::optional<std::string> content;
};

// `content` begins with the whole header section. kInvalidArgument, with a message for the sender:
// a field is empty, too long or not printable, or occurs twice with different values.
absl::StatusOr<StreamFields> TakeStreamFields(std::string_view content);

// Whether the next line is a header field, and not the body or the empty line before it.
bool StartsWithField(std::string_view text);

}  // namespace holdfast::node
