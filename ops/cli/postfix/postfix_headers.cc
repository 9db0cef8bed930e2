#include "ops/cli/postfix/postfix_headers.h"

#include <absl/strings/str_replace.h>

#include <algorithm>

#include "base/ascii.h"
#include "base/text.h"

namespace holdfast::cli {
namespace {

struct HeaderPattern {
  std::string name;       // "X-Mailer:", or a prefix of names. Empty: any field.
  bool is_whole = false;  // It matches whatever the field's value is.
};

HeaderPattern ReadHeaderPattern(const std::string& pattern) {
  const std::string text = absl::StrReplaceAll(
      pattern, {{"^\\s*", "^"}, {"\\-", "-"}, {"\\:", ":"}, {"(.*)", ".*"}, {".+", ".*"}});
  const size_t begin = text.starts_with('^') ? 1 : 0;
  size_t end = begin;
  while (end < text.size() &&
         (absl::ascii_isalnum(static_cast<unsigned char>(text[end])) || text[end] == '-'))
    ++end;
  if (end < text.size() && text[end] == ':') ++end;
  const std::string name = text.substr(begin, end - begin);
  if (begin == 0 && !name.empty() && !name.ends_with(':')) return {};
  const std::string rest =
      absl::StrReplaceAll(text.substr(end), {{".*$", ""}, {".*", ""}, {"\\s*", ""}});
  return {name, rest.empty() || rest == "." || rest == (name.ends_with(':') ? " " : ":")};
}

// Practically every message has such a field.
bool IsUsualField(const std::string& name) {
  constexpr std::string_view kUsual[] = {
      "date:", "from:", "message-id:", "received:", "subject:", "to:"};
  return std::ranges::any_of(
      kUsual, [&](std::string_view one) { return one.starts_with(LowerAscii(name)); });
}

// The fields of the rule for a line that matches a whole field. Empty: there is no such rule.
std::string HeaderRuleFields(const std::string& name, const std::string& action) {
  const std::string word = PostfixActionWord(action);
  if (word != "ignore" && word != "strip") {
    return IsUsualField(name) && action.find('$') == std::string::npos ? PostfixActionLine(action)
                                                                       : "";
  }
  const bool is_received = std::string_view("received:").starts_with(LowerAscii(name));
  return PostfixRuleLine("remove_headers",
                         name.ends_with(':') ? name.substr(0, name.size() - 1) : name + "*") +
         (is_received ? "  hide_client: true\n" : "");
}

// `match`: the lists of each rule. True if there is a rule.
bool ConvertContentChecks(const PostfixContext& context, std::string_view setting,
                          const std::string& match, PostfixMailRules* rules) {
  const PostfixEntry at = context.settings.At(setting);
  const PostfixTables tables =
      ReadPostfixExpressions(context.settings.Value(setting), context.read);
  context.Take(setting);
  for (const std::string& problem : tables.problems) context.notes.NotPossible(at, problem);
  std::vector<std::string> lost;
  const auto lose = [&](const PostfixEntry& line, bool restricts) {
    lost.push_back(format("{}:{}", line.file, line.line));
    const std::string word = PostfixActionWord(line.value);
    // Other REJECT lines are a spam filter, which must not stop all mail.
    if (word == "hold" || word == "redirect" || word == "discard" ||
        (restricts && (word == "reject" || word == "filter"))) {
      rules->Hold(at, {{"*", true}}, format("a line with the action `{}` is not imported", word));
    }
  };
  for (const PostfixEntry& line : tables.lost) lose(line, line.name.starts_with('!'));
  bool has_rules = false;
  std::vector<std::string> taken;  // For each field, only the first matching line counts.
  for (const PostfixEntry& line : tables.entries) {
    const HeaderPattern pattern = ReadHeaderPattern(line.name);
    const std::string name = LowerAscii(pattern.name);
    const std::string word = PostfixActionWord(line.value);
    const bool is_plain =
        pattern.is_whole && setting != "body_checks" &&
        std::ranges::none_of(taken, [&](const std::string& one) {
          return name.starts_with(one) || (!name.empty() && one.starts_with(name));
        });
    const std::string fields = is_plain ? HeaderRuleFields(pattern.name, line.value) : "";
    if (is_plain || word == "dunno" || word == "ok") taken.push_back(name);
    if (fields.empty()) {
      lose(line, name == "to:" || (pattern.is_whole && IsUsualField(name)));
      continue;
    }
    rules->Add(at, match + fields, word == "redirect" ? PostfixKeys{{"*", true}} : PostfixKeys());
    has_rules = true;
  }
  if (!lost.empty()) {
    context.notes.NotPossible(
        at, format("rules neither match nor replace content, so these lines need a milter: {}",
                   AbridgedList(lost)));
  }
  return has_rules;
}

}  // namespace

void ConvertPostfixHeaderChecks(const PostfixContext& context,
                                const std::vector<PostfixServer>& servers, bool has_incoming,
                                PostfixMailRules* rules) {
  for (const std::string_view name : {"header_checks", "smtp_header_checks", "body_checks"}) {
    if (ConvertContentChecks(context, name, "", rules) && has_incoming) {
      context.notes.NotPossible(context.settings.At(name), kPostfixOnlyOwnClients);
    }
  }
  // The usual way to hide the addresses of users: a cleanup service for the submission port.
  for (const PostfixServer& server : servers) {
    const PostfixService* const cleanup =
        context.transports.Find(server.settings.Value("cleanup_service_name"));
    if (cleanup == nullptr || !server.requires_auth) continue;
    const PostfixSettings own = context.settings.With(cleanup->overrides);
    if (context.notes.Has(own.At("header_checks"))) continue;
    ConvertContentChecks(context.With(own), "header_checks", PostfixRuleLine("users", "*"), rules);
  }
}

}  // namespace holdfast::cli
