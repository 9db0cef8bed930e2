#include "smtp/protocol/reply_summary.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <array>

#include "base/redaction.h"
#include "base/text.h"

namespace holdfast::smtp {
namespace {

constexpr std::string_view kCauseMark = "(cause: ";
// What follows a count or a size in our own sentences.
constexpr std::array kCountedThings = std::to_array<std::string_view>(
    {"recipients in ", "recipients are ", "messages in ", "messages are ", "messages queued", "of ",
     "bytes", "KiB", "MiB", "GiB", "ms ", "s ", "min ", "days "});

bool BeginsWithReplyCode(std::string_view text) {
  const auto is_digit = [](unsigned char c) { return absl::ascii_isdigit(c); };
  return text.size() >= 3 && text[0] >= '2' && text[0] <= '5' &&
         std::ranges::all_of(text.substr(0, 3), is_digit) && (text.size() == 3 || text[3] == ' ');
}

std::string_view AfterReplyCode(std::string_view reply) {
  return reply.substr(std::min<size_t>(reply.size(), 4));
}

bool IsReplyAt(std::string_view text, size_t at) {
  const std::string_view before = text.substr(0, at);
  const std::string_view rest = text.substr(at);
  if (!BeginsWithReplyCode(rest) || !(at == 0 || before.back() == ' ' || before.back() == '('))
    return false;
  const std::string_view words = AfterReplyCode(rest);
  if (ParseEnhancedCode(words)) return true;
  const bool is_quoted = before.ends_with(": ") || before.ends_with(". ") || before.ends_with('(');
  return is_quoted && rest[0] >= '4' &&
         std::ranges::none_of(kCountedThings, [words](auto one) { return words.starts_with(one); });
}

std::string WithoutLocalParts(std::string_view text) {
  std::string kept;
  for (size_t at = 0; (at = text.find('@')) != std::string_view::npos;) {
    const std::string_view before = text.substr(0, at);
    size_t begin = before.find_last_of(" <(,;:`") + 1;
    // A quoted local part may contain those characters.
    if (at > 1 && before.back() == '"') begin = std::min(begin, before.rfind('"', at - 2));
    kept.append(before.substr(0, begin)).append(begin < at ? kRedacted : "").push_back('@');
    text.remove_prefix(at + 1);
  }
  return kept.append(text);
}

std::string SummaryOfReply(std::string_view reply, ReplyRules rules) {
  const std::optional<EnhancedCode> status = ParseEnhancedCode(AfterReplyCode(reply));
  return format("{} {}{}{})", reply.substr(0, 3), status ? status->ToString() + " " : "",
                kCauseMark, ToString(ClassifyReply(RecordedReply(reply), rules).cause));
}

}  // namespace

std::string PublicReason(std::string_view reason, ReplyRules rules) {
  return BeginsWithReplyCode(reason) ? SummaryOfReply(reason, rules)
                                     : PublicSentence(reason, rules);
}

std::string PublicSentence(std::string_view sentence, ReplyRules rules) {
  size_t at = 0;
  while (at < sentence.size() && !IsReplyAt(sentence, at)) ++at;
  std::string text = WithoutLocalParts(sentence.substr(0, at));
  if (at == sentence.size()) return text;
  const bool is_in_parentheses = std::ranges::count(text, '(') > std::ranges::count(text, ')');
  return text + SummaryOfReply(sentence.substr(at), rules) + (is_in_parentheses ? ")" : "");
}

std::optional<ReplyCause> SummarizedCause(std::string_view text) {
  if (BeginsWithReplyCode(text)) text = AfterReplyCode(text);
  if (size_t bytes = 0; ParseEnhancedCode(text, &bytes)) text.remove_prefix(bytes);
  if (!text.starts_with(kCauseMark)) return std::nullopt;
  text.remove_prefix(kCauseMark.size());
  return ParseReplyCause(text.substr(0, text.find(')')));
}

bool HasReplySummary(std::string_view text) { return text.contains(kCauseMark); }

}  // namespace holdfast::smtp
