// smtp/server/session_observer.h
// SessionObserver hears what sessions did, for log lines and metrics. All texts in its arguments
// are Printable() or pass it when a reply is formatted; a log may write them as they are.
#pragma once

#include <absl/status/status.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "smtp/protocol/reply.h"
#include "smtp/server/envelope.h"

namespace holdfast::smtp {

// The stages of OnFailed(). A record of it has them as its Rejection::command.
inline constexpr std::string_view kTlsHandshake = "TLS";
inline constexpr std::string_view kDisconnect = "DISCONNECT";

// One command or message that was refused.
struct Rejection {
  std::string_view command;  // "RCPT", "DATA", "" for a line that is no command.
  std::string from;          // Of the transaction; "" is the null sender too.
  std::string to;            // For RCPT.
  std::string queue_id;      // When content had begun.
  // Except for RCPT: the recipients that the transaction had accepted.
  std::vector<std::string> recipients = {};
  // As in FinalFacts, if the header was read.
  std::string from_address = {};
  std::string subject = {};
  std::string message_id = {};
  std::string failed_user = {};  // For AUTH; see LoginStep.
};

// Threads:  thread-safe. Lifetime: outlives every session. Every method may be left as it is.
class SessionObserver {
 public:
  virtual ~SessionObserver() = default;

  virtual void OnConnect(const ClientFacts& client) { (void)client; }
  // A connection turned away with 421 because of a limit (named in `reply`).
  virtual void OnTurnedAway(const ClientFacts& client, const Reply& reply) {
    (void)client, (void)reply;
  }
  virtual void OnRejected(const ClientFacts& client, const Rejection& rejection,
                          const Reply& reply) {
    (void)client, (void)rejection, (void)reply;
  }
  virtual void OnAccepted(const Envelope& envelope, const FinalFacts& facts,
                          const std::string& queue_id) {
    (void)envelope, (void)facts, (void)queue_id;
  }
  // The session has failed before its first message, but no mail or login was refused. Not
  // called for a health check that only connects, or that greets and quits on a port without AUTH.
  virtual void OnFailed(const ClientFacts& client, std::string_view stage,
                        std::string_view reason) {
    (void)client, (void)stage, (void)reason;
  }
  // `why` is OK after QUIT, kDeadlineExceeded, kAborted (vanished), kCancelled (stopped) otherwise.
  virtual void OnDisconnect(const ClientFacts& client, const absl::Status& why) {
    (void)client, (void)why;
  }
};

}  // namespace holdfast::smtp
