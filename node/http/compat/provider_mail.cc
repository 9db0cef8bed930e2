#include "node/http/compat/provider_mail.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/ascii.h"
#include "node/bulk/mailing/mailing_input.h"
#include "node/bulk/templates/json_variables.h"
#include "node/bulk/templates/provider_tags.h"
#include "node/inbound/api/json_writer.h"
#include "node/inbound/api/router.h"
#include "smtp/compose/draft_expansion.h"
#include "smtp/compose/field_values.h"
#include "smtp/compose/header_writer.h"
#include "smtp/compose/message_template.h"
#include "smtp/compose/mustache.h"
#include "smtp/compose/variables.h"
#include "smtp/mime/from_addresses.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

// For all texts of a request together, since each recipient may get a copy of some.
constexpr size_t kSubstitutedBytesMax = kApiBodyBytesMax;
constexpr std::string_view kFooterLink = "<%unsubscribe%>";

// Replaces placeholders as a mailing's template does.
class Substituter {
 public:
  absl::Status Use(const TextByName& substitutions) {
    std::vector<std::string> names;
    smtp::VariablesWriter writer;
    for (const auto& [placeholder, value] : substitutions) {
      if (placeholder.size() > smtp::kPlaceholderBytesMax) {
        return MakeStatus(absl::StatusCode::kInvalidArgument,
                          "substitutions: a name is longer than {} bytes",
                          smtp::kPlaceholderBytesMax);
      }
      names.push_back(placeholder);
      writer.Key(placeholder).Text(value);
    }
    placeholders_ = smtp::Placeholders(names, {});
    members_ = writer.Finish();
    return absl::OkStatus();
  }

  absl::Status Apply(std::string_view field, std::string* text) {
    if (text->size() > bytes_left_) {
      return MakeStatus(absl::StatusCode::kInvalidArgument,
                        "{}: the request expands to more than {} MiB; send fewer recipients", field,
                        kSubstitutedBytesMax >> 20);
    }
    if (!members_.empty()) {
      const absl::StatusOr<smtp::Program> program = smtp::CompilePlaceholders(*text, placeholders_);
      if (!program.ok()) return Annotate(program.status(), field);
      text->clear();
      smtp::Evaluator evaluator({{smtp::ValueKind::kObject, members_}});
      HOLDFAST_RETURN_IF_ERROR(Annotate(evaluator.Run(*program, false, bytes_left_, text), field));
    }
    bytes_left_ -= text->size();
    return absl::OkStatus();
  }

  absl::Status ApplyToStrings(std::string_view field, JsonValue& value) {
    for (JsonValue& item : value.items) HOLDFAST_RETURN_IF_ERROR(ApplyToStrings(field, item));
    return value.kind == JsonValue::Kind::kString ? Apply(field, &value.text) : absl::OkStatus();
  }

 private:
  smtp::Placeholders placeholders_{{}, {}};
  std::string members_;
  size_t bytes_left_ = kSubstitutedBytesMax;
};

// A footer without a place for the link gets it at the end.
std::string LinkedFooter(std::string_view footer, bool html) {
  std::string linked;
  do {
    const size_t open = std::min(footer.find("<%"), footer.size());
    const size_t label_begin = std::min(open + 2, footer.size());
    const size_t close = std::min(footer.find("%>", label_begin), footer.size());
    const std::string_view label = Trimmed(footer.substr(label_begin, close - label_begin));
    linked.append(footer.substr(0, open)).append(open == footer.size() ? " " : "");
    linked +=
        html ? format("<a href=\"{}\">{}</a>", kFooterLink, label.empty() ? kFooterLink : label)
             : format("{}{}{}", label, label.empty() ? "" : " ", kFooterLink);
    footer.remove_prefix(std::min(close + 2, footer.size()));
  } while (footer.contains("<%"));
  return linked.append(footer);
}

absl::StatusOr<std::string> MetadataOf(const ProviderMail& mail, const Personalization& version,
                                       Substituter& substituter) {
  TextByName metadata = version.metadata;
  metadata.insert(mail.metadata.begin(), mail.metadata.end());
  if (mail.metadata_has_placeholders) {
    for (auto& member : metadata) {
      HOLDFAST_RETURN_IF_ERROR(substituter.Apply("metadata", &member.second));
    }
  }
  std::string json = JsonObjectOf(metadata);
  if (json.size() <= kMailingMetadataBytesMax) return json;
  return MakeStatus(absl::StatusCode::kInvalidArgument,
                    "metadata: the JSON text is larger than {} KiB; remove unused values",
                    kMailingMetadataBytesMax >> 10);
}

