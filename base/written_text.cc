#include "base/written_text.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "base/saved_text.h"
#include "base/text.h"
#include "base/utf8.h"

namespace holdfast {
namespace {

constexpr size_t kProblemsMax = 20;
constexpr uint32_t kReplacementCharacter = 0xFFFD;
constexpr uint32_t kEndOfDosFile = 0x1A;
constexpr uint32_t kFullWidthNumberSign = 0xFF03;

// CR LF becomes LF, and CR alone where no line ends otherwise: in a comment it would make one of
// all that follows.
std::string WithLineFeeds(std::string_view text) {
  const bool only_returns = !text.contains('\n');
  std::string out;
  out.reserve(text.size());
  while (!text.empty()) {
    const size_t returns = std::min(text.find_first_not_of('\r'), text.size());
    const bool before_feed = returns < text.size() && text[returns] == '\n';
    if (!before_feed) out.append(returns, only_returns ? '\n' : '\r');
    text.remove_prefix(returns);
    const size_t others = std::min(text.find('\r'), text.size());
    out.append(text.substr(0, others));
    text.remove_prefix(others);
  }
  return out;
}

bool IsWideBlank(uint32_t point) {
  return point == 0xA0 || point == 0x85 || point == 0x1680 ||
         (point >= 0x2000 && point <= 0x200A) || point == 0x2028 || point == 0x2029 ||
         point == 0x202F || point == 0x205F || point == 0x3000;
}

bool IsInvisible(uint32_t point) {
  return point == 0xAD || (point >= 0x200B && point <= 0x200F) ||
         (point >= 0x202A && point <= 0x202E) || (point >= 0x2060 && point <= 0x2064) ||
         (point >= 0x2066 && point <= 0x2069) || point == 0xFEFF;
}

// The plain quote that a typographic one stands for; 0: none.
char QuoteFor(uint32_t point) {
  if ((point >= 0x201C && point <= 0x201F) || point == 0x2033 || point == 0xFF02) return '"';
  if ((point >= 0x2018 && point <= 0x201B) || point == 0x2032 || point == 0xFF07) return '\'';
  return 0;
}

class Reader {
 public:
  explicit Reader(std::string_view text) : text_(text) {}

  WrittenText Read() {
    while (at_ < text_.size()) Step();
    if (!result_.problems.empty()) result_.text.clear();
    // A removed character may have stood between CR and LF.
    result_.text = WithLineFeeds(result_.text);
    return std::move(result_);
  }

 private:
  // One character; in a comment or a string, as far as that goes.
  void Step() {
    const uint32_t point = Peek();
    const char quote = QuoteFor(point);
    if (point == '#' || point == kFullWidthNumberSign) return Comment();
    if (point == '"' || point == '\'') return String(static_cast<char>(point), /*plain=*/true);
    if (quote != 0) return String(quote, /*plain=*/false);
    Next();
    if (point < 0x80) {
      if (point != kEndOfDosFile) result_.text += last_;
    } else if (IsWideBlank(point)) {
      result_.text.push_back(' ');
    } else if (point > 0xFF00 && point < 0xFF5F) {
      result_.text.push_back(static_cast<char>(point - 0xFEE0));  // As Asian keyboards type ASCII.
    } else if (!IsInvisible(point) && !broken_) {
      Problem(format("`{}` is not allowed outside quotes and comments", last_));
    }
  }

  void Comment() {
    Next();
    const size_t begin = at_;
    while (at_ < text_.size() && text_[at_] != '\n') Next(/*in_comment=*/true);
    result_.text += '#' + ReadableComment(text_.substr(begin, at_ - begin));
  }

  // To the quote that ends it, or to the end of the line, of which the parser tells.
  void String(char quote, bool plain) {
    // "text” has only one quote of the kind that it began with.
    if (plain && !HasOnThisLine(quote)) plain = false;
    Next();
    result_.text.push_back(quote);
    while (at_ < text_.size() && text_[at_] != '\n') {
      const uint32_t point = Peek();
      Next();
      if (point == static_cast<uint32_t>(quote) || (!plain && QuoteFor(point) == quote)) {
        result_.text.push_back(quote);
        return;
      }
      result_.text += last_;
      if (point != '\\' || at_ >= text_.size() || text_[at_] == '\n') continue;
      Next();
      result_.text += last_;
    }
  }

  // Behind the one at at_.
  bool HasOnThisLine(char quote) const {
    for (size_t i = at_ + 1; i < text_.size() && text_[i] != '\n'; ++i) {
      if (text_[i] == '\\' && !text_.substr(i + 1).starts_with('\n')) {
        ++i;
      } else if (text_[i] == quote) {
        return true;
      }
    }
    return false;
  }

  uint32_t Peek() const {
    const size_t size = Utf8CharacterBytes(text_.substr(at_));
    return size == 0 ? kReplacementCharacter : CodePointOf(text_.substr(at_, size));
  }

  void Next(bool in_comment = false) {
    const size_t size = Utf8CharacterBytes(text_.substr(at_));
    ++column_;
    if (text_[at_] == '\0' && !std::exchange(broken_, true)) {
      Problem("unexpected NUL byte: the file is not text, or is damaged");
    } else if (size == 0 && !in_comment && !std::exchange(broken_, true)) {
      Problem(format("the byte 0x{:02X} is not valid UTF-8: save the file with the encoding UTF-8",
                     static_cast<unsigned char>(text_[at_])));
    }
    last_ = text_.substr(at_, std::max<size_t>(size, 1));
    at_ += last_.size();
    if (last_ != "\n") return;
    ++line_;
    column_ = 0;
  }

  void Problem(std::string text) {
    if (result_.problems.size() < kProblemsMax) {
      result_.problems.push_back({line_, column_, std::move(text)});
    }
  }

  const std::string_view text_;
  size_t at_ = 0;
  std::string_view last_;  // The character before at_.
  int line_ = 1;
  int column_ = 0;       // Of `last_`.
  bool broken_ = false;  // Said once: a file in another encoding has many such bytes.
  WrittenText result_;
};

}  // namespace

WrittenText ReadWrittenText(std::string_view bytes) {
  SavedText saved = DecodeSavedText(bytes, SavedFormat::kConfiguration);
  if (!saved.problem.empty()) return {"", {{0, 0, std::move(saved.problem)}}};
  return Reader(WithLineFeeds(saved.text)).Read();
}

std::string OddCharacterIn(std::string_view text) {
  for (size_t size = 0; !text.empty(); text.remove_prefix(size)) {
    size = Utf8CharacterBytes(text);
    if (size == 0) return "";
    const uint32_t point = CodePointOf(text.substr(0, size));
    const std::string_view kind = point == 0xA0          ? "a no-break space"
                                  : IsWideBlank(point)   ? "an unusual blank"
                                  : IsInvisible(point)   ? "an invisible character"
                                  : QuoteFor(point) != 0 ? "a typographic quote"
                                                         : "";
    if (!kind.empty()) return format("{} (U+{:04X})", kind, point);
  }
  return "";
}

}  // namespace holdfast
