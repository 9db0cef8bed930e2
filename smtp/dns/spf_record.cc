#include "smtp/dns/spf_record.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/text.h"
#include "smtp/protocol/dns_records.h"

namespace holdfast::smtp {
namespace {

constexpr std::string_view kVersion = "v=spf1";
constexpr std::string_view kDelimiters = ".-+,/_=";
constexpr std::string_view kMacroLetters = "slodiphv";

bool IsDigit(char c) { return c >= '0' && c <= '9'; }
bool IsAlpha(char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); }
char Lower(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c + 'a' - 'A') : c; }

std::string Lowered(std::string_view text) {
  std::string out(text);
  for (char& c : out) c = Lower(c);
  return out;
}

// The part between the braces of a macro such as "%{ir.-}" (RFC 7208 7.1).
struct Macro {
  char letter = 0;
  size_t parts = 0;  // Rightmost parts to keep; 0 keeps all.
  bool reversed = false;
  std::string_view delimiters = ".";

  static std::optional<Macro> Parse(std::string_view text) {
    Macro macro;
    if (text.empty() || !kMacroLetters.contains(Lower(text[0]))) {
      return std::nullopt;
    }
    macro.letter = text[0];
    text.remove_prefix(1);
    const bool counted = !text.empty() && IsDigit(text[0]);
    for (; !text.empty() && IsDigit(text[0]); text.remove_prefix(1)) {
      macro.parts = std::min<size_t>(macro.parts * 10 + static_cast<size_t>(text[0] - '0'), 999);
    }
    if (counted && macro.parts == 0) return std::nullopt;
    if (!text.empty() && Lower(text[0]) == 'r') {
      macro.reversed = true;
      text.remove_prefix(1);
    }
    if (text.find_first_not_of(kDelimiters) != std::string_view::npos) return std::nullopt;
    if (!text.empty()) macro.delimiters = text;
    return macro;
  }

  std::string Apply(std::string_view value) const {
    std::vector<std::string_view> words;
    while (true) {
      const size_t end = value.find_first_of(delimiters);
      words.push_back(value.substr(0, end));
      if (end == std::string_view::npos) break;
      value.remove_prefix(end + 1);
    }
    if (reversed) std::reverse(words.begin(), words.end());
    const size_t skipped = parts == 0 || parts >= words.size() ? 0 : words.size() - parts;
    std::string out;
    for (size_t i = skipped; i < words.size(); ++i) {
      if (i > skipped) out += '.';
      out += words[i];
    }
    return letter == Lower(letter) ? out : Escaped(out);
  }

  static std::string Escaped(std::string_view text) {
    std::string out;
    for (const char c : text) {
      if (IsAlpha(c) || IsDigit(c) || std::string_view("-._~").contains(c)) {
        out += c;
      } else {
        out += format("%{:02x}", static_cast<unsigned char>(c));
      }
    }
    return out;
  }
};

// The length of the next element of a macro string, or 0 if it is invalid.
size_t PieceBytes(std::string_view text) {
  if (text[0] != '%') return text[0] > ' ' && text[0] <= '~' ? 1 : 0;
  if (text.size() < 2) return 0;
  if (std::string_view("%_-").contains(text[1])) return 2;
  const size_t end = text.find('}');
  if (text[1] != '{' || end == std::string_view::npos) return 0;
  return Macro::Parse(text.substr(2, end - 2)) ? end + 1 : 0;
}

// A domain-spec ends with a macro or with a label that could be a top-level domain's.
bool IsDomainSpec(std::string_view text) {
  bool ends_with_macro = false;
  for (std::string_view rest = text; !rest.empty();) {
    const size_t bytes = PieceBytes(rest);
    if (bytes == 0) return false;
    ends_with_macro = bytes > 1;
    rest.remove_prefix(bytes);
  }
  if (text.empty() || ends_with_macro) return ends_with_macro;
  if (text.ends_with('.')) text.remove_suffix(1);
  const size_t dot = text.rfind('.');
  if (dot == std::string_view::npos) return false;
  const std::string_view top = text.substr(dot + 1);
  return !top.empty() && top.front() != '-' && top.back() != '-' &&
         std::all_of(top.begin(), top.end(),
                     [](char c) { return IsAlpha(c) || IsDigit(c) || c == '-'; }) &&
         !std::all_of(top.begin(), top.end(), IsDigit);
}