// One object with the variables, and with the values of the placeholders.
absl::StatusOr<JsonValue> TemplateVariables(const ProviderMail& mail,
                                            const Personalization& version,
                                            Substituter& substituter) {
  JsonValue all{JsonValue::Kind::kObject, "", "", mail.variables};
  HOLDFAST_RETURN_IF_ERROR(substituter.ApplyToStrings("variables", all));
  std::vector<JsonValue> own = version.variables;
  for (const auto& [placeholder, value] : version.substitutions) {
    own.push_back({JsonValue::Kind::kString, placeholder, value, {}});
  }
  std::set<std::string_view> names;
  for (const JsonValue& one : own) names.insert(one.name);
  std::erase_if(all.items, [&names](const JsonValue& one) { return names.contains(one.name); });
  all.items.insert(all.items.end(), own.begin(), own.end());
  return all;
}

// Every event repeats the tags, so a single message has the limits of a mailing.
absl::Status CheckMessageTags(const std::vector<std::string>& tags) {
  if (tags.size() > static_cast<size_t>(kMailingTagsMax)) {
    return MakeStatus(absl::StatusCode::kInvalidArgument, "tags: a message has at most {}",
                      kMailingTagsMax);
  }
  admin::CreateMailingRequest labels;
  for (const std::string& tag : tags) labels.add_tags(tag);
  return CheckMailingLabels(labels);
}

void ApplyOwnHeaders(const Personalization& version, smtp::Draft& draft) {
  for (const smtp::DraftField& own : version.headers) {
    std::erase_if(draft.headers, [&own](const smtp::DraftField& field) {
      return smtp::EqualsIgnoreCase(field.name, own.name);
    });
    if (smtp::EqualsIgnoreCase(own.name, "Subject")) {
      draft.subject = own.value;
    } else {
      draft.headers.push_back(own);
    }
  }
}

bool UsesPlaceholder(const smtp::Draft& draft, std::string_view placeholder) {
  const auto is_in = [placeholder](std::string_view text) { return text.contains(placeholder); };
  return is_in(draft.text) || is_in(draft.html) ||
         std::any_of(draft.headers.begin(), draft.headers.end(),
                     [&is_in](const smtp::DraftField& field) { return is_in(field.value); });
}

TaggedTexts BodiesOf(ProviderMail& mail) {
  TaggedTexts texts{mail.draft.text, mail.draft.html};
  for (const Personalization& version : mail.personalizations) {
    for (const auto& substitution : version.substitutions) texts.kept.insert(substitution.first);
  }
  // These are replaced as they are.
  texts.kept.insert(mail.unsubscribe_placeholders.begin(), mail.unsubscribe_placeholders.end());
  return texts;
}

// Returns one of the tags.
std::string TranslateUnsubscribeTags(ProviderMail& mail) {
  const TaggedTexts bodies = BodiesOf(mail);
  std::string tag = ReplaceUnsubscribeTags(bodies, kFooterLink);
  for (smtp::DraftField& field : mail.draft.headers) {
    if (!field.value.contains('%')) continue;
    std::string none;
    std::string own = ReplaceUnsubscribeTags({field.value, none, bodies.kept}, kFooterLink);
    if (tag.empty()) tag = std::move(own);
  }
  if (!tag.empty()) mail.unsubscribe_placeholders.emplace_back(kFooterLink);
  return tag;
}

// The draft of a single message, with this unsubscribe URL, which may be empty. Sets `*link_tag` if
// the message refers to that URL.
absl::StatusOr<smtp::Draft> ExpandedDraft(ProviderMail mail, std::string_view variables,
                                          std::string_view url, std::string* link_tag) {
  TextByName& substitutions = mail.personalizations.front().substitutions;
  std::string used;
  for (const std::string& one : mail.unsubscribe_placeholders) {
    if (substitutions.contains(one) || !UsesPlaceholder(mail.draft, one)) continue;
    used = one == kFooterLink ? mail.unsubscribe_tag : one;
    if (mail.stored) continue;
    if (url.empty()) return BadParameter(one, "there is no unsubscribe URL");
    substitutions.emplace(one, url);
  }
  if (mail.stored) {
    smtp::TemplateOptions options;
    options.allow_raw_html = mail.stored->allow_raw_html;
    options.provider_dialect = true;
    options.engine = mail.engine;
    options.unsubscribe_placeholders = mail.unsubscribe_placeholders;
    for (const auto& one : substitutions) options.placeholders.push_back(one.first);
    HOLDFAST_RETURN_IF_ERROR(smtp::ExpandDraft(mail.draft, options, variables, url, link_tag));
  } else {
    Substituter substituter;
    HOLDFAST_RETURN_IF_ERROR(substituter.Use(substitutions));
    HOLDFAST_RETURN_IF_ERROR(
        smtp::FillDraftTexts(mail.draft, [&](std::string_view member, std::string& text) {
          return substituter.Apply(member, &text);
        }));
  }
  if (!used.empty()) *link_tag = std::move(used);
  return std::move(mail.draft);
}

