// Fuzzes the readers of Mailgun's forms, SendGrid's JSON and providers' control fields, and the
// conversion of their results. The input is also a text with providers' tags.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "node/bulk/templates/provider_tags.h"
#include "node/http/compat/mailgun_request.h"
#include "node/http/compat/sendgrid_request.h"
#include "node/inbound/api/form.h"

namespace holdfast::node {
namespace {

absl::StatusOr<StoredTemplate> AnyTemplate(std::string_view) {
  StoredTemplate stored;
  stored.set_subject("{{v}}");
  stored.set_html("{{#each recipient.l}}{{this}}%recipient.v%{{/each}}{{v}}");
  return stored;
}

void Convert(ProviderMail mail) {
  HOLDFAST_CHECK(mail.RecipientCount() > 0 && mail.RecipientCount() <= kProviderRecipientsMax);
  HOLDFAST_CHECK(mail.is_mailing || mail.personalizations.size() == 1);
  if (mail.is_mailing) mail.AddUnsubscribeLinks();
  if (mail.is_mailing) return MailingOf(std::move(mail)).IgnoreError();
  MessageOf(std::move(mail)).IgnoreError();
}

void TranslateTags(std::string_view input) {
  std::string text(input);
  std::string html(input);
  NormalizeProviderTags({text, html});
  ReplaceUnsubscribeTags({text, html}, "{{unsubscribe_url}}");
  ReplaceAccountTags({text, html});
  RefuseOtherTags({text, html}).IgnoreError();
}

}  // namespace
}  // namespace holdfast::node

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  namespace node = holdfast::node;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  if (const auto form = node::ParseUrlEncoded(input); form.ok()) {
    for (const bool mime : {false, true}) {
      auto mail = node::ReadMailgunForm(*form, mime, node::AnyTemplate);
      if (mail.ok()) node::Convert(*std::move(mail));
    }
  }
  for (const char* name : {"X-SMTPAPI", "X-SES-MESSAGE-TAGS", "X-Mailgun-Deliver-By"}) {
    node::ProviderOptions options;
    node::ReadProviderField(name, input, &options).IgnoreError();
  }
  node::TranslateTags(input);
  node::JsonValue document;
  node::ProviderMail mail;
  if (!node::ParseJson(input, &document) &&
      !node::ReadSendGridMail(document, &mail, node::AnyTemplate)) {
    node::Convert(std::move(mail));
  }
  return 0;
}
