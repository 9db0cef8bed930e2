#include "raft/transport/grpc_server.h"

#include <grpcpp/resource_quota.h>

#include <chrono>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/log.h"
#include "base/mutex.h"
#include "proto/peer.grpc.pb.h"
#include "raft/transport/grpc_served_calls.h"
#include "raft/transport/peer_address.h"
#include "raft/transport/peer_codec.h"

namespace holdfast::raft {
namespace {

constexpr int kStreamsSpare = 64;

int Milliseconds(absl::Duration duration) {
  return static_cast<int>(absl::ToInt64Milliseconds(duration));
}

}  // namespace

class GrpcServer::Service final : public peer::Peer::WithCallbackMethod_Call<peer::Peer::Service> {
 public:
  Service(const GrpcTransportOptions& options, PeerHandler& handler, Watchdog& watchdog)
      : options_(options), handler_(handler), watchdog_(watchdog), calls_(options, handler) {}

  grpc::Status Fetch(grpc::ServerContext* context, const peer::FetchRequest* request,
                     grpc::ServerWriter<peer::FetchPiece>* writer) override;
  grpc::ServerUnaryReactor* Call(grpc::CallbackServerContext* context,
                                 const peer::CallRequest* request,
                                 peer::CallAnswer* answer) override;

 private:
  // The peer that `hello` is of, once the handler agrees too.
  absl::StatusOr<NodeId> Admit(const grpc::ServerContext& context, const peer::Hello& hello);
  // Of a call. Only a greeting is shown to the handler: what it says holds for the connection.
  absl::StatusOr<NodeId> AdmitCall(const grpc::CallbackServerContext& context,
                                   const peer::CallRequest& request);
  absl::Status Serve(grpc::ServerContext& context, const peer::FetchRequest& request,
                     grpc::ServerWriter<peer::FetchPiece>& writer, NodeId peer);
  bool Write(grpc::ServerContext& context, grpc::ServerWriter<peer::FetchPiece>& writer,
             const peer::FetchPiece& piece);
  peer::Hello Answer(NodeId peer, peer::StreamKind kind) {
    return MakeHello(options_, peer, kind, handler_.Hello(peer));
  }
  absl::Status Refuse(const grpc::ServerContextBase& context, std::string_view stream,
                      const absl::Status& status) const {
    return RefusePeer(options_, context.peer(), stream, status);
  }

