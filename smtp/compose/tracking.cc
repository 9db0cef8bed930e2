#include "smtp/compose/tracking.h"

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_replace.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "base/ascii.h"
#include "base/text.h"
#include "smtp/mime/header_fields.h"
#include "smtp/protocol/address.h"

namespace holdfast::smtp {
namespace {

constexpr std::string_view kHtmlSpace = " \t\n\f\r";

bool IsLetterOrDigit(char c) { return absl::ascii_isalnum(static_cast<unsigned char>(c)); }

bool BeginsWithWord(std::string_view text, std::string_view word) {
  return absl::StartsWithIgnoreCase(ToAbsl(text), ToAbsl(word));
}

// The length of "http://" or "https://" at the front; 0 if there is neither.
size_t WebSchemeBytes(std::string_view text) {
  for (const std::string_view scheme : {"http://", "https://"}) {
    if (BeginsWithWord(text, scheme)) return scheme.size();
  }
  return 0;
}

// `name` stands between "&" and ";". Only references to ASCII are known.
std::optional<char> ReferencedCharacter(std::string_view name) {
  constexpr std::pair<std::string_view, char> kNamed[] = {
      {"amp", '&'}, {"AMP", '&'}, {"lt", '<'}, {"gt", '>'}, {"quot", '"'}, {"apos", '\''}};
  for (const auto& [known, character] : kNamed) {
    if (name == known) return character;
  }
  uint32_t code = 0;
  const bool is_number =
      BeginsWithWord(name, "#x")
          ? !BeginsWithWord(name, "#x0x") && absl::SimpleHexAtoi(ToAbsl(name.substr(2)), &code)
          : name.starts_with('#') && absl::SimpleAtoi(ToAbsl(name.substr(1)), &code);
  if (!is_number || code == 0 || code >= 0x7F) return std::nullopt;
  return static_cast<char>(code);
}

// Browsers know the names of the characters of Latin-1 also without a semicolon, as in "&copy".
bool NeedsNoSemicolon(std::string_view name) {
  constexpr std::string_view kAccents = " acute cedil circ grave ring slash tilde uml ";
  constexpr std::string_view kOthers =
      " aelig amp brvbar cent copy curren deg divide eth frac12 frac14 frac34 gt iexcl iquest "
      "laquo lt macr micro middot nbsp not ordf ordm para plusmn pound quot raquo reg sect shy "
      "sup1 sup2 sup3 szlig thorn times yen ";
  const std::string word = format(" {} ", ToLowerAscii(name));
  return kOthers.find(word) != kOthers.npos || kAccents.find(word) != kAccents.npos ||
         (std::string_view("aceinouy").contains(word[1]) &&
          kAccents.find(" " + word.substr(2)) != kAccents.npos);
}

// Decodes an attribute's value. nullopt: it may have a character reference that is not known here.
std::optional<std::string> DecodedAttribute(std::string_view value) {
  std::string decoded;
  for (size_t at = value.find('&'); at != value.npos; at = value.find('&')) {
    decoded += value.substr(0, at);
    value.remove_prefix(at + 1);
    const bool is_number = value.starts_with('#');
    size_t end = is_number ? 1 : 0;
    while (end < value.size() && IsLetterOrDigit(value[end])) ++end;
    const std::string_view next = value.substr(end, 1);
    if (end > 0 && next == ";") {
      const std::optional<char> character = ReferencedCharacter(value.substr(0, end));
      if (!character) return std::nullopt;
      decoded += *character;
      value.remove_prefix(end + 1);
    } else if (end >= 2 && (is_number || (next != "=" && NeedsNoSemicolon(value.substr(0, end))))) {
      return std::nullopt;
    } else {
      decoded += '&';
    }
  }
  return decoded.append(value);
}

// Copies a text, and replaces some of its links.
class LinkReplacer {
 public:
  LinkReplacer(std::string_view source, const Tracker& tracker,
               const UnsubscribeTargets& unsubscribe)
      : source_(source), tracker_(tracker), unsubscribe_(unsubscribe) {}

