// ops/cli/commands/cluster_renew_certificates.h
// What `holdfast apply` shares with `cluster renew-certificates`.
// Threads: the command's own.
// Errors:  false means that the session has printed one.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "ops/cli/core/session.h"
#include "ops/cli/remote/ssh_host.h"
#include "ops/cli/setup/node_program.h"

namespace holdfast::cli {

struct NodeRenewalRequest {
  std::string authority;
  std::vector<std::string> hosts;
  std::string config = kServiceConfig;
  SshOptions ssh;
};

// Renews the node's certificate with `hosts` as further names, over ssh to the first of them.
// Does nothing without hosts.
bool AddCertificateHosts(Session& session, const NodeRenewalRequest& request, uint64_t node_id,
                         const std::vector<std::string>& hosts);

}  // namespace holdfast::cli
