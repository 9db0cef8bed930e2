#include "node/bulk/templates/provider_tags.h"

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/str_replace.h>

#include <algorithm>
#include <utility>

#include "base/ascii.h"
#include "base/text.h"
#include "smtp/compose/header_writer.h"

namespace holdfast::node {
namespace {

constexpr size_t kProviderTagBytesMax = 80;
constexpr std::string_view kUnsubscribeEmailTag = "%unsubscribe_email%";

// Each with the label of the link that it becomes. Without one, it becomes the URL.
constexpr std::pair<std::string_view, std::string_view> kUnsubscribeTags[] = {
    {"<%asm_global_unsubscribe_raw_url%>", ""},
    {"<%asm_group_unsubscribe_raw_url%>", ""},
    {"<%asm_preferences_raw_url%>", ""},
    {"<%asm_global_unsubscribe_url%>", "Unsubscribe From All Emails"},
    {"<%asm_group_unsubscribe_url%>", "Unsubscribe From This List"},
    {"<%asm_preferences_url%>", "Manage Email Preferences"},
    {"%unsubscribe_url%", ""},
    {"%tag_unsubscribe_url%", ""},
    {"%mailing_list_unsubscribe_url%", ""},
};

bool ReplaceTag(std::string& text, std::string_view tag, std::string_view by) {
  return absl::StrReplaceAll({{ToAbsl(tag), ToAbsl(by)}}, &text) > 0;
}

bool SkipSuffixIgnoringCase(std::string_view suffix, std::string_view& text) {
  if (!absl::EndsWithIgnoreCase(ToAbsl(text), ToAbsl(suffix))) return false;
  text.remove_suffix(suffix.size());
  return true;
}

// An editor may have put a scheme before the tag.
bool ReplaceLinkTarget(std::string& html, std::string_view tag, std::string_view link) {
  const auto skip_blanks = [](std::string_view& text) {
    while (text.ends_with(' ')) text.remove_suffix(1);
  };
  std::string result;
  size_t done = 0;
  for (size_t at = html.find(tag); at != html.npos; at = html.find(tag, at + tag.size())) {
    std::string_view before = std::string_view(html).substr(0, at);
    if (!SkipSuffixIgnoringCase("https://", before)) SkipSuffixIgnoringCase("http://", before);
    const size_t begin = before.size();
    const bool is_quoted =
        SkipSuffixIgnoringCase("\"", before) || SkipSuffixIgnoringCase("'", before);
    skip_blanks(before);
    if (!SkipSuffixIgnoringCase("=", before)) continue;
    skip_blanks(before);
    if (!SkipSuffixIgnoringCase("href", before)) continue;
    result.append(html, done, begin - done)
        .append(is_quoted ? std::string(link) : format("\"{}\"", link));
    done = at + tag.size();
  }
  if (done > 0) html = result + html.substr(done);
  return done > 0;
}

void NormalizeTagsIn(std::string& text, std::string_view open, std::string_view close,
                     const TaggedTexts& texts) {
  const std::string_view all = text;
  std::string result;
  size_t done = 0;
  for (size_t at = all.find(open); at != all.npos; at = all.find(open, std::max(at + 1, done))) {
    const size_t end = all.substr(at, kProviderTagBytesMax).find(close, open.size());
    if (end == all.npos || texts.kept.contains(all.substr(at, end + close.size()))) continue;
    const std::string_view name = Trimmed(all.substr(at + open.size(), end - open.size()));
    if (name != "body" && name != "subject" && !name.starts_with("asm_")) continue;
    result += format("{}<%{}%>", all.substr(done, at - done), name);
    done = at + end + close.size();
  }
  if (done > 0) text = result + text.substr(done);
}

}  // namespace

void NormalizeProviderTags(const TaggedTexts& texts) {
  NormalizeTagsIn(texts.text, "<%", "%>", texts);
  NormalizeTagsIn(texts.html, "<%", "%>", texts);
  NormalizeTagsIn(texts.html, "&lt;%", "%&gt;", texts);
}

std::string ReplaceUnsubscribeTags(const TaggedTexts& texts, std::string_view link) {
  std::string found;
  for (const auto& [tag, label] : kUnsubscribeTags) {
    if (texts.kept.contains(tag)) continue;
    std::string in_text(link);
    std::string in_html(link);
    if (!label.empty()) {
      if (ReplaceLinkTarget(texts.html, tag, link)) found = tag;
      in_text = format("{} {}", label, link);
      in_html = format("<a href=\"{}\">{}</a>", link, label);
    }
    if (ReplaceTag(texts.text, tag, in_text)) found = tag;
    if (ReplaceTag(texts.html, tag, in_html)) found = tag;
    // An HTML editor escapes the angle brackets.
    const std::string escaped = absl::StrReplaceAll(ToAbsl(tag), {{"<", "&lt;"}, {">", "&gt;"}});
    if (escaped != tag && ReplaceTag(texts.html, escaped, in_html)) found = tag;
  }
  // These are also common labels, so they are tags only if a link has them as its target.
  for (const std::string_view tag :
       {"[Unsubscribe]", "[unsubscribe]", "[Unsubscribe_Preferences]"}) {
    if (texts.kept.contains(tag) || !ReplaceLinkTarget(texts.html, tag, link)) continue;
    ReplaceTag(texts.text, tag, link);
    if (found.empty()) found = tag;
  }
  return found;
}

absl::Status NamingUnsubscribeTag(const absl::Status& status, std::string_view tag) {
  if (tag.empty() || !Message(status).contains("no unsubscribe URL")) {
    return status;
  }
  absl::Status named(status.code(), format("{} (for the tag {})", Message(status), tag));
  status.ForEachPayload(
      [&named](auto type, const auto& payload) { named.SetPayload(type, payload); });
  return named;
}

std::set<std::string> ReplaceAccountTags(const TaggedTexts& texts, bool has_variables) {
  std::set<std::string> names;
  for (const char* name : {"Sender_Name", "Sender_Address", "Sender_City", "Sender_State",
                           "Sender_Zip", "Sender_Country", "Weblink"}) {
    const std::string tag = format("[{}]", name);
    for (std::string* part : {&texts.text, &texts.html}) {
      // These blocks hide the request's variables.
      const bool has_scopes =
          part->find("{{#each ") != part->npos || part->find("{{#with ") != part->npos;
      const std::string variable = format("{{{{{}{}}}}}", has_scopes ? "@root." : "", name);
      // In "{{[Weblink]}}" the brackets belong to Handlebars.
      const bool is_path = part->contains(tag + "}}");
      const bool is_replaced = !is_path && !texts.kept.contains(tag) &&
                               ReplaceTag(*part, tag, has_variables ? variable : "");
      if (is_replaced || (has_variables && part->find(format("{{{{{}}}}}", name)) != part->npos))
        names.insert(name);
    }
  }
  return names;
}

absl::Status RefuseOtherTags(const TaggedTexts& texts) {
  const auto is_in_name = [](unsigned char c) { return absl::ascii_isalpha(c) || c == '_'; };
  for (const std::string* part : {&texts.text, &texts.html}) {
    const std::string_view all = *part;
    if (all.find(kUnsubscribeEmailTag) != all.npos && !texts.kept.contains(kUnsubscribeEmailTag)) {
      return MakeStatus(absl::StatusCode::kInvalidArgument,
                        "template: the tag {} is not supported; use %unsubscribe_url% instead",
                        kUnsubscribeEmailTag);
    }
    for (size_t at = all.find("<%"); at != all.npos; at = all.find("<%", at + 1)) {
      const size_t end = all.substr(at, kProviderTagBytesMax).find("%>", 3);
      if (end == all.npos || !std::ranges::all_of(all.substr(at + 2, end - 2), is_in_name))
        continue;
      const std::string_view tag = all.substr(at, end + 2);
      if (texts.kept.contains(tag)) continue;
      const bool is_legacy = tag == "<%body%>" || tag == "<%subject%>";
      return MakeStatus(absl::StatusCode::kInvalidArgument, "template: the tag {} {}",
                        smtp::Excerpt(tag),
                        is_legacy ? "is replaced only in a request to /v3/mail/send"
                                  : "is not supported; use a variable instead");
    }
  }
  return absl::OkStatus();
}

}  // namespace holdfast::node