  // Empty: the link stays.
  std::string UrlFor(std::string_view url) {
    if (links_ == kTrackedLinksMax) return "";
    const std::string target = LinkTarget(url);
    if (target.empty() || unsubscribe_.contains(target) ||
        ToLowerAscii(target).contains("unsubscribe")) {
      return "";
    }
    ++links_;
    return tracker_.url_of(target);
  }
  // Replaces [begin, end) of the source, which lies after all earlier replacements.
  void Replace(size_t begin, size_t end, std::string_view text) {
    out_.append(source_.substr(copied_, begin - copied_)).append(text);
    copied_ = end;
  }
  // Where `position` of the source, after all replacements so far, will be in the result.
  size_t PositionInResult(size_t position) const { return out_.size() + position - copied_; }
  std::string Finish() { return std::move(out_.append(source_.substr(copied_))); }

 private:
  const std::string_view source_;
  const Tracker& tracker_;
  const UnsubscribeTargets& unsubscribe_;
  std::string out_;
  size_t copied_ = 0;
  size_t links_ = 0;
};

struct HtmlTag {
  size_t begin = 0;
  std::string name;  // In lower case; "/body" for an end tag.
  // The first href: its value, and where that stands with its quotes.
  std::optional<std::string_view> href;
  size_t href_begin = 0;
  size_t href_end = 0;
  bool is_untracked = false;
};

// Finds tags as the tokenizer of the HTML standard does. Raw text has none. Nor have comments,
// except for the conditional ones that Outlook shows.
class HtmlTagScanner {
 public:
  explicit HtmlTagScanner(std::string_view html) : html_(html) {}

  std::optional<HtmlTag> Next() {
    while ((at_ = html_.find('<', at_)) != html_.npos) {
      const std::string_view rest = html_.substr(at_ + 1);
      const std::string_view name = rest.substr(rest.starts_with('/') ? 1 : 0);
      if (!name.empty() && absl::ascii_isalpha(static_cast<unsigned char>(name.front()))) {
        return ReadTag();
      }
      if (rest.starts_with("!--") && !BeginsWithWord(rest, "!--[if")) {
        at_ = html_.find("-->", at_ + 2);
      } else if (rest.starts_with('!') || rest.starts_with('?')) {
        at_ = html_.find('>', at_);
      } else {
        ++at_;
      }
    }
    return std::nullopt;
  }

 private:
  void Skip(std::string_view characters) {
    at_ = std::min(html_.find_first_not_of(characters, at_), html_.size());
  }
  // Takes at least one character.
  std::string_view TakeUntil(std::string_view delimiters) {
    const size_t begin = at_;
    at_ = std::min(html_.find_first_of(delimiters, begin + 1), html_.size());
    return html_.substr(begin, at_ - begin);
  }
  bool IsAt(char c) const { return at_ < html_.size() && html_[at_] == c; }

  std::optional<HtmlTag> ReadTag() {
    HtmlTag tag;
    tag.begin = at_++;
    tag.name = ToLowerAscii(TakeUntil(" \t\n\f\r/>"));
    for (Skip(" \t\n\f\r/"); !IsAt('>'); Skip(" \t\n\f\r/")) {
      if (at_ == html_.size()) return std::nullopt;
      ReadAttribute(tag);
    }
    if (tag.name == "script" || tag.name == "style" || tag.name == "textarea" ||
        tag.name == "title") {
      do {
        at_ = html_.find("</", at_ + 1);
      } while (at_ != html_.npos && !BeginsWithWord(html_.substr(at_ + 2), tag.name));
    }
    return tag;
  }

  void ReadAttribute(HtmlTag& tag) {
    const std::string name = ToLowerAscii(TakeUntil(" \t\n\f\r/>="));
    Skip(kHtmlSpace);
    std::string_view value;
    size_t begin = at_;
    if (IsAt('=')) {
      ++at_;
      Skip(kHtmlSpace);
      begin = at_;
      if (IsAt('"') || IsAt('\'')) {
        value = TakeUntil(html_.substr(at_, 1)).substr(1);
        at_ = std::min(at_ + 1, html_.size());
      } else if (at_ < html_.size() && !IsAt('>')) {
        value = TakeUntil(" \t\n\f\r>");
      }
    }
    if (name == "href" && !tag.href) {
      tag.href = value;
      tag.href_begin = begin;
      tag.href_end = at_;
    }
    tag.is_untracked |= (name == "disable-tracking" && !EqualsIgnoreCase(value, "false")) ||
                        (name == "clicktracking" && EqualsIgnoreCase(Trimmed(value), "off"));
  }

