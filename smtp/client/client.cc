#include "smtp/client/client.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/status.h"
#include "smtp/client/answer.h"
#include "smtp/client/client_transcript.h"
#include "smtp/protocol/data_framing.h"
#include "smtp/stream/host_demand.h"
#include "smtp/stream/packet_size.h"
#include "smtp/stream/tcp_stream.h"
#include "smtp/stream/timer.h"

namespace holdfast::smtp {
namespace {

// A hop is tried as it is, the same again, without TLS, and with HELO: each at most once.
constexpr int kConnectionsPerHopMax = 4;

// What any connection sends without waiting for an acknowledgement (RFC 6928), with room to spare.
constexpr size_t kBytesAlwaysWithDot = 4 * 1024;
// More goes with the dot if this connection has room for it, and for the dot and TLS's frame.
constexpr size_t kBytesWithDotMax = 14 * 1024;
constexpr size_t kDotAndFrameBytes = 128;

constexpr std::chrono::seconds kPacketSizeTrusted(1);
// The kernel or a router may give up before our own timeout.
constexpr absl::Duration kSlowConnectFailure = absl::Seconds(2);

// A malformed reply often still says why the server refuses, so this much of it is reported.
constexpr size_t kUnparsedBytesMax = 300;

std::string OnOneLine(std::string_view lines) {
  std::string text;
  for (const char c : lines.substr(0, lines.find_last_not_of("\r\n") + 1)) {
    if (c == '\n') {
      text += " / ";
    } else if (c != '\r') {
      text += c;
    }
  }
  return Printable(text, kUnparsedBytesMax);
}

ConnectOptions ConnectOptionsFor(const NextHop& hop, const ConnectionOptions& options) {
  ConnectOptions connect;
  connect.timeout = options.timeouts.connect;
  connect.source = hop.endpoint.address.is_v4() ? options.source_ipv4 : options.source_ipv6;
  return connect;
}

HopFailure NoConnection(const NextHop& hop, const absl::Status& why) {
  HopFailure failure;
  failure.remote = {hop.host, hop.endpoint, {}, std::nullopt};
  failure.failure.phase = Phase::kConnect;
  failure.failure.answer = OwnAnswer(451, {4, 4, 1}, Message(why));
  return failure;
}

constexpr EnhancedCode kNoTls{4, 7, 4};     // Security features not supported
constexpr EnhancedCode kBadProof{4, 7, 5};  // Cryptographic failure

HopFailure NothingWillDo(const NextHop& hop) {
  HopFailure failure;
  failure.remote = {hop.host, hop.endpoint, {}, std::nullopt};
  failure.failure.phase = Phase::kStartTls;
  failure.failure.about = About::kSession;
  failure.failure.answer = OwnAnswer(451, kBadProof, InWords(*hop.demand));
  return failure;
}

// TLS or no mail, whatever the route and earlier connections say.
ConnectionOptions UnderDemand(ConnectionOptions options) {
  ClientCoreOptions& core = options.core;
  if (core.tls != TlsPolicy::kVerify) core.tls = TlsPolicy::kEncrypt;
  core.no_tls = false;
  core.helo_only = false;
  options.settle_for_less = false;
  return options;
}

}  // namespace

struct Connection::Impl {
  Impl(std::unique_ptr<Stream> connected, NextHop to, ConnectionOptions with)
      : options(std::move(with)),
        stream(std::move(connected)),
        core(options.core),
        parser(options.reply),
        demand(std::move(to.demand)),
        is_backup(to.is_backup),
        remote{std::move(to.host), to.endpoint, {}, stream->local().address} {
    using enum TlsPolicy;
    const TlsPolicy tls = options.core.tls;
    HOLDFAST_CHECK(tls == kNone || TlsFor(tls) != nullptr) << "a TLS policy without a context";
  }

  std::shared_ptr<const TlsContext> TlsFor(TlsPolicy policy) const {
    return policy == TlsPolicy::kVerify ? options.tls_verify : options.tls_opportunistic;
  }

