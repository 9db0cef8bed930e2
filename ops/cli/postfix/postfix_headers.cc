#include "ops/cli/postfix/postfix_headers.h"

#include <absl/strings/str_replace.h>

#include <algorithm>
#include <set>

#include "base/ascii.h"
#include "base/text.h"
#include "smtp/mime/address_list.h"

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
    return IsUsualField(name) && !action.contains('$') ? PostfixActionLine(action) : "";
  }
  const bool is_received = std::string_view("received:").starts_with(LowerAscii(name));
  return PostfixRuleLine("remove_headers",
                         name.ends_with(':') ? name.substr(0, name.size() - 1) : name + "*") +
         (is_received ? "  hide_client: true\n" : "");
}

// For a line that matches the whole From field. False: it does not replace it by one fixed mailbox.
bool ReadNewFrom(const PostfixContext& context, std::string_view setting, const PostfixEntry& line,
                 std::optional<PostfixNewFrom>* from) {
  constexpr std::string_view kFrom = "from:";
  const std::string field = PostfixActionText(line.value);
  if (!LowerAscii(field).starts_with(kFrom) || field.contains('$')) return false;
  const smtp::AddressList list = smtp::ReadAddressList(std::string_view(field).substr(kFrom.size()),
                                                       smtp::AddressRole::kSender);
  if (list.addresses.size() != 1 || !list.odd.empty() || !list.addresses[0].has_domain)
    return false;
  const smtp::ListedAddress& mailbox = list.addresses[0];
  std::string name(mailbox.name);
  if (name.empty() && mailbox.comment.size() > 2) {  // "root@example.com (Cron)".
    name = smtp::NamePhrase(mailbox.comment.substr(1, mailbox.comment.size() - 2));
  }
  *from = PostfixNewFrom{setting, name, mailbox.address};
  if (!line.name.starts_with('^')) {
    context.notes.NotPossible(context.settings.At(setting),
                              "only From is replaced, not other fields that contain `From:`");
  }
  return true;
}

// `match`: the lists of each rule. `from` is null unless they are empty. True if there is a rule.
bool ConvertContentChecks(const PostfixContext& context, std::string_view setting,
                          const std::string& match, PostfixMailRules* rules,
                          std::optional<PostfixNewFrom>* from) {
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
    if (word == "replace" && (name == "from:" || name == "from") && setting != "body_checks") {
      if (is_plain && from != nullptr && ReadNewFrom(context, setting, line, from)) {
        has_rules = true;
      } else {
        context.notes.NotPossible(at, format("{}:{} is not imported: write a rule with "
                                             "rewrite_sender and `rewrite_in: \"From\"`",
                                             line.file, line.line));
      }
      continue;
    }
    if (fields.empty()) {
      lose(line, name == "to:" || (pattern.is_whole && IsUsualField(name)));
      continue;
    }
    rules->Add(at, match + fields, word == "redirect" ? PostfixKeys{{"*", true}} : PostfixKeys());
    TellUnmappedPostfixAction(context, at, line.value);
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

std::optional<PostfixNewFrom> ConvertPostfixHeaderChecks(const PostfixContext& context,
                                                         const std::vector<PostfixServer>& servers,
                                                         bool has_incoming,
                                                         PostfixMailRules* rules) {
  std::optional<PostfixNewFrom> from;
  for (const std::string_view name : {"header_checks", "smtp_header_checks", "body_checks"}) {
    if (!ConvertContentChecks(context, name, "", rules, &from)) continue;
    if (has_incoming) context.notes.NotPossible(context.settings.At(name), kPostfixOnlyOwnClients);
    if (name == "header_checks") TellPostfixOverride(context, servers, "no_header_body_checks");
  }
  // The usual way to hide the addresses of users: a cleanup service for the submission port.
  for (const PostfixServer& server : servers) {
    const PostfixService* const cleanup =
        context.transports.Find(server.settings.Value("cleanup_service_name"));
    if (cleanup == nullptr || !server.requires_auth) continue;
    const PostfixSettings own = context.settings.With(cleanup->overrides);
    if (context.notes.Has(own.At("header_checks"))) continue;
    ConvertContentChecks(context.With(own), "header_checks", PostfixRuleLine("users", "*"), rules,
                         nullptr);
  }
  return from;
}

void ConvertPostfixDroppedHeaders(const PostfixContext& context, bool has_incoming,
                                  PostfixMailRules* rules) {
  const PostfixEntry at = context.settings.At("message_drop_headers");
  context.Take(at.name);
  std::string names;
  std::set<std::string> blind_copies;
  for (const std::string& name : SplitPostfixList(context.settings.Value(at.name))) {
    if (const std::string lower = LowerAscii(name); lower == "bcc" || lower == "resent-bcc") {
      blind_copies.insert(lower);
      continue;
    }
    const std::string alone =
        format("rules {{ name: \"a\" remove_headers: {} }}", PostfixQuoted(name));
    if (!node::ReadPolicy(alone).ok()) {
      context.notes.NotPossible(at, format("a rule cannot remove {}", name));
      continue;
    }
    names += (names.empty() ? "" : ", ") + PostfixQuoted(name);
  }
  if (blind_copies.size() < 2)
    context.notes.Differs(at, "Bcc and Resent-Bcc are always removed from your own clients' mail");
  if (!names.empty()) rules->Add(at, format("  remove_headers: [{}]\n", names));
  if (has_incoming && !(names.empty() && blind_copies.empty()))
    context.notes.Differs(at, kPostfixOnlyOwnClients);
}

}  // namespace holdfast::cli
