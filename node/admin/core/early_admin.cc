#include "node/admin/core/early_admin.h"

#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/grpcpp.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <chrono>
#include <cstring>
#include <optional>
#include <utility>

#include <grpcpp/impl/codegen/proto_utils.h>
#include "node/admin/core/admin_tcp.h"
#include "node/common/version.h"
#include "proto/admin.pb.h"
#include "proto/maintenance.pb.h"

namespace holdfast::node {
namespace {

constexpr std::string_view kStatus = "/holdfast.admin.Admin/Status";
constexpr std::string_view kClusterStatus = "/holdfast.admin.Admin/ClusterStatus";
constexpr std::string_view kNodeRebuild = "/holdfast.admin.Maintenance/NodeRebuild";

// The socket of a running process must not be replaced.
bool SomebodyAnswers(const std::string& path) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (path.size() >= sizeof address.sun_path) return false;
  std::memcpy(address.sun_path, path.data(), path.size());
  const int probe = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (probe < 0) return false;
  const bool answers =
      connect(probe, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
  close(probe);
  return answers;
}

std::string StatusOf(const EarlyFacts& facts) {
  admin::StatusResponse status;
  status.set_node_id(facts.node_id.value());
  status.set_hostname(facts.hostname);
  status.set_version(kVersion);
  status.mutable_started()->set_seconds(absl::ToUnixSeconds(facts.started));
  status.set_not_ready_reason(facts.reason());
  return status.SerializeAsString();
}

std::string ClusterStatusOf(const EarlyFacts& facts) {
  admin::ClusterStatusResponse status;
  status.set_node_id(facts.node_id.value());
  status.set_forming(facts.forming());
  admin::ClusterNode& self = *status.add_nodes();
  self.set_node_id(facts.node_id.value());
  self.set_hostname(facts.hostname);
  self.set_version(kVersion);
  self.set_feature_level(facts.level_max);
  self.set_feature_level_min(facts.level_min);
  self.set_state(admin::NOT_READY);
  self.set_not_ready_reason(facts.reason());
  self.set_heard_ms_ago(0);
  return status.SerializeAsString();
}

// One call. It deletes itself when gRPC is done with it.
class Reply final : public grpc::ServerGenericBidiReactor {
 public:
  explicit Reply(const std::string& answer) { Send(answer); }
  explicit Reply(const grpc::Status& refusal) { Finish(refusal); }
  // For NodeRebuild.
  explicit Reply(const EarlyFacts& facts) : facts_(&facts) { StartRead(&buffer_); }

  void OnReadDone(bool ok) override {
    admin::NodeRebuildRequest asked;
    if (!ok ||
        !grpc::SerializationTraits<admin::NodeRebuildRequest>::Deserialize(&buffer_, &asked).ok())
      return Finish({grpc::StatusCode::INVALID_ARGUMENT, "the request cannot be parsed"});
    peer_call::Rebuild request;
    request.set_actor("local");
    request.set_reason(asked.reason());
    request.set_again(asked.again());
    request.set_discard(asked.discard());
    const absl::Status status = facts_->rebuild(request);
    if (status.ok()) return Send("");
    Finish({static_cast<grpc::StatusCode>(status.code()), std::string(Message(status))});
  }
  void OnDone() override { delete this; }

 private:
  void Send(const std::string& answer) {
    const grpc::Slice slice(answer);
    buffer_ = grpc::ByteBuffer(&slice, 1);
    StartWriteAndFinish(&buffer_, grpc::WriteOptions(), grpc::Status::OK);
  }

  const EarlyFacts* facts_ = nullptr;
  grpc::ByteBuffer buffer_;
};

}  // namespace

class EarlyAdmin::Impl final : public grpc::CallbackGenericService {
 public:
  explicit Impl(EarlyFacts facts) : facts_(std::move(facts)) {}
  ~Impl() override {
    if (server_ == nullptr) return;
    server_->Shutdown(std::chrono::system_clock::now() + std::chrono::seconds(1));
    server_->Wait();
  }

  bool Start() {
    grpc::ServerBuilder builder;
    int bound = 0;
    builder.AddListeningPort("unix:" + facts_.socket, grpc::InsecureServerCredentials(), &bound);
    const auto authorize = [](const AdminCaller& caller, std::string_view) {
      return RoleOf(caller) == admin::MEMBER ? absl::OkStatus()
                                             : absl::UnavailableError("this node is starting");
    };
    if (facts_.tcp && !AddAdminTcpPort(*facts_.tcp, authorize, builder, nullptr).ok()) return false;
    builder.RegisterCallbackGenericService(this);
    // The socket must never be open to others, not even before chmod.
    const mode_t before = umask(077);
    server_ = builder.BuildAndStart();
    umask(before);
    return server_ != nullptr && bound != 0 && chmod(facts_.socket.c_str(), 0600) == 0;
  }

  grpc::ServerGenericBidiReactor* CreateReactor(
      grpc::GenericCallbackServerContext* context) override {
    if (context->method() == kStatus) return new Reply(StatusOf(facts_));
    if (context->method() == kClusterStatus) return new Reply(ClusterStatusOf(facts_));
    if (context->method() == kNodeRebuild && facts_.rebuild && context->peer().starts_with("unix:"))
      return new Reply(facts_);
    return new Reply(grpc::Status(grpc::StatusCode::UNAVAILABLE, facts_.reason()));
  }

 private:
  const EarlyFacts facts_;
  std::unique_ptr<grpc::Server> server_;
};

EarlyAdmin::EarlyAdmin(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
EarlyAdmin::~EarlyAdmin() = default;

std::unique_ptr<EarlyAdmin> EarlyAdmin::Start(EarlyFacts facts) {
  if (SomebodyAnswers(facts.socket)) return nullptr;
  auto impl = std::make_unique<Impl>(std::move(facts));
  if (!impl->Start()) return nullptr;
  return std::unique_ptr<EarlyAdmin>(new EarlyAdmin(std::move(impl)));
}

}  // namespace holdfast::node
