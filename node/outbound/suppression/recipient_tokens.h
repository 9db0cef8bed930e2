// node/outbound/suppression/recipient_tokens.h
// What delivery adds to mail in a stream for one recipient: a return path, and for bulk mail the
// header fields for one-click unsubscribe (RFC 8058), feedback loops (RFC 9477) and Gmail's
// Feedback-ID. They are computed at each attempt from the current policy, and are not stored.
// Threads: values and thread-safe functions.
#pragma once

#include <absl/time/time.h>

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "node/outbound/suppression/token.h"
#include "smtp/compose/tracking.h"

namespace holdfast::node {

class TokenKeys;
struct StreamSettings;

struct RecipientTokens {
  std::string return_path;              // Replaces the envelope sender. Empty: that stays.
  std::string unsubscribe_url;          // Empty: the stream has none.
  bool own_transaction = false;         // They differ between the recipients of a message.
  smtp::TrackingUrlOf tracking_url_of;  // Null: the stream does not allow tracking.

  // The rest is only for bulk mail (bulk_header.h). Each field ends with CRLF.
  std::string feedback_id;
  std::string cfbl;
  std::string cfbl_domain;
  // The link for a message with this From domain, which may be empty. Null: the stream has none.
  std::function<std::string(const std::string& domain)> link_from;
};

// Whether the stream's mail needs the cluster's token key.
bool NeedsTokens(const StreamSettings& stream);

// `keys` may be null unless NeedsTokens(), and outlives the result. `sender` is the domain of the
// envelope sender. Errors: those of TokenKeys::Encode().
absl::StatusOr<RecipientTokens> MakeRecipientTokens(TokenKeys* keys, const StreamSettings& stream,
                                                    const MailOrigin& origin,
                                                    const queue::QueueId& queue_id,
                                                    std::string_view address,
                                                    const std::optional<std::string>& sender,
                                                    absl::Time now);

}  // namespace holdfast::node