std::optional<int> BitsOf(std::string_view digits, int max) {
  if (digits.empty() || digits.size() > 3 || !std::all_of(digits.begin(), digits.end(), IsDigit) ||
      (digits.size() > 1 && digits[0] == '0')) {
    return std::nullopt;
  }
  int bits = 0;
  for (const char c : digits) bits = bits * 10 + (c - '0');
  return bits <= max ? std::optional(bits) : std::nullopt;
}

// Removes a trailing "/24", "//64" or "/24//64". False if it is invalid.
bool TakeBits(std::string_view* text, SpfTerm* term) {
  const auto ends_with_number = [text](std::string_view before) {
    const size_t digits = text->find_last_not_of("0123456789");
    return digits != std::string_view::npos && digits + 1 < text->size() &&
           text->substr(0, digits + 1).ends_with(before);
  };
  const auto take = [text](std::string_view before, int max, int* bits) {
    const size_t at = text->find_last_not_of("0123456789") + 1;
    const std::optional<int> found = BitsOf(text->substr(at), max);
    if (!found) return false;
    *bits = *found;
    text->remove_suffix(text->size() - at + before.size());
    return true;
  };
  if (ends_with_number("//") && !take("//", 128, &term->bits6)) return false;
  return !ends_with_number("/") || take("/", 32, &term->bits4);
}

bool TakeNetwork(std::string_view text, bool v4, SpfTerm* term) {
  const size_t slash = text.find('/');
  const std::optional<IpAddress> address = IpAddress::Parse(text.substr(0, slash));
  if (!address || (v4 && text.contains(':')) || (!v4 && !text.contains(':'))) {
    return false;
  }
  term->address = *address;
  if (slash == std::string_view::npos) return true;
  const std::optional<int> bits = BitsOf(text.substr(slash + 1), v4 ? 32 : 128);
  if (!bits) return false;
  (v4 ? term->bits4 : term->bits6) = *bits;
  return true;
}

// Parses the text after a mechanism's name.
bool TakeMechanism(std::string_view name, std::string_view rest, SpfTerm* term) {
  using Kind = SpfTerm::Kind;
  const bool has_value = rest.starts_with(':');
  const std::string_view value = has_value ? rest.substr(1) : std::string_view();
  const auto has_domain = [&](Kind kind, std::string_view domain, bool needed) {
    term->kind = kind;
    term->domain = domain;
    return has_value ? IsDomainSpec(domain) : !needed;
  };
  if (name == "all") return rest.empty();
  if (name == "include") return has_domain(Kind::kInclude, value, true);
  if (name == "exists") return has_domain(Kind::kExists, value, true);
  if (name == "ptr") return (has_value || rest.empty()) && has_domain(Kind::kPtr, value, false);
  if (name == "ip4" || name == "ip6") {
    term->kind = name == "ip4" ? Kind::kIp4 : Kind::kIp6;
    return has_value && TakeNetwork(value, name == "ip4", term);
  }
  if (name != "a" && name != "mx") return false;
  std::string_view domain = has_value ? value : rest;
  if (!TakeBits(&domain, term) || (!has_value && !domain.empty())) return false;
  return has_domain(name == "a" ? Kind::kA : Kind::kMx, domain, false);
}

