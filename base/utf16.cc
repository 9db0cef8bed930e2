#include "base/utf16.h"

#include <array>
#include <cstddef>

namespace holdfast {
namespace {

constexpr uint32_t kReplacement = 0xFFFD;

enum class Order { kNone, kLittle, kBig };

Order OrderOf(std::string_view bytes) {
  using std::string_view_literals::operator""sv;
  if (bytes.starts_with("\xFF\xFE\0\0"sv)) return Order::kNone;  // UTF-32.
  if (bytes.starts_with("\xFF\xFE")) return Order::kLittle;
  if (bytes.starts_with("\xFE\xFF")) return Order::kBig;
  std::array<size_t, 2> zeros{};
  for (size_t i = 0; i < bytes.size(); ++i) zeros.at(i % 2) += bytes[i] == '\0';
  const size_t many = bytes.size() / 4 + 1;
  if (zeros[0] == 0 && zeros[1] >= many) return Order::kLittle;
  if (zeros[1] == 0 && zeros[0] >= many) return Order::kBig;
  return Order::kNone;
}

}  // namespace

void AppendUtf8(uint32_t point, std::string* text) {
  const auto tail = [point](int shift) {
    return static_cast<char>(0x80 | ((point >> shift) & 0x3F));
  };
  if (point < 0x80) {
    text->push_back(static_cast<char>(point));
  } else if (point < 0x800) {
    *text += {static_cast<char>(0xC0 | (point >> 6)), tail(0)};
  } else if (point < 0x10000) {
    *text += {static_cast<char>(0xE0 | (point >> 12)), tail(6), tail(0)};
  } else {
    *text += {static_cast<char>(0xF0 | (point >> 18)), tail(12), tail(6), tail(0)};
  }
}

uint32_t FromWindows1252(unsigned char byte) {
  constexpr uint16_t kHigh[32] = {0x20AC, 0xFFFD, 0x201A, 0x0192, 0x201E, 0x2026, 0x2020, 0x2021,
                                  0x02C6, 0x2030, 0x0160, 0x2039, 0x0152, 0xFFFD, 0x017D, 0xFFFD,
                                  0xFFFD, 0x2018, 0x2019, 0x201C, 0x201D, 0x2022, 0x2013, 0x2014,
                                  0x02DC, 0x2122, 0x0161, 0x203A, 0x0153, 0xFFFD, 0x017E, 0x0178};
  return byte >= 0x80 && byte < 0xA0 ? kHigh[byte - 0x80] : byte;
}

std::optional<std::string> FromUtf16(std::string_view bytes) {
  const Order order = OrderOf(bytes);
  if (order == Order::kNone) return std::nullopt;
  const auto unit = [&](size_t i) -> uint32_t {
    const auto one = static_cast<unsigned char>(bytes[i]);
    const auto two = static_cast<unsigned char>(bytes[i + 1]);
    return order == Order::kLittle ? two << 8 | one : one << 8 | two;
  };
  std::string text;
  for (size_t i = 0; i + 1 < bytes.size(); i += 2) {
    uint32_t point = unit(i);
    if (point >= 0xD800 && point < 0xE000) {
      const uint32_t low = point < 0xDC00 && i + 3 < bytes.size() ? unit(i + 2) : 0;
      const bool pair = low >= 0xDC00 && low < 0xE000;
      point = pair ? 0x10000 + ((point - 0xD800) << 10) + (low - 0xDC00) : kReplacement;
      if (pair) i += 2;
    }
    AppendUtf8(point, &text);
  }
  return text;
}

}  // namespace holdfast
