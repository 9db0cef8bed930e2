#include "smtp/compose/quoted_text.h"

#include <bit>

#include "smtp/compose/header_writer.h"
#include "smtp/protocol/byte_classes.h"

namespace holdfast::smtp {
namespace {

class QuotedLines {
 public:
  explicit QuotedLines(std::string& out) : out_(out) {}

  void Plain(std::string_view run) {
    while (run.size() > room_) {
      out_.append(run.substr(0, room_));
      run.remove_prefix(room_);
      Break("=\r\n");
    }
    out_.append(run);
    room_ -= run.size();
  }
  // A space at the end of a line is encoded.
  void LastPlain(std::string_view run) {
    if (!run.ends_with(' ')) return Plain(run);
    Plain(run.substr(0, run.size() - 1));
    Escaped(' ');
  }
  void Escaped(char c) {
    if (room_ < 3) Break("=\r\n");
    for (const char digit : HexEscape('=', c)) out_ += digit;
    room_ -= 3;
  }
  void Break(std::string_view line_end) {
    for (const char c : line_end) out_ += c;
    room_ = kColumns;
  }

 private:
  static constexpr size_t kColumns = 75;  // One more is for the soft break.

  std::string& out_;
  size_t room_ = kColumns;
};

}  // namespace

void AppendQuotedText(std::string_view text, std::string& out) {
  out.reserve(out.size() + text.size() + text.size() / 4);
  QuotedLines lines(out);
  size_t done = 0;
  for (size_t block = 0; block < text.size(); block += kBlockBytes) {
    for (uint64_t bits = ClassifyBlock(text.substr(block)).escaped; bits != 0; bits &= bits - 1) {
      const size_t at = block + std::countr_zero(bits);
      const std::string_view run = text.substr(done, at - done);
      done = at + 1;
      if (text[at] != '\r' && text[at] != '\n') {
        lines.Plain(run);
        lines.Escaped(text[at]);
      } else if (text[at] == '\r' || at == 0 || text[at - 1] != '\r') {
        lines.LastPlain(run);
        lines.Break("\r\n");
      }
    }
  }
  lines.LastPlain(text.substr(done));
}

}  // namespace holdfast::smtp
