// ops/cli/member_files.h
// Writes the files that make a node a cluster member, for `cluster grow` and `cluster replace`.
// Threads: the command's own.
// Errors:  false means that the session has printed one.
#pragma once

#include <string>
#include <vector>

#include "ops/cli/session.h"
#include "ops/cli/setup/certificates.h"
#include "ops/cli/setup/grow_plan.h"

namespace holdfast::cli {

// What an existing node has, from which the files of new nodes are derived.
struct MemberFiles {
  std::string directory;
  std::string node_file = {};  // Without the `cluster` block that EnableClustering() adds.
  KeyedCertificate authority = {};
  std::string admin_authority = {};
  std::string secrets_key = {};
};

// The node on this machine.
struct LocalService {
  std::string config;  // The path of its node file.
  std::string service;
};

// Creates the CA if it is missing. The CA of another cluster is unusable, because the cluster id is
// recorded in the nodes' stores.
bool OpenAuthority(Session& session, const std::string& directory, const std::string& cluster_id,
                   KeyedCertificate* authority);

absl::StatusOr<KeyedCertificate> CertificateOf(const NewNode& node,
                                               const KeyedCertificate& authority);

// `members` become the peers of `node`. An equivalent bundle at `path` is kept.
bool WriteBundle(Session& session, const MemberFiles& files, const NewNode& node,
                 const std::vector<NewNode>& members, const std::string& path);

// A node that has never been in a cluster has no certificate and no cluster port. Adding them
// takes one restart.
bool EnableClustering(Session& session, const NewNode& self, const LocalService& local,
                      MemberFiles& files);

}  // namespace holdfast::cli
