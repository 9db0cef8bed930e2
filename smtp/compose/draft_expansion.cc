#include "smtp/compose/draft_expansion.h"

#include <string>

#include "base/text.h"
#include "smtp/compose/field_values.h"
#include "smtp/compose/mustache.h"
#include "smtp/compose/variables.h"
#include "smtp/protocol/address.h"

namespace holdfast::smtp {
namespace {

void AddUnsubscribeTargets(std::string_view members, size_t depth_left,
                           UnsubscribeTargets& targets) {
  while (const std::optional<Member> member = TakeMember(members)) {
    if (member->value.kind == ValueKind::kObject && depth_left > 0) {
      AddUnsubscribeTargets(member->value.bytes, depth_left - 1, targets);
    } else if (ToLowerAscii(member->name).contains("unsubscribe")) {
      targets.insert(LinkTarget(member->value.bytes));
    }
  }
}

}  // namespace

UnsubscribeTargets UnsubscribeTargetsIn(std::string_view variables) {
  UnsubscribeTargets targets;
  AddUnsubscribeTargets(TakeValue(variables).value_or(Value()).bytes, kSectionDepthMax, targets);
  return targets;
}

std::string BuiltInVariables(const NamedAddress* to, std::string_view unsubscribe_url,
                             bool provider_dialect) {
  VariablesWriter writer;
  if (to != nullptr) {
    if (provider_dialect) writer.Key(kRecipientScope).BeginObject();
    writer.Key("email").Text(to->address);
    if (!to->name.empty()) writer.Key("name").Text(to->name);
    if (provider_dialect) writer.End();
  }
  if (!unsubscribe_url.empty()) writer.Key(kUnsubscribeVariable).Text(unsubscribe_url);
  return writer.Finish();
}

absl::Status FillDraftTexts(Draft& draft, const FillText& fill) {
  draft.is_plain = true;
  draft.subject = PlainText(draft.subject);
  draft.from.name = PlainText(draft.from.name);
  for (std::vector<NamedAddress>* list : {&draft.to, &draft.cc, &draft.reply_to}) {
    for (NamedAddress& one : *list) one.name = PlainText(one.name);
  }
  HOLDFAST_RETURN_IF_ERROR(fill("from", draft.from.name));
  for (NamedAddress& one : draft.reply_to) {
    HOLDFAST_RETURN_IF_ERROR(fill("reply_to", one.name));
    HOLDFAST_RETURN_IF_ERROR(fill("reply_to", one.address));
  }
  HOLDFAST_RETURN_IF_ERROR(fill("subject", draft.subject));
  for (DraftField& field : draft.headers) {
    const bool was_encoded = PlainText(field.value) != field.value;
    const std::string source = field.value;
    HOLDFAST_RETURN_IF_ERROR(fill(format("headers/{}", field.name), field.value));
    field.is_plain = !was_encoded && field.value != source;
  }
  HOLDFAST_RETURN_IF_ERROR(fill("text", draft.text));
  return fill("html", draft.html);
}

absl::Status ExpandDraft(Draft& draft, const TemplateOptions& options, std::string_view variables,
                         std::string_view unsubscribe_url, std::string* link_tag) {
  const std::string built_in = BuiltInVariables(draft.to.size() == 1 ? &draft.to.front() : nullptr,
                                                unsubscribe_url, options.provider_dialect);
  Evaluator evaluator({{ValueKind::kObject, built_in}, TakeValue(variables).value_or(Value())},
                      {.provider_dialect = options.provider_dialect});
  const Placeholders placeholders(options.placeholders, options.unsubscribe_placeholders);
  size_t bytes_left = kExpandedTextBytesMax;
  return FillDraftTexts(draft, [&](std::string_view member, std::string& text) {
    const bool html = member == "html";
    const absl::StatusOr<Program> program =
        CompileMustache(text, {html, options.allow_raw_html,
                               options.provider_dialect ? &placeholders : nullptr, options.engine});
    if (!program.ok()) return Annotate(program.status(), member);
    if (const std::string_view tag = UnsubscribeTagOf(*program);
        link_tag != nullptr && !tag.empty()) {
      *link_tag = format("{{{{{}}}}}", tag);
    }
    text.clear();
    HOLDFAST_RETURN_IF_ERROR(Annotate(evaluator.Run(*program, html, bytes_left, &text), member));
    bytes_left -= text.size();
    return absl::OkStatus();
  });
}

}  // namespace holdfast::smtp
