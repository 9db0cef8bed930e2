#include "node/runtime/history/index_entry.h"

#include <algorithm>
#include <array>

#include "queue/state/queue_types.h"
#include "raft/storage/byte_codec.h"

namespace holdfast::node {
namespace {

constexpr size_t kEntryBytes = 16;
constexpr int kIndexBits = 48;
constexpr uint64_t kMessageKind = uint64_t{1} << 16;
constexpr uint64_t kKeyMask = ~(2 * kMessageKind - 1);

constexpr std::array<uint8_t, 256> DigitValues() {
  std::array<uint8_t, 256> values{};
  uint8_t value = 0;
  for (const char digit : std::string_view("0123456789ABCDEFGHJKMNPQRSTVWXYZ")) {
    values[static_cast<unsigned char>(digit)] = value++;
  }
  return values;
}
constexpr std::array<uint8_t, 256> kDigitValues = DigitValues();

// A queue id's 80 bits.
struct PackedId {
  uint64_t high = 0;  // The upper 16 bits.
  uint64_t low = 0;
};

PackedId Pack(std::string_view queue_id) {
  uint64_t first = 0;
  uint64_t last = 0;
  for (const char digit : queue_id.substr(0, 8)) {
    first = first << 5 | kDigitValues[static_cast<unsigned char>(digit)];
  }
  for (const char digit : queue_id.substr(std::min<size_t>(8, queue_id.size()), 8)) {
    last = last << 5 | kDigitValues[static_cast<unsigned char>(digit)];
  }
  return {first >> 24, first << 40 | last};
}

}  // namespace

IndexEntry TermEntry(uint64_t term_hash, std::string_view queue_id) {
  const PackedId id = Pack(queue_id);
  return {((term_hash << 8) & kKeyMask) | (~id.high & 0xFFFF), ~id.low};
}

std::string QueueIdOf(const IndexEntry& term_entry) {
  const uint64_t high = ~term_entry.high & 0xFFFF;
  const uint64_t low = ~term_entry.low;
  const uint64_t milliseconds = high << 32 | low >> 32;
  const uint32_t rest = static_cast<uint32_t>(low);
  return queue::QueueId::FromParts(milliseconds, rest >> 20, rest).ToString();
}

IndexEntry MessageEntry(std::string_view queue_id, LogPosition position) {
  const PackedId id = Pack(queue_id);
  // Ids created at the same time differ in few bits; multiplying spreads them over the upper bits.
  uint64_t hash = (id.low ^ id.high << 48) * 0x9e3779b97f4a7c15ULL;
  hash = (hash ^ hash >> 32) * 0xd6e8feb86659fd93ULL;
  const uint64_t index = position.index & ((uint64_t{1} << kIndexBits) - 1);
  return {(hash & kKeyMask) | kMessageKind, uint64_t{position.group.value()} << kIndexBits | index};
}

LogPosition PlaceOf(const IndexEntry& message_entry) {
  return {GroupId(static_cast<uint32_t>(message_entry.low >> kIndexBits)),
          message_entry.low & ((uint64_t{1} << kIndexBits) - 1)};
}

std::string BytesOf(const IndexEntry& entry) {
  std::string bytes;
  raft::AppendBigEndian(entry.high, 8, bytes);
  raft::AppendBigEndian(entry.low, 8, bytes);
  return bytes;
}

// All first bytes, then all second ones: in a page most of these are the same.
std::string PageOf(const std::vector<IndexEntry>& entries) {
  std::string page;
  page.reserve(entries.size() * kEntryBytes);
  for (int shift = 56; shift >= 0; shift -= 8) {
    for (const IndexEntry& entry : entries) page.push_back(static_cast<char>(entry.high >> shift));
  }
  for (int shift = 56; shift >= 0; shift -= 8) {
    for (const IndexEntry& entry : entries) page.push_back(static_cast<char>(entry.low >> shift));
  }
  return page;
}

IndexEntry IndexPage::operator[](size_t position) const {
  IndexEntry entry;
  for (size_t byte = 0; byte < 8; ++byte) {
    entry.high = entry.high << 8 | static_cast<unsigned char>(bytes_[byte * size() + position]);
    entry.low = entry.low << 8 | static_cast<unsigned char>(bytes_[(byte + 8) * size() + position]);
  }
  return entry;
}

size_t IndexPage::LowerBound(const IndexEntry& entry) const {
  size_t first = 0;
  for (size_t end = size(); first < end;) {
    const size_t middle = (first + end) / 2;
    if ((*this)[middle] < entry) {
      first = middle + 1;
    } else {
      end = middle;
    }
  }
  return first;
}

}  // namespace holdfast::node
