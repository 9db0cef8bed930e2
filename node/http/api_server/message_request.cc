#include "node/http/api_server/message_request.h"

#include <absl/strings/escaping.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "node/bulk/templates/json_variables.h"
#include "node/bulk/templates/template_routes.h"
#include "node/inbound/api/form.h"
#include "node/inbound/api/json.h"
#include "node/inbound/api/json_field.h"
#include "node/inbound/api/json_writer.h"
#include "node/inbound/api/router.h"
#include "smtp/compose/draft.h"
#include "smtp/compose/draft_expansion.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/written_address.h"

namespace holdfast::node {
namespace {

constexpr size_t kMessageTagsMax = 16;
constexpr size_t kMessageLabelBytesMax = 128;  // A tag, or the name of a stream or campaign.
constexpr size_t kMessageMetadataBytesMax = 8 << 10;
constexpr size_t kNamedAddressBytesMax = 1024;

std::string ReadBareAddress(const JsonField& field) {
  std::string address = field.Line(kNamedAddressBytesMax);
  if (!field.Is(JsonValue::Kind::kString) || address != field.value()->text) return address;
  const absl::StatusOr<smtp::WrittenAddress> written = smtp::ReadAddress(address);
  if (written.ok()) return written->path.mailbox();
  field.Fail("must be an email address, such as anna@shop.example");
  return address;
}

// "Anna <anna@shop.example>", or {"email": ..., "name": ...}.
smtp::NamedAddress ReadNamedAddress(const JsonField& field) {
  if (field.Is(JsonValue::Kind::kObject)) {
    field.AllowOnly({"email", "name"});
    return {field["name"].Line(kNamedAddressBytesMax), ReadBareAddress(field["email"].Required())};
  }
  const std::string text = field.Line(kNamedAddressBytesMax);
  if (!field.Is(JsonValue::Kind::kString) || text != field.value()->text) return {};
  absl::StatusOr<smtp::NamedAddress> address = smtp::ParseNamedAddress(text);
  if (!address.ok()) field.Fail("must be one email address, such as Anna <anna@shop.example>");
  return std::move(address).value_or(smtp::NamedAddress());
}

// In "anna@a.example, Bo <bo@b.example>", Anna is a recipient, and not a part of Bo's name.
void AddNamedAddress(const JsonField& field, std::vector<smtp::NamedAddress>& addresses) {
  const smtp::NamedAddress whole = ReadNamedAddress(field);
  std::vector<smtp::NamedAddress> listed;
  if (field.Is(JsonValue::Kind::kString) && whole.name.contains('@')) {
    for (const std::string_view entry : smtp::SplitAfterAddresses(field.value()->text)) {
      absl::StatusOr<smtp::NamedAddress> one = smtp::ParseNamedAddress(entry);
      if (!one.ok()) return addresses.push_back(whole);
      listed.push_back(*std::move(one));
    }
  }
  if (listed.empty()) listed.push_back(whole);
  addresses.insert(addresses.end(), listed.begin(), listed.end());
}

// One address, or an array of them.
std::vector<smtp::NamedAddress> ReadNamedAddresses(const JsonField& field) {
  if (!field.present()) return {};
  std::vector<smtp::NamedAddress> addresses;
  if (!field.Is(JsonValue::Kind::kArray)) {
    AddNamedAddress(field, addresses);
    return addresses;
  }
  for (const JsonField& item : field.Items(smtp::kDraftAddressesMax)) {
    AddNamedAddress(item.Required(), addresses);
  }
  return addresses;
}

smtp::Attachment ReadAttachment(const JsonField& field) {
  field.Required().AllowOnly({"filename", "content", "content_type", "content_id"});
  smtp::Attachment attachment;
  attachment.filename = field["filename"].Line(1024);
  attachment.content_type = field["content_type"].Line(1024);
  attachment.content_id = field["content_id"].Line(1024);
  const JsonField content = field["content"].Required();
  if (!absl::Base64Unescape(content.Text(kApiBodyBytesMax), &attachment.content)) {
    content.Fail("must be base64");
  }
  return attachment;
}

smtp::Draft ReadDraft(const JsonField& root, bool needs_from) {
  smtp::Draft draft;
  draft.from = ReadNamedAddress(needs_from ? root["from"].Required() : root["from"]);
  draft.to = ReadNamedAddresses(root["to"]);
  draft.cc = ReadNamedAddresses(root["cc"]);
  draft.reply_to = ReadNamedAddresses(root["reply_to"]);
  draft.subject = root["subject"].Line(smtp::kFieldValueBytesMax);
  draft.text = root["text"].Text(kApiBodyBytesMax);
  draft.html = root["html"].Text(kApiBodyBytesMax);
  for (const JsonField& field : root["headers"].Members(smtp::kDraftFieldsMax)) {
    draft.headers.push_back(
        {field.value()->name, field.Required().Line(smtp::kFieldValueBytesMax)});
  }
  for (const JsonField& field : root["attachments"].Items(smtp::kDraftAttachmentsMax)) {
    draft.attachments.push_back(ReadAttachment(field));
  }
  return draft;
}

void ReadMessageOptions(const JsonField& root, absl::Time now, ApiMessage* message) {
  message->stream = root["stream"].Line(kMessageLabelBytesMax);
  message->campaign = root["campaign"].Line(kMessageLabelBytesMax);
  for (const JsonField& tag : root["tags"].Items(kMessageTagsMax)) {
    message->tags.push_back(tag.Required().Line(kMessageLabelBytesMax));
  }
  message->send_at = root["send_at"].Time();
  if (message->send_at > now + kSendAtAheadMax) {
    root["send_at"].Fail("must be at most 30 days ahead");
  }
  const JsonField metadata = root["metadata"];
  if (!metadata.present()) return;
  message->metadata = JsonWriter().Value(*metadata.value()).Take();
  if (!metadata.Is(JsonValue::Kind::kObject) ||
      message->metadata.size() > kMessageMetadataBytesMax) {
    metadata.Fail(format("must be an object of at most {} bytes", kMessageMetadataBytesMax));
  }
}

absl::Status ApplyTemplate(const StoredTemplate& stored, const std::string& variables,
                           smtp::Draft& draft, ApiMessage* message) {
  HOLDFAST_RETURN_IF_ERROR(FillDraft(stored, draft));
  smtp::TemplateOptions options;
  options.allow_raw_html = stored.allow_raw_html();
  UnsubscribeLinkUse link;
  link.draft_with = [source = std::make_shared<const smtp::Draft>(draft), options,
                     variables](std::string_view url) -> absl::StatusOr<smtp::Draft> {
    smtp::Draft linked = *source;
    HOLDFAST_RETURN_IF_ERROR(smtp::ExpandDraft(linked, options, variables, url));
    return linked;
  };
  HOLDFAST_RETURN_IF_ERROR(
      smtp::ExpandDraft(draft, options, variables, kStandInUnsubscribeUrl, &link.tag));
  if (!link.tag.empty()) message->link = std::move(link);
  return absl::OkStatus();
}

std::optional<ApiProblem> ReadJsonMessage(const ApiRequest& request, const TemplateLookup& lookup,
                                          ApiMessage* message) {
  if (!request.query.empty()) {
    return InvalidField(request.query.front().name, "is not allowed with a JSON body");
  }
  JsonValue document;
  if (std::optional<ApiProblem> problem = ParseJson(request.body, &document)) return problem;
  if (document.kind != JsonValue::Kind::kObject) return InvalidField("", "must be an object");
  std::optional<StoredTemplate> stored;
  std::string tag;
  if (auto problem = ReadTemplateMember(document, lookup, &stored, &tag)) return problem;
  std::vector<FieldError> errors;
  const JsonField root(document, &errors);
  root.AllowOnly({"from",          "to",       "cc",        "bcc",         "reply_to",
                  "subject",       "text",     "html",      "headers",     "attachments",
                  "envelope_from", "stream",   "campaign",  "tags",        "metadata",
                  "send_at",       "template", "variables", "track_opens", "track_clicks"});
  smtp::Draft draft = ReadDraft(root, /*needs_from=*/!stored || stored->from().empty());
  const JsonField variables = root["variables"];
  if (variables.present() && !(stored && variables.Is(JsonValue::Kind::kObject))) {
    variables.Fail("must be an object, and needs a stored template");
  }
  if (stored && errors.empty()) {
    const std::string values = variables.present() ? VariablesOf(*variables.value()) : "";
    message->unsubscribe_targets = smtp::UnsubscribeTargetsIn(values);
    const absl::Status applied = ApplyTemplate(*stored, values, draft, message);
    if (!applied.ok()) return ProblemAtMember(applied);
    if (message->link && !tag.empty()) message->link->tag = tag;
  }
  message->tracking = {root["track_opens"].Flag(), root["track_clicks"].Flag()};
  std::vector<smtp::NamedAddress> bcc = ReadNamedAddresses(root["bcc"]);
  for (const std::vector<smtp::NamedAddress>* list : {&draft.to, &draft.cc, &bcc}) {
    for (const smtp::NamedAddress& one : *list) message->recipients.push_back(one.address);
  }
  const JsonField sender = root["envelope_from"];
  message->sender = sender.present() ? ReadBareAddress(sender) : draft.from.address;
  ReadMessageOptions(root, request.received, message);
  if (errors.empty() && message->recipients.empty()) {
    root["to"].Fail("is required, unless cc or bcc has an address");
  }
  if (errors.empty() && draft.text.empty() && draft.html.empty() && draft.attachments.empty()) {
    root["text"].Fail("is required, unless there is html or an attachment");
  }
  if (!errors.empty()) return InvalidRequest(std::move(errors));
  document = JsonValue();
  absl::StatusOr<std::string> content = smtp::Compose(draft, smtp::MessageStamp());
  if (!content.ok()) return ProblemAtMember(content.status());
  message->content = *std::move(content);
  if (message->tracking.any()) message->draft = std::move(draft);
  return std::nullopt;
}

// The query as the JSON object that would say the same, so that both pass the same checks.
std::optional<ApiProblem> QueryAsDocument(const ApiFields& query, JsonValue* document) {
  using Kind = JsonValue::Kind;
  *document = {
      Kind::kObject, "", "", {{Kind::kArray, "to", "", {}}, {Kind::kArray, "tags", "", {}}}};
  for (const ApiField& field : query) {
    if (!smtp::IsValidUtf8(field.value)) return InvalidField(field.name, "is not valid UTF-8");
    JsonValue value{Kind::kString, field.name, field.value, {}};
    if (field.name == "to" || field.name == "tags") {
      document->items[field.name == "to" ? 0 : 1].items.push_back(std::move(value));
      continue;
    }
    if (document->Find(field.name) != nullptr) return InvalidField(field.name, "occurs twice");
    if (field.name == "metadata" && ParseJson(field.value, &value)) {
      return InvalidField(field.name, "must be a JSON object");
    }
    value.name = field.name;
    document->items.push_back(std::move(value));
  }
  return std::nullopt;
}

std::optional<ApiProblem> ReadMimeMessage(const ApiRequest& request, ApiMessage* message) {
  JsonValue document;
  if (std::optional<ApiProblem> problem = QueryAsDocument(request.query, &document)) return problem;
  std::vector<FieldError> errors;
  const JsonField root(document, &errors);
  root.AllowOnly({"from", "to", "stream", "campaign", "tags", "metadata", "send_at"});
  message->sender = ReadBareAddress(root["from"].Required());
  for (const JsonField& to : root["to"].Items(kFormFieldsMax)) {
    message->recipients.push_back(ReadBareAddress(to));
  }
  if (message->recipients.empty()) root["to"].Fail("is required");
  ReadMessageOptions(root, request.received, message);
  // "/to/2" becomes the parameter "to".
  for (FieldError& error : errors) {
    error.pointer = error.pointer.substr(1, error.pointer.find('/', 1) - 1);
  }
  if (request.body.empty()) root.Fail("has no message in its body");
  if (!errors.empty()) return InvalidRequest(std::move(errors));
  message->content = request.body;
  return std::nullopt;
}

}  // namespace

std::optional<ApiProblem> ReadMessageRequest(const ApiRequest& request, ApiMessage* message,
                                             const TemplateLookup& lookup) {
  const std::string type = request.MediaType();
  if (type == "application/json") return ReadJsonMessage(request, lookup, message);
  if (type == "message/rfc822") return ReadMimeMessage(request, message);
  return ApiProblem{415, "unsupported_media_type",
                    "Content-Type must be application/json, or message/rfc822 for a finished "
                    "message."};
}

}  // namespace holdfast::node