bool TakeModifier(std::string_view name, std::string_view value, SpfTerm* term) {
  using Kind = SpfTerm::Kind;
  const bool named = IsAlpha(name.front()) && std::all_of(name.begin(), name.end(), [](char c) {
                       return IsAlpha(c) || IsDigit(c) || c == '-' || c == '_' || c == '.';
                     });
  if (!named) return false;
  const std::string key = Lowered(name);
  term->domain = value;
  term->kind = key == "redirect" ? Kind::kRedirect
               : key == "exp"    ? Kind::kExplanation
                                 : Kind::kUnknownModifier;
  if (term->kind != Kind::kUnknownModifier) return IsDomainSpec(value);
  for (std::string_view rest = value; !rest.empty();) {
    const size_t bytes = PieceBytes(rest);
    if (bytes == 0) return false;
    rest.remove_prefix(bytes);
  }
  return true;
}

}  // namespace

bool IsSpfRecord(std::string_view text) {
  return Lowered(text.substr(0, kVersion.size())) == kVersion &&
         (text.size() == kVersion.size() || text[kVersion.size()] == ' ');
}

std::vector<std::string_view> SpfWords(std::string_view record) {
  std::vector<std::string_view> words;
  record.remove_prefix(std::min(kVersion.size(), record.size()));
  while (!record.empty()) {
    const std::string_view word = record.substr(0, record.find(' '));
    if (!word.empty()) words.push_back(word);
    record.remove_prefix(std::min(word.size() + 1, record.size()));
  }
  return words;
}

absl::StatusOr<SpfTerm> ParseSpfTerm(std::string_view word) {
  SpfTerm term;
  term.text = word;
  const size_t mark = std::min(word.find_first_of(":/="), word.size());
  bool good = false;
  if (mark > 0 && mark < word.size() && word[mark] == '=') {
    good = TakeModifier(word.substr(0, mark), word.substr(mark + 1), &term);
  } else if (mark > 0) {
    const bool qualified = std::string_view("+-~?").contains(word[0]);
    if (qualified) term.qualifier = word[0];
    const size_t begin = qualified ? 1 : 0;
    good = TakeMechanism(Lowered(word.substr(begin, mark - begin)), word.substr(mark), &term);
  }
  if (good) return term;
  return MakeStatus(absl::StatusCode::kInvalidArgument, "`{}` is not a valid SPF term", word);
}

absl::StatusOr<std::vector<SpfTerm>> ParseSpfRecord(std::string_view record) {
  std::vector<SpfTerm> terms;
  for (const std::string_view word : SpfWords(record)) {
    HOLDFAST_ASSIGN_OR_RETURN(SpfTerm term, ParseSpfTerm(word));
    const bool once =
        term.kind == SpfTerm::Kind::kRedirect || term.kind == SpfTerm::Kind::kExplanation;
    if (once && std::any_of(terms.begin(), terms.end(),
                            [&](const SpfTerm& one) { return one.kind == term.kind; })) {
      return MakeStatus(absl::StatusCode::kInvalidArgument, "`{}` repeats a modifier", word);
    }
    terms.push_back(std::move(term));
  }
  return terms;
}

std::string ExpandSpfMacros(std::string_view text,
                            const std::function<std::string(char letter)>& value_of) {
  std::string out;
  while (!text.empty()) {
    const size_t bytes = std::max<size_t>(PieceBytes(text), 1);
    const std::string_view piece = text.substr(0, bytes);
    text.remove_prefix(bytes);
    if (bytes == 1) {
      out += piece;
    } else if (bytes == 2) {
      out += piece == "%%" ? "%" : piece == "%_" ? " " : "%20";
    } else if (const auto macro = Macro::Parse(piece.substr(2, bytes - 3))) {
      out += macro->Apply(value_of(Lower(macro->letter)));
    }
  }
  // RFC 7208 7.3: an overlong name is truncated from the left.
  while (out.size() > kDnsNameBytesMax) {
    const size_t dot = out.find('.');
    if (dot == std::string::npos) break;
    out.erase(0, dot + 1);
  }
  return out;
}

}  // namespace holdfast::smtp