  asio::awaitable<ClientStep> Converse(ClientStep step);
  // Gives the parser what has come; true: a whole reply.
  bool HasReply();
  asio::awaitable<absl::StatusOr<ReceivedReply>> ReadReply();
  std::shared_ptr<const TlsContext> TlsForHost() const;
  asio::awaitable<ClientStep> Handshake();
  // Of a session that could not be set up.
  SessionFailure Failure() const;
  void BeginTransaction();
  TransactionResult EndTransaction(const ClientStep& last);
  asio::awaitable<ClientStep> SendContent(BodySource& body, Fence& fence);
  // Whether the last bytes of the content can wait for the dot, and won't hold it up then.
  bool GoesWithDot(size_t bytes) const;
  bool NeedsAcknowledgement(uint64_t content_bytes);
  asio::awaitable<absl::Status> WriteBlock(std::string block, TimerClock::time_point until);
  asio::awaitable<ClientStep> OnContentFailed(absl::Status why);
  asio::awaitable<std::optional<ReceivedReply>> LastWords();
  asio::awaitable<void> SayQuit();
  ClientStep OnFailure(const absl::Status& why);
  absl::Duration ReplyTimeout() const;

  ClientStep OnReply(const ReceivedReply& reply) {
    TranscribeReply(transcript.get(), core.phase(), reply);
    return core.OnReply(reply);
  }

