#include "smtp/server/proxy_header.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>
#include <utility>
#include <vector>

namespace holdfast::smtp {
namespace {

constexpr std::string_view kTextBegin = "PROXY ";
constexpr size_t kTextBytesMax = 107;  // With its CRLF.
constexpr size_t kTextBytesMin = 15;   // "PROXY UNKNOWN" and CRLF; version 2 has one byte more.

constexpr std::string_view kSignature("\r\n\r\n\0\r\nQUIT\n", 12);
constexpr size_t kFixedBytes = 16;
constexpr size_t kVersionAt = 12;
constexpr size_t kFamilyAt = 13;
constexpr size_t kLengthAt = 14;
constexpr size_t kIpv4Bytes = 12;  // Both addresses and both ports.
constexpr size_t kIpv6Bytes = 36;

unsigned ByteAt(std::string_view bytes, size_t at) { return static_cast<uint8_t>(bytes[at]); }
unsigned WordAt(std::string_view bytes, size_t at) {
  return ByteAt(bytes, at) << 8 | ByteAt(bytes, at + 1);
}

std::vector<std::string_view> Split(std::string_view line) {
  std::vector<std::string_view> words;
  while (true) {
    const size_t blank = line.find(' ');
    words.push_back(line.substr(0, blank));
    if (blank == std::string_view::npos) return words;
    line.remove_prefix(blank + 1);
  }
}

std::optional<uint16_t> ParsePort(std::string_view text) {
  uint16_t port = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), port);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return port;
}

}  // namespace

size_t ProxyHeaderParser::wants() const {
  if (state_ != State::kMore) return 0;
  if (version_ == Version::kBinary) {
    return std::max(head_bytes_, kFixedBytes) - head_.size() + skipped_bytes_;
  }
  if (head_.size() < kTextBytesMin) return kTextBytesMin - head_.size();
  return head_.back() == '\r' ? 1 : 2;
}

size_t ProxyHeaderParser::Feed(std::string_view bytes) {
  size_t used = 0;
  while (used < bytes.size() && state_ == State::kMore) {
    const bool head_is_whole = head_bytes_ > 0 && head_.size() == head_bytes_;
    if (!head_is_whole) {
      OnByte(bytes[used++]);
      continue;
    }
    const size_t skipped = std::min(skipped_bytes_, bytes.size() - used);
    used += skipped;
    skipped_bytes_ -= skipped;
    if (skipped_bytes_ == 0) state_ = State::kDone;
  }
  return used;
}

void ProxyHeaderParser::OnByte(char byte) {
  head_ += byte;
  if (version_ == Version::kUndecided) Decide();
  if (state_ != State::kMore) return;
  if (version_ == Version::kText) {
    if (head_.ends_with("\r\n")) return ReadText();
    if (head_.size() >= kTextBytesMax) Fail("its line is too long");
  } else if (version_ == Version::kBinary) {
    if (head_.size() == kFixedBytes) ReadFixedPart();
    if (state_ == State::kMore && head_bytes_ > 0 && head_.size() == head_bytes_) ReadAddresses();
  }
}

void ProxyHeaderParser::Decide() {
  if (head_ == kTextBegin) {
    version_ = Version::kText;
  } else if (head_ == kSignature) {
    version_ = Version::kBinary;
  } else if (!kTextBegin.starts_with(head_) && !kSignature.starts_with(head_)) {
    Fail("the connection begins with something else");
  }
}

void ProxyHeaderParser::ReadText() {
  const std::vector<std::string_view> words = Split(
      std::string_view(head_).substr(kTextBegin.size(), head_.size() - kTextBegin.size() - 2));
  if (words[0] == "UNKNOWN") {  // Whatever follows is to be ignored.
    state_ = State::kDone;
    return;
  }
  const bool v6 = words[0] == "TCP6";
  if (!v6 && words[0] != "TCP4") return Fail("it names neither TCP4 nor TCP6 nor UNKNOWN");
  if (words.size() != 5) return Fail("it does not have two addresses and two ports");
  // An IPv6 address may be IPv4-mapped, so the family is taken from its text.
  const auto parse = [v6](std::string_view text) {
    const bool fits = (text.contains(':')) == v6;
    return fits ? IpAddress::Parse(text) : std::nullopt;
  };
  const std::optional<IpAddress> source = parse(words[1]);
  const std::optional<uint16_t> port = ParsePort(words[3]);
  if (!source || !parse(words[2])) return Fail("it has an invalid address");
  if (!port || !ParsePort(words[4])) return Fail("it has an invalid port");
  header_ = {ProxyHeader::Client::kNamed, Endpoint{*source, *port}};
  state_ = State::kDone;
}

void ProxyHeaderParser::ReadFixedPart() {
  constexpr unsigned kLocal = 0x20;
  constexpr unsigned kProxy = 0x21;
  const unsigned command = ByteAt(head_, kVersionAt);
  if (command != kLocal && command != kProxy) return Fail("its version or command is unknown");
  const unsigned family = ByteAt(head_, kFamilyAt);
  if (family >> 4 > 3 || (family & 0xf) > 2) return Fail("its family or protocol is unknown");
  const size_t length = WordAt(head_, kLengthAt);
  size_t address_bytes = 0;
  if (command == kLocal) {
    header_.client = ProxyHeader::Client::kItself;
  } else if (family == 0x11 || family == 0x21) {  // TCP; other protocols do not apply to SMTP.
    address_bytes = family == 0x11 ? kIpv4Bytes : kIpv6Bytes;
    header_.client = ProxyHeader::Client::kNamed;
  }
  if (length < address_bytes) return Fail("it is too short for its addresses");
  head_bytes_ = kFixedBytes + address_bytes;
  skipped_bytes_ = length - address_bytes;
}

void ProxyHeaderParser::ReadAddresses() {
  const std::string_view addresses = std::string_view(head_).substr(kFixedBytes);
  if (addresses.size() == kIpv4Bytes) {
    std::array<uint8_t, 4> octets{};
    std::copy_n(addresses.begin(), octets.size(), octets.begin());
    header_.source = {IpAddress::V4(octets), static_cast<uint16_t>(WordAt(addresses, 8))};
  } else if (addresses.size() == kIpv6Bytes) {
    std::array<uint8_t, 16> octets{};
    std::copy_n(addresses.begin(), octets.size(), octets.begin());
    header_.source = {IpAddress::V6(octets), static_cast<uint16_t>(WordAt(addresses, 32))};
  }
  if (skipped_bytes_ == 0) state_ = State::kDone;
}

void ProxyHeaderParser::Fail(std::string_view why) {
  state_ = State::kBad;
  why_ = why;
}

}  // namespace holdfast::smtp
