// smtp/milter/milter_client.h
// MilterClient is one connection to a milter, over TCP or a Unix socket. It moves bytes and keeps
// deadlines; MilterCore makes every decision.
//
// Threads:  owned by the io context of its executor; one operation at a time.
// Lifetime: not destroyed while an operation is suspended. The destructor says goodbye if the
//           socket takes that at once.
// Errors:   any error closes the connection. kUnavailable: it could not be made or was lost, or the
//           filter was silent; kInvalidArgument: the filter violated the protocol; others are the
//           body sink's.
// Limits:   MilterTimeouts. Progress reports restart a timeout, but only up to kMilterPatience
//           times its length for a command, or for all content of a message.
#pragma once

#include <absl/time/time.h>

#include <memory>
#include <string>

#include "base/status.h"
#include "smtp/milter/milter_core.h"
#include "smtp/protocol/ip_address.h"
#include "smtp/stream/asio.h"

namespace holdfast::smtp {

inline constexpr int kMilterPatience = 2;

struct MilterTimeouts {
  absl::Duration connect = absl::Seconds(30);
  absl::Duration command = absl::Seconds(30);  // Negotiation, and events up to DATA.
  absl::Duration content = absl::Minutes(5);
};

struct MilterClientOptions {
  std::string unix_path;  // At most 107 bytes. Empty: `tcp` is the address.
  Endpoint tcp;
  MilterTimeouts timeouts;
  MilterLimits limits;
};

// Receives a replaced body, in order.
class MilterBodySink {
 public:
  virtual ~MilterBodySink() = default;
  virtual asio::awaitable<absl::Status> Append(std::string bytes) = 0;
};

class MilterClient {
 public:
  MilterClient(const asio::any_io_executor& executor, MilterClientOptions options);
  ~MilterClient();
  MilterClient(const MilterClient&) = delete;
  MilterClient& operator=(const MilterClient&) = delete;

  // Connects and negotiates. Once, first.
  asio::awaitable<absl::Status> Open();
  // Reports an event; the answer is then in core(). `macros` outlives the coroutine. The content
  // of each message begins with kData, and kEndOfMessage needs `body`.
  asio::awaitable<absl::Status> Send(MilterStage stage, std::string payload,
                                     const MilterMacros& macros, MilterBodySink* body = nullptr);
  // Ends the current message, without waiting.
  void Abort();
  // A suspended operation fails, and so do all later ones.
  void Close();
  // The connection can carry another message: the filter has neither closed it nor sent anything.
  bool Reusable();

  MilterCore& core() { return core_; }

 private:
  struct Socket;  // Shared with its timer, which may fire after this object is gone.

  // Writes the output, and reads until no reply is due.
  asio::awaitable<absl::Status> Exchange(absl::Duration timeout, MilterBodySink* body);
  // Writes what the socket takes at once.
  void TryFlush();

  const MilterClientOptions options_;
  MilterCore core_;
  const std::shared_ptr<Socket> socket_;
  std::string unsent_;
};

}  // namespace holdfast::smtp
