// node/outbound/suppression/bulk_header.h
// Decides how a recipient's fields (recipient_tokens.h) are merged into a message's header.
//
// A message keeps its own feedback fields, and its own one-click unsubscribe. Any other
// List-Unsubscribe field is replaced, except for its mailto: addresses, because nothing says that
// its URL accepts a POST. No signature is broken unless the From domain signs the result.
//
// Threads: pure, apart from RecipientTokens::link_from.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "node/outbound/suppression/recipient_tokens.h"
#include "smtp/dkim/dkim_header.h"

namespace holdfast::node {

struct BulkHeader {
  std::string text;  // Replaces the first `replaced_bytes` of the message.
  size_t replaced_bytes = 0;
  bool has_our_cfbl = false;
  bool lacks_one_click = false;  // Because of a signature.
};

// `signs`: the message will get a signature of its From domain.
BulkHeader MergeBulkHeader(const RecipientTokens& tokens,
                           const std::vector<smtp::DkimHeaderField>& header, bool signs);

}  // namespace holdfast::node
