#include "node/outbound/suppression/recipient_tokens.h"

#include <algorithm>
#include <cstdint>

#include "base/text.h"
#include "node/config/stream_settings.h"
#include "node/outbound/suppression/suppressions.h"
#include "node/outbound/suppression/token_keys.h"

namespace holdfast::node {
namespace {

// Gmail reports spam rates for each part, so none of them may identify a recipient. The user's name
// is a credential, and appears only as a hash.
std::string FeedbackId(const MailOrigin& origin) {
  return format("Feedback-ID: {}:{}:{}:holdfast\r\n",
                origin.mailing.empty() ? "none" : origin.mailing,
                HashText(AddressHash(origin.owner)).substr(0, 8), origin.stream);
}

}  // namespace

bool NeedsTokens(const StreamSettings& stream) {
  return !stream.return_domain.empty() || !stream.unsubscribe_url.empty();
}

absl::StatusOr<RecipientTokens> MakeRecipientTokens(TokenKeys* keys, const StreamSettings& stream,
                                                    const MailOrigin& origin,
                                                    const queue::QueueId& queue_id,
                                                    std::string_view address,
                                                    const std::optional<std::string>& sender,
                                                    absl::Time now) {
  RecipientTokens made;
  if (origin.bulk) made.feedback_id = FeedbackId(origin);
  if (!NeedsTokens(stream)) return made;
  if (keys == nullptr) return absl::UnavailableError("this node has no token keys");
  Token token = TokenFor(queue_id, origin, address);
  token.sender = sender.value_or("");
  HOLDFAST_ASSIGN_OR_RETURN(made.unsubscribe_url,
                            keys->UnsubscribeUrl(stream.unsubscribe_url, token));
  if (stream.allow_tracking)
    made.tracking_url_of = keys->TrackingUrls(stream.unsubscribe_url, token);
  if (origin.bulk && !made.unsubscribe_url.empty()) {
    made.own_transaction = true;
    made.link_from = [keys, token, base = stream.unsubscribe_url, link = made.unsubscribe_url,
                      names_sender = sender.has_value()](const std::string& domain) {
      if (!names_sender || domain.empty() || domain == token.sender) return link;
      Token other = token;
      other.sender = domain;
      return keys->UnsubscribeUrl(base, other).value_or(link);
    };
  }
  if (stream.return_domain.empty()) return made;
  made.own_transaction = true;
  if (origin.bulk) {
    HOLDFAST_ASSIGN_OR_RETURN(const std::string id, keys->Encode(token, TokenPurpose::kFeedback));
    made.cfbl_domain = stream.return_domain;
    made.cfbl = format("CFBL-Address: {}@{}; report=arf\r\nCFBL-Feedback-ID: {}\r\n",
                       kFeedbackLocalPart, stream.return_domain, id);
  }
  // Whole days, so that a receiver that greylists sees the same sender again.
  const int64_t days = (now - queue_id.time()) / absl::Hours(24);
  token.days_queued = static_cast<uint8_t>(std::clamp<int64_t>(days, 0, UINT8_MAX));
  HOLDFAST_ASSIGN_OR_RETURN(const std::string local_part,
                            keys->Encode(token, TokenPurpose::kReturnPath));
  made.return_path = format("{}@{}", local_part, stream.return_domain);
  return made;
}

}  // namespace holdfast::node
