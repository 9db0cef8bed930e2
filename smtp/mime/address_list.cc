#include "smtp/mime/address_list.h"

#include <algorithm>
#include <utility>

#include "smtp/mime/header_fields.h"
#include "smtp/protocol/address.h"

namespace holdfast::smtp {
namespace {

constexpr bool IsListBlank(char c) { return c == ' ' || c == '\t' || c == '\r' || c == '\n'; }
constexpr bool IsListSpecial(char c) {
  return c == '<' || c == '>' || c == ':' || c == ',' || c == ';';
}
constexpr bool IsControlByte(char c) { return static_cast<unsigned char>(c) < ' ' || c == 0x7f; }

// From the beginning of `first`, unless that is empty, to the end of `last`.
std::string_view Spanning(std::string_view first, std::string_view last) {
  return first.empty() ? last : std::string_view(first.data(), last.data() + last.size());
}

AddressToken EnclosedToken(std::string_view text) {
  const bool is_comment = text.front() == '(';
  const AddressToken::Kind kind = is_comment ? AddressToken::kComment : AddressToken::kQuoted;
  for (size_t i = 1, depth = 1; i < text.size(); ++i) {
    if (text[i] == '\\') {
      ++i;
    } else if (is_comment && text[i] == '(') {
      ++depth;
    } else if (text[i] == (is_comment ? ')' : '"') && --depth == 0) {
      return {kind, text.substr(0, i + 1)};
    }
  }
  return {kind, text, /*is_open=*/true};
}

AddressToken TextToken(std::string_view text) {
  size_t end = 0;
  for (; end < text.size(); ++end) {
    const char c = text[end];
    if (IsListBlank(c) || IsListSpecial(c) || c == '"' || c == '(') break;
    if (c != '[' || end == 0 || text[end - 1] != '@') continue;
    // An address literal may have colons.
    const size_t close = text.find_first_not_of("0123456789abcdefABCDEF:.IPVipv", end + 1);
    if (close != std::string_view::npos && text[close] == ']') end = close;
  }
  return {AddressToken::kText, text.substr(0, end)};
}

bool IsEncodedName(std::string_view word) {
  return word.starts_with("=?") && word.ends_with("?=") && std::ranges::count(word, '?') == 4;
}

// Whether the token may stand in a display name as it is.
bool FitsPhrase(const AddressToken& token) {
  const std::string_view text = token.text;
  if (token.is_open || token.kind == AddressToken::kSpecial || text.contains("\\\r") ||
      std::ranges::any_of(text, [](char c) { return IsControlByte(c) && !IsListBlank(c); }))
    return false;
  return token.kind != AddressToken::kText ||
         text.find_first_of(IsEncodedName(text) ? "@[])\\" : "@[])\\.") == std::string_view::npos;
}

bool IsValidPhrase(std::string_view name) {
  while (const std::optional<AddressToken> token = TakeAddressToken(name)) {
    if (!FitsPhrase(*token)) return false;
  }
  return true;
}

std::string QuotedName(std::string_view plain) {
  std::string quoted = "\"";
  for (const char c : plain) {
    if (c == '"' || c == '\\') quoted += '\\';
    if (!IsControlByte(c)) quoted += c;
  }
  return quoted + '"';
}

// Octets in an unknown character set stay, because readers can guess it only then.
std::string RepairedWords(std::string_view written) {
  const std::string plain = PlainName(written);
  return IsValidUtf8(plain) ? NamePhrase(plain) : QuotedName(plain);
}

// Encoded words stay outside the quotes, where they would not be decoded (RFC 2047 5).
std::string RepairedPhrase(std::string_view name) {
  std::string phrase;
  std::string_view run;
  const auto add = [&phrase](std::string_view word) {
    phrase.append(phrase.empty() ? "" : " ").append(word);
  };
  while (const std::optional<AddressToken> token = TakeAddressToken(name)) {
    if (!IsEncodedName(token->text) || !FitsPhrase(*token)) {
      run = Spanning(run, token->text);
      continue;
    }
    if (!run.empty()) add(RepairedWords(std::exchange(run, {})));
    add(token->text);
  }
  if (!run.empty()) add(RepairedWords(run));
  return phrase;
}

class AddressListReader {
 public:
  AddressListReader(std::string_view text, AddressRole role)
      : rest_(text), role_(role), has_group_end_(text.contains(';')) {}

  AddressList Read() {
    while (const std::optional<AddressToken> token = Next()) Take(*token);
    Expect(previous_ != ',' && !in_group_);
    EndEntry();
    return std::move(list_);
  }

 private:
  struct Word {
    std::string text;
    std::string_view written;
    bool has_at = false;  // Outside quotes.
  };
  // The text between two commas.
  struct Entry {
    std::string_view written;
    std::vector<Word> before;  // Relative to the angle brackets.
    std::vector<Word> inside;
    std::vector<Word> after;
    std::string_view comment;
    bool has_brackets = false;
    bool in_brackets = false;
  };
  // The latest entries, if they may turn out to be the beginning of a sender's display name.
  struct NameStart {
    std::string_view written;
    size_t addresses = 0;  // The sizes of the results before them.
    size_t odd = 0;
  };

