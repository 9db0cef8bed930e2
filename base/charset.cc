#include "base/charset.h"

#include <absl/cleanup/cleanup.h>
#include <iconv.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdint>

namespace holdfast {

std::optional<std::string> CharsetToUtf8(const std::string& charset, std::string_view bytes) {
  return CharsetToUtf8(charset, bytes, /*unit_bytes=*/0, "");
}

std::optional<std::string> CharsetToUtf8(const std::string& charset, std::string_view bytes,
                                         size_t unit_bytes, std::string_view substitute) {
  iconv_t converter = iconv_open("UTF-8", charset.c_str());
  if (reinterpret_cast<intptr_t>(converter) == -1) return std::nullopt;
  const absl::Cleanup close = [converter] { iconv_close(converter); };
  std::string text;
  text.reserve(bytes.size());
  char* from = const_cast<char*>(bytes.data());  // iconv does not write to it.
  size_t unread = bytes.size();
  std::array<char, 4096> buffer{};
  for (bool flushed = false; !flushed;) {
    char* to = buffer.data();
    size_t room = buffer.size();
    flushed = unread == 0;
    const bool failed =
        iconv(converter, flushed ? nullptr : &from, &unread, &to, &room) == SIZE_MAX &&
        errno != E2BIG;
    text.append(buffer.data(), to);
    if (!failed) continue;
    if (unit_bytes == 0) return std::nullopt;
    text += substitute;
    from += std::min(unit_bytes, unread);
    unread -= std::min(unit_bytes, unread);
  }
  return text;
}

}  // namespace holdfast
