#include "smtp/protocol/reply_subject.h"

#include <algorithm>
#include <span>
#include <vector>

#include "smtp/protocol/phrases.h"

namespace holdfast::smtp {
namespace {

// Each list begins and ends with a space.
constexpr std::string_view kRecipientNouns =
    " user username recipient mailbox address addressee account alias ";
constexpr std::string_view kRecipientAttributes =
    " e mail email smtp local virtual destination target remote receiver receiving rcpt name id "
    "recipient's user's recipients requested specified given intended final delivery ";
constexpr std::string_view kDenials =
    " no not doesn't don't isn't wasn't couldn't can't cannot unknown invalid illegal nonexistent "
    "unallocated unavailable unroutable unrouteable undeliverable unrecognized bad gone nobody ";
constexpr std::string_view kNeutralWords =
    " a an the this that it i we you is was are does did do has have can could may be been of to "
    "at in on by for with as and or but because since here there such any longer sorry error "
    "failure failed permanent permanently rejected refused action taken exist exists existent non "
    "found find locate known valid entered tried reach sent moved message reply command said "
    "reason code server host domain system gsmtp syntax am pm ";
// No subject has more words.
constexpr size_t kSubjectWordsMax = 6;

struct ReplyWord {
  std::string_view text;
  bool follows = false;  // No punctuation separates it from the word before.
};

bool IsListed(std::string_view list, const ReplyWord& word) {
  return list.contains(std::string(" ").append(word.text).append(" "));
}

bool NamesRecipient(const ReplyWord& word) {
  return IsListed(kRecipientNouns, word) || IsListed(kRecipientAttributes, word);
}

bool IsAgreeingWord(const ReplyWord& word) {
  return NamesRecipient(word) || IsListed(kDenials, word) || IsListed(kNeutralWords, word);
}

// Printable() has replaced the letters of other scripts with question marks.
bool IsWordByte(char c) {
  return (c >= 'a' && c <= 'z') || c == '?' || static_cast<unsigned char>(c) >= 0x80;
}

bool IsIdentifier(std::string_view token) {
  const size_t dot = token.find('.', 1);
  return token.find_first_of("0123456789=") != std::string_view::npos ||
         (dot != std::string_view::npos && dot + 1 < token.size() && IsWordByte(token[dot + 1]));
}

std::vector<ReplyWord> ReplyWords(std::string_view text) {
  std::vector<ReplyWord> words;
  bool follows = false;
  while (!text.empty()) {
    const std::string_view token = text.substr(0, text.find(' '));
    text.remove_prefix(std::min(token.size() + 1, text.size()));
    if (IsIdentifier(token)) {
      follows = false;
      continue;
    }
    const auto is_inside = [token](size_t at) {
      return at < token.size() && IsWordByte(token[at]);
    };
    for (size_t at = 0; at < token.size();) {
      if (!is_inside(at)) {
        follows = follows && (token[at] == '-' || token[at] == '_') && is_inside(at + 1);
        ++at;
        continue;
      }
      const size_t start = at;
      while (is_inside(at) || (is_inside(at + 1) && token[at] == '\'')) ++at;
      words.push_back({token.substr(start, at - start), follows});
      follows = true;
    }
  }
  return words;
}

bool IsQualified(std::span<const ReplyWord> words, size_t noun) {
  size_t first = noun;
  while (words[first].follows && noun - first < kSubjectWordsMax &&
         NamesRecipient(words[first - 1])) {
    --first;
  }
  if (words[first].follows) {
    const ReplyWord& before = words[first - 1];
    // The statement is complete, and the mailbox's name may follow.
    if (IsListed(" such unknown ", before)) return false;
    if (!IsAgreeingWord(before) || IsListed(" host server domain system reply ", before)) {
      return true;
    }
  }
  const size_t end = std::min(words.size(), noun + kSubjectWordsMax);
  for (size_t i = noun + 1; i < end && words[i].follows; ++i) {
    if (IsListed(kDenials, words[i]) || IsListed(" here in on at by ", words[i])) break;
    if (!IsAgreeingWord(words[i]) || words[i].text == "server") return true;
  }
  return false;
}

}  // namespace

std::string WithoutOtherSubjects(std::string_view text) {
  std::string rest(text);
  const std::vector<ReplyWord> words = ReplyWords(text);
  for (size_t i = 0; i < words.size(); ++i) {
    const std::string_view word = words[i].text;
    if (!IsListed(kRecipientNouns, {word.substr(0, word.find('\''))}) || !IsQualified(words, i))
      continue;
    rest.replace(static_cast<size_t>(word.data() - text.data()), word.size(), word.size(), 'x');
  }
  return rest;
}

bool NamesFailedLookup(std::string_view text) {
  constexpr std::string_view kPhrases =
      "{lookup,directory,database,ldap,sql,backend} ~{fail,error,down$,unavailable,offline}|"
      "timed out|timeout|maintenance|temporarily|"
      "{sender,from}: ~{no such,unknown,not found}|"
      "{from,sender,reply to} {header,field}|api key|credential|"
      "{found,listed,exist,known,unknown} {in,on,among} "
      "~{subscriber,member,sender,allow,white,contact,access}";
  return !FindPhrase(text, kPhrases).empty();
}

bool HasNoOtherWords(std::string_view text) {
  const std::vector<ReplyWord> words = ReplyWords(text);
  // "Server error" and "system unavailable" have a subject of their own.
  const auto has = [&words](std::string_view list) {
    return std::any_of(words.begin(), words.end(),
                       [list](const ReplyWord& word) { return IsListed(list, word); });
  };
  return std::all_of(words.begin(), words.end(), IsAgreeingWord) &&
         (!has(" server system ") || !has(" error failure failed unavailable unknown "));
}

}  // namespace holdfast::smtp
