#include "ops/cli/remote/enrollment.h"

#include <grpc/support/log.h>

#include <chrono>
#include <thread>
#include <vector>

#include "base/text.h"
#include "ops/cli/remote/remote_node.h"

namespace holdfast::cli {
namespace {

constexpr std::chrono::milliseconds kEnrollPause(500);
// ClusterJoin waits until its deadline for the node, which cannot start before this returns.
constexpr double kEnrollJoinSeconds = 2;

class EmptySlotService final : public admin::Admin::Service {
  grpc::Status ClusterStatus(grpc::ServerContext*, const admin::ClusterStatusRequest*,
                             admin::ClusterStatusResponse* response) override {
    response->set_forming(true);
    return grpc::Status::OK;
  }
};

absl::StatusOr<Enrollment> EnrollmentRound(const Slots& slots, uint16_t admin_port,
                                           const admin::AdminBundle& tls) {
  std::vector<absl::StatusOr<RemoteNode>> nodes(slots.hosts.size());
  std::vector<absl::StatusOr<admin::ClusterStatusResponse>> answers(slots.hosts.size());
  for (size_t slot = 0; slot < slots.hosts.size(); ++slot) {
    if (slot == slots.own) continue;
    nodes[slot] = ReachNode(format("{}:{}", slots.hosts[slot], admin_port), tls);
    if (nodes[slot].ok()) {
      answers[slot] = nodes[slot]->cluster;
    } else {
      answers[slot] = nodes[slot].status();
    }
  }
  HOLDFAST_ASSIGN_OR_RETURN(Enrollment plan, PlanEnrollment(slots, answers));
  if (plan.join) {
    // If the outcome is unknown, the next round finds the announced id.
    HOLDFAST_RETURN_IF_ERROR(
        nodes[plan.via]
            ->Call(&admin::Admin::Stub::ClusterJoin, *plan.join, kEnrollJoinSeconds)
            .status());
  }
  return plan;
}

}  // namespace

absl::StatusOr<Enrollment> EnrollEmptySlot(
    const Slots& slots, const raft::HostAndPort& listen, const admin::AdminBundle& tls,
    const std::function<bool(const std::string& reason)>& keep_waiting) {
  gpr_set_log_function([](gpr_log_func_args*) {});
  grpc::SslServerCredentialsOptions options(
      GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY);
  options.pem_root_certs = tls.authority();
  options.pem_key_cert_pairs.push_back({tls.key(), tls.certificate()});
  EmptySlotService service;
  grpc::ServerBuilder builder;
  builder.AddChannelArgument(GRPC_ARG_ALLOW_REUSEPORT, 0);
  builder.AddListeningPort(listen.ToString(), grpc::SslServerCredentials(options));
  builder.RegisterService(&service);
  const std::unique_ptr<grpc::Server> server = builder.BuildAndStart();
  if (server == nullptr) {
    return absl::UnavailableError(
        format("cannot listen on the admin address {}", listen.ToString()));
  }
  while (true) {
    absl::StatusOr<Enrollment> plan = EnrollmentRound(slots, listen.port, tls);
    if (plan.ok() || !keep_waiting(std::string(Message(plan.status())))) {
      server->Shutdown(SecondsFromNow(1));
      return plan;
    }
    std::this_thread::sleep_for(kEnrollPause);
  }
}

}  // namespace holdfast::cli
