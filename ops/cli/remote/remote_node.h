// ops/cli/remote/remote_node.h
// Connections to the admin API of nodes over mutual TLS, and the choice among a context's nodes.
// No call is ever repeated here: a change whose answer was lost may have taken effect.
// Threads: any; the functions block.
#pragma once

#include <grpcpp/grpcpp.h>

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "base/status.h"
#include "proto/admin.grpc.pb.h"
#include "proto/bundle.pb.h"
#include "proto/members.pb.h"

namespace holdfast::cli {

using CallDeadline = std::chrono::system_clock::time_point;

inline CallDeadline SecondsFromNow(double seconds) {
  return std::chrono::system_clock::now() +
         std::chrono::milliseconds(static_cast<int64_t>(seconds * 1000));
}

// Null `tls` is for a Unix socket. kUnavailable, or kDeadlineExceeded.
absl::StatusOr<std::shared_ptr<grpc::Channel>> OpenChannel(const std::string& target,
                                                           const admin::AdminBundle* tls,
                                                           CallDeadline deadline);
// The cause of OpenChannel()'s `failure` over TLS, for the user.
std::string WhyNoChannel(const absl::Status& failure, const std::string& address,
                         const admin::AdminBundle& tls);

absl::Status FromGrpc(const grpc::Status& status);

struct RemoteNode {
  std::string address;
  std::shared_ptr<grpc::Channel> channel;
  admin::ClusterStatusResponse cluster;    // Its view when the connection was made.
  admin::MemberListResponse members = {};  // Only if AdminHostOf() needs it.

  template <typename Stub, typename Request, typename Response>
  absl::StatusOr<Response> Call(grpc::Status (Stub::*method)(grpc::ClientContext*, const Request&,
                                                             Response*),
                                const Request& request, double seconds) const {
    grpc::ClientContext context;
    context.set_deadline(SecondsFromNow(seconds));
    Response response;
    HOLDFAST_RETURN_IF_ERROR(FromGrpc((Stub(channel).*method)(&context, request, &response)));
    return response;
  }
};

// Connects and asks for the cluster's status, in a few seconds at most. kPermissionDenied: the
// certificate is revoked.
absl::StatusOr<RemoteNode> ReachNode(const std::string& address, const admin::AdminBundle& tls,
                                     CallDeadline deadline = CallDeadline::max());

// The first of `addresses` that accepts mail; otherwise the first with a quorum, or the first that
// answers. kUnavailable has the cause for each address.
absl::StatusOr<RemoteNode> ChooseNode(const std::vector<std::string>& addresses,
                                      const admin::AdminBundle& tls,
                                      CallDeadline deadline = CallDeadline::max());

// Where an administrator reaches another member: by its public name if it was given a separate peer
// address, which may be private, and otherwise at its cluster host.
std::string AdminHostOf(const admin::ClusterNode& member, const admin::MemberListResponse& members);

// Where a member in `from.cluster` serves the admin API: at that host, on the port that it
// reports or else on that of `from`.
std::string AdminAddressOf(const admin::ClusterNode& member, const RemoteNode& from);

// The host part of "host:port" or "host", without brackets; empty if it is neither.
std::string HostOfAddress(const std::string& address);
// The certificate that the node presented, in PEM; empty if it does not answer.
std::string PresentedCertificate(const RemoteNode& node);

// "host:port", where `listen` is a node file's admin.tcp.address.
std::string AdminAddressAt(const std::string& host, const std::string& listen);

}  // namespace holdfast::cli