  void Expect(bool by_grammar) { list_.is_well_formed &= by_grammar; }

  // A comment that is not closed must not hide an address: "Support (EU <eu@shop.example>". For a
  // sender, parentheses are text from there on. Recipients are not guessed.
  std::optional<AddressToken> Next() {
    if (!has_comments_)
      rest_ = rest_.substr(std::min(rest_.find_first_not_of(" \t\r\n"), rest_.size()));
    if (has_comments_ || !rest_.starts_with('(')) {
      const std::optional<AddressToken> token = TakeAddressToken(rest_);
      if (!token || token->kind != AddressToken::kComment || !token->is_open ||
          !token->text.contains('@'))
        return token;
      if (role_ == AddressRole::kRecipient) {
        list_.odd.push_back(WithoutBlanks(token->text));
        return token;
      }
      Expect(false);
      has_comments_ = false;
      rest_ = token->text;
    }
    return AddressToken{AddressToken::kText, std::exchange(rest_, rest_.substr(1)).substr(0, 1)};
  }

  void Take(const AddressToken& token) {
    if (token.kind == AddressToken::kComment) {
      const bool is_valid = FitsPhrase(token);
      Expect(is_valid);
      if (is_valid) entry_.comment = token.text;
      return;
    }
    const char previous = std::exchange(previous_, token.text.front());
    Expect(previous != ';' || token.Is(','));
    if (token.Is(':')) return TakeColon();
    if (token.Is(',') || token.Is(';')) {
      if (entry_.in_brackets) return Expect(false);  // A source route.
      Expect(!entry_.written.empty() || previous == (token.Is(',') ? ';' : ':'));
      if (token.Is(';')) Expect(std::exchange(in_group_, false));
      return EndEntry();
    }
    if (token.Is('<')) {
      OpenBrackets();
    } else if (token.Is('>')) {
      Expect(std::exchange(entry_.in_brackets, false));
    } else {
      TakeWordPart(token);
    }
    entry_.written = Spanning(entry_.written, token.text);
  }

  void OpenBrackets() {
    Expect(!entry_.has_brackets);
    if (!entry_.inside.empty()) {  // A comma is missing.
      std::vector<Word> name = std::exchange(entry_.after, {});
      EndEntry();
      entry_.before = std::move(name);
    }
    // Words after empty brackets precede these. Callers rely on addresses in the order of the text.
    for (Word& word : std::exchange(entry_.after, {})) entry_.before.push_back(std::move(word));
    entry_.has_brackets = entry_.in_brackets = true;
  }

  // It ends the name of a group, or a route: <@a.example,@b.example:c@d.example>.
  void TakeColon() {
    Expect(!entry_.has_brackets && !in_group_ && !entry_.before.empty());
    if (entry_.in_brackets) return entry_.inside.clear();
    if (entry_.has_brackets) return EndEntry();
    Expect(IsValidPhrase(entry_.written));
    in_group_ = true;
    if (has_group_end_) {
      name_start_ = {};
    } else {
      NoteNameStart();
    }
    entry_ = {};
  }

  void TakeWordPart(const AddressToken& token) {
    std::vector<Word>& words = entry_.in_brackets    ? entry_.inside
                               : entry_.has_brackets ? entry_.after
                                                     : entry_.before;
    // The obsolete syntax "jane @ example.com" is one address, but a name may end with a dot.
    const bool may_be_name = role_ == AddressRole::kSender && !entry_.in_brackets;
    const auto binds = [may_be_name](char c) { return c == '@' || (c == '.' && !may_be_name); };
    if (words.empty() || (words.back().written.end() != token.text.begin() &&
                          !binds(words.back().written.back()) && !binds(token.text.front())))
      words.emplace_back();
    Word& word = words.back();
    word.written = Spanning(word.written, token.text);
    if (token.kind == AddressToken::kText) {
      word.text += token.text;
      word.has_at |= token.text.contains('@');
      return;
    }
    for (const char c : token.text) {
      if (c != '\r' && c != '\n') word.text += c;
    }
  }

  void NoteNameStart() {
    if (role_ == AddressRole::kSender && name_start_.written.empty())
      name_start_ = {entry_.written, list_.addresses.size(), list_.odd.size()};
  }

  // The display name before the entry's angle brackets.
  std::string_view TakeName() {
    if (!entry_.has_brackets && std::ranges::none_of(entry_.before, &Word::has_at)) {
      NoteNameStart();
      return {};
    }
    const NameStart start = std::exchange(name_start_, {});
    if (!entry_.has_brackets || entry_.before.empty()) return {};
    if (start.written.empty())
      return Spanning(entry_.before.front().written, entry_.before.back().written);
    list_.addresses.resize(start.addresses);
    list_.odd.resize(start.odd);
    return Spanning(start.written, entry_.before.back().written);
  }