absl::Status ComposeInto(ProviderMail& mail, ApiMessage* message) {
  const Personalization& version = mail.personalizations.front();
  ApplyOwnHeaders(version, mail.draft);
  mail.draft.to = version.to;
  mail.draft.cc = version.cc;
  Substituter substituter;
  HOLDFAST_RETURN_IF_ERROR(substituter.Use(version.substitutions));
  HOLDFAST_ASSIGN_OR_RETURN(const JsonValue json, TemplateVariables(mail, version, substituter));
  const std::string variables = VariablesOf(json);
  message->unsubscribe_targets = smtp::UnsubscribeTargetsIn(variables);
  // The copies of `mail` below are without them.
  std::vector<smtp::Attachment> attachments = std::exchange(mail.draft.attachments, {});
  UnsubscribeLinkUse link;
  HOLDFAST_ASSIGN_OR_RETURN(smtp::Draft draft,
                            ExpandedDraft(mail, variables, kStandInUnsubscribeUrl, &link.tag));
  link.is_option = link.tag.empty();
  if (link.is_option) link.tag = ProviderMail(mail).AddUnsubscribeLinks();
  if (!link.tag.empty()) {
    link.draft_with = [mail, variables, attachments](std::string_view url) {
      ProviderMail linked = mail;
      if (!url.empty()) linked.AddUnsubscribeLinks();
      linked.draft.attachments = attachments;
      std::string tag;
      return ExpandedDraft(std::move(linked), variables, url, &tag);
    };
    message->link = std::move(link);
  }
  draft.attachments = std::move(attachments);
  message->sender = draft.from.address;
  HOLDFAST_ASSIGN_OR_RETURN(message->content, smtp::Compose(draft, {}));
  message->tracking = mail.tracking;
  if (mail.tracking.any()) message->draft = std::move(draft);
  return absl::OkStatus();
}

absl::Status TakeMimeInto(ProviderMail& mail, ApiMessage* message) {
  const std::string_view mime = *mail.mime;
  const size_t header_bytes = std::min(mime.find("\r\n\r\n"), mime.find("\n\n"));
  const std::vector<std::string> from = smtp::FromAddresses(mime.substr(0, header_bytes));
  if (from.empty()) return absl::InvalidArgumentError("message: it has no From field; add one");
  message->sender = from.front();
  for (const smtp::DraftField& field : mail.draft.headers) {
    HOLDFAST_RETURN_IF_ERROR(Annotate(smtp::CheckFieldName(field.name), "headers"));
    const auto value = smtp::RepairedValue(field.name, field.value, message->sender);
    if (!value.ok()) return Annotate(value.status(), field.name);
    HOLDFAST_RETURN_IF_ERROR(
        Annotate(smtp::AppendTextField(field.name, *value, true, message->content), field.name));
  }
  message->content += mime;
  if (mail.tracking.any()) NoteIgnoredOption("tracking", kUntrackedOption, mail.ignored_options);
  for (const std::string& tag : mail.unsubscribe_placeholders) {
    if (mime.find(tag) == mime.npos) continue;
    NoteIgnoredOption(tag, "it is not replaced in a finished message", mail.ignored_options);
  }
  return absl::OkStatus();
}

// Rails and Symfony pass on these fields of their own message object. They do not describe the
// message that is composed here.
bool IsGeneratedField(std::string_view lower_name) {
  return lower_name == "mime-version" || lower_name == "content-type" ||
         lower_name == "content-transfer-encoding" || lower_name == "return-path";
}

// Each message of a mailing has its own Message-ID, by which its events are found.
bool IsMessageIdField(const smtp::DraftField& field) {
  return smtp::EqualsIgnoreCase(field.name, "Message-ID");
}

