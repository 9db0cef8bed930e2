#include "smtp/mime/quoted_printable.h"

#include <utility>

#include "base/characters.h"

namespace holdfast::smtp {
namespace {

constexpr size_t kEncodedLineColumnsMax = 76;

bool IsPlain(char c) { return (c >= ' ' && c <= '~' && c != '=') || c == '\t'; }

struct Escape {
  explicit Escape(char c) {
    constexpr std::string_view kDigits = "0123456789ABCDEF";
    const auto octet = static_cast<unsigned char>(c);
    text[1] = kDigits[octet >> 4];
    text[2] = kDigits[octet & 15];
  }
  std::string_view view() const { return {text, sizeof(text)}; }
  char text[3] = {'=', '0', '0'};
};

}  // namespace

// --- SoftLines ---

void SoftLines::Break(std::string& out) {
  out += "=\r\n";
  columns_ = 0;
  // With "--" in front this could be a delimiter that the original did not have.
  if (held_ == "-") held_ = Escape('-').view();
}

void SoftLines::Put(std::string_view piece, std::string& out) {
  if (!held_.empty()) {
    Break(out);
    out += held_;
    columns_ = held_.size();
    held_.clear();
  }
  // The last column is reserved for the soft break.
  if (columns_ + piece.size() >= kEncodedLineColumnsMax) {
    held_ = piece;
    return;
  }
  out += piece;
  columns_ += piece.size();
}

void SoftLines::EndText(std::string_view last, std::string& out) {
  if (columns_ + held_.size() + last.size() > kEncodedLineColumnsMax) Break(out);
  out += held_;
  out += last;
  held_.clear();
  columns_ = 0;
}

void SoftLines::EndLine(std::string_view last, std::string& out) {
  EndText(last, out);
  out += "\r\n";
}

// --- QuotedPrintableEncoder ---

void QuotedPrintableEncoder::Text(std::string_view text, std::string& out) {
  for (const char c : text) {
    if (blank_ != 0) lines_.Put({&blank_, 1}, out);
    blank_ = 0;
    if (c == ' ' || c == '\t') {
      blank_ = c;
    } else if (IsPlain(c)) {
      lines_.Put({&c, 1}, out);
    } else {
      lines_.Put(Escape(c).view(), out);
    }
  }
}

void QuotedPrintableEncoder::EncodeBlankAtEnd(std::string& out) {
  if (blank_ != 0) lines_.Put(Escape(std::exchange(blank_, 0)).view(), out);
}

void QuotedPrintableEncoder::LineEnd(std::string& out) {
  EncodeBlankAtEnd(out);
  lines_.EndLine("", out);
}

void QuotedPrintableEncoder::Finish(std::string& out) {
  EncodeBlankAtEnd(out);
  lines_.EndText("", out);
}

// --- QuotedPrintableMender ---

void QuotedPrintableMender::Text(std::string_view text, std::string& out) {
  for (const char c : text) {
    if (!escape_.empty() && HexDigitValue(c) >= 0) {
      escape_ += c;
      if (escape_.size() < 3) continue;
      lines_.Put(std::exchange(escape_, std::string()), out);
      continue;
    }
    // An '=' that began no escape; readers show it literally, so it is kept literal.
    if (!escape_.empty()) lines_.Put(std::exchange(escape_, std::string()), out);
    if (c == '=') {
      escape_ = "=";
    } else if (IsPlain(c)) {
      lines_.Put({&c, 1}, out);
    } else {
      lines_.Put(Escape(c).view(), out);
    }
  }
}

void QuotedPrintableMender::LineEnd(std::string& out) {
  lines_.EndLine(std::exchange(escape_, std::string()), out);
}

void QuotedPrintableMender::Finish(std::string& out) {
  lines_.EndText(std::exchange(escape_, std::string()), out);
}

}  // namespace holdfast::smtp
