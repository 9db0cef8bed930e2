// Fuzzes the template compiler, the stored forms, the renderer and link tracking. The input is a
// subject, a text and a value, separated by NUL; the whole is also read as a stored template, as
// variables, as HTML and as the arguments of formatDate.
// A recipient that passes the check renders, and the message is well-formed whatever the value.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/check.h"
#include "smtp/compose/field_values.h"
#include "smtp/compose/message_template.h"
#include "smtp/compose/template_expression.h"
#include "smtp/compose/variables.h"
#include "smtp/mime/decoded_parts.h"
#include "smtp/mime/field_text.h"
#include "smtp/mime/header_fields.h"

namespace holdfast::smtp {
namespace {

std::string TakePiece(std::string_view& input) {
  const std::string_view piece = input.substr(0, input.find('\0'));
  input.remove_prefix(std::min(input.size(), piece.size() + 1));
  return std::string(piece);
}

// A target becomes the value of a Location field.
std::string CheckedTrackingUrl(std::string_view target) {
  HOLDFAST_CHECK(std::ranges::all_of(target, [](char c) { return c > ' ' && c < 0x7F; }));
  HOLDFAST_CHECK(LinkTarget(target) == target);
  return "https://t.example/";
}

void CheckMessage(const RenderedMessage& rendered) {
  const std::string message = rendered.Joined();
  HOLDFAST_CHECK(message.size() == rendered.bytes && IsSevenBit(message));
  for (std::string_view rest = message; !rest.empty();) {
    const size_t end = rest.find_first_of("\r\n");
    HOLDFAST_CHECK(end <= kMailLineBytesMax && rest.substr(end, 2) == "\r\n");
    rest.remove_prefix(end + 2);
  }
  HOLDFAST_CHECK(message.find("\r\n\r\n") + 4 == rendered.header_bytes);
  std::string_view header = std::string_view(message).substr(0, rendered.header_bytes);
  std::string names;
  while (const auto field = TakeField(header)) {
    if (field->name != "Subject") names += format("{} ", field->name);
  }
  HOLDFAST_CHECK(names == "From To MIME-Version Content-Type ") << names;
  HOLDFAST_CHECK(DecodedParts(message).size() == 3);
}

void FuzzTemplate(std::string_view input, bool mustache, bool provider_dialect,
                  TemplateEngine engine = TemplateEngine::kNone) {
  Draft draft;
  draft.subject = TakePiece(input);
  draft.from = {draft.subject, "news@shop.example"};
  draft.text = draft.html = format("x{}", TakePiece(input));
  draft.attachments = {{"a.txt", "", "a", ""}};
  VariablesWriter writer;
  writer.BeginObject();
  writer.Key("v").Text(input);
  writer.Key("l").BeginList();
  for (int i = 0; i < 3; ++i) writer.Text(input);
  writer.End();
  writer.Key("o").BeginObject();
  writer.Key("n").Number("-1.50");
  writer.Key("t").Bool(true);
  writer.Key("z").Null();
  writer.End();
  writer.End();
  std::string variables = writer.Finish();
  AddRecipientName(variables, input);
  const auto compiled = MessageTemplate::Compile(
      draft, {false, "", mustache, {"v", "vv"}, {"%u"}, provider_dialect, engine});
  if (!compiled.ok()) return;
  const auto parsed = MessageTemplate::Parse(compiled->Serialize());
  HOLDFAST_CHECK(parsed.ok() && parsed->Serialize() == compiled->Serialize());
  const TemplateRecipient recipient{"a@people.example",
                                    variables,
                                    "https://u.example/u",
                                    {{true, true, true}, CheckedTrackingUrl}};
  if (parsed->Check(recipient).ok()) CheckMessage(parsed->Render(recipient, {}).value());
}

void FuzzDate(std::string_view input) {
  const std::string offset = TakePiece(input);
  const std::string pattern = TakePiece(input);
  FormatTemplateDate(input, pattern, offset);
}

}  // namespace
}  // namespace holdfast::smtp

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  namespace smtp = holdfast::smtp;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  smtp::FuzzTemplate(input, true, false);
  smtp::FuzzTemplate(input, true, true);
  smtp::FuzzTemplate(input, true, true, smtp::TemplateEngine::kSendGrid);
  smtp::FuzzTemplate(input, true, true, smtp::TemplateEngine::kMailgun);
  smtp::FuzzTemplate(input, false, false);
  smtp::FuzzDate(input);
  HOLDFAST_CHECK(smtp::TrackedHtml(input, {}, {}) == input);
  smtp::TrackedHtml(input, {{true, true}, smtp::CheckedTrackingUrl}, {});
  if (const auto parsed = smtp::MessageTemplate::Parse(input); parsed.ok()) {
    parsed->Render({"a@people.example", input.substr(size / 2), ""}, {}).IgnoreError();
  }
  smtp::ParseNamedAddresses(input).IgnoreError();
  for (const char* name : {"Date", "References", "List-Id"}) {
    smtp::RepairedValue(name, input, "a@shop.example").IgnoreError();
  }
  return 0;
}
