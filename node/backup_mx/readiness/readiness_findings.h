// node/backup_mx/readiness/readiness_findings.h
// The verdicts of the readiness check of a hosted domain: whether its MX records lead to the nodes,
// whether their MX ports are open, and whether the primary accepts a recipient from each of them.
//
// A host in the policy's own_hosts is taken on trust. If it is no node, it is a load balancer or a
// filter that leads to all of them. Its port is not tested, because NAT may not let nodes reach it.
//
// No text names the domain, so that one text serves all domains with the same cause.
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "node/security/domains/domain_check.h"
#include "proto/readiness.pb.h"
#include "smtp/dns/dns_notes.h"
#include "smtp/protocol/ip_address.h"

namespace holdfast::node {

// The only port to which other mail servers connect.
inline constexpr uint16_t kMxPort = 25;

struct MxListener {
  smtp::IpAddress address;
  uint16_t port = 0;
  bool proxied = false;  // It accepts connections only from a load balancer.
};

// A node that accepts and delivers mail.
struct MxNode {
  uint64_t id = 0;
  std::string name;                                  // Empty: not known.
  std::vector<smtp::IpAddress> addresses;            // Outbound source addresses.
  std::optional<std::vector<MxListener>> listeners;  // Absent if the node is silent.
};

// Whether it has a listener to which other mail servers can connect directly.
bool HasPublicMxPort(const MxNode& node);

struct MxCluster {
  std::vector<MxNode> nodes;
  // The policy's own_hosts.
  std::set<std::string> own_names = {};
  std::set<smtp::IpAddress> own_addresses = {};
};

struct ReadinessFinding : Finding {
  std::string cause = {};  // Of a failure; see readiness::Cause::key.
  std::vector<uint64_t> nodes = {};
  bool is_unreachable = false;  // The primary.
};

struct ReadinessReport {
  std::string domain;
  std::vector<ReadinessFinding> findings;
};

// How other mail servers reach one node.
struct MxAccess {
  bool published = false;                    // An MX record leads to it.
  bool declared = false;                     // Through one of own_hosts.
  std::set<smtp::IpAddress> addresses = {};  // At which its port is to be tested.
};

struct MxCheck {
  std::vector<ReadinessFinding> findings;
  std::map<uint64_t, MxAccess> access;  // For each node.
  // The addresses of the MX hosts that are preferred to the cluster, as one text.
  std::string preferred_hosts;
};

// Run it until `dns` is complete. `access` has only addresses of the nodes and of their own names,
// so the owner of a domain cannot direct connections elsewhere.
// `is_primary_by_mx`: the cluster delivers to the domain's MX hosts.
MxCheck CheckMxRecords(const std::string& domain, const MxCluster& cluster, smtp::DnsNotes& dns,
                       bool is_primary_by_mx = false);

// By address: why the connection to kMxPort failed, or "". No entry: it could not be tried.
using ConnectErrors = std::map<smtp::IpAddress, std::string>;
std::vector<ReadinessFinding> CheckMxPorts(const MxCluster& cluster, const MxCheck& mx,
                                           const ConnectErrors& errors);

// `reasons` has the nodes that have answered: why each accepts no mail, or "".
std::vector<ReadinessFinding> CheckAdmission(const MxCluster& cluster,
                                             const std::map<uint64_t, std::string>& reasons);

// `probes` has an entry for each node. `in_outage`: the primary has worked before and is reported
// as unreachable, which is what a backup MX is for and no failure of the check. `mx_hosts`: as in
// readiness::Domain.
std::vector<ReadinessFinding> CheckPrimary(const std::string& domain, const MxCluster& cluster,
                                           const std::map<uint64_t, readiness::Probe>& probes,
                                           bool in_outage, const std::string& mx_hosts = "");

}  // namespace holdfast::node
