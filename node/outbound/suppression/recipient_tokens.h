// node/outbound/suppression/recipient_tokens.h
// What delivery adds to mail in a stream for one recipient: a return path, and for bulk mail the
// header fields for one-click unsubscribe (RFC 8058), feedback loops (RFC 9477) and Gmail's
// Feedback-ID. They are computed at each attempt from the current policy, and are not stored.
// Threads: values and thread-safe functions.
#pragma once

#include <absl/time/time.h>

#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "node/outbound/suppression/token.h"

namespace holdfast::smtp {
struct DkimHeaderField;
}

namespace holdfast::node {

class TokenKeys;
struct StreamSettings;

struct RecipientTokens {
  // Fields that are added together or not at all.
  struct Fields {
    std::vector<std::string_view> names;  // In lower case.
    std::string text;                     // Each field ends with CRLF.
  };

  std::string return_path;      // Replaces the envelope sender. Empty: that stays.
  std::string unsubscribe_url;  // Empty: the stream has none.
  std::vector<Fields> fields;
  bool own_transaction = false;  // They differ between the recipients of a message.

  // The fields to prepend to a message with this header. It keeps its own fields of the same names,
  // and a signature that it already has stays valid.
  std::string FieldsFor(const std::vector<smtp::DkimHeaderField>& header) const;
};

// Whether the stream's mail needs the cluster's token key.
bool NeedsTokens(const StreamSettings& stream);

// `keys` may be null unless NeedsTokens(). Errors: those of TokenKeys::Encode().
absl::StatusOr<RecipientTokens> MakeRecipientTokens(TokenKeys* keys, const StreamSettings& stream,
                                                    const MailOrigin& origin,
                                                    const queue::QueueId& queue_id,
                                                    std::string_view address, absl::Time now);

}  // namespace holdfast::node
