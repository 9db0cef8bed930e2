// node/lists/list_text.h
// What the readers of all lists share: decoding, lines, addresses, and problems and notes with
// their line numbers.
// Threads: pure functions and values.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

#include "base/saved_text.h"

namespace holdfast::lists {

// How problems and notes name the reader's options.
struct ListWording {
  std::string_view column = "--column";
  std::string_view aliases = "--aliases";
  std::string_view include_unsubscribed = "--include-unsubscribed sends to them";
};
inline constexpr ListWording kFormWording{"the column field", "the alias list", ""};

// Bounds the work for a file that a node is asked to read. Errors: kInvalidArgument.
absl::Status CheckUploadSize(std::string_view bytes);

struct ListProblem {
  size_t line = 0;  // From 1; 0 for a problem of the whole file.
  std::string text;
};

// Counts all problems of a file and keeps the first kKeptMax.
class ListProblems {
 public:
  static constexpr size_t kKeptMax = 20;

  // With a `domain`, the problem does not put the entries of other domains in doubt.
  void Add(size_t line, std::string text, const std::string& domain = "");
  bool empty() const { return count_ == 0; }
  size_t count() const { return count_; }
  const std::vector<ListProblem>& first() const { return first_; }
  // The first problem of each domain, and under "" the first that has no domain.
  const std::map<std::string, ListProblem>& by_domain() const { return by_domain_; }

 private:
  std::vector<ListProblem> first_;
  std::map<std::string, ListProblem> by_domain_;
  size_t count_ = 0;
};

// Counts the lines that were skipped or repaired for one reason.
class LineCount {
 public:
  void Add(size_t line) {
    if (count_++ == 0) first_ = line;
  }
  // Adds "WHAT: 3, from line 7; ADVICE" to `notes`, unless there were none.
  void Note(std::string_view what, std::vector<std::string>* notes,
            std::string_view advice = "") const;

 private:
  size_t count_ = 0;
  size_t first_ = 0;
};

inline constexpr std::string_view kInvisibleNote = "invisible characters were removed from entries";

// DecodeSavedText(), and converts CRLF and CR to LF, and non-breaking spaces to spaces. `notes` is
// told if the file was read as Windows-1252. The result is empty, with a problem, if the file is
// refused.
std::string DecodeListText(std::string_view bytes, SavedFormat saved_as, ListProblems* problems,
                           std::vector<std::string>* notes = nullptr);

// Iterates over the lines of decoded text. Lifetime: the text outlives it.
class ListLines {
 public:
  explicit ListLines(std::string_view text) : rest_(text) {}

  // False at the end of the text.
  bool Next();
  // Like Next(), but skips blank lines and lines whose first visible character is '#'.
  bool NextEntry();
  std::string_view line() const { return line_; }
  size_t number() const { return number_; }

 private:
  std::string_view rest_;
  std::string_view line_;
  size_t number_ = 0;
};

// Removes the first word from `text`. A word ends at one of `ends`, except within double quotes.
std::string_view TakeListWord(std::string_view* text, std::string_view ends);

// An address in the form in which it is compared: lower case, unquoted, the domain in A-labels.
struct ListAddress {
  std::string local_part;  // Empty for "@domain".
  std::string domain;
  bool had_invisible = false;

  std::string Text() const;  // With QuotedLocalPart().
  auto operator<=>(const ListAddress&) const = default;
};

// An unquoted local part in the form for SMTP and for lists: in quotes if it needs them.
std::string QuotedLocalPart(std::string local_part);

// smtp::ReadAddress() for the lists of hosted domains: with "@domain", without address literals.
// A name without "@" belongs to `default_domain`, unless that is empty.
std::optional<ListAddress> ReadListAddress(std::string_view text,
                                           std::string_view default_domain = "");
// Explains why ReadListAddress() refuses `text`.
std::string InvalidAddressText(std::string_view text, std::string_view default_domain = "");

// Explains why a local part such as "*" is refused. nullopt: it does not look like a wildcard.
std::optional<std::string> WildcardProblem(const ListAddress& address);

// Whether the value of a map entry refuses or drops mail: REJECT, DISCARD, "550 text" and the like.
bool IsRefusingMapValue(std::string_view value);

// The domain in lower case and A-labels, without a final dot. Address literals are refused.
std::optional<std::string> ReadListDomain(std::string_view text);

// `text` in backquotes for a message: valid UTF-8, and cut if it is long.
std::string ListExcerpt(std::string_view text);

bool StartsWithIgnoringCase(std::string_view text, std::string_view prefix);

}  // namespace holdfast::lists
