// node/http/compat/provider_mail.h
// ProviderMail is a send request of Mailgun or SendGrid in a common form. It becomes one message or
// a mailing.
// Threads: values and pure functions.
// Errors:  kInvalidArgument, with a message that begins with the field.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "node/inbound/api/message_submitter.h"
#include "proto/mailing.pb.h"
#include "smtp/compose/draft.h"

namespace holdfast::node {

inline constexpr size_t kProviderRecipientsMax = 1000;  // As at both providers.

using TextByName = std::map<std::string, std::string>;

// One version of the message, and everybody who gets it.
struct Personalization {
  std::vector<smtp::NamedAddress> to;
  std::vector<smtp::NamedAddress> cc;
  std::vector<smtp::NamedAddress> bcc;
  std::vector<smtp::DraftField> headers;  // These replace the draft's, and may include Subject.
  TextByName substitutions;               // By the whole placeholder.
  TextByName metadata;                    // Added to that of the request.
};

struct ProviderMail {
  // X-Holdfast-Stream and X-Holdfast-Campaign become options, not header fields.
  void AddHeader(std::string_view name, std::string_view value);
  size_t RecipientCount() const;
  // It is a mailing only because it has variables: it has one recipient, and no campaign, stream,
  // List-Unsubscribe field or unsubscribe link.
  bool IsPersonalMailing() const;

  smtp::Draft draft;                // Without To and Cc.
  std::optional<std::string> mime;  // The finished message. Of the draft, only `headers` is used.
  std::vector<Personalization> personalizations;  // Exactly one unless `is_mailing`.
  bool is_mailing = false;
  std::vector<std::string> unsubscribe_placeholders;
  std::string stream;
  std::string campaign;
  std::vector<std::string> tags;
  TextByName metadata;
  bool metadata_has_placeholders = false;
  std::optional<absl::Time> send_at;
  bool test_mode = false;
  bool ignores_opt_outs = false;  // Never with `is_mailing` or a campaign.
};

absl::StatusOr<ApiMessage> MessageOf(ProviderMail mail);
absl::StatusOr<admin::CreateMailingRequest> MailingOf(ProviderMail mail);

}  // namespace holdfast::node
