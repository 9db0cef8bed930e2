#include "smtp/milter/milter_codec.h"

#include <algorithm>
#include <utility>

#include "base/text.h"

namespace holdfast::smtp {
namespace {

constexpr size_t kMilterReplyLinesMax = 32;  // As in libmilter.

// Sendmail uses the text as a format string, so filters write "%%" for "%".
std::string WithoutDoubledPercent(std::string_view text) {
  std::string plain;
  for (size_t i = 0; i < text.size(); ++i) {
    plain.push_back(text[i]);
    if (text.substr(i).starts_with("%%")) ++i;
  }
  return plain;
}

std::optional<int> RefusalCodeOf(std::string_view line) {
  if (line.size() < 3 || (line[0] != '4' && line[0] != '5')) return std::nullopt;
  if (line.size() > 3 && line[3] != ' ' && line[3] != '-') return std::nullopt;
  int code = 0;
  for (const char digit : line.substr(0, 3)) {
    if (digit < '0' || digit > '9') return std::nullopt;
    code = code * 10 + (digit - '0');
  }
  return code;
}

}  // namespace

void AppendMilterNumber(uint32_t number, std::string& out) {
  for (int shift = 24; shift >= 0; shift -= 8) out.push_back(static_cast<char>(number >> shift));
}

void AppendMilterString(std::string_view text, std::string& out) {
  out.append(text);
  out.push_back('\0');
}

void AppendMilterPacket(char type, std::string_view payload, std::string& out) {
  AppendMilterNumber(static_cast<uint32_t>(payload.size() + 1), out);
  out.push_back(type);
  out.append(payload);
}

std::optional<uint32_t> TakeMilterNumber(std::string_view& payload) {
  if (payload.size() < 4) return std::nullopt;
  uint32_t number = 0;
  for (const char byte : payload.substr(0, 4)) number = number << 8 | static_cast<uint8_t>(byte);
  payload.remove_prefix(4);
  return number;
}

std::optional<std::string_view> TakeMilterString(std::string_view& payload) {
  const size_t end = payload.find('\0');
  if (end == std::string_view::npos) return std::nullopt;
  const std::string_view text = payload.substr(0, end);
  payload.remove_prefix(end + 1);
  return text;
}

absl::StatusOr<std::optional<MilterPacket>> MilterDecoder::Take(std::string_view& input) {
  using Taken = std::optional<MilterPacket>;
  if (body_bytes_left_ == 0) {
    std::string_view rest = input;
    const std::optional<uint32_t> length = TakeMilterNumber(rest);
    if (length == 0U) return absl::InvalidArgumentError("it sent a packet without a type");
    if (!length || rest.empty()) return Taken();
    const char type = rest.front();
    const size_t bytes = *length - 1;
    rest.remove_prefix(1);
    const uint64_t bytes_max = type == 'b' ? limits_.body_bytes_max : limits_.packet_bytes_max;
    if (bytes > bytes_max) {
      return MakeStatus(absl::StatusCode::kInvalidArgument,
                        "it sent a packet of {} bytes, and the limit is {}", bytes, bytes_max);
    }
    if (type != 'b') {
      if (rest.size() < bytes) return Taken();
      input = rest.substr(bytes);
      return Taken(MilterPacket{type, std::string(rest.substr(0, bytes))});
    }
    input = rest;
    body_bytes_left_ = bytes;
  } else if (input.empty()) {
    return Taken();
  }
  const std::string_view piece = input.substr(0, body_bytes_left_);
  input.remove_prefix(piece.size());
  body_bytes_left_ -= piece.size();
  return Taken(MilterPacket{'b', std::string(piece)});
}

absl::StatusOr<Reply> ParseMilterReply(std::string_view text) {
  const std::string plain = WithoutDoubledPercent(text);
  std::string_view rest = plain;
  std::optional<Reply> reply;
  do {
    std::string_view line = rest.substr(0, rest.find('\n'));
    rest.remove_prefix(std::min(rest.size(), line.size() + 1));
    if (line.ends_with('\r')) line.remove_suffix(1);
    const std::optional<int> code = RefusalCodeOf(line);
    if (!code || (reply && reply->code() != *code)) {
      return MakeStatus(absl::StatusCode::kInvalidArgument, "its reply `{}` is not an SMTP refusal",
                        Printable(text, 100));
    }
    line.remove_prefix(std::min<size_t>(line.size(), 4));
    size_t consumed = 0;
    std::optional<EnhancedCode> enhanced = ParseEnhancedCode(line, &consumed);
    if (enhanced) line.remove_prefix(consumed);
    if (reply) {
      reply->AddLine(line);
      continue;
    }
    if (!enhanced || enhanced->class_digit != *code / 100) enhanced = {*code / 100, 7, 1};
    reply = Reply(*code, *enhanced,
                  *code < 500 ? RefusalReason::kFilterDeferred : RefusalReason::kFilter, line);
  } while (!rest.empty() && reply->lines().size() < kMilterReplyLinesMax);
  return *std::move(reply);
}

std::string MilterConnectPayload(std::string_view client_name, const Endpoint& client) {
  std::string payload;
  AppendMilterString(client_name, payload);
  payload.push_back(client.address.is_v4() ? '4' : '6');
  payload.push_back(static_cast<char>(client.port >> 8));
  payload.push_back(static_cast<char>(client.port));
  AppendMilterString(client.address.ToString(), payload);
  return payload;
}

std::string MilterAddressPayload(std::string_view mailbox,
                                 const std::vector<std::string>& parameters) {
  std::string payload;
  AppendMilterString(format("<{}>", mailbox), payload);
  for (const std::string& parameter : parameters) AppendMilterString(parameter, payload);
  return payload;
}

}  // namespace holdfast::smtp
