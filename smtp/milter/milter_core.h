// smtp/milter/milter_core.h
// MilterCore is the MTA's side of one milter connection, without I/O. It negotiates, omits the
// events and replies that the filter declined, and validates everything that the filter sends.
//
//   MilterCore core(limits);                     // The negotiation is in the output.
//   core.Send(MilterStage::kMail, payload, macros);
//   while (core.waiting()) { write(core.TakeOutput()); status = core.Feed(read()); }
//   core.verdict();
//
// Changes are only collected. The caller applies them after the verdict, so a filter that fails
// midway changes nothing.
// Threads: pure; belongs to one connection.
// Errors:  kInvalidArgument: the filter violated the protocol, and the connection must be closed.
// Limits:  MilterLimits. The caller drains TakeBody() after each Feed().
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/status.h"
#include "smtp/milter/milter_codec.h"
#include "smtp/protocol/reply.h"

namespace holdfast::smtp {

enum class MilterStage {
  kConnect,
  kHelo,
  kMail,
  kRcpt,
  kData,
  kHeader,
  kEndOfHeader,
  kBody,
  kEndOfMessage,
};
inline constexpr size_t kMilterStages = 9;

// Values by name, without braces: "j", "client_addr". Each stage sends Postfix's default macros, or
// those that the filter requested, as far as they have a value.
using MilterMacros = std::map<std::string, std::string, std::less<>>;

struct MilterVerdict {
  enum class Kind {
    kContinue,
    kSkip,     // The filter needs no more of the body.
    kAccept,   // It needs no more events of this message; at connect and HELO, of this client.
    kDiscard,  // The message is to be accepted and not delivered.
    kRefuse,
  };
  Kind kind = Kind::kContinue;
  Reply reply;  // For kRefuse.
};

struct MilterChange {
  enum class Kind {
    kAddHeader,
    kInsertHeader,  // Before the field at `index`, counted from 0.
    kChangeHeader,  // The occurrence `index` of `name`, counted from 1.
    kDeleteHeader,  // Likewise.
    kAddRecipient,
    kDeleteRecipient,
    kChangeSender,
    kQuarantine,
  };
  Kind kind = Kind::kAddHeader;
  uint32_t index = 0;
  // A valid field name, an address that has not been validated, or the reason for the quarantine.
  std::string name;
  // The valid text after the colon, folded with CRLF; or the address's ESMTP parameters.
  std::string value;
};

class MilterCore {
 public:
  explicit MilterCore(const MilterLimits& limits);

  // False: the filter has declined events of this stage, and Send() omits them.
  bool Wants(MilterStage stage) const;
  // Only while not waiting(). Fails if the filter has sent something without being asked.
  absl::Status Send(MilterStage stage, std::string_view payload, const MilterMacros& macros);
  // The payload for kHeader. `value` is the text after the colon, without the last CRLF.
  std::string HeaderPayload(std::string_view name, std::string_view value) const;
  // Ends the current message, if there is one; the connection can be used for the next.
  void Abort();
  void Quit();

  size_t output_bytes() const { return output_.size(); }
  std::string TakeOutput() { return std::exchange(output_, {}); }

  // A reply is due.
  bool waiting() const { return waiting_; }
  // No reply is due, and none has arrived without being due.
  bool idle() const { return !waiting_ && input_.empty(); }
  absl::Status Feed(std::string_view bytes);

  // Of the last event; kContinue if it needed no reply.
  const MilterVerdict& verdict() const { return verdict_; }
  // These describe the last kEndOfMessage.
  std::vector<MilterChange> TakeChanges() { return std::exchange(changes_, {}); }
  bool body_replaced() const { return body_replaced_; }
  // The next part of the new body. Every line ends in CRLF, also the last one.
  std::string TakeBody() { return std::exchange(body_, {}); }

 private:
  absl::Status OnPacket(const MilterPacket& packet);
  absl::Status OnNegotiation(std::string_view payload);
  absl::Status OnVerdict(const MilterPacket& packet);
  absl::Status OnChange(const MilterPacket& packet);
  absl::Status OnBody(std::string_view piece);
  void SendMacros(MilterStage stage, const MilterMacros& macros);

  const MilterLimits limits_;
  MilterDecoder decoder_;
  std::string output_;
  std::string input_;
  bool waiting_ = true;
  bool in_message_ = false;
  std::optional<MilterStage> stage_;  // Absent during the negotiation.

  uint32_t actions_ = 0;
  uint32_t options_ = 0;
  std::array<std::optional<std::string>, kMilterStages> requested_macros_;

  MilterVerdict verdict_;
  std::vector<MilterChange> changes_;
  size_t change_bytes_ = 0;
  bool body_replaced_ = false;
  std::string body_;
  uint64_t body_bytes_ = 0;
  char last_body_byte_ = '\n';  // A CR is not in body_ until the next byte is known.
};

}  // namespace holdfast::smtp
