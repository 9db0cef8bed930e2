#include "node/outbound/suppression/recipient_tokens.h"

#include <algorithm>
#include <cstdint>

#include "base/text.h"
#include "node/config/stream_settings.h"
#include "node/outbound/suppression/suppressions.h"
#include "node/outbound/suppression/token_keys.h"
#include "smtp/dkim/dkim_header.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

// A signature that lists an absent field is broken by adding that field (RFC 6376 5.4).
bool Occupies(const smtp::DkimHeaderField& field, std::string_view name) {
  return field.name == name || (field.name == "dkim-signature" &&
                                smtp::ToLowerAscii(field.text).find(name) != std::string::npos);
}

// Gmail reports spam rates for each part, so none of them may identify a recipient. The user's name
// is a credential, and appears only as a hash.
std::string FeedbackId(const MailOrigin& origin) {
  return format("Feedback-ID: {}:{}:{}:holdfast\r\n",
                origin.mailing.empty() ? "none" : origin.mailing,
                HashText(AddressHash(origin.owner)).substr(0, 8), origin.stream);
}

}  // namespace

std::string RecipientTokens::FieldsFor(const std::vector<smtp::DkimHeaderField>& header) const {
  std::string text;
  for (const Fields& group : fields) {
    const bool is_taken = std::any_of(header.begin(), header.end(), [&group](const auto& field) {
      return std::any_of(group.names.begin(), group.names.end(),
                         [&field](std::string_view name) { return Occupies(field, name); });
    });
    if (!is_taken) text += group.text;
  }
  return text;
}

bool NeedsTokens(const StreamSettings& stream) {
  return !stream.return_domain.empty() || !stream.unsubscribe_url.empty();
}

absl::StatusOr<RecipientTokens> MakeRecipientTokens(TokenKeys* keys, const StreamSettings& stream,
                                                    const MailOrigin& origin,
                                                    const queue::QueueId& queue_id,
                                                    std::string_view address, absl::Time now) {
  RecipientTokens made;
  if (origin.bulk) made.fields.push_back({{"feedback-id"}, FeedbackId(origin)});
  if (!NeedsTokens(stream)) return made;
  if (keys == nullptr) return absl::UnavailableError("this node has no token keys");
  Token token = TokenFor(queue_id, origin, address);
  HOLDFAST_ASSIGN_OR_RETURN(made.unsubscribe_url,
                            keys->UnsubscribeUrl(stream.unsubscribe_url, token));
  if (origin.bulk && !made.unsubscribe_url.empty()) {
    made.own_transaction = true;
    made.fields.push_back(
        {{"list-unsubscribe", "list-unsubscribe-post"},
         format("List-Unsubscribe: <{}>\r\nList-Unsubscribe-Post: List-Unsubscribe=One-Click\r\n",
                made.unsubscribe_url)});
  }
  if (stream.return_domain.empty()) return made;
  made.own_transaction = true;
  if (origin.bulk) {
    HOLDFAST_ASSIGN_OR_RETURN(const std::string id, keys->Encode(token, TokenPurpose::kFeedback));
    made.fields.push_back({{"cfbl-address", "cfbl-feedback-id"},
                           format("CFBL-Address: {}@{}; report=arf\r\nCFBL-Feedback-ID: {}\r\n",
                                  kFeedbackLocalPart, stream.return_domain, id)});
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
