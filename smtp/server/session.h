// smtp/server/session.h
// Session carries one client connection from greeting to close. It moves bytes and keeps
// deadlines; SessionCore makes every decision.
// Promises: a 250 to the end of a message only after Submission::Commit() said OK.
// Threads:  lives and dies on the io context of its stream; Stop() and Abort() are called there.
// Lifetime: the coroutine of Run() must end before it is destroyed. Everything in SessionServices
//           outlives it.
// Limits:   one read buffer of 64 KiB beside what SessionCore holds; a client that doesn't read
//           its replies isn't read from either.
#pragma once

#include <absl/status/status.h>

#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "smtp/server/authenticator.h"
#include "smtp/server/envelope.h"
#include "smtp/server/message_sink.h"
#include "smtp/server/relay_policy.h"
#include "smtp/server/session_check.h"
#include "smtp/server/session_core.h"
#include "smtp/server/session_limits.h"
#include "smtp/server/session_observer.h"
#include "smtp/stream/asio.h"
#include "smtp/stream/stream.h"
#include "smtp/stream/timer.h"
#include "smtp/stream/tls_context.h"

namespace holdfast::smtp {

// What sessions work with. All outlive every session and are thread-safe.
struct SessionServices {
  MessageSink* sink = nullptr;
  AdmissionPolicy* policy = nullptr;
  SessionObserver* observer = nullptr;
  const Clock* clock = nullptr;
  Authenticator* logins = nullptr;       // May stay so: then nobody can log in.
  SessionCheckSource* checks = nullptr;  // May be null: then no decision waits.
  // Asked at each connect. Empty, or a null result: nobody follows the dialogue.
  std::function<std::shared_ptr<Transcript>(const ClientFacts&)> open_transcript = nullptr;
};

// What a session's stream should be made with.
StreamOptions SessionStreamOptions();

class Session {
 public:
  // `tls` may be null: then there is none.
  Session(std::unique_ptr<Stream> stream, const SessionServices& services,
          const SessionOptions& options, ClientFacts client, std::shared_ptr<const TlsContext> tls);
  ~Session();

  // Runs to the end and closes the stream. Call once. OK: QUIT, or the server ended it.
  // kDeadlineExceeded: the client was silent or the session too old, and got 421. kAborted: the
  // client vanished. kCancelled: Abort(), or Stop() while it was idle.
  asio::awaitable<absl::Status> Run();

  // An open transaction goes on to its answer; then, or at once without one, 421 and the end.
  void Stop();
  // As Stop(), but a transaction that needs more input from the client gets 421 too.
  void End();
  // Cuts the connection now. A commit or check in progress is still waited for, unheard.
  void Abort();

 private:
  asio::awaitable<absl::Status> Converse();
  asio::awaitable<absl::Status> Flush();
  asio::awaitable<absl::Status> Write(std::string output);
  asio::awaitable<absl::Status> ReadMore();
  void OpenCheck();
  asio::awaitable<absl::Status> Check();
  // Returns when the running check has ended, after `timeout`, or at Abort().
  asio::awaitable<void> WaitForCheck(absl::Duration timeout);
  asio::awaitable<absl::Status> AwaitLogin();
  void Begin();
  asio::awaitable<absl::Status> WriteChunk();
  asio::awaitable<absl::Status> Commit();
  asio::awaitable<absl::Status> Handshake();
  void ReportTlsFailure(const absl::Status& why);
  absl::Duration ReadTimeout();

  std::unique_ptr<Stream> stream_;
  const SessionServices services_;
  const SessionOptions options_;
  const std::shared_ptr<const TlsContext> tls_;
  std::shared_ptr<Transcript> transcript_;
  SessionCore core_;
  std::unique_ptr<SessionCheck> check_;  // Null: none. It outlives `submission_`.
  std::optional<Timer> check_timer_;
  std::shared_ptr<Timer> login_timer_;  // While a login is pending.
  bool check_running_ = false;
  bool awaits_tls_command_ = false;  // From the start of a handshake until the next command.
  std::exception_ptr check_failure_;
  std::unique_ptr<Submission> submission_;
  std::vector<std::string> unconfirmed_;  // Answered 250; the client hasn't gone on yet.
  absl::Duration session_end_;            // On Clock::SinceBoot().
  absl::Duration content_end_ = absl::InfiniteDuration();
  absl::Status end_;  // Why the conversation ended, where the core doesn't know.
};

}  // namespace holdfast::smtp
