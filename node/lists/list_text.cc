#include "node/lists/list_text.h"

#include <absl/strings/match.h>

#include <algorithm>
#include <utility>

#include "base/ascii.h"
#include "base/text.h"
#include "base/utf8.h"
#include "smtp/protocol/written_address.h"

namespace holdfast::lists {
namespace {

constexpr std::string_view kByteOrderMark = "\uFEFF";

// An earlier conversion has lost a letter, so the address would never match.
bool HasReplacementCharacter(std::string_view text) { return text.contains("\uFFFD"); }

}  // namespace

void ListProblems::Add(size_t line, std::string text, const std::string& domain) {
  if (!by_domain_.contains(domain)) by_domain_[domain] = {line, text};
  if (++count_ <= kKeptMax) first_.push_back({line, std::move(text)});
}

void LineCount::Note(std::string_view what, std::vector<std::string>* notes,
                     std::string_view advice) const {
  if (count_ == 0) return;
  notes->push_back(
      format("{}: {}, from line {}{}{}", what, count_, first_, advice.empty() ? "" : "; ", advice));
}

std::string DecodeListText(std::string_view bytes, SavedFormat saved_as, ListProblems* problems,
                           std::vector<std::string>* notes) {
  if (bytes.starts_with("PK\x03\x04") || bytes.starts_with("\xD0\xCF\x11\xE0")) {
    problems->Add(0,
                  "this is a spreadsheet (.xlsx, .xls or .ods) or a ZIP archive; open it and save "
                  "it as \"CSV UTF-8\"");
    return "";
  }
  const SavedText saved = DecodeSavedText(bytes, saved_as);
  const std::string_view source = saved.text;
  if (saved.is_binary) {
    problems->Add(0, saved.problem +
                         "; use the source of a Postfix map instead of its .db file, and save a "
                         "spreadsheet as CSV");
  } else if (!saved.problem.empty()) {
    problems->Add(saved.line, saved.problem);
  } else if (saved.is_windows_1252 && notes != nullptr) {
    notes->emplace_back(
        "the file is not in UTF-8 and was read as Windows-1252; if accented letters come out "
        "wrong, save it as \"CSV UTF-8\"");
  }
  constexpr std::string_view kNoBreakSpace = "\u00A0";
  std::string text;
  text.reserve(source.size());
  for (size_t i = 0; i < source.size(); ++i) {
    const char c = source[i];
    if (c == '\r') {
      if (i + 1 == source.size() || source[i + 1] != '\n') text += '\n';
    } else if (c == kByteOrderMark.front() && source.substr(i).starts_with(kByteOrderMark)) {
      i += kByteOrderMark.size() - 1;  // Concatenated files have one in the middle.
    } else if (c == kNoBreakSpace.front() && source.substr(i).starts_with(kNoBreakSpace)) {
      i += kNoBreakSpace.size() - 1;
      text += ' ';
    } else if (c != '\x1A' || i + 1 != source.size()) {  // `copy` on Windows appends Ctrl-Z.
      text += c;
    }
  }
  return text;
}

bool ListLines::Next() {
  if (rest_.empty()) return false;
  line_ = rest_.substr(0, rest_.find('\n'));
  rest_.remove_prefix(std::min(rest_.size(), line_.size() + 1));
  ++number_;
  return true;
}

bool ListLines::NextEntry() {
  while (Next()) {
    const std::string_view content = Trimmed(line_);
    if (!content.empty() && content.front() != '#') return true;
  }
  return false;
}

std::string_view TakeListWord(std::string_view* text, std::string_view ends) {
  size_t end = 0;
  for (bool quoted = false; end < text->size(); ++end) {
    const char c = (*text)[end];
    if (c == '"') {
      quoted = !quoted;
    } else if (quoted && c == '\\' && end + 1 < text->size()) {
      ++end;
    } else if (!quoted && ends.contains(c)) {
      break;
    }
  }
  const std::string_view word = text->substr(0, end);
  text->remove_prefix(end);
  return word;
}

std::string ListAddress::Text() const {
  return format("{}@{}", QuotedLocalPart(local_part), domain);
}

std::string QuotedLocalPart(std::string local_part) {
  const bool is_plain =
      local_part.find_first_of(" \"(),:;<>@[\\]|") == std::string::npos &&
      (local_part.empty() || local_part.find_first_not_of('.') != std::string::npos) &&
      !local_part.starts_with('#');  // It would begin a comment in a list.
  if (is_plain) return local_part;
  std::string quoted;
  for (const char c : local_part) {
    if (c == '"' || c == '\\') quoted += '\\';
    quoted += c;
  }
  return format("\"{}\"", quoted);
}

std::optional<ListAddress> ReadListAddress(std::string_view text, std::string_view default_domain) {
  absl::StatusOr<smtp::WrittenAddress> address =
      smtp::ReadAddress(text, {.whole_domain = true, .default_domain = default_domain});
  if (!address.ok() || address->path.domain_kind != smtp::DomainKind::kName ||
      address->path.local_part == R"("")" || HasReplacementCharacter(address->path.local_part)) {
    return std::nullopt;
  }
  return ListAddress{smtp::ToLowerAscii(smtp::UnquoteLocalPart(address->path.local_part)),
                     std::move(address->path.domain_key), address->had_invisible};
}

std::string InvalidAddressText(std::string_view text, std::string_view default_domain) {
  const std::string excerpt = ListExcerpt(text);
  if (!IsUtf8(text)) return format("{} is not valid UTF-8; save the file as UTF-8", excerpt);
  if (HasReplacementCharacter(text)) {
    return format("{} contains a damaged character; type it again", excerpt);
  }
  if (!text.contains('@') && default_domain.empty()) {
    return format("{} is not a mail address: expected user@domain, or --domain with one domain",
                  excerpt);
  }
  return format("{} is not a valid mail address", excerpt);
}

std::optional<std::string> WildcardProblem(const ListAddress& address) {
  const std::string& name = address.local_part;
  if (name != "*" && name != ".*" && name != "%") return std::nullopt;
  return format("`{0}@{1}` is not a wildcard; write `@{1}` to match every address", name,
                address.domain);
}

bool IsRefusingMapValue(std::string_view value) {
  value = Trimmed(value);
  const std::string_view word = TakeListWord(&value, " \t");
  for (const char* const action :
       {"reject", "discard", "defer", "defer_if_permit", "defer_if_reject"}) {
    if (absl::EqualsIgnoreCase(ToAbsl(word), action)) return true;
  }
  if (StartsWithIgnoringCase(word, "error:") || StartsWithIgnoringCase(word, "discard:")) {
    return true;
  }
  // In access(5), a number without text means OK.
  return word.size() == 3 && (word.front() == '4' || word.front() == '5') &&
         word.find_first_not_of("0123456789") == std::string_view::npos && !value.empty();
}

std::optional<std::string> ReadListDomain(std::string_view text) {
  std::optional<ListAddress> address = ReadListAddress(format("@{}", Trimmed(text)));
  return address ? std::optional(std::move(address->domain)) : std::nullopt;
}

std::string ListExcerpt(std::string_view text) {
  constexpr size_t kBytesMax = 80;
  const std::string mended = MendUtf8(text.substr(0, 2 * kBytesMax));
  return format("`{}{}`", CutUtf8(mended, kBytesMax), mended.size() > kBytesMax ? "..." : "");
}

bool StartsWithIgnoringCase(std::string_view text, std::string_view prefix) {
  return absl::StartsWithIgnoreCase(ToAbsl(text), ToAbsl(prefix));
}

// Finding the layout reads the first lines many times, and each invalid row costs a message.
absl::Status CheckUploadSize(std::string_view bytes) {
  constexpr size_t kBytesMax = 8 << 20;
  constexpr size_t kLineBytesMax = 1 << 20;
  constexpr ptrdiff_t kLinesMax = 500'000;
  if (bytes.size() > kBytesMax)
    return absl::InvalidArgumentError("the list is larger than 8 MiB; use the command line");
  if (std::max(std::ranges::count(bytes, '\n'), std::ranges::count(bytes, '\r')) > kLinesMax)
    return absl::InvalidArgumentError("the list has more than 500,000 lines; use the command line");
  size_t length = 0;
  for (const char c : bytes) {
    length = c == '\n' || c == '\r' ? 0 : length + 1;
    if (length > kLineBytesMax)
      return absl::InvalidArgumentError("a line of the list is longer than 1 MiB");
  }
  return absl::OkStatus();
}

}  // namespace holdfast::lists