  const std::string_view html_;
  size_t at_ = 0;
};

// Buttons for Outlook are VML shapes.
bool IsLinkTag(std::string_view name) {
  return name == "a" || name == "area" || name == "v:roundrect" || name == "v:rect";
}

std::string QuotedUrl(const std::string& url) {
  return format("\"{}\"", absl::StrReplaceAll(url, {{"&", "&amp;"}}));
}

// The URL at the front of plain text, as mail programs find it: without the punctuation of the
// sentence, and without a bracket that it did not open.
std::string_view UrlInText(std::string_view text) {
  size_t end = 0;
  for (size_t depth = 0; end < text.size(); ++end) {
    const char c = text[end];
    if (IsAsciiControl(c) || std::string_view(" <>\"").find(c) != text.npos) break;
    if (c == '(' || c == '[') ++depth;
    if ((c == ')' || c == ']') && depth-- == 0) break;
  }
  return text.substr(0, text.substr(0, end).find_last_not_of(".,;:!?'*") + 1);
}

}  // namespace

std::string LinkTarget(std::string_view url) {
  // The URL standard ignores these at both ends, and tabs and line ends everywhere.
  const auto is_ignored = [](char c) { return static_cast<unsigned char>(c) <= ' '; };
  while (!url.empty() && is_ignored(url.front())) url.remove_prefix(1);
  while (!url.empty() && is_ignored(url.back())) url.remove_suffix(1);
  std::string target;
  for (const char c : url) {
    if (c == '\t' || c == '\r' || c == '\n') continue;
    const auto byte = static_cast<unsigned char>(c);
    target += absl::ascii_isgraph(byte) ? std::string(1, c) : format("%{:02X}", byte);
    if (c == '\0' || target.size() > kTrackedTargetBytesMax) return "";
  }
  const size_t scheme = WebSchemeBytes(target);
  const bool has_host = target.size() > scheme && target.find_first_of("/\\?#", scheme) != scheme;
  return scheme > 0 && has_host ? target : "";
}

UnsubscribeTargets ListUnsubscribeTargets(std::string_view header) {
  UnsubscribeTargets targets;
  while (const std::optional<HeaderField> field = TakeField(header)) {
    if (!EqualsIgnoreCase(field->name, "List-Unsubscribe")) continue;
    std::string_view rest = field->text;
    for (size_t open = rest.find('<'); open != rest.npos; open = rest.find('<')) {
      const std::string_view url = rest.substr(open + 1, rest.find('>', open) - open - 1);
      targets.insert(LinkTarget(url));
      rest.remove_prefix(open + 1 + url.size());
    }
  }
  return targets;
}

std::string TrackedHtml(std::string_view html, const Tracker& tracker,
                        const UnsubscribeTargets& unsubscribe) {
  LinkReplacer replacer(html, tracker, unsubscribe);
  size_t body_end = html.npos;
  HtmlTagScanner scanner(html);
  while (const std::optional<HtmlTag> tag = scanner.Next()) {
    if (tag->name == "/body") body_end = replacer.PositionInResult(tag->begin);
    if (!tracker.wanted.clicks || !IsLinkTag(tag->name) || !tag->href || tag->is_untracked)
      continue;
    const std::string url = replacer.UrlFor(DecodedAttribute(*tag->href).value_or(""));
    if (!url.empty()) replacer.Replace(tag->href_begin, tag->href_end, QuotedUrl(url));
  }
  std::string tracked = replacer.Finish();
  const std::string image = tracker.wanted.opens ? tracker.url_of("") : "";
  if (image.empty()) return tracked;
  tracked.insert(
      std::min(body_end, tracked.size()),
      format(R"(<img src={} alt="" width="1" height="1" border="0">)", QuotedUrl(image)));
  return tracked;
}

std::string TrackedText(std::string_view text, const Tracker& tracker,
                        const UnsubscribeTargets& unsubscribe) {
  LinkReplacer replacer(text, tracker, unsubscribe);
  size_t at = 0;
  while (tracker.wanted.text_clicks && (at = text.find_first_of("hH", at)) != text.npos) {
    if (WebSchemeBytes(text.substr(at)) == 0) {
      ++at;
      continue;
    }
    const std::string_view found = UrlInText(text.substr(at));
    // Programs disagree on where a URL ends that other letters or symbols follow.
    const bool is_certain = IsAscii(found) && (at == 0 || !IsLetterOrDigit(text[at - 1]));
    const std::string url = is_certain ? replacer.UrlFor(found) : "";
    if (!url.empty()) replacer.Replace(at, at + found.size(), url);
    at += found.size();
  }
  return replacer.Finish();
}

}  // namespace holdfast::smtp
