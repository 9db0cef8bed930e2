// raft/storage/byte_codec.h
// Fixed-width numbers and length-prefixed bytes, for keys (big endian, so that byte order is number
// order) and records (little endian). ByteReader never reads past its end: the first bad read makes
// it fail for good, and the caller asks once, at the end.
// Threads: values. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace holdfast::raft {

// The lowest `bytes` of the eight.
inline void AppendBigEndian(uint64_t value, int bytes, std::string& out) {
  char all[8];
#pragma GCC unroll 8
  for (int i = 0; i < 8; ++i) all[i] = static_cast<char>(value >> ((7 - i) * 8));
  out.append(all + 8 - bytes, static_cast<size_t>(bytes));
}

inline void AppendLittleEndian(uint64_t value, int bytes, std::string& out) {
  char all[8];
#pragma GCC unroll 8
  for (int i = 0; i < 8; ++i) all[i] = static_cast<char>(value >> (i * 8));
  out.append(all, static_cast<size_t>(bytes));
}

class ByteReader {
 public:
  explicit ByteReader(std::string_view bytes) : rest_(bytes) {}

  uint64_t BigEndian(int bytes) {
    uint64_t value = 0;
    for (unsigned char c : Take(bytes)) value = value << 8 | c;
    return value;
  }
  uint64_t LittleEndian(int bytes) {
    uint64_t value = 0;
    int shift = 0;
    for (unsigned char c : Take(bytes)) {
      value |= uint64_t{c} << shift;
      shift += 8;
    }
    return value;
  }
  // Seven bits in each byte, the lowest first, as in RocksDB's files.
  uint64_t Varint() {
    uint64_t value = 0;
    for (int shift = 0; shift < 64; shift += 7) {
      const uint64_t byte = LittleEndian(1);
      value |= (byte & 0x7F) << shift;
      if (byte < 0x80) break;
    }
    return value;
  }
  // The next `bytes` bytes; empty when there are fewer (and ok() is false from then on).
  std::string_view Take(uint64_t bytes) {
    if (!ok_ || bytes > rest_.size()) {
      ok_ = false;
      return {};
    }
    std::string_view taken = rest_.substr(0, bytes);
    rest_.remove_prefix(bytes);
    return taken;
  }

  std::string_view rest() const { return rest_; }
  bool ok() const { return ok_; }
  // Everything was read, and nothing was missing.
  bool AtEnd() const { return ok_ && rest_.empty(); }

 private:
  std::string_view rest_;
  bool ok_ = true;
};

}  // namespace holdfast::raft
