// node/http/compat/provider_mail.h
// ProviderMail is a send request of Mailgun or SendGrid in a common form. It becomes one message or
// a mailing.
// Threads: values and pure functions.
// Errors:  kInvalidArgument, with a message that begins with the field.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "node/bulk/templates/stored_template.h"
#include "node/inbound/api/json.h"
#include "node/inbound/api/message_submitter.h"
#include "node/inbound/streams/provider_options.h"
#include "proto/mailing.pb.h"
#include "smtp/compose/draft.h"
#include "smtp/compose/template_engine.h"

namespace holdfast::node {

inline constexpr size_t kProviderRecipientsMax = 1000;  // As at both providers.

// One version of the message, and everybody who gets it.
struct Personalization {
  std::vector<smtp::NamedAddress> to;
  std::vector<smtp::NamedAddress> cc;
  std::vector<smtp::NamedAddress> bcc;
  std::vector<smtp::DraftField> headers;  // These replace the draft's, and may include Subject.
  TextByName substitutions;               // By the whole placeholder.
  TextByName metadata;                    // Added to that of the request.
  std::vector<JsonValue> variables;       // For a stored template. Added to those of the request.
};

// `ignores_opt_outs` is never set with `is_mailing` or a campaign.
struct ProviderMail : ProviderOptions {
  // X-Holdfast-Stream and X-Holdfast-Campaign become options, not header fields.
  void AddHeader(std::string_view name, std::string_view value);
  absl::Status UseTemplate(const StoredTemplate& from);
  // Translates the providers' tags of a stored template, once the personalizations are read.
  absl::Status TranslateTags();
  size_t RecipientCount() const;
  // It is a mailing only because it has variables: it has one recipient, and no campaign,
  // List-Unsubscribe field or unsubscribe link.
  bool IsPersonalMailing() const;
  // Moves the footers into the draft, and translates the unsubscribe tags of the request's own
  // content. Only if there is an unsubscribe URL. Returns what asked for it, or an empty text.
  std::string AddUnsubscribeLinks();

  smtp::Draft draft;                // Without To and Cc.
  std::optional<std::string> mime;  // The finished message. Of the draft, only `headers` is used.
  std::vector<Personalization> personalizations;  // Exactly one unless `is_mailing`.
  bool is_mailing = false;
  std::vector<std::string> unsubscribe_placeholders;
  std::string stream;
  std::string campaign;
  bool metadata_has_placeholders = false;
  // SendGrid's subscription tracking: `<% %>` is the unsubscribe link, and may enclose its label.
  std::string text_footer;
  std::string html_footer;
  smtp::Tracking tracking;
  // Set if the draft has the content of a stored template.
  struct Template {
    bool allow_raw_html = false;
  };
  std::optional<Template> stored;
  smtp::TemplateEngine engine = smtp::TemplateEngine::kNone;
  std::string unsubscribe_tag;       // One that TranslateTags() has found.
  std::vector<JsonValue> variables;  // The members of an object. Strings may have placeholders.
};

absl::StatusOr<ApiMessage> MessageOf(ProviderMail mail);
absl::StatusOr<admin::CreateMailingRequest> MailingOf(ProviderMail mail);

}  // namespace holdfast::node
