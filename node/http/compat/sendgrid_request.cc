#include "node/http/compat/sendgrid_request.h"
#include "node/bulk/templates/provider_tags.h"

#include <absl/strings/escaping.h>
#include <absl/strings/str_replace.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/ascii.h"
#include "base/text.h"
#include "node/bulk/templates/template_routes.h"
#include "node/inbound/api/json_field.h"
#include "node/inbound/api/router.h"
#include "smtp/compose/field_values.h"
#include "smtp/compose/header_writer.h"
#include "smtp/compose/message_template.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/written_address.h"

namespace holdfast::node {
namespace {

constexpr size_t kSendGridLabelBytesMax = 998;
constexpr size_t kSendGridValueBytesMax = 16 << 10;
constexpr size_t kSendGridMembersMax = 150;
constexpr size_t kSendGridCategoriesMax = 10;
constexpr int64_t kSendGridSecondsMax = 7'258'118'400;  // The year 2200.

constexpr int kLegacyTagsMax = 4;  // Each is a copy of the request's content.
constexpr std::string_view kSubjectTag = "<%subject%>";
constexpr std::string_view kBodyTag = "<%body%>";

// A subject or name, which the client may have folded and encoded.
std::string ReadSendGridLine(const JsonField& field, size_t bytes_max) {
  std::string line = smtp::PlainText(smtp::UnfoldedValue(field.Text(bytes_max)));
  const absl::Status valid = smtp::CheckFieldText(line);
  if (!valid.ok()) field.Fail(std::string(Message(valid)));
  return line;
}

smtp::NamedAddress ReadSendGridAddress(const JsonField& field) {
  field.AllowOnly({"email", "name"});
  const JsonField email = field["email"].Required();
  const auto written = smtp::ReadAddress(email.Line(kSendGridLabelBytesMax));
  if (email.present() && !written.ok()) email.Fail(std::string(Message(written.status())));
  smtp::NamedAddress address{ReadSendGridLine(field["name"], kSendGridLabelBytesMax),
                             written.ok() ? written->path.mailbox() : ""};
  // Anymail quotes names, because SendGrid does not.
  if (address.name.starts_with('"') && address.name.ends_with('"')) {
    const std::string text = format("{} <{}>", address.name, address.address);
    address = smtp::ParseNamedAddress(text).value_or(address);
  }
  return address;
}

std::vector<smtp::NamedAddress> ReadSendGridAddresses(const JsonField& field) {
  std::vector<smtp::NamedAddress> addresses;
  for (const JsonField& item : field.Items(kProviderRecipientsMax)) {
    addresses.push_back(ReadSendGridAddress(item));
  }
  return addresses;
}

// Numbers and booleans are taken as text, and null as empty.
TextByName ReadTexts(const JsonField& field) {
  TextByName texts;
  // PHP writes an empty object as [].
  if (field.Is(JsonValue::Kind::kArray) && field.value()->items.empty()) return texts;
  for (const JsonField& member : field.Members(kSendGridMembersMax)) {
    const bool is_plain = member.Is(JsonValue::Kind::kNumber) || member.Is(JsonValue::Kind::kBool);
    texts[member.value()->name] =
        is_plain ? member.value()->text : member.Text(kSendGridValueBytesMax);
  }
  return texts;
}

void ReadTemplateData(const JsonField& field, const JsonField& root, Personalization* version) {
  const JsonField data = field["dynamic_template_data"];
  const bool has_template = root["template_id"].present();
  // PHP writes an empty object as [].
  if (!data.present() || (data.Is(JsonValue::Kind::kArray) && data.value()->items.empty())) return;
  if (!has_template || !data.Is(JsonValue::Kind::kObject)) {
    return data.Fail("must be an object, and needs template_id");
  }
  version->variables = data.value()->items;
}

// `has_subject`: the template has one, which takes precedence at SendGrid.
Personalization ReadPersonalization(const JsonField& field, const JsonField& root,
                                    const ProviderMail& mail, bool has_subject) {
  field.AllowOnly({"to", "cc", "bcc", "from", "subject", "headers", "substitutions", "custom_args",
                   "send_at", "dynamic_template_data"});
  Personalization version;
  version.to = ReadSendGridAddresses(field["to"].Required());
  if (field["to"].present() && version.to.empty()) field["to"].Fail("must have an address");
  version.cc = ReadSendGridAddresses(field["cc"]);
  version.bcc = ReadSendGridAddresses(field["bcc"]);
  if (field["from"].present() && ReadSendGridAddress(field["from"]) != mail.draft.from) {
    field["from"].Fail("must equal the request's; send one request for each sender");
  }
  if (!has_subject && !field["subject"].present()) root["subject"].Required();
  std::string subject = ReadSendGridLine(field["subject"], kSendGridValueBytesMax);
  if (!has_subject && !subject.empty() && subject != mail.draft.subject) {
    version.headers.push_back({"Subject", std::move(subject)});
  }
  for (const auto& [name, value] : ReadTexts(field["headers"])) {
    version.headers.push_back({name, smtp::UnfoldedValue(value)});
  }
  version.substitutions = ReadTexts(field["substitutions"]);
  version.metadata = ReadTexts(field["custom_args"]);
  ReadTemplateData(field, root, &version);
  return version;
}

void ReadPersonalizations(const JsonField& root, bool has_subject, ProviderMail* mail) {
  const JsonField list = root["personalizations"].Required();
  const std::vector<JsonField> items = list.Items(kProviderRecipientsMax);
  if (list.present() && items.empty()) list.Fail("must have a personalization");
  mail->is_mailing = items.size() > 1;
  // A mailing's status shows the subject of its template.
  if (!has_subject && !root["subject"].present() && !items.empty()) {
    mail->draft.subject = ReadSendGridLine(items.front()["subject"], kSendGridValueBytesMax);
  }
  std::optional<int64_t> first_send_at;
  for (const JsonField& item : items) {
    const JsonField own = item["send_at"];
    const std::optional<int64_t> send_at =
        (own.present() ? own : root["send_at"]).Integer(0, kSendGridSecondsMax);
    if (mail->personalizations.empty()) first_send_at = send_at;
    if (send_at != first_send_at) {
      own.Fail("must be equal in all personalizations; send one request for each time");
    }
    mail->personalizations.push_back(ReadPersonalization(item, root, *mail, has_subject));
  }
  if (first_send_at.value_or(0) > 0) mail->send_at = absl::FromUnixSeconds(*first_send_at);
  if (mail->RecipientCount() > kProviderRecipientsMax) {
    list.Fail(format("must have at most {} recipients in all", kProviderRecipientsMax));
  }
}

void ReadSendGridContent(const JsonField& root, smtp::Draft* draft) {
  if (!root["template_id"].present()) root["content"].Required();
  for (const JsonField& part : root["content"].Items(2)) {
    part.AllowOnly({"type", "value"});
    const std::string type =
        smtp::ToLowerAscii(part["type"].Required().Line(kSendGridLabelBytesMax));
    std::string& text = type.starts_with("text/html") ? draft->html : draft->text;
    if (!text.empty() || !(type.starts_with("text/html") || type.starts_with("text/plain"))) {
      part["type"].Fail("must be text/plain or text/html, each once; attach other content");
    }
    text = part["value"].Required().Text(kApiBodyBytesMax);
  }
  for (const JsonField& item : root["attachments"].Items(smtp::kDraftAttachmentsMax)) {
    // The clients' examples have a "name", which is not used, and types such as "jpg".
    item.AllowOnly(
        {"content", "type", "filename", "name", "disposition", "content_id", "contentId"});
    smtp::Attachment& attachment = draft->attachments.emplace_back();
    if (!absl::Base64Unescape(item["content"].Required().Text(kApiBodyBytesMax),
                              &attachment.content)) {
      item["content"].Fail("must be base64");
    }
    attachment.content_type = item["type"].Line(kSendGridLabelBytesMax);
    if (!attachment.content_type.contains('/')) attachment.content_type.clear();
    attachment.filename = item["filename"].Line(kSendGridLabelBytesMax);
    if (item["disposition"].Line(kSendGridLabelBytesMax) != "inline") continue;
    // The Node.js client sends the spelling of its TypeScript type.
    const std::string id =
        item[item["contentId"].present() ? "contentId" : "content_id"].Line(kSendGridLabelBytesMax);
    const bool has_brackets = id.size() > 2 && id.front() == '<' && id.back() == '>';
    attachment.content_id = has_brackets ? id.substr(1, id.size() - 2) : id;
  }
}

// Any other value is accepted, and asks for nothing.
bool IsTrackingEnabled(const JsonField& flag) {
  return flag.Is(JsonValue::Kind::kBool) && flag.Flag();
}

// The tag marks a place for the image, which here is always at the end.
void RemoveOpenTag(const JsonField& settings, smtp::Draft* draft) {
  const JsonField tag = settings["substitution_tag"];
  if (!IsTrackingEnabled(settings["enable"]) || !tag.Is(JsonValue::Kind::kString)) return;
  const std::string& text = tag.value()->text;
  if (text.empty() || text.size() > smtp::kPlaceholderBytesMax) return;
  for (std::string* part : {&draft->text, &draft->html}) absl::StrReplaceAll({{text, ""}}, part);
}

void ReadSendGridSettings(const JsonField& root, ProviderMail* mail) {
  for (const JsonField& setting : root["mail_settings"].Members(kSendGridMembersMax)) {
    const bool enabled = setting["enable"].Flag();
    if (setting.value()->name == "sandbox_mode") {
      mail->test_mode = enabled;
    } else if (setting.value()->name == "bypass_list_management") {
      mail->ignores_opt_outs = enabled;
    } else if (enabled) {
      setting.Fail("is not supported; disable it");
    }
  }
  const JsonField clicks = root["tracking_settings"]["click_tracking"];
  mail->tracking.opens = IsTrackingEnabled(root["tracking_settings"]["open_tracking"]["enable"]);
  mail->tracking.clicks = IsTrackingEnabled(clicks["enable"]);
  mail->tracking.text_clicks = mail->tracking.clicks && IsTrackingEnabled(clicks["enable_text"]);
  if (IsTrackingEnabled(root["tracking_settings"]["ganalytics"]["enable"])) {
    NoteIgnoredOption("ganalytics", kProviderOnlyOption, mail->ignored_options);
  }
  const JsonField subscription = root["tracking_settings"]["subscription_tracking"];
  const std::string tag = subscription["substitution_tag"].Line(smtp::kPlaceholderBytesMax);
  if (!subscription["enable"].Flag()) return;
  if (!tag.empty()) return mail->unsubscribe_placeholders.push_back(tag);
  mail->text_footer = subscription["text"].Text(kSendGridValueBytesMax);
  mail->html_footer = subscription["html"].Text(kSendGridValueBytesMax);
  if (mail->text_footer.empty()) mail->text_footer = "Unsubscribe: <% %>";
  if (mail->html_footer.empty()) mail->html_footer = "<p><% Unsubscribe %></p>";
}

bool HasText(std::string_view text, std::string_view part) { return text.find(part) != text.npos; }

bool AnyPartHas(const StoredTemplate& stored, std::string_view text) {
  return HasText(stored.subject(), text) || HasText(stored.text(), text) ||
         HasText(stored.html(), text);
}

std::string TextAsHtml(const std::string& text) {
  return absl::StrReplaceAll(
      text, {{"&", "&amp;"}, {"<", "&lt;"}, {">", "&gt;"}, {"\"", "&quot;"}, {"\n", "<br>\n"}});
}

// Puts the request's content in the place of <%body%>.
void FillBodyTags(const smtp::Draft& request, StoredTemplate& stored) {
  const std::string html = request.html.empty() ? TextAsHtml(request.text) : request.html;
  if (stored.text().empty()) stored.set_text(std::string(kBodyTag));
  if (stored.html().empty() && !request.html.empty()) stored.set_html(std::string(kBodyTag));
  // A text part without the content would hide it from those who read only that part.
  if (request.text.empty() && !stored.html().empty() && HasText(stored.text(), kBodyTag)) {
    stored.clear_text();
  }
  absl::StrReplaceAll({{ToAbsl(kBodyTag), request.text}}, stored.mutable_text());
  absl::StrReplaceAll({{ToAbsl(kBodyTag), html}}, stored.mutable_html());
}

// Puts the request's subjects in the place of <%subject%>.
absl::Status FillSubjectTags(StoredTemplate& stored, bool is_dynamic, ProviderMail* mail) {
  const bool is_in_body =
      HasText(stored.text(), kSubjectTag) || HasText(stored.html(), kSubjectTag);
  for (Personalization& version : mail->personalizations) {
    if (version.headers.empty() || version.headers.front().name != "Subject") continue;
    std::string& own = version.headers.front().value;
    if (!mail->is_mailing) {
      mail->draft.subject = own;
      version.headers.erase(version.headers.begin());
    } else if (is_in_body || is_dynamic) {
      return BadParameter(kSubjectTag,
                          "this template needs the same subject in all personalizations");
    } else {
      own = absl::StrReplaceAll(stored.subject(), {{ToAbsl(kSubjectTag), own}});
    }
  }
  if (is_dynamic && HasText(mail->draft.subject, "{{")) {
    return BadParameter(kSubjectTag,
                        "the subject has {{, which a dynamic template would read as a tag");
  }
  for (std::string* part : {stored.mutable_subject(), stored.mutable_text()}) {
    absl::StrReplaceAll({{ToAbsl(kSubjectTag), mail->draft.subject}}, part);
  }
  absl::StrReplaceAll({{ToAbsl(kSubjectTag), TextAsHtml(mail->draft.subject)}},
                      stored.mutable_html());
  return absl::OkStatus();
}

// A legacy template frames the request's content and takes `substitutions`. A dynamic one is
// Handlebars, and takes `dynamic_template_data`.
absl::Status UseSendGridTemplate(StoredTemplate stored, const JsonField& root, ProviderMail* mail) {
  smtp::Draft& draft = mail->draft;
  NormalizeProviderTags({*stored.mutable_text(), *stored.mutable_html()});
  bool has_variables = false;
  bool has_substitutions = false;
  for (const Personalization& version : mail->personalizations) {
    has_variables |= !version.variables.empty();
    has_substitutions |= !version.substitutions.empty();
  }
  const bool has_body = AnyPartHas(stored, kBodyTag);
  const bool has_subject = AnyPartHas(stored, kSubjectTag);
  // Without variables, the braces of a legacy template can only be keys of substitutions.
  const bool is_dynamic =
      has_variables || (has_substitutions ? stored.name().starts_with("d-")
                                          : AnyPartHas(stored, "{{") || !(has_body || has_subject));
  if (is_dynamic && has_substitutions) {
    for (const JsonField& item : root["personalizations"].Items(kProviderRecipientsMax)) {
      if (!item["substitutions"].present()) continue;
      item["substitutions"].Fail(
          "cannot be used with a dynamic template; use dynamic_template_data");
    }
  }
  for (const std::string* part : {&stored.subject(), &stored.text(), &stored.html()}) {
    for (const std::string_view tag : {kSubjectTag, kBodyTag}) {
      std::string copy = *part;
      if (absl::StrReplaceAll({{ToAbsl(tag), ""}}, &copy) <= kLegacyTagsMax) continue;
      return BadParameter(tag, format("a part may have this tag at most {} times", kLegacyTagsMax));
    }
  }
  if (has_subject) HOLDFAST_RETURN_IF_ERROR(FillSubjectTags(stored, is_dynamic, mail));
  if (has_body && is_dynamic && (HasText(draft.text, "{{") || HasText(draft.html, "{{"))) {
    return BadParameter(kBodyTag,
                        "the content has {{, which a dynamic template would read as a tag");
  }
  if (has_body) {
    FillBodyTags(draft, stored);
  } else if (!Trimmed(draft.text).empty() || !Trimmed(draft.html).empty()) {
    NoteIgnoredOption("content", "the template has no <%body%>", mail->ignored_options);
  }
  draft.text.clear();
  draft.html.clear();
  if (!stored.subject().empty()) draft.subject.clear();
  HOLDFAST_RETURN_IF_ERROR(mail->UseTemplate(stored));
  if (!is_dynamic) mail->stored.reset();
  mail->engine = smtp::TemplateEngine::kSendGrid;
  return mail->TranslateTags();
}

}  // namespace

std::optional<ApiProblem> ReadSendGridMail(const JsonValue& document, ProviderMail* mail,
                                           const TemplateLookup& lookup) {
  std::vector<FieldError> errors;
  const JsonField root(document, &errors);
  std::optional<StoredTemplate> stored;
  if (const JsonField id = root["template_id"]; id.present()) {
    absl::StatusOr<StoredTemplate> found = lookup(id.Line(kSendGridLabelBytesMax));
    if (!found.ok()) {
      ApiProblem problem = ProblemAtMember(found.status());
      if (problem.errors.empty()) return problem;
      return InvalidField("/template_id", std::move(problem.errors.front().detail));
    }
    stored = *std::move(found);
  }
  root.AllowOnly({"personalizations", "from", "reply_to", "reply_to_list", "subject", "content",
                  "attachments", "template_id", "headers", "categories", "custom_args", "send_at",
                  "mail_settings", "tracking_settings"});
  smtp::Draft& draft = mail->draft;
  if (root["from"].Required().present()) draft.from = ReadSendGridAddress(root["from"]);
  draft.reply_to = ReadSendGridAddresses(root["reply_to_list"]);
  if (root["reply_to"].present()) draft.reply_to.push_back(ReadSendGridAddress(root["reply_to"]));
  draft.subject = ReadSendGridLine(root["subject"], kSendGridValueBytesMax);
  for (const auto& [name, value] : ReadTexts(root["headers"])) mail->AddHeader(name, value);
  for (const JsonField& category : root["categories"].Items(kSendGridCategoriesMax)) {
    mail->tags.push_back(category.Line(kSendGridLabelBytesMax));
  }
  mail->metadata = ReadTexts(root["custom_args"]);
  ReadSendGridContent(root, &draft);
  ReadSendGridSettings(root, mail);
  const bool has_subject =
      stored && !stored->subject().empty() && !HasText(stored->subject(), kSubjectTag);
  ReadPersonalizations(root, has_subject, mail);
  if (stored && errors.empty()) {
    const absl::Status used = UseSendGridTemplate(*std::move(stored), root, mail);
    if (!used.ok()) return ProblemOf(used);
  }
  RemoveOpenTag(root["tracking_settings"]["open_tracking"], &draft);
  if (mail->ignores_opt_outs && (mail->is_mailing || !mail->campaign.empty())) {
    root["mail_settings"]["bypass_list_management"].Fail(
        "is only for single messages; send one personalization, without a campaign");
  }
  if (errors.empty()) return std::nullopt;
  return InvalidRequest(std::move(errors));
}

}  // namespace holdfast::node
