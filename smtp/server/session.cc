#include "smtp/server/session.h"

#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/post.hpp>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/status.h"
#include "base/text.h"
#include "smtp/stream/no_throw.h"

namespace holdfast::smtp {
namespace {

constexpr size_t kReadBytes = 64 * 1024;
// Earlier replies wait this long for a check, so that a pipelined group normally costs one write.
constexpr absl::Duration kFlushDuringCheckAfter = absl::Milliseconds(100);

SessionTls Summary(const TlsFacts& facts) { return {facts.active, facts.version, facts.cipher}; }

// The result may be called on any thread, also after the timer was destroyed.
std::function<void()> CancellerOf(const std::shared_ptr<Timer>& timer) {
  return [executor = timer->get_executor(), weak = std::weak_ptr<Timer>(timer)] {
    asio::post(executor, [weak] {
      if (const std::shared_ptr<Timer> alive = weak.lock()) alive->cancel();
    });
  };
}

}  // namespace

StreamOptions SessionStreamOptions() {
  StreamOptions options;
  options.read_bytes = kReadBytes;
  options.buffer_bytes_max = kReadBytes;
  return options;
}

Session::Session(std::unique_ptr<Stream> stream, const SessionServices& services,
                 const SessionOptions& options, ClientFacts client,
                 std::shared_ptr<const TlsContext> tls)
    : stream_(std::move(stream)),
      services_(services),
      options_(options),
      tls_(std::move(tls)),
      core_(options, std::move(client), *services.policy, *services.observer, tls_ != nullptr,
            services.logins),
      session_end_(services.clock->SinceBoot() + options.limits.session_timeout) {}

Session::~Session() = default;

asio::awaitable<absl::Status> Session::Run() {
  services_.observer->OnConnect(core_.client());
  if (services_.open_transcript) transcript_ = services_.open_transcript(core_.client());
  core_.SetTranscript(transcript_.get());
  absl::Status why = co_await Converse();
  if (awaits_tls_command_) {
    ReportTlsFailure(why);
  } else if (const std::string failure = core_.UnreportedFailure();
             !failure.empty() && !absl::IsCancelled(why)) {
    services_.observer->OnFailed(core_.client(), kDisconnect, failure);
  }
  if (transcript_ != nullptr) {
    transcript_->Add(Transcript::Kind::kNote, why.ok()
                                                  ? "connection closed"
                                                  : format("connection closed: {}", Message(why)));
  }
  for (const std::string& queue_id : unconfirmed_) services_.sink->Unconfirmed(queue_id);
  unconfirmed_.clear();
  submission_.reset();
  if (check_running_) check_->Cancel();
  if (!stream_->closed()) co_await stream_->CloseGracefully(options_.limits.linger);
  stream_->Close();
  while (check_running_) co_await WaitForCheck(options_.limits.check_timeout);
  core_.SetChecks(nullptr);
  check_.reset();
  services_.observer->OnDisconnect(core_.client(), why);
  co_return why;
}

asio::awaitable<absl::Status> Session::Converse() {
  if (options_.implicit_tls) {
    absl::Status shaken = co_await Handshake();
    if (!shaken.ok()) co_return shaken;
  }
  OpenCheck();
  core_.Greet();
  absl::Status io;
  bool is_first_input = !options_.implicit_tls;
  while (io.ok()) {
    const std::string_view received = stream_->Buffered();
    constexpr std::string_view kTlsHandshakeRecord = "\x16\x03";
    if (!received.empty() && std::exchange(is_first_input, false) &&
        received.starts_with(kTlsHandshakeRecord)) {
      services_.observer->OnFailed(core_.client(), kTlsHandshake,
                                   "the client expects implicit TLS, but this port begins in plain "
                                   "text; set the client to STARTTLS");
    }
    size_t used = 0;
    const SessionCore::Wants wants = core_.Advance(received, &used);
    stream_->Consume(used);
    if (used > 0) awaits_tls_command_ = false;
    switch (wants) {
      case SessionCore::Wants::kInput:
        io = co_await ReadMore();
        break;
      case SessionCore::Wants::kFlush:
        io = co_await Flush();
        break;
      case SessionCore::Wants::kCheck:
        io = co_await Check();
        break;
      case SessionCore::Wants::kLogin:
        io = co_await AwaitLogin();
        break;
      case SessionCore::Wants::kBegin:
        Begin();
        break;
      case SessionCore::Wants::kWrite:
        io = co_await WriteChunk();
        break;
      case SessionCore::Wants::kCommit:
        io = co_await Commit();
        break;
      case SessionCore::Wants::kAbandon:
        submission_.reset();
        break;
      case SessionCore::Wants::kStartTls:
        io = co_await Handshake();
        break;
      case SessionCore::Wants::kClose:
        io = co_await Flush();
        co_return io.ok() ? end_ : io;
    }
  }
  co_return io;
}

asio::awaitable<absl::Status> Session::Flush() {
  if (core_.output().empty()) co_return absl::OkStatus();
  absl::Status written = co_await Write(core_.TakeOutput());
  co_return written;
}

asio::awaitable<absl::Status> Session::Write(std::string output) {
  stream_->ExpireAfter(options_.limits.write_timeout);
  return stream_->Write(std::move(output));
}

// Only here are replies written that nobody waited for before: a pipelined group costs one write.
asio::awaitable<absl::Status> Session::ReadMore() {
  std::string output = core_.TakeOutput();
  std::optional<absl::Status> written = absl::OkStatus();
  if (!output.empty()) written = stream_->TryWrite(output);
  if (!written) written = co_await Write(std::move(output));
  absl::Status io = *std::move(written);
  if (!io.ok()) co_return io;
  stream_->ExpireAfter(ReadTimeout());
  io = co_await stream_->Fill();
  if (io.ok()) {
    for (const std::string& queue_id : unconfirmed_) services_.sink->Confirmed(queue_id);
    unconfirmed_.clear();
    co_return io;
  }
  // The client hears why, if it is still there.
  if (io.code() == absl::StatusCode::kDeadlineExceeded) {
    end_ = io;
    core_.OnTimeout();
    co_return absl::OkStatus();
  }
  if (io.code() == absl::StatusCode::kCancelled && !stream_->closed()) {
    end_ = io;
    // After Stop() the core knows; End() may have interrupted a transaction.
    if (!core_.between_transactions()) core_.OnShutdown();
    co_return absl::OkStatus();
  }
  co_return io;
}

absl::Duration Session::ReadTimeout() {
  const absl::Duration now = services_.clock->SinceBoot();
  const SessionLimits& limits = options_.limits;
  if (core_.between_transactions()) {
    content_end_ = absl::InfiniteDuration();
    return std::min(limits.command_timeout, session_end_ - now);
  }
  if (!core_.receiving_content()) {  // A session that is too old may still finish its transaction.
    return std::min(limits.command_timeout, session_end_ + limits.data_timeout - now);
  }
  if (content_end_ == absl::InfiniteDuration()) content_end_ = now + limits.data_timeout;
  return std::min(limits.data_block_timeout, content_end_ - now);
}

void Session::OpenCheck() {
  if (services_.checks == nullptr) return;
  const bool trusted = services_.policy->StandingOf(core_.client()).trusted;
  check_ = services_.checks->Open(core_.client(), trusted, stream_->executor());
  if (check_ == nullptr) return;
  check_timer_.emplace(stream_->executor());
  core_.SetChecks(check_.get());
}

// The check is a coroutine of its own, so that this one can answer the client at the deadline.
// Run() does not return before the check has ended.
asio::awaitable<absl::Status> Session::Check() {
  check_running_ = true;
  asio::co_spawn(stream_->executor(), check_->Check(core_.question()),
                 [this](std::exception_ptr failure) {
                   check_failure_ = std::move(failure);
                   check_running_ = false;
                   check_timer_->cancel();
                 });
  if (!core_.output().empty()) {
    co_await WaitForCheck(kFlushDuringCheckAfter);
    absl::Status io;
    if (check_running_) io = co_await Flush();
    if (!io.ok()) co_return io;
  }
  if (!stream_->closed()) co_await WaitForCheck(options_.limits.check_timeout);
  if (stream_->closed()) co_return absl::CancelledError("the session was aborted");
  if (check_running_) {
    core_.OnCheckTimeout();
    co_return absl::OkStatus();
  }
  if (check_failure_ != nullptr) std::rethrow_exception(check_failure_);
  core_.OnChecked();
  co_return absl::OkStatus();
}

asio::awaitable<void> Session::WaitForCheck(absl::Duration timeout) {
  if (!check_running_) co_return;
  check_timer_->expires_after(absl::ToChronoNanoseconds(timeout));
  auto [cancelled] = co_await check_timer_->async_wait(NoThrow());
  (void)cancelled;  // Callers look at `check_running_`.
}

asio::awaitable<absl::Status> Session::AwaitLogin() {
  absl::Status io = co_await Flush();
  if (!io.ok()) co_return io;
  if (stream_->closed()) co_return absl::CancelledError("the session was aborted");
  const PendingLogin& pending = core_.pending_login();
  login_timer_ = std::make_shared<Timer>(stream_->executor());
  login_timer_->expires_after(absl::ToChronoNanoseconds(pending.timeout));
  if (pending.start) pending.start(CancellerOf(login_timer_));
  auto [cancelled] = co_await login_timer_->async_wait(NoThrow());
  (void)cancelled;  // The exchange knows whether it has a result.
  login_timer_.reset();
  if (stream_->closed()) co_return absl::CancelledError("the session was aborted");
  core_.OnLoginAwaited();
  co_return io;
}

void Session::Begin() {
  content_end_ = absl::InfiniteDuration();
  std::shared_ptr<const Envelope> envelope = core_.TakeEnvelope(services_.clock->Now());
  absl::StatusOr<std::unique_ptr<Submission>> begun = services_.sink->Begin(envelope);
  if (!begun.ok()) {
    core_.OnBegun(begun.status());
    return;
  }
  submission_ = *std::move(begun);
  if (check_ != nullptr) {
    submission_ = check_->Intercept(std::move(envelope), std::move(submission_));
  }
  core_.OnBegun(submission_->queue_id());
  submission_->SetTraceHeaderBytes(core_.trace_header_bytes());
}

asio::awaitable<absl::Status> Session::WriteChunk() {
  HOLDFAST_CHECK(submission_ != nullptr) << "content without a submission";
  absl::Status written = co_await submission_->Write(core_.TakeChunk());
  core_.OnWritten(written, submission_->refusal());
  co_return stream_->closed() ? absl::CancelledError("the session was aborted") : absl::OkStatus();
}

asio::awaitable<absl::Status> Session::Commit() {
  HOLDFAST_CHECK(submission_ != nullptr) << "commit without a submission";
  // A commit takes a while; what was said before it shouldn't wait with it.
  absl::Status io;
  if (!core_.output().empty()) io = co_await Flush();
  if (!io.ok()) co_return io;
  absl::StatusOr<std::string> queue_id = co_await submission_->Commit(core_.final_facts());
  core_.SetVerdict(submission_->verdict());
  core_.OnCommitted(queue_id, submission_->refusal());
  if (queue_id.ok()) {
    unconfirmed_.push_back(*queue_id);
    submission_.reset();
  }
  co_return stream_->closed() ? absl::CancelledError("the session was aborted") : absl::OkStatus();
}

asio::awaitable<absl::Status> Session::Handshake() {
  absl::Status io = co_await Flush();
  if (!io.ok()) co_return io;
  awaits_tls_command_ = true;
  stream_->ExpireAfter(options_.limits.tls_timeout);
  io = co_await stream_->StartTlsServer(tls_);
  if (!io.ok()) {
    stream_->Close();  // There is no way back to clear text, and no reply that would be read.
    co_return io;
  }
  core_.OnTls(Summary(stream_->tls()), {stream_->ChannelBinding("tls-exporter").value_or(""),
                                        stream_->ChannelBinding("tls-unique").value_or("")});
  co_return io;
}

void Session::ReportTlsFailure(const absl::Status& why) {
  const bool is_complete = core_.client().tls.active;
  const absl::Duration age =
      services_.clock->SinceBoot() - (session_end_ - options_.limits.session_timeout);
  const bool was_silent = options_.implicit_tls && absl::IsOutOfRange(why);
  const bool is_health_check =
      (options_.implicit_tls && is_complete) || (was_silent && age < absl::Seconds(4));
  if (why.ok() || absl::IsCancelled(why) || is_health_check) return;
  std::string_view reason = Message(why);
  if (is_complete) {
    reason =
        "the client sent no command after the TLS handshake; it may have rejected the "
        "certificate's name";
  } else if (was_silent || absl::IsDeadlineExceeded(why)) {
    reason = options_.implicit_tls
                 ? "the TLS handshake timed out; the client may expect STARTTLS, but this port has "
                   "implicit TLS"
                 : "the TLS handshake timed out; a firewall may interfere with STARTTLS";
  }
  services_.observer->OnFailed(core_.client(), kTlsHandshake, reason);
}

void Session::Stop() {
  core_.Stop();
  if (core_.between_transactions()) stream_->StopReading();
}

void Session::End() {
  core_.Stop();
  stream_->StopReading();
}

void Session::Abort() {
  stream_->Close();
  if (login_timer_ != nullptr) login_timer_->cancel();
  if (check_ == nullptr) return;
  check_->Cancel();
  check_timer_->cancel();
}

}  // namespace holdfast::smtp