  const ConnectionOptions options;
  std::shared_ptr<Transcript> transcript = options.transcript;
  std::unique_ptr<Stream> stream;
  ClientCore core;
  ReplyParser parser;
  std::string unparsed;  // The beginning of an incomplete or malformed reply.
  const std::shared_ptr<const HostDemand> demand;  // May be null.
  const bool is_backup;
  std::string tls_fault;  // Why the handshake failed.
  RemoteFacts remote;
  bool ready = false;
  bool broken = false;    // Something could not be written.
  bool silent = false;    // The remote let a deadline pass.
  bool sending = false;   // Send() is in progress.
  bool aborting = false;  // AbortBeforeDot() was called.
  uint64_t content_bytes_sent = 0;
  uint64_t bytes_with_dot = 0;
  // The largest packet that recent messages needed, and when the last of them ended.
  uint64_t packet_bytes = kSmallPacketBytes;
  TimerClock::time_point packet_carried;
};

absl::Duration Connection::Impl::ReplyTimeout() const {
  switch (core.phase()) {
    case Phase::kGreeting:
      return options.timeouts.greeting;
    case Phase::kData:
      return options.timeouts.data;
    case Phase::kFinalDot:
      return options.timeouts.final_dot;
    default:
      return options.timeouts.command;
  }
}

ClientStep Connection::Impl::OnFailure(const absl::Status& why) {
  silent |= absl::IsDeadlineExceeded(why);
  if (aborting && sending && !core.dot_sent()) {
    return core.OnNotSent(absl::AbortedError("the attempt was cancelled locally"));
  }
  // With TLS 1.3 the server rejects a certificate only after our side of the handshake has ended.
  // It may close without an alert, so only our own rejections of its certificate are excluded.
  const bool by_server =
      tls_fault.empty()
          ? remote.tls.active
          : !remote.tls.active && !tls_fault.starts_with("TLS handshake: certificate");
  const bool begins_tls = (core.phase() == Phase::kGreeting || core.phase() == Phase::kEhlo ||
                           core.phase() == Phase::kStartTls);
  if (by_server && begins_tls && !silent && TlsFor(options.core.tls)->LacksClientAuth()) {
    return core.OnLost(
        format("{}; the route's client certificate lacks the extended key usage clientAuth, which "
               "the server may require",
               Message(why)));
  }
  return core.OnLost(Message(why));
}

// Sends and reads until the core wants something else than replies.
asio::awaitable<ClientStep> Connection::Impl::Converse(ClientStep step) {
  while (true) {
    if (!step.send.empty()) {
      TranscribeSent(transcript.get(), core.phase(), step.send);
      std::optional<absl::Status> written = stream->TryWrite(step.send);
      if (!written) {
        // What is written here is short; the time is that for a block of content.
        stream->ExpireAfter(options.timeouts.block);
        written = co_await stream->Write(std::move(step.send));
      }
      if (!written->ok()) {
        std::optional<ReceivedReply> last = co_await LastWords();
        if (!last) {
          core.DotNotWritten();
          co_return OnFailure(*written);
        }
        step = OnReply(*last);
        continue;
      }
    }
    if (step.next == ClientStep::Next::kReply && HasReply()) {
      step = OnReply(core.Redacted(parser.Take()));
    } else if (step.next == ClientStep::Next::kReply) {
      stream->ExpireAfter(ReplyTimeout());
      absl::StatusOr<ReceivedReply> reply = co_await ReadReply();
      step = reply.ok() ? OnReply(*reply) : OnFailure(reply.status());
    } else if (step.next == ClientStep::Next::kHandshake) {
      step = co_await Handshake();
    } else {
      co_return step;
    }
  }
}

bool Connection::Impl::HasReply() {
  if (parser.state() == ReplyParser::State::kGarbage) return false;
  const std::string_view arrived = stream->Buffered();
  const size_t used = parser.Feed(arrived);
  const bool complete = parser.state() == ReplyParser::State::kReply;
  if (complete) {
    unparsed.clear();
  } else {
    unparsed.append(arrived.substr(0, kUnparsedBytesMax - unparsed.size()));
  }
  stream->Consume(used);
  return complete;
}

// The deadline covers the whole reply: a remote that drips one line a minute gains nothing.
asio::awaitable<absl::StatusOr<ReceivedReply>> Connection::Impl::ReadReply() {
  while (true) {
    if (HasReply()) co_return core.Redacted(parser.Take());
    if (parser.state() == ReplyParser::State::kGarbage) {
      co_return MakeStatus(absl::StatusCode::kInvalidArgument, "not a reply: {}: {}",
                           parser.garbage_reason(), OnOneLine(core.Redacted(unparsed)));
    }
    absl::Status filled = co_await stream->Fill();
    if (!filled.ok()) co_return filled;
  }
}

std::shared_ptr<const TlsContext> Connection::Impl::TlsForHost() const {
  const std::shared_ptr<const TlsContext> tls = TlsFor(options.core.tls);
  if (demand == nullptr || demand->kind == HostDemand::Kind::kTls) return tls;
  return TlsContext::Demanding(*tls, demand);
}

SessionFailure Connection::Impl::Failure() const {
  SessionFailure failure = core.failure();
  if (demand == nullptr || core.tls_active()) return failure;
  const Answer& answer = failure.answer;
  EnhancedCode code = kNoTls;
  std::string fault;
  if (!tls_fault.empty()) {
    code = kBadProof;
    fault = tls_fault;
  } else if (failure.phase == Phase::kStartTls) {
    fault = answer.from_remote          ? "the host refuses STARTTLS: " + answer.ToString()
            : answer.enhanced == kNoTls ? "the host offers no TLS"
                                        : answer.lines.front();
  } else if (failure.phase == Phase::kEhlo && answer.from_remote && answer.code >= 500 &&
             failure.outcome == OutcomeClass::kTemporary) {
    fault = "the host refuses EHLO, without which there is no TLS: " + answer.ToString();
  } else if (failure.outcome == OutcomeClass::kPermanent) {
    // Anybody on the way could have said it.
    fault = "unauthenticated reply before TLS: " + answer.ToString();
  } else {
    return failure;  // It never came to what the demand is about.
  }
  failure.outcome = OutcomeClass::kTemporary;
  failure.about = About::kSession;
  failure.answer = OwnAnswer(451, code, InWords(*demand, fault));
  return failure;
}

asio::awaitable<ClientStep> Connection::Impl::Handshake() {
  stream->ExpireAfter(options.timeouts.tls_handshake);
  // An address as host is written in brackets; certificates know it without.
  std::string name = remote.host;
  if (name.empty() || name.front() == '[') name = remote.endpoint.address.ToString();
  absl::Status done = co_await stream->StartTlsClient(TlsForHost(), std::move(name));
  remote.tls = stream->tls();
  if (!done.ok()) {
    tls_fault = std::string(Message(done));
    co_return OnFailure(done);
  }
  co_return core.OnTls();
}

// A remote that hangs up often said why before: the reply waits in our kernel, also after a reset.
// Only a refusal counts, for what could not be written can't have been accepted.
asio::awaitable<std::optional<ReceivedReply>> Connection::Impl::LastWords() {
  broken = true;
  if (aborting) co_return std::nullopt;
  stream->ExpireAfter(options.timeouts.quit);
  absl::StatusOr<ReceivedReply> reply = co_await ReadReply();
  if (!reply.ok() || aborting) co_return std::nullopt;
  if (!reply->temporary() && !reply->permanent()) co_return std::nullopt;
  co_return *std::move(reply);
}

asio::awaitable<absl::Status> Connection::Impl::WriteBlock(std::string block,
                                                           TimerClock::time_point until) {
  stream->ExpireAfterSilence(options.timeouts.block, absl::FromChrono(until - TimerClock::now()));
  const size_t bytes = block.size();
  absl::Status written = co_await stream->Write(std::move(block));
  if (written.ok()) content_bytes_sent += bytes;
  co_return written;
}

asio::awaitable<ClientStep> Connection::Impl::OnContentFailed(absl::Status why) {
  std::optional<ReceivedReply> last = co_await LastWords();
  if (last) co_return core.OnEarlyReply(*last);
  co_return OnFailure(why);
}

bool Connection::Impl::NeedsAcknowledgement(uint64_t content_bytes) {
  if (options.dot_waits_for_acknowledgement) return true;
  if (!options.tests_packet_size) return false;
  const uint64_t needed = std::min(content_bytes, kFullPacketBytes);
  return std::exchange(packet_bytes, std::max(packet_bytes, needed)) < needed;
}

bool Connection::Impl::GoesWithDot(size_t bytes) const {
  if (content_bytes_sent > 0) return false;
  // All that was written before has been answered, so the kernel sends a little at once.
  if (bytes <= kBytesAlwaysWithDot) return true;
  return bytes <= kBytesWithDotMax && bytes + kDotAndFrameBytes <= stream->RoomOnWire();
}

asio::awaitable<ClientStep> Connection::Impl::SendContent(BodySource& body, Fence& fence) {
  DataEncoder encoder;
  std::string block;
  const auto until = TimerClock::now() + absl::ToChronoNanoseconds(options.timeouts.content);
  while (true) {
    absl::StatusOr<std::shared_ptr<const std::string>> piece = co_await body.Next();
    if (!piece.ok()) co_return core.OnNotSent(Annotate(piece.status(), "reading the body"));
    if (*piece == nullptr) break;
    std::string_view left = **piece;
    while (!left.empty()) {
      const size_t count = std::min(left.size(), options.block_bytes);
      encoder.Encode(left.substr(0, count), block);
      left.remove_prefix(count);
      if (block.size() < options.block_bytes) continue;
      absl::Status written = co_await WriteBlock(std::exchange(block, std::string()), until);
      if (!written.ok()) {
        ClientStep failed = co_await OnContentFailed(std::move(written));
        co_return failed;
      }
    }
  }
  encoder.Finish(block);
  const bool acknowledged = NeedsAcknowledgement(content_bytes_sent + block.size());
  if (acknowledged || !GoesWithDot(block.size())) {
    const bool is_test = acknowledged && !options.dot_waits_for_acknowledgement;
    std::string tail = is_test ? SplitForPromptAck(&block) : std::string();
    absl::Status written = co_await WriteBlock(std::exchange(block, std::string()), until);
    if (written.ok() && !tail.empty()) written = co_await WriteBlock(std::move(tail), until);
    if (written.ok()) {
      const size_t except_bytes = is_test ? DelayedAckBytes(content_bytes_sent) : 0;
      written = co_await stream->WaitUntilSent(acknowledged, except_bytes);
    }
    if (!written.ok()) {
      ClientStep failed = co_await OnContentFailed(std::move(written));
      co_return failed;
    }
  }
  absl::Status allowed = co_await fence.BeforeFinalDot();
  if (!allowed.ok()) co_return core.OnNotSent(std::move(allowed));
  if (aborting) co_return OnFailure(absl::OkStatus());
  // The caller writes the dot at once: nothing may be awaited between the fence's word and it.
  ClientStep step = core.OnContentSent();
  bytes_with_dot = block.size();
  step.send = std::move(block.append(step.send));
  co_return step;
}

// --- opening ---

ClientProgress OpenStop::progress() const {
  if (stream_ == nullptr) return {};
  return {core_->phase(), stream_->TakenBytes()};
}

asio::awaitable<absl::StatusOr<std::unique_ptr<Stream>>> OpenStop::Connect(
    Connector* connector, asio::any_io_executor executor, Endpoint to, ConnectOptions options) {
  if (stopped_) co_return absl::UnavailableError("the attempt was cancelled locally");
  options.cancel = &cancel_connect_;
  absl::StatusOr<std::unique_ptr<Stream>> stream =
      co_await connector->Connect(executor, to, options);
  cancel_connect_ = nullptr;
  co_return stream;
}

Connection::Connection(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Connection::~Connection() = default;

asio::awaitable<Connection::Opened> Connection::OpenOver(std::unique_ptr<Stream> stream,
                                                         NextHop hop, ConnectionOptions options) {
  const std::shared_ptr<OpenStop> stop = options.stop;
  if (hop.demand != nullptr) options = UnderDemand(std::move(options));
  auto impl = std::make_unique<Impl>(std::move(stream), std::move(hop), std::move(options));
  if (stop != nullptr) stop->Follow(impl->stream.get(), &impl->core);
  ClientStep step = co_await impl->Converse(impl->core.Begin());
  Opened opened;
  if (step.next == ClientStep::Next::kReady) {
    impl->ready = true;
    opened.connection.reset(new Connection(std::move(impl)));
  } else {
    co_await impl->SayQuit();
    opened.failures.push_back({impl->remote, impl->Failure()});
    opened.failures.back().failure.timed_out =
        impl->silent && (stop == nullptr || !stop->stopped());
    // Whoever took minutes over EHLO would take them again.
    if (impl->silent) opened.failures.back().failure.retry_with_helo = false;
  }
  if (stop != nullptr) stop->Follow(nullptr, nullptr);
  co_return opened;
}

namespace {

// One connection to one hop, or the last of several: see ConnectionOptions::settle_for_less.
asio::awaitable<Connection::Opened> OpenHop(asio::any_io_executor executor, Connector* connector,
                                            NextHop hop, ConnectionOptions options) {
  const ConnectOptions connect = ConnectOptionsFor(hop, options);
  if (hop.demand != nullptr && hop.demand->kind == HostDemand::Kind::kNothingWillDo) {
    Connection::Opened nothing;
    nothing.failures.push_back(NothingWillDo(hop));
    co_return nothing;
  }
  if (options.stop == nullptr) options.stop = std::make_shared<OpenStop>();
  for (int i = 1;; ++i) {
    const auto began = TimerClock::now();
    absl::StatusOr<std::unique_ptr<Stream>> stream =
        co_await options.stop->Connect(connector, executor, hop.endpoint, connect);
    if (!stream.ok()) {
      Connection::Opened nothing;
      nothing.failures.push_back(NoConnection(hop, stream.status()));
      nothing.failures.back().failure.timed_out =
          !options.stop->stopped() && absl::FromChrono(TimerClock::now() - began) >=
                                          std::min(connect.timeout, kSlowConnectFailure);
      co_return nothing;
    }
    Connection::Opened opened = co_await Connection::OpenOver(*std::move(stream), hop, options);
    if (opened.connection != nullptr || i == kConnectionsPerHopMax) co_return opened;
    const SessionFailure& failure = opened.failures.back().failure;
    if (!failure.retry_without_tls && !failure.retry_with_helo) co_return opened;
    if (options.stop->stopped()) co_return opened;
    if (i == 1) continue;
    if (!options.settle_for_less) co_return opened;
    if (failure.retry_without_tls) options.core.no_tls = true;
    if (failure.retry_with_helo) options.core.helo_only = true;
  }
}

}  // namespace

asio::awaitable<Connection::Opened> Connection::Open(asio::any_io_executor executor,
                                                     std::vector<NextHop> hops,
                                                     ConnectionOptions options) {
  Opened result;
  Connector& connector = options.connector == nullptr ? TcpConnector() : *options.connector;
  for (const NextHop& hop : hops) {
    Opened opened = co_await OpenHop(executor, &connector, hop, options);
    if (opened.connection != nullptr) {
      result.connection = std::move(opened.connection);
      break;
    }
    result.failures.push_back(std::move(opened.failures.back()));
    if (options.stop != nullptr && options.stop->stopped()) break;
  }
  co_return result;
}

// --- mail ---

void Connection::Impl::BeginTransaction() {
  HOLDFAST_CHECK(ready && !sending);
  sending = true;
  if (TimerClock::now() - packet_carried > kPacketSizeTrusted) packet_bytes = kSmallPacketBytes;
  content_bytes_sent = bytes_with_dot = 0;
}

TransactionResult Connection::Impl::EndTransaction(const ClientStep& last) {
  HOLDFAST_CHECK(last.next == ClientStep::Next::kDone);
  TransactionResult result = core.TakeResult();
  result.remote = remote;
  result.bytes_sent = content_bytes_sent + (broken ? 0 : bytes_with_dot);
  if (result.bytes_sent > kSmallPacketBytes) packet_carried = TimerClock::now();
  sending = false;
  if (aborting || broken) result.reusable = false;
  ready = result.reusable;
  // Otherwise it ends with QUIT, for which the result does not wait.
  if (broken || !core.may_quit()) stream->Close();
  return result;
}

asio::awaitable<TransactionResult> Connection::Send(Transaction transaction, BodySource& body,
                                                    Fence& fence) {
  Impl& impl = *impl_;
  impl.BeginTransaction();
  ClientStep step = co_await impl.Converse(impl.core.Start(std::move(transaction)));
  if (step.next == ClientStep::Next::kContent) {
    step = co_await impl.SendContent(body, fence);
    step = co_await impl.Converse(std::move(step));
  }
  co_return impl.EndTransaction(step);
}

asio::awaitable<TransactionResult> Connection::Verify(Transaction transaction) {
  Impl& impl = *impl_;
  impl.BeginTransaction();
  ClientStep step = co_await impl.Converse(impl.core.StartVerification(std::move(transaction)));
  co_return impl.EndTransaction(step);
}

bool Connection::AbortBeforeDot() {
  if (impl_->sending && impl_->core.dot_sent()) return false;
  impl_->aborting = true;
  impl_->ready = false;
  impl_->stream->Close();
  return true;
}

asio::awaitable<void> Connection::Impl::SayQuit() {
  ready = false;
  if (core.may_quit() && !broken && !stream->closed()) {
    ClientStep step = core.Quit();
    stream->ExpireAfter(options.timeouts.quit);
    absl::Status written = co_await stream->Write(std::move(step.send));
    if (written.ok()) {
      absl::StatusOr<ReceivedReply> ignored = co_await ReadReply();
      (void)ignored;  // RFC 5321 4.1.1.10: every message had its answer already.
    }
  }
  stream->Close();
}

asio::awaitable<void> Connection::Quit() {
  HOLDFAST_CHECK(!impl_->sending);
  co_await impl_->SayQuit();
}

void Connection::Close() {
  impl_->ready = false;
  impl_->stream->Close();
}

std::optional<ClientProgress> Connection::progress() const {
  if (!impl_->sending) return std::nullopt;
  const Stream& stream = *impl_->stream;
  const bool dot_sent = impl_->core.dot_sent();
  return ClientProgress{dot_sent && !stream.AllTaken() ? Phase::kContent : impl_->core.phase(),
                        stream.TakenBytes(), dot_sent};
}

NextHop Connection::hop() const {
  NextHop hop;
  hop.host = impl_->remote.host;
  hop.endpoint = impl_->remote.endpoint;
  hop.demand = impl_->demand;
  hop.is_backup = impl_->is_backup;
  return hop;
}

bool Connection::reusable() const { return impl_->ready && !impl_->sending; }
void Connection::Retire() { impl_->ready = false; }
void Connection::SetTranscript(std::shared_ptr<Transcript> transcript) {
  impl_->transcript = std::move(transcript);
}
bool Connection::quiet() const { return impl_->stream->Quiet(); }
size_t Connection::messages() const { return impl_->core.messages(); }
const RemoteFacts& Connection::remote() const { return impl_->remote; }
const HostDemand* Connection::demand() const { return impl_->demand.get(); }
const Capabilities& Connection::capabilities() const { return impl_->core.capabilities(); }
SessionLacks Connection::lacks() const { return impl_->core.lacks(); }

const HopFailure& DecidingFailure(const std::vector<HopFailure>& failures) {
  HOLDFAST_CHECK(!failures.empty());
  const auto temporary = std::find_if(failures.rbegin(), failures.rend(), [](const auto& hop) {
    return hop.failure.outcome != OutcomeClass::kPermanent;
  });
  return temporary != failures.rend() ? *temporary : failures.back();
}

}  // namespace holdfast::smtp
