// ops/cli/apply/cluster_state.h
// What the admin API shows of a cluster, and the same as the entries of a cluster file.
// Threads: pure.
#pragma once

#include <string>

#include "proto/accounts.pb.h"
#include "proto/acme.pb.h"
#include "proto/admin.pb.h"
#include "proto/cluster_file.pb.h"
#include "proto/dkim.pb.h"
#include "proto/members.pb.h"
#include "proto/secrets.pb.h"
#include "proto/users.pb.h"
#include "proto/webhook.pb.h"

namespace holdfast::cli {

struct ClusterState {
  admin::ClusterStatusResponse cluster;
  admin::PolicyShowResponse policy;
  admin::SecretListResponse secrets;
  admin::UserListResponse users;
  admin::DkimListResponse dkim;
  admin::AcmeStatusResponse acme;
  admin::WebhookListResponse webhooks;
  admin::AccountListResponse accounts;
  admin::MemberListResponse members;
};

// Without the policy and references to secrets.
config::ClusterFile EntriesOf(const ClusterState& state);

// A node that was never heard is known only by the host in its address.
std::string MemberHostname(const admin::ClusterNode& member);

// Where the other nodes reach `member`; empty for a single node. The node that answered reports the
// address on which it listens, so without a setting its host name is assumed.
std::string PeerAddressOf(const admin::ClusterNode& member,
                          const admin::ClusterStatusResponse& cluster,
                          const admin::MemberListResponse& members);

// If so, `shared_only` has no effect by which it could be seen.
bool SharesAllHostnames(const config::AcmeEntry& acme, const ClusterState& state);

// Copies the fields of `from` that are set, and that `to` has with the same name and scalar type.
void CopyCommonFields(const google::protobuf::Message& from, google::protobuf::Message* to);

template <typename Request>
Request RequestFrom(const google::protobuf::Message& entry) {
  Request request;
  CopyCommonFields(entry, &request);
  return request;
}

}  // namespace holdfast::cli
