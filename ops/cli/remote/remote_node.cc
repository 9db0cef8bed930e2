#include "ops/cli/remote/remote_node.h"

#include <grpc/support/log.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/text.h"
#include "node/common/member_settings.h"
#include "ops/cli/remote/contexts.h"
#include "ops/cli/remote/tls_diagnosis.h"
#include "proto/members.grpc.pb.h"
#include "raft/transport/peer_address.h"

namespace holdfast::cli {
namespace {

constexpr double kReachSeconds = 3;

bool AcceptsMail(const admin::ClusterStatusResponse& cluster) {
  return std::ranges::any_of(cluster.nodes(), [&cluster](const admin::ClusterNode& node) {
    return node.node_id() == cluster.node_id() && node.state() == admin::UP;
  });
}

// A node that no longer votes keeps its last leader, also when it has lost all contact.
bool HasControlLeader(const admin::ClusterStatusResponse& cluster) {
  const uint64_t leader = cluster.groups().empty() ? 0 : cluster.groups(0).leader_node_id();
  return leader != 0 &&
         std::ranges::none_of(cluster.nodes(), [leader](const admin::ClusterNode& node) {
           return node.node_id() == leader && node.state() == admin::SILENT;
         });
}

}  // namespace

absl::StatusOr<std::shared_ptr<grpc::Channel>> OpenChannel(const std::string& target,
                                                           const admin::AdminBundle* tls,
                                                           CallDeadline deadline) {
  // gRPC's own log is not meant for users.
  gpr_set_log_function([](gpr_log_func_args*) {});
  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  // A new channel must not inherit the backoff of an earlier one to a node that was down.
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  arguments.SetInt(GRPC_ARG_SERVICE_CONFIG_DISABLE_RESOLUTION, 1);
  arguments.SetMaxReceiveMessageSize(-1);
  const auto credentials =
      tls == nullptr ? grpc::InsecureChannelCredentials()
                     : grpc::SslCredentials({tls->authority(), tls->key(), tls->certificate()});
  auto channel = grpc::CreateCustomChannel(target, credentials, arguments);
  while (true) {
    const grpc_connectivity_state state = channel->GetState(/*try_to_connect=*/true);
    if (state == GRPC_CHANNEL_READY) return channel;
    if (state == GRPC_CHANNEL_TRANSIENT_FAILURE || state == GRPC_CHANNEL_SHUTDOWN) {
      return absl::UnavailableError("no connection could be made");
    }
    if (!channel->WaitForStateChange(state, deadline)) {
      return absl::DeadlineExceededError("timed out");
    }
  }
}

std::string WhyNoChannel(const absl::Status& failure, const std::string& address,
                         const admin::AdminBundle& tls) {
  return absl::IsUnavailable(failure) ? DiagnoseConnection(address, tls)
                                      : std::string(Message(failure));
}

absl::Status FromGrpc(const grpc::Status& status) {
  return {static_cast<absl::StatusCode>(status.error_code()), status.error_message()};
}

absl::StatusOr<RemoteNode> ReachNode(const std::string& address, const admin::AdminBundle& tls,
                                     CallDeadline deadline) {
  const auto channel =
      OpenChannel(address, &tls, std::min(deadline, SecondsFromNow(kReachSeconds)));
  if (!channel.ok()) return absl::UnavailableError(WhyNoChannel(channel.status(), address, tls));
  RemoteNode node{address, *channel, {}};
  HOLDFAST_ASSIGN_OR_RETURN(node.cluster, node.Call(&admin::Admin::Stub::ClusterStatus,
                                                    admin::ClusterStatusRequest(), kReachSeconds));
  const auto has_two_names = [&node](const admin::ClusterNode& one) {
    return one.node_id() != node.cluster.node_id() &&
           HostOfAddress(one.address()) != one.hostname();
  };
  if (std::ranges::any_of(node.cluster.nodes(), has_two_names)) {
    // A node that is starting or was removed does not answer this.
    node.members =
        node.Call(&admin::Members::Stub::MemberList, {}, kReachSeconds).value_or(node.members);
  }
  return node;
}

absl::StatusOr<RemoteNode> ChooseNode(const std::vector<std::string>& addresses,
                                      const admin::AdminBundle& tls, CallDeadline deadline) {
  std::optional<RemoteNode> fallback;
  std::string causes;
  for (const std::string& address : addresses) {
    absl::StatusOr<RemoteNode> node = ReachNode(address, tls, deadline);
    if (absl::IsPermissionDenied(node.status())) return node;
    if (!node.ok()) {
      causes += format("{}{}: {}", causes.empty() ? "" : "; ", address, Message(node.status()));
    } else if (AcceptsMail(node->cluster) && HasControlLeader(node->cluster)) {
      return node;
    } else if (!fallback ||
               (HasControlLeader(node->cluster) && !HasControlLeader(fallback->cluster))) {
      fallback = *std::move(node);
    }
  }
  if (fallback) return *std::move(fallback);
  return absl::UnavailableError(causes);
}

std::string AdminHostOf(const admin::ClusterNode& member,
                        const admin::MemberListResponse& members) {
  const admin::MemberSettings& settings = node::SettingsOfMember(members, member.node_id());
  const std::string& name = member.hostname().empty() ? settings.hostname() : member.hostname();
  return settings.peer_address().empty() || name.empty() ? HostOfAddress(member.address()) : name;
}

std::string AdminAddressOf(const admin::ClusterNode& member, const RemoteNode& from) {
  std::optional<raft::HostAndPort> address = raft::ReadHostAndPort(member.address());
  const std::optional<raft::HostAndPort> known = raft::ReadHostAndPort(from.address);
  if (member.node_id() == from.cluster.node_id() || !address || !known) return from.address;
  address->host = AdminHostOf(member, from.members);
  address->port =
      member.admin_port() != 0 ? static_cast<uint16_t>(member.admin_port()) : known->port;
  return address->ToString();
}

std::string HostOfAddress(const std::string& address) {
  return raft::ReadHostAndPort(address, kAdminPort).value_or(raft::HostAndPort()).host;
}

std::string PresentedCertificate(const RemoteNode& node) {
  grpc::ClientContext context;
  context.set_deadline(SecondsFromNow(kReachSeconds));
  admin::ClusterStatusResponse response;
  if (!admin::Admin::Stub(node.channel).ClusterStatus(&context, {}, &response).ok()) return "";
  const auto pem = context.auth_context()->FindPropertyValues("x509_pem_cert");
  return pem.empty() ? "" : std::string(pem.front().data(), pem.front().size());
}

std::string AdminAddressAt(const std::string& host, const std::string& listen) {
  const std::optional<raft::HostAndPort> address = raft::ReadHostAndPort(listen, kAdminPort);
  return raft::HostAndPort{host, address ? address->port : kAdminPort}.ToString();
}

}  // namespace holdfast::cli
