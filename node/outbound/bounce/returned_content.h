// node/outbound/bounce/returned_content.h
// The part of the original message that a DSN returns. It is ASCII with short lines, so that the
// DSN also passes next hops without 8BITMIME.
// Threads: a pure function.
#pragma once

#include <string>
#include <string_view>

namespace holdfast::node {

struct ReturnedContent {
  std::string bytes;
  bool full = false;  // False: the header section, without the empty line.
};

// `content` is the whole message if `full`, otherwise at least its header section. A whole message
// is returned converted (smtp/mime/content_conversion.h). If that is not possible, as for a signed
// 8-bit message, only its header section is returned. This may still have non-ASCII octets in
// fields that allow no encoded words; a MIME part of type text can encode them.
ReturnedContent MakeReturnedContent(std::string_view content, bool full);

}  // namespace holdfast::node