// Protobuf's strings must be UTF-8. The requests' parsers have checked that.
void MoveContent(ProviderMail& mail, admin::MailingContent* content) {
  smtp::Draft& draft = mail.draft;
  content->set_from(smtp::NamedAddressesText({draft.from}));
  content->set_reply_to(smtp::NamedAddressesText(draft.reply_to));
  content->set_subject(std::move(draft.subject));
  content->set_text(std::move(draft.text));
  content->set_html(std::move(draft.html));
  for (smtp::DraftField& field : draft.headers) {
    if (IsMessageIdField(field)) continue;
    admin::MailingHeader* const header = content->add_headers();
    header->set_name(std::move(field.name));
    header->set_value(std::move(field.value));
  }
  for (smtp::Attachment& one : draft.attachments) {
    admin::MailingAttachment* const attachment = content->add_attachments();
    attachment->set_filename(std::move(one.filename));
    attachment->set_content_type(std::move(one.content_type));
    attachment->set_content(std::move(one.content));
    attachment->set_content_id(std::move(one.content_id));
  }
  content->set_no_mustache(!mail.stored);
  content->set_provider_dialect(mail.stored.has_value());
  if (mail.stored && mail.engine != smtp::TemplateEngine::kNone) {
    content->set_provider_engine(mail.engine == smtp::TemplateEngine::kMailgun ? "mailgun"
                                                                               : "sendgrid");
  }
  content->set_allow_raw_html(mail.stored && mail.stored->allow_raw_html);
  std::set<std::string_view> placeholders;
  for (const Personalization& version : mail.personalizations) {
    for (const auto& substitution : version.substitutions) placeholders.insert(substitution.first);
  }
  for (const std::string_view one : placeholders) content->add_placeholders(std::string(one));
  for (const std::string& one : mail.unsubscribe_placeholders) {
    content->add_unsubscribe_placeholders(one);
  }
}

absl::Status AddRecipients(const ProviderMail& mail, const Personalization& version,
                           Substituter& substituter, admin::CreateMailingRequest* request) {
  HOLDFAST_RETURN_IF_ERROR(substituter.Use(version.substitutions));
  admin::MailingRecipient common;
  common.set_variables(JsonObjectOf(version.substitutions));
  if (mail.stored) {
    HOLDFAST_ASSIGN_OR_RETURN(const JsonValue variables,
                              TemplateVariables(mail, version, substituter));
    common.set_variables(JsonWriter().Value(variables).Take());
  }
  HOLDFAST_ASSIGN_OR_RETURN(const std::string metadata, MetadataOf(mail, version, substituter));
  if (metadata != request->metadata()) common.set_metadata(metadata);
  const auto add_header = [&common](std::string_view name, std::string value) {
    admin::MailingHeader* const header = common.add_headers();
    header->set_name(std::string(name));
    header->set_value(std::move(value));
  };
  for (smtp::DraftField field : version.headers) {
    HOLDFAST_RETURN_IF_ERROR(substituter.Apply("headers", &field.value));
    if (!IsMessageIdField(field)) add_header(field.name, std::move(field.value));
  }
  if (version.to.size() + version.cc.size() + version.bcc.size() == 1 && version.to.size() == 1) {
    common.set_name(version.to.front().name);
  } else {
    add_header("To", smtp::NamedAddressesText(version.to));
    add_header("Cc", smtp::NamedAddressesText(version.cc));
  }
  if (common.ByteSizeLong() > 2 * smtp::kVariablesBytesMax) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "to: the values and header fields of one recipient are larger than {} KiB",
                      smtp::kVariablesBytesMax >> 10);
  }
  for (const auto* list : {&version.to, &version.cc, &version.bcc}) {
    for (const smtp::NamedAddress& one : *list) {
      admin::MailingRecipient& recipient = *request->add_recipients();
      recipient = common;
      recipient.set_address(one.address);
    }
  }
  return absl::OkStatus();
}

}  // namespace

void ProviderMail::AddHeader(std::string_view name, std::string_view value) {
  // Some clients send values that they have folded.
  std::string unfolded = smtp::UnfoldedValue(value);
  const std::string lower = smtp::ToLowerAscii(name);
  if (lower == "x-holdfast-stream") {
    stream = Trimmed(unfolded);
  } else if (lower == "x-holdfast-campaign") {
    campaign = Trimmed(unfolded);
  } else if (!IsGeneratedField(lower)) {
    draft.headers.push_back({std::string(name), std::move(unfolded)});
  }
}

absl::Status ProviderMail::UseTemplate(const StoredTemplate& from) {
  stored = Template{from.allow_raw_html()};
  return FillDraft(from, draft);
}

