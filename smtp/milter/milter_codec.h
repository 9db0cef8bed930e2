// smtp/milter/milter_codec.h
// The wire format of the milter protocol, version 6, as the MTA sees it. A packet is a 32-bit
// length in network byte order, a type byte and a payload; strings end with NUL. No RFC defines the
// protocol: the reference is Sendmail's libmilter (mfdef.h).
// Threads: pure functions and values; a decoder belongs to one connection.
// Errors:  kInvalidArgument, with a message for the operator.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "smtp/protocol/ip_address.h"
#include "smtp/protocol/reply.h"

namespace holdfast::smtp {

// The most content that libmilter accepts in one packet.
inline constexpr size_t kMilterChunkBytes = 65535;

struct MilterLimits {
  size_t packet_bytes_max = 256 * 1024;  // Except for a replaced body.
  // All changes to one message together, except for a replaced body.
  size_t changes_max = 4096;
  size_t change_bytes_max = 512 * 1024;
  uint64_t body_bytes_max = 50 * 1024 * 1024;  // Of a replaced body.
};

struct MilterPacket {
  char type = 0;
  std::string payload;
};

void AppendMilterNumber(uint32_t number, std::string& out);
// With its terminator.
void AppendMilterString(std::string_view text, std::string& out);
void AppendMilterPacket(char type, std::string_view payload, std::string& out);

// These remove a value from the front of `payload`; nullopt if it is not there completely.
std::optional<uint32_t> TakeMilterNumber(std::string_view& payload);
std::optional<std::string_view> TakeMilterString(std::string_view& payload);

// Splits a filter's output into packets. A packet with a replaced body is returned as several
// shorter ones while it arrives, because rspamd sends a body of any size in one packet.
class MilterDecoder {
 public:
  explicit MilterDecoder(const MilterLimits& limits) : limits_(limits) {}

  // Removes the next packet from the front of `input`. nullopt: more input is needed.
  absl::StatusOr<std::optional<MilterPacket>> Take(std::string_view& input);

 private:
  const MilterLimits limits_;
  uint64_t body_bytes_left_ = 0;
};

// A filter's own SMTP reply, such as "550 5.7.1 Spam", which may have several lines. It must be a
// refusal. A missing or contradictory enhanced status code becomes X.7.1.
absl::StatusOr<Reply> ParseMilterReply(std::string_view text);

// The payload of the connect event.
std::string MilterConnectPayload(std::string_view client_name, const Endpoint& client);
// The payload of the MAIL and RCPT events: the address in angle brackets, then ESMTP parameters.
std::string MilterAddressPayload(std::string_view mailbox,
                                 const std::vector<std::string>& parameters);

}  // namespace holdfast::smtp
