#include "smtp/reports/html_text.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/text.h"
#include "smtp/protocol/address.h"

namespace holdfast::smtp {
namespace {

constexpr size_t kReferenceBytesMax = 8;

// These take HTML in lower case, append what its front stands for, and return the bytes read.

size_t ReadReference(std::string_view html, std::string& text) {
  constexpr std::pair<std::string_view, char> kNamed[] = {
      {"lt", '<'},    {"gt", '>'},     {"amp", '&'},  {"quot", '"'},
      {"apos", '\''}, {"rsquo", '\''}, {"nbsp", ' '}, {"#160", ' '}};
  const size_t end = html.substr(0, kReferenceBytesMax).find(';');
  const std::string_view name = end == std::string_view::npos ? "" : html.substr(1, end - 1);
  unsigned code = 0;
  if (name.starts_with('#')) {
    const bool is_hex = name.starts_with("#x");
    std::from_chars(name.data() + (is_hex ? 2 : 1), name.data() + name.size(), code,
                    is_hex ? 16 : 10);
  }
  for (const auto& [known, character] : kNamed) {
    if (name == known) code = static_cast<unsigned char>(character);
  }
  const bool is_ascii = code >= ' ' && code <= '~';
  text.push_back(is_ascii ? static_cast<char>(code) : '&');
  return is_ascii ? end + 1 : 1;
}

size_t ReadTag(std::string_view html, std::string& text) {
  const auto through = [html](std::string_view end) {
    return std::min(html.find(end), html.size()) + end.size();
  };
  if (html.starts_with("<!--")) return through("-->");
  const size_t start = html.starts_with("</") ? 2 : 1;
  const std::string_view name = html.substr(start, html.find_first_of("<>/ \t\r\n", start) - start);
  if (name.empty() || name.contains('@')) {
    text.push_back('<');
    return 1;
  }
  const auto is_among = [word = format(" {} ", name)](std::string_view names) {
    return names.contains(word);
  };
  if (start == 1 && is_among(" style script title ")) return through(format("</{}>", name));
  if (is_among(" p pre table blockquote hr h1 h2 h3 h4 ")) text.append("\n\n");
  if (is_among(" br div tr td li ") && !text.ends_with('\n')) text.push_back('\n');
  return through(">");
}

}  // namespace

std::string TextOfHtml(std::string_view html) {
  const std::string lower = ToLowerAscii(html);
  std::string text;
  for (size_t at = 0; at < html.size();) {
    const std::string_view rest = std::string_view(lower).substr(at);
    if (rest.front() == '<') {
      at += ReadTag(rest, text);
    } else if (rest.front() == '&') {
      at += ReadReference(rest, text);
    } else {
      const bool is_blank = std::string_view(" \t\r\n").contains(html[at]);
      if (!is_blank || !text.ends_with('\n')) text.push_back(html[at]);
      ++at;
    }
  }
  return text;
}

}  // namespace holdfast::smtp
