#include "smtp/compose/draft_expansion.h"

#include <string>

#include "base/text.h"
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
    } else if (ToLowerAscii(member->name).find("unsubscribe") != std::string::npos) {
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

absl::Status ExpandDraft(Draft& draft, const TemplateOptions& options, std::string_view variables) {
  VariablesWriter writer;
  if (draft.to.size() == 1 && !options.provider_dialect) {
    writer.Key("email").Text(draft.to.front().address);
    if (!draft.to.front().name.empty()) writer.Key("name").Text(draft.to.front().name);
  }
  const std::string built_in = writer.Finish();
  Evaluator evaluator({{ValueKind::kObject, built_in}, TakeValue(variables).value_or(Value())},
                      {.provider_dialect = options.provider_dialect, .is_single_message = true});
  const Placeholders placeholders(options.placeholders, options.unsubscribe_placeholders);
  size_t bytes_left = kExpandedTextBytesMax;
  const auto expand = [&](std::string_view member, std::string& text) {
    const bool html = member == "html";
    const absl::StatusOr<Program> program = CompileMustache(
        text, {html, options.allow_raw_html, options.provider_dialect ? &placeholders : nullptr});
    if (!program.ok()) return Annotate(program.status(), member);
    text.clear();
    HOLDFAST_RETURN_IF_ERROR(Annotate(evaluator.Run(*program, html, bytes_left, &text), member));
    bytes_left -= text.size();
    return absl::OkStatus();
  };
  HOLDFAST_RETURN_IF_ERROR(expand("from", draft.from.name));
  for (NamedAddress& one : draft.reply_to) {
    HOLDFAST_RETURN_IF_ERROR(expand("reply_to", one.name));
    HOLDFAST_RETURN_IF_ERROR(expand("reply_to", one.address));
  }
  HOLDFAST_RETURN_IF_ERROR(expand("subject", draft.subject));
  for (DraftField& field : draft.headers) {
    HOLDFAST_RETURN_IF_ERROR(expand(format("headers/{}", field.name), field.value));
  }
  HOLDFAST_RETURN_IF_ERROR(expand("text", draft.text));
  return expand("html", draft.html);
}

}  // namespace holdfast::smtp