  const GrpcTransportOptions& options_;
  PeerHandler& handler_;
  Watchdog& watchdog_;
  Mutex mutex_;
  std::map<NodeId, uint32_t> fetches_ ABSL_GUARDED_BY(mutex_);
  ServedCalls calls_;
};

absl::StatusOr<NodeId> GrpcServer::Service::Admit(const grpc::ServerContext& context,
                                                  const peer::Hello& hello) {
  HOLDFAST_ASSIGN_OR_RETURN(NodeId peer,
                            CheckHelloOf(hello, *context.auth_context(), options_, std::nullopt));
  HOLDFAST_RETURN_IF_ERROR(options_.admit({peer, hello.process_id()}));
  HOLDFAST_RETURN_IF_ERROR(handler_.OnHello(peer, hello.host()));
  return peer;
}

bool GrpcServer::Service::Write(grpc::ServerContext& context,
                                grpc::ServerWriter<peer::FetchPiece>& writer,
                                const peer::FetchPiece& piece) {
  Watchdog::Guard guard =
      watchdog_.Arm(options_.fetch_write_timeout, [&context] { context.TryCancel(); });
  return writer.Write(piece) && !guard.Disarm();
}

absl::Status GrpcServer::Service::Serve(grpc::ServerContext& context,
                                        const peer::FetchRequest& request,
                                        grpc::ServerWriter<peer::FetchPiece>& writer, NodeId peer) {
  HOLDFAST_ASSIGN_OR_RETURN(std::unique_ptr<FetchSource> source,
                            handler_.OpenFetch(peer, request.request()));
  const absl::Status lost = absl::CancelledError("the peer cancelled or didn't read");
  peer::FetchPiece piece;
  piece.set_format(kPeerFormat);
  *piece.mutable_hello() = Answer(peer, peer::STREAM_FETCH);
  if (!Write(context, writer, piece)) return lost;
  piece.clear_hello();
  while (!context.IsCancelled()) {
    HOLDFAST_ASSIGN_OR_RETURN(*piece.mutable_bytes(), source->Next());
    if (piece.bytes().empty()) return absl::OkStatus();
    if (piece.bytes().size() > kFetchPieceBytesMax) {
      return absl::InternalError("a piece of more than kFetchPieceBytesMax");
    }
    if (!Write(context, writer, piece)) return lost;
  }
  return lost;
}

grpc::Status GrpcServer::Service::Fetch(grpc::ServerContext* context,
                                        const peer::FetchRequest* request,
                                        grpc::ServerWriter<peer::FetchPiece>* writer) {
  absl::StatusOr<NodeId> peer = absl::InvalidArgumentError("malformed fetch");
  if (request->format() == kPeerFormat && request->hello().kind() == peer::STREAM_FETCH &&
      request->request().size() <= options_.fetch_request_bytes_max) {
    peer = Admit(*context, request->hello());
  }
  if (!peer.ok()) return ToGrpc(Refuse(*context, "fetch", peer.status()));
  {
    MutexLock lock(mutex_);
    uint32_t& running = fetches_[*peer];
    if (running >= options_.fetches_served_per_peer_max) {
      return ToGrpc(absl::ResourceExhaustedError("fetches_served_per_peer_max reached"));
    }
    ++running;
  }
  const absl::Status status = Serve(*context, *request, *writer, *peer);
  MutexLock lock(mutex_);
  if (--fetches_[*peer] == 0) fetches_.erase(*peer);
  return ToGrpc(status);
}

absl::StatusOr<NodeId> GrpcServer::Service::AdmitCall(const grpc::CallbackServerContext& context,
                                                      const peer::CallRequest& request) {
  if (request.format() != kPeerFormat || request.hello().kind() != peer::STREAM_CALL) {
    return absl::InvalidArgumentError("malformed call");
  }
  HOLDFAST_ASSIGN_OR_RETURN(NodeId peer, CheckHelloOf(request.hello(), *context.auth_context(),
                                                      options_, /*expected=*/std::nullopt));
  HOLDFAST_RETURN_IF_ERROR(options_.admit({peer, request.hello().process_id()}));
  if (request.greeting()) {
    HOLDFAST_RETURN_IF_ERROR(handler_.OnHello(peer, request.hello().host()));
  }
  return peer;
}

grpc::ServerUnaryReactor* GrpcServer::Service::Call(grpc::CallbackServerContext* context,
                                                    const peer::CallRequest* request,
                                                    peer::CallAnswer* answer) {
  answer->set_format(kPeerFormat);
  absl::StatusOr<NodeId> peer = AdmitCall(*context, *request);
  // Whoever is refused is told by whom.
  *answer->mutable_hello() = MakeHello(options_, NodeId(request->hello().node_id()),
                                       peer::STREAM_CALL, /*host=*/std::string());
  if (!peer.ok()) {
    SetCallError(Refuse(*context, StreamKindName(peer::STREAM_CALL), peer.status()), answer);
    return FinishNow(*context);
  }
  if (request->greeting()) {
    answer->mutable_hello()->set_host(handler_.Hello(*peer));
    return FinishNow(*context);
  }
  if (request->request().size() > options_.call_bytes_max) {
    SetCallError(absl::ResourceExhaustedError("call_bytes_max reached"), answer);
    return FinishNow(*context);
  }
  // gRPC made the request for this call alone and looks at it no more: megabytes are not copied.
  auto* taken = const_cast<peer::CallRequest*>(request);
  return calls_.Serve(*context, *peer, std::move(*taken->mutable_request()), answer);
}

GrpcServer::GrpcServer(const GrpcTransportOptions& options, FrameTls& tls, PeerHandler& handler,
                       Watchdog& watchdog, std::function<void(NodeId)> came)
    : streams_(options, handler, watchdog, std::move(came)),
      service_(std::make_unique<Service>(options, handler, watchdog)),
      frames_(options, tls, streams_, watchdog) {}
GrpcServer::~GrpcServer() { Stop(); }

absl::StatusOr<std::unique_ptr<GrpcServer>> GrpcServer::Start(const GrpcTransportOptions& options,
                                                              const GrpcCredentials& credentials,
                                                              FrameTls& tls, PeerHandler& handler,
                                                              Watchdog& watchdog,
                                                              std::function<void(NodeId)> came) {
  std::unique_ptr<GrpcServer> server(
      new GrpcServer(options, tls, handler, watchdog, std::move(came)));
  HOLDFAST_ASSIGN_OR_RETURN(
      server->port_, SharedPort::Open(*ReadHostAndPort(options.listen),
                                      !options.plain_text_on_loopback, options.connect_timeout));
  grpc::ServerBuilder builder;
  builder.SetSyncServerOption(grpc::ServerBuilder::NUM_CQS, 1);
  builder.SetSyncServerOption(grpc::ServerBuilder::MIN_POLLERS, 1);
  builder.SetSyncServerOption(grpc::ServerBuilder::MAX_POLLERS, 2);
  builder.AddChannelArgument(GRPC_ARG_SERVER_HANDSHAKE_TIMEOUT_MS,
                             Milliseconds(options.connect_timeout));
  builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_TIME_MS, Milliseconds(options.keepalive_interval));
  builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_TIMEOUT_MS,
                             Milliseconds(options.keepalive_timeout));
  builder.AddChannelArgument(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
  // Peers may be configured to ping more often than we do, and theirs is no attack.
  builder.AddChannelArgument(GRPC_ARG_HTTP2_MIN_RECV_PING_INTERVAL_WITHOUT_DATA_MS, 100);
  builder.AddChannelArgument(GRPC_ARG_HTTP2_MAX_PING_STRIKES, 0);
  // Some more than are served, so that what is over the bound is refused and doesn't wait.
  builder.AddChannelArgument(GRPC_ARG_MAX_CONCURRENT_STREAMS,
                             static_cast<int>(options.calls_served_per_peer_max) + kStreamsSpare);
  builder.SetMaxReceiveMessageSize(ReceiveBytesMax(options));
  builder.SetMaxSendMessageSize(ReceiveBytesMax(options));
  grpc::ResourceQuota quota("peer");
  quota.SetMaxThreads(static_cast<int>(options.server_threads_max));
  builder.SetResourceQuota(quota);
  server->acceptor_ = builder.experimental().AddExternalConnectionAcceptor(
      grpc::ServerBuilder::experimental_type::ExternalConnectionType::FROM_FD,
      credentials.server());
  builder.RegisterService(server->service_.get());
  server->server_ = builder.BuildAndStart();
  if (server->server_ == nullptr) return absl::UnavailableError("cannot start the gRPC server");
  server->port_->Start(
      {[frames = &server->frames_](int fd) { frames->Take(fd); },
       [acceptor = server->acceptor_.get()](int fd) {
         grpc::experimental::ExternalConnectionAcceptor::NewConnectionParameters connection;
         connection.fd = fd;
         acceptor->HandleNewConnection(&connection);
       }});
  return server;
}

void GrpcServer::Stop() {
  if (port_ != nullptr) port_->Stop();
  frames_.Stop();
  if (server_ == nullptr) return;
  // A deadline in the past: calls are cancelled at once, and their threads awaited.
  server_->Shutdown(std::chrono::system_clock::now());
  server_->Wait();
  server_.reset();
}

uint16_t GrpcServer::bound_port() const { return port_->port(); }

}  // namespace holdfast::raft