  bool Add(const Word& word, std::string_view name) {
    if (word.text.starts_with("=?") && word.text.ends_with("?=")) return false;
    PathRules rules;
    rules.allow_utf8 = true;
    rules.loose = true;
    rules.bare_name_domain = "alone.invalid";  // Only lets such a name pass.
    const PathResult parsed = ParsePath("<" + word.text + ">", rules);
    if (!parsed.path || parsed.consumed != word.text.size() + 2) return false;
    const std::string& local_part = parsed.path->local_part;
    list_.addresses.push_back({word.has_at ? parsed.path->mailbox() : local_part, word.has_at,
                               word.written, name, entry_.comment});
    Expect(list_.addresses.back().address == word.written &&
           StrictLocalPart(local_part) == local_part);
    return true;
  }

  void EndEntry() {
    std::string_view name = TakeName();
    const bool lacks_inside = entry_.has_brackets && entry_.inside.empty();
    const std::vector<Word>& words = !entry_.inside.empty() ? entry_.inside
                                     : entry_.after.empty() ? entry_.before
                                                            : entry_.after;
    Expect(!lacks_inside && !entry_.in_brackets && entry_.after.empty() && words.size() <= 1 &&
           IsValidPhrase(name));
    bool has_address = false;
    for (const Word& word : words) {
      if (!word.has_at && (words.size() > 1 || lacks_inside)) {
        if (!entry_.has_brackets) name = Spanning(name, word.written);
      } else if (Add(word, name)) {
        has_address = true;
        name = entry_.comment = {};
      }
    }
    for (const Word& word : entry_.after) {
      if (word.has_at && !entry_.inside.empty()) Add(word, {});  // A comma is missing.
    }
    if (!has_address && list_.odd.empty())
      list_.unaddressed = {"", false, {}, name, entry_.comment};
    if (!has_address && !words.empty()) list_.odd.push_back(entry_.written);
    Expect(list_.odd.empty());
    entry_ = {};
  }

  std::string_view rest_;
  const AddressRole role_;
  const bool has_group_end_;
  char previous_ = 0;  // The first character of the last token that was no comment.
  bool in_group_ = false;
  bool has_comments_ = true;
  Entry entry_;
  NameStart name_start_;
  AddressList list_;
};

}  // namespace

std::optional<AddressToken> TakeAddressToken(std::string_view& text) {
  while (!text.empty() && IsListBlank(text.front())) text.remove_prefix(1);
  if (text.empty()) return std::nullopt;
  const char c = text.front();
  const AddressToken token = c == '"' || c == '(' ? EnclosedToken(text)
                             : IsListSpecial(c)
                                 ? AddressToken{AddressToken::kSpecial, text.substr(0, 1)}
                                 : TextToken(text);
  text.remove_prefix(token.text.size());
  return token;
}

AddressList ReadAddressList(std::string_view text, AddressRole role) {
  return AddressListReader(text, role).Read();
}

std::string PlainName(std::string_view written) {
  std::string plain;
  const char* previous_end = nullptr;
  while (const std::optional<AddressToken> token = TakeAddressToken(written)) {
    std::string_view text = token->text;
    if (!plain.empty() && previous_end != text.data()) plain += ' ';
    previous_end = written.data();
    const bool is_quoted = token->kind == AddressToken::kQuoted;
    if (is_quoted) text = text.substr(1, text.size() - (token->is_open ? 1 : 2));
    for (size_t i = 0; i < text.size(); ++i) {
      if (is_quoted && text[i] == '\\' && i + 1 < text.size()) ++i;
      if (text[i] == '\t') plain += ' ';
      if (!IsControlByte(text[i])) plain += text[i];
    }
  }
  return plain;
}

std::string NamePhrase(std::string_view plain) {
  if (IsAscii(plain)) return QuotedName(plain);
  constexpr std::string_view kDigits = "0123456789ABCDEF";
  constexpr size_t kWordBytesMax = 60;  // At most 75 with one more character and the closing "?=".
  const std::string begin = IsValidUtf8(plain) ? "=?utf-8?Q?" : "=?unknown-8bit?Q?";
  std::string word = begin;
  size_t word_begin = 0;
  for (const char c : plain) {
    const auto byte = static_cast<unsigned char>(c);
    if (word.size() - word_begin > kWordBytesMax && (byte & 0xC0) != 0x80) {
      word += "?=\r\n ";
      word_begin = word.size();
      word += begin;
    }
    if ((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9')) {
      word += c;
    } else {
      word += {'=', kDigits[byte >> 4], kDigits[byte & 15]};
    }
  }
  return word + "?=";
}

std::string WriteMailbox(const ListedAddress& mailbox) {
  const std::string_view whole = mailbox.address;
  const size_t at = mailbox.has_domain ? whole.rfind('@') : whole.size();
  std::string text = StrictLocalPart(whole.substr(0, at)).append(whole.substr(at));
  if (mailbox.name.empty()) {
    if (!mailbox.comment.empty()) text.append(" ").append(mailbox.comment);
    return text;
  }
  const std::string_view name = mailbox.name;
  std::string phrase = IsValidPhrase(name) ? std::string(name) : RepairedPhrase(name);
  if (!mailbox.comment.empty() && !name.contains('(')) phrase.append(" ").append(mailbox.comment);
  return phrase + " <" + text + ">";
}

}  // namespace holdfast::smtp
