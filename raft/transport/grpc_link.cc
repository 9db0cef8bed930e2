#include "raft/transport/grpc_link.h"

#include <pthread.h>

#include <algorithm>
#include <utility>

#include "base/clock.h"
#include "base/log.h"
#include "raft/transport/frame_stream.h"

namespace holdfast::raft {
namespace {

constexpr int kBackoffDoublingsMax = 16;
constexpr absl::Duration kGoodConnectionMin = absl::Milliseconds(500);
// Two nodes whose streams fail in one direction must not drive each other round.
constexpr absl::Duration kHurriedAfter = absl::Milliseconds(100);
// A host that was off answers no packet of a connect that began then, until TCP repeats it.
constexpr absl::Duration kConnectHangs = absl::Seconds(1);
// Encoding and encrypting more would hold the sender up for longer than waking a thread does.
constexpr uint64_t kAtOnceBytesMax = uint64_t{128} << 10;
// A packet keeps the memory of the largest entry that stood at each of its places. So much may pass
// through it before it is made anew.
constexpr uint64_t kPacketBytesMax = uint64_t{1} << 20;

bool HasItsBodies(const Entry& entry) {
  return std::all_of(entry.bodies.begin(), entry.bodies.end(),
                     [](const Payload& body) { return body.bytes != nullptr; });
}

}  // namespace

GrpcLink::GrpcLink(const LinkEnvironment& environment, PeerAddress peer, peer::StreamKind kind,
                   uint64_t seed)
    : environment_(environment),
      peer_(std::move(peer)),
      kind_(kind),
      messages_max_(control() ? environment.options.control_queue_messages_max
                              : environment.options.bulk_queue_messages_max),
      bytes_max_(control() ? environment.options.control_queue_bytes_max
                           : environment.options.bulk_queue_bytes_max),
      random_(seed),
      thread_([this] { Run(); }) {}

GrpcLink::~GrpcLink() { Join(); }

void GrpcLink::Join() {
  RequestStop();
  if (thread_.joinable()) thread_.join();
}

void GrpcLink::Send(GroupId group, Message message) {
  std::vector<GroupMessage> one;
  one.push_back({group, std::move(message)});
  SendAll(std::move(one));
}

void GrpcLink::SendAll(std::vector<GroupMessage> messages) {
  bool dropped = false;
  bool is_news = false;
  {
    MutexLock lock(mutex_);
    const bool was_empty = queue_.empty();
    for (GroupMessage& one : messages) {
      const uint64_t bytes = FrameBytes(one.message);
      if (state_ == State::kDown || stopping_ || queue_.size() >= messages_max_ ||
          bytes > environment_.options.message_bytes_max ||
          counts_.queued_bytes + bytes > bytes_max_) {
        ++counts_.dropped;
        dropped = true;
        continue;
      }
      queue_.push_back({one.group, std::move(one.message), bytes});
      counts_.queued_bytes += bytes;
    }
    counts_.queued_messages = queue_.size();
    is_news = was_empty && !queue_.empty();
  }
  // Not under the lock, which the thread wants first of all.
  if (is_news) changed_.NotifyAll();
  if (dropped) environment_.unreachable(peer_.node);
}

bool GrpcLink::FitsAtOnce(const std::vector<GroupMessage>& messages) const {
  const GrpcTransportOptions& options = environment_.options;
  uint64_t bytes = 0;
  for (const GroupMessage& one : messages) {
    const std::vector<Entry>& entries = one.message.entries;
    if (!std::all_of(entries.begin(), entries.end(), HasItsBodies)) return false;
    bytes += FrameBytes(one.message);
  }
  return messages.size() <= std::min<uint64_t>(messages_max_, kFrameMessagesMax) &&
         bytes <= std::min({kAtOnceBytesMax, bytes_max_, options.frame_bytes_max,
                            options.message_bytes_max});
}

bool GrpcLink::Encode(const std::vector<GroupMessage>& messages) {
  if (packet_bytes_ > kPacketBytesMax) {
    packet_.Clear();
    packet_bytes_ = 0;
  }
  peer::Frame& frame = *packet_.mutable_frame();
  frame.clear_messages();
  frame.set_format(kPeerFormat);
  return std::all_of(messages.begin(), messages.end(), [&](const GroupMessage& one) {
    packet_bytes_ += FrameBytes(one.message);
    return EncodeMessage(one.group, one.message, frame.add_messages()).ok();
  });
}

bool GrpcLink::SendAtOnce(const std::vector<GroupMessage>& messages) {
  if (!FitsAtOnce(messages)) return false;
  OutgoingStream* stream = nullptr;
  bool was_light = false;
  {
    MutexLock lock(mutex_);
    if (idle_ == nullptr || lent_ || stopping_ || !queue_.empty()) return false;
    stream = idle_;
    lent_ = true;
    was_light = light_;
  }
  const bool encoded = Encode(messages);
  const bool whole = encoded && stream->WriteAtOnce(packet_);
  if (encoded && !whole) unfinished_messages_ = messages.size();
  // The end of a large mail may stand in the kernel for long.
  const bool is_light = whole && (was_light || stream->HasSentAll());
  MutexLock lock(mutex_);
  lent_ = false;
  light_ = is_light;
  if (whole) {
    ++counts_.frames;
    counts_.messages += messages.size();
  } else if (encoded) {
    idle_ = nullptr;
  }
  if (idle_ == nullptr) changed_.NotifyAll();
  return encoded;
}

std::optional<uint64_t> GrpcLink::BacklogProgress() const {
  MutexLock lock(mutex_);
  return state_ == State::kUp && open_ != nullptr ? open_->BacklogProgress() : std::nullopt;
}

bool GrpcLink::IsLight() const {
  MutexLock lock(mutex_);
  return light_;
}

void GrpcLink::PeerCame() {
  MutexLock lock(mutex_);
  if (state_ == State::kUp || broke_) return;
  peer_came_ = true;
  const bool hangs = opening_ && SystemClock().SinceBoot() - began_ > kConnectHangs;
  if (hangs && open_ != nullptr && !std::exchange(gave_up_, true)) open_->Cancel();
  changed_.NotifyAll();
}

void GrpcLink::RequestStop() {
  MutexLock lock(mutex_);
  stopping_ = true;
  if (open_ != nullptr) open_->Cancel();
  changed_.NotifyAll();
}

StreamCounts GrpcLink::counts() const {
  MutexLock lock(mutex_);
  StreamCounts counts = counts_;
  counts.connected = state_ == State::kUp;
  if (counts.connected && open_ != nullptr) counts.packets = open_->Packets();
  return counts;
}

bool GrpcLink::stopping() const {
  MutexLock lock(mutex_);
  return stopping_;
}

void GrpcLink::CountDropped(uint64_t messages) {
  if (messages == 0) return;
  {
    MutexLock lock(mutex_);
    counts_.dropped += messages;
  }
  environment_.unreachable(peer_.node);
}

void GrpcLink::Run() {
  pthread_setname_np(pthread_self(), "peer-out");
  const SystemClock clock;
  while (true) {
    const absl::Duration begin = clock.SinceBoot();
    Connection connection;
    {
      MutexLock lock(mutex_);
      if (stopping_) return;
      state_ = State::kConnecting;
      broke_ = false;
      began_ = begin;
      opening_ = true;
    }
    const absl::Status why = RunOnce(connection);
    absl::Duration long_enough = environment_.options.backoff_max;
    {
      MutexLock lock(mutex_);
      if (state_ == State::kUp) long_enough = std::min(long_enough, kGoodConnectionMin);
      open_ = nullptr;
    }
    // A connection that stood for a while was a good one. Whoever breaks it at once with every
    // message (a peer that can't read what we send) is left alone for longer and longer.
    if (clock.SinceBoot() - begin > long_enough) failures_ = 0;
    if (!Pause(why)) return;
  }
}

bool GrpcLink::Pause(const absl::Status& why) {
  const GrpcTransportOptions& options = environment_.options;
  uint64_t lost = 0;
  {
    MutexLock lock(mutex_);
    broke_ = state_ == State::kUp;
    if (broke_) peer_came_ = false;
    state_ = State::kDown;
    lost = queue_.size();
    counts_.dropped += lost;
    counts_.error = std::string(holdfast::Message(why));
    queue_.clear();
    counts_.queued_messages = 0;
    counts_.queued_bytes = 0;
    if (stopping_) return false;
  }
  environment_.unreachable(peer_.node);
  if (last_error_ != why.ToString()) {
    last_error_ = why.ToString();
    Log(LogLevel::kWarn, "peer_down",
        {{"peer", peer_.node.value()},
         {"address", peer_.address},
         {"stream", StreamKindName(kind_)},
         {"lost", lost},
         {"reason", last_error_}});
  }
  const int doublings = std::min(failures_++, kBackoffDoublingsMax);
  const absl::Duration full =
      std::min(options.backoff_max, options.backoff_min * static_cast<double>(1 << doublings));
  const SystemClock clock;
  const absl::Duration until = clock.SinceBoot() + full * random_.Unit();
  MutexLock lock(mutex_);
  while (!stopping_) {
    const absl::Duration end = peer_came_ ? std::min(until, began_ + kHurriedAfter) : until;
    const absl::Duration left = end - clock.SinceBoot();
    if (left <= absl::ZeroDuration()) break;
    changed_.WaitFor(mutex_, absl::ToChronoNanoseconds(left));
  }
  peer_came_ = false;
  return !stopping_;
}

absl::Status GrpcLink::RunOnce(Connection& connection) {
  const absl::Status opened = Open(connection);
  {
    MutexLock lock(mutex_);
    opening_ = false;
  }
  HOLDFAST_RETURN_IF_ERROR(opened);
  HOLDFAST_RETURN_IF_ERROR(Greet(*connection));
  {
    MutexLock lock(mutex_);
    state_ = State::kUp;
    gave_up_ = false;
    ++counts_.connects;
    counts_.error.clear();
  }
  last_error_.clear();
  Log(LogLevel::kInfo, "peer_up",
      {{"peer", peer_.node.value()},
       {"address", peer_.address},
       {"stream", StreamKindName(kind_)}});
  return Pump(*connection);
}

absl::Status GrpcLink::EndOf(OutgoingStream& stream, const absl::Status& otherwise) {
  Watchdog::Guard guard =
      environment_.watchdog.Arm(environment_.options.hello_timeout, [&stream] { stream.Cancel(); });
  return stream.End(otherwise);
}

absl::Status GrpcLink::Open(Connection& connection) {
  const GrpcTransportOptions& options = environment_.options;
  peer::Packet hello;
  *hello.mutable_hello() =
      MakeHello(options, peer_.node, kind_, environment_.handler.Hello(peer_.node));
  Connection fresh = std::make_unique<FrameStream>(options, environment_.tls, peer_.address);
  {
    MutexLock lock(mutex_);
    if (stopping_) return absl::CancelledError("stopped");
    open_ = fresh.get();
  }
  connection = std::move(fresh);  // The former one is nobody's any more.
  OutgoingStream& stream = *connection;
  Watchdog::Guard guard = environment_.watchdog.Arm(environment_.options.connect_timeout,
                                                    [&stream] { stream.Cancel(); });
  const absl::Status opened = stream.Open(hello);
  if (guard.Disarm()) return EndOf(stream, absl::DeadlineExceededError("no connection in time"));
  if (opened.ok()) return opened;
  return EndOf(stream, opened);
}

absl::Status GrpcLink::Greet(OutgoingStream& stream) {
  const GrpcTransportOptions& options = environment_.options;
  peer::Packet packet;
  Watchdog::Guard guard =
      environment_.watchdog.Arm(options.hello_timeout, [&stream] { stream.Cancel(); });
  const bool read = stream.Read(&packet);
  const bool late = guard.Disarm();
  if (!read || late) {
    return EndOf(
        stream,
        late ? absl::DeadlineExceededError("timed out waiting for the peer's handshake")
             : absl::UnavailableError("the peer closed the connection before the handshake"));
  }
  const absl::Status status = CheckGreeting(stream, packet);
  if (status.ok()) return status;
  const absl::Status refused = Annotate(status, "refused the peer's hello");
  stream.Cancel();
  // Ours is what counts, even if the peer has ended the stream meanwhile.
  (void)EndOf(stream, refused);
  return refused;
}

absl::Status GrpcLink::CheckGreeting(const OutgoingStream& stream, const peer::Packet& packet) {
  if (!packet.has_hello())
    return absl::InvalidArgumentError("the peer did not begin with a handshake");
  const GrpcTransportOptions& options = environment_.options;
  HOLDFAST_ASSIGN_OR_RETURN(const std::optional<PeerIdentity> certified, stream.Certified());
  HOLDFAST_RETURN_IF_ERROR(
      CheckHello(packet.hello(), {options.cluster_id, options.self}, certified, peer_.node)
          .status());
  return environment_.handler.OnHello(peer_.node, packet.hello().host());
}

bool GrpcLink::TakeBatch(OutgoingStream& stream, std::vector<Waiting>* batch) {
  const GrpcTransportOptions& options = environment_.options;
  MutexLock lock(mutex_);
  if (queue_.empty() && !stopping_) {
    if (stream.CanWriteAtOnce()) idle_ = &stream;
    changed_.WaitFor(mutex_, absl::ToChronoNanoseconds(options.idle_check_interval));
    idle_ = nullptr;
    while (lent_) changed_.Wait(mutex_);
  }
  if (!queue_.empty()) light_ = false;
  if (stopping_) return false;
  uint64_t bytes = 0;
  while (!queue_.empty() && bytes < options.frame_bytes_max && batch->size() < kFrameMessagesMax) {
    bytes += queue_.front().bytes;
    batch->push_back(std::move(queue_.front()));
    queue_.pop_front();
  }
  counts_.queued_messages = queue_.size();
  counts_.queued_bytes -= bytes;
  return true;
}

void GrpcLink::Fill(std::vector<Waiting>* batch, peer::Frame* frame) {
  uint64_t dropped = 0;
  for (Waiting& waiting : *batch) {
    absl::Status status = absl::OkStatus();
    if (!waiting.message.entries.empty()) {
      status = environment_.handler.FillBodies(waiting.group, waiting.message);
    }
    if (status.ok()) {
      status = EncodeMessage(waiting.group, waiting.message, frame->add_messages());
      if (!status.ok()) frame->mutable_messages()->RemoveLast();
    }
    if (status.ok()) continue;
    ++dropped;
    Log(LogLevel::kWarn, "peer_message_dropped",
        {{"peer", peer_.node.value()},
         {"group", waiting.group.value()},
         {"reason", holdfast::Message(status)}});
  }
  batch->clear();
  CountDropped(dropped);
}

absl::Status GrpcLink::WriteInTime(OutgoingStream& stream, uint64_t messages,
                                   const std::function<bool()>& write) {
  const GrpcTransportOptions& options = environment_.options;
  const absl::Duration timeout =
      control() ? options.control_write_timeout : options.bulk_write_timeout;
  Watchdog::Guard guard = environment_.watchdog.Arm(timeout, [&stream] { stream.Cancel(); });
  const bool written = write();
  const bool late = guard.Disarm();
  if (!written || late) {
    CountDropped(messages);
    return late ? absl::DeadlineExceededError("timed out sending a frame")
                : absl::UnavailableError("connection lost");
  }
  MutexLock lock(mutex_);
  ++counts_.frames;
  counts_.messages += messages;
  return absl::OkStatus();
}

absl::Status GrpcLink::WriteBatch(OutgoingStream& stream, std::vector<Waiting>* batch) {
  if (const uint64_t messages = std::exchange(unfinished_messages_, 0); messages > 0) {
    absl::Status finished = WriteInTime(stream, messages, [&stream] { return stream.Finish(); });
    if (!finished.ok()) {
      CountDropped(batch->size());
      return finished;
    }
  }
  peer::Packet packet;
  packet.mutable_frame()->set_format(kPeerFormat);
  Fill(batch, packet.mutable_frame());
  const uint64_t messages = packet.frame().messages_size();
  if (messages == 0) return absl::OkStatus();
  return WriteInTime(stream, messages, [&] { return stream.Write(packet); });
}

absl::Status GrpcLink::Pump(OutgoingStream& stream) {
  std::vector<Waiting> batch;
  while (TakeBatch(stream, &batch)) {
    if (batch.empty() && unfinished_messages_ == 0) {
      if (stream.Stands()) continue;
      stream.Cancel();
      return EndOf(stream, absl::UnavailableError("connection lost"));
    }
    const absl::Status written = WriteBatch(stream, &batch);
    if (!written.ok()) return EndOf(stream, written);
  }
  stream.Cancel();
  return EndOf(stream, absl::CancelledError("stopped"));
}

}  // namespace holdfast::raft