absl::Status ProviderMail::TranslateTags() {
  NormalizeProviderTags(BodiesOf(*this));
  unsubscribe_tag = TranslateUnsubscribeTags(*this);
  const TaggedTexts bodies = BodiesOf(*this);
  std::string none;
  const TaggedTexts subject{draft.subject, none, bodies.kept};
  std::set<std::string> account_tags = ReplaceAccountTags(bodies, stored.has_value());
  account_tags.merge(ReplaceAccountTags(subject, stored.has_value()));
  for (const std::string& name : account_tags) {
    const auto has_it = [&name](const std::vector<JsonValue>& members) {
      return std::ranges::contains(members, name, &JsonValue::name);
    };
    if (has_it(variables) ||
        std::ranges::any_of(personalizations, has_it, &Personalization::variables)) {
      continue;
    }
    NoteIgnoredOption(name, "the request has no such variable", ignored_options);
  }
  HOLDFAST_RETURN_IF_ERROR(RefuseOtherTags(subject));
  return RefuseOtherTags(bodies);
}

std::string ProviderMail::AddUnsubscribeLinks() {
  std::string tag = TranslateUnsubscribeTags(*this);
  if (text_footer.empty()) return tag;
  unsubscribe_placeholders.emplace_back(kFooterLink);
  if (!draft.text.empty()) draft.text += format("\n\n{}\n", LinkedFooter(text_footer, false));
  if (!draft.html.empty()) {
    const size_t end = std::min(smtp::ToLowerAscii(draft.html).rfind("</body"), draft.html.size());
    draft.html.insert(end, LinkedFooter(html_footer, true));
  }
  return "subscription_tracking";
}

size_t ProviderMail::RecipientCount() const {
  size_t count = 0;
  for (const Personalization& version : personalizations) {
    count += version.to.size() + version.cc.size() + version.bcc.size();
  }
  return count;
}

bool ProviderMail::IsPersonalMailing() const {
  if (!is_mailing || RecipientCount() != 1 || !campaign.empty()) return false;
  for (const smtp::DraftField& field : draft.headers) {
    if (smtp::ToLowerAscii(field.name).starts_with("list-unsubscribe")) return false;
  }
  if (stored && UsesPlaceholder(draft, smtp::kUnsubscribeVariable)) return false;
  return std::none_of(unsubscribe_placeholders.begin(), unsubscribe_placeholders.end(),
                      [this](const std::string& one) { return UsesPlaceholder(draft, one); });
}

absl::StatusOr<ApiMessage> MessageOf(ProviderMail mail) {
  HOLDFAST_RETURN_IF_ERROR(CheckMessageTags(mail.tags));
  const Personalization& version = mail.personalizations.front();
  Substituter substituter;
  HOLDFAST_RETURN_IF_ERROR(substituter.Use(version.substitutions));
  ApiMessage message;
  HOLDFAST_RETURN_IF_ERROR(mail.mime ? TakeMimeInto(mail, &message) : ComposeInto(mail, &message));
  std::set<std::string_view> seen;
  for (const auto* list : {&version.to, &version.cc, &version.bcc}) {
    for (const smtp::NamedAddress& one : *list) {
      if (seen.insert(one.address).second) message.recipients.push_back(one.address);
    }
  }
  HOLDFAST_ASSIGN_OR_RETURN(message.metadata, MetadataOf(mail, version, substituter));
  message.stream = std::move(mail.stream);
  message.campaign = std::move(mail.campaign);
  message.tags = std::move(mail.tags);
  message.send_at = mail.send_at;
  message.dry_run = mail.test_mode;
  message.ignored_options = std::move(mail.ignored_options);
  message.ignores_opt_outs = mail.ignores_opt_outs;
  return message;
}

absl::StatusOr<admin::CreateMailingRequest> MailingOf(ProviderMail mail) {
  admin::CreateMailingRequest request;
  request.set_name(mail.campaign);
  request.set_joins_campaign(!mail.campaign.empty());
  request.set_stream(mail.stream);
  for (const std::string& tag : mail.tags) request.add_tags(tag);
  request.set_metadata(JsonObjectOf(mail.metadata));
  // Before the metadata is copied for each recipient.
  HOLDFAST_RETURN_IF_ERROR(CheckMailingLabels(request));
  if (mail.send_at) request.mutable_start_at()->set_seconds(absl::ToUnixSeconds(*mail.send_at));
  request.set_dry_run(mail.test_mode);
  for (const std::string& one : mail.ignored_options) request.add_ignored_options(one);
  // These clients send a long list as many requests, and read the results from events.
  request.set_no_summary(true);
  request.set_no_warnings(true);
  request.set_keep_duplicates(true);
  request.set_track_opens(mail.tracking.opens);
  request.set_track_clicks(mail.tracking.clicks);
  request.set_track_text_clicks(mail.tracking.text_clicks);
  Substituter substituter;
  for (const Personalization& version : mail.personalizations) {
    HOLDFAST_RETURN_IF_ERROR(AddRecipients(mail, version, substituter, &request));
  }
  MoveContent(mail, request.mutable_content());
  return request;
}

}  // namespace holdfast::node
