#include "node/outbound/bounce/returned_content.h"

#include <algorithm>
#include <cstddef>

#include "smtp/mime/content_conversion.h"
#include "smtp/mime/field_text.h"
#include "smtp/mime/mime_type.h"

namespace holdfast::node {
namespace {

// Converts only the text of each field: a label such as "8bit" still describes the original.
std::string HeaderInAscii(std::string_view content) {
  std::string out;
  while (!content.empty() && !content.starts_with("\r\n")) {
    size_t end = 0;
    do {
      const size_t newline = content.find("\r\n", end);
      end = newline == std::string_view::npos ? content.size() : newline + 2;
    } while (end < content.size() && (content[end] == ' ' || content[end] == '\t'));
    const std::string_view field = content.substr(0, end);
    const size_t colon = field.find(':');
    if (colon == std::string_view::npos) break;
    smtp::AppendFitted(smtp::LowerCase(field.substr(0, colon)), field, /*ascii_only=*/true, out);
    content.remove_prefix(end);
  }
  return out;
}

}  // namespace

ReturnedContent MakeReturnedContent(std::string_view content, bool full) {
  if (!full) return {HeaderInAscii(content), false};
  smtp::ContentPlanner planner(/*ascii_only=*/true);
  planner.Feed(content);
  const smtp::ContentPlan plan = planner.Finish();
  if (!plan.obstacle.empty()) return {HeaderInAscii(content), false};
  smtp::ContentConverter converter(plan);
  ReturnedContent returned;
  converter.Feed(content, returned.bytes);
  converter.Finish(returned.bytes);
  if (!smtp::IsSevenBit(returned.bytes)) return {HeaderInAscii(content), false};
  returned.full = true;
  return returned;
}

}  // namespace holdfast::node
