// node/admin/doctor/findings.h
// The findings of `holdfast doctor`: each function turns observations into verdicts and advice.
// FAIL means that mail, clients or unsubscribes are affected. What may be intended is a warning.
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "node/common/problem.h"
#include "node/config/settings.h"
#include "node/config/stream_settings.h"
#include "node/outbound/delivery/port_probe.h"
#include "node/replication/control/records.h"
#include "node/replication/env/node_health.h"
#include "node/security/domains/domain_notes.h"
#include "proto/acme.pb.h"
#include "proto/admin.pb.h"
#include "proto/doctor.pb.h"
#include "proto/overview.pb.h"
#include "proto/peer_call.pb.h"
#include "queue/schedule/limit_key.h"
#include "queue/schedule/scheduler_types.h"

namespace holdfast::node {

// Collects findings. An identical one is added only once.
class Diagnosis {
 public:
  // The default command is `holdfast doctor`.
  void Add(std::string_view subject, const Finding& finding, std::string_view command = "");
  void Add(const admin::DoctorFinding& finding);
  void Add(const admin::DiagnoseResponse& response);
  const std::vector<admin::DoctorFinding>& findings() const { return findings_; }
  // Ordered by subject: the cluster, nodes, streams, then the rest.
  admin::DiagnoseResponse Response() const;

 private:
  std::vector<admin::DoctorFinding> findings_;
};

std::string NodeSubject(uint64_t node_id);

struct MemberFacts {
  uint64_t id = 0;
  std::string hostname;
  std::string version;
  bool silent = false;
  bool store_only = false;
  std::optional<peer_call::Ports> ports;  // Absent if it is silent.
  std::string peer_address = {};
};

// ---- From what every node knows

// Quorum, the feature level, and the state and warnings of each node.
void DiagnoseCluster(const admin::ClusterStatusResponse& cluster, absl::Time now, Diagnosis* out);
// Nodes that differ in version, ports or TLS.
void DiagnoseDifferences(const std::vector<MemberFacts>& members, Diagnosis* out);
// Trusted networks that cannot reach the MX port of this node.
void DiagnoseTrustedNetworks(const PolicySettings& policy, const NodeSettings& settings,
                             Diagnosis* out);
// Call if there are hosted domains. nullopt unless it is certain that their mail cannot arrive. An
// MX listener on loopback counts only in a trial installation, which is all on loopback.
std::optional<Problem> FindMissingMx(const std::vector<MemberFacts>& members);
// The overview's critical problems that stop the mail of many domains.
void DiagnoseStoppedMail(const admin::OverviewResponse& overview, Diagnosis* out);
// Call if no member serves the HTTP API.
void DiagnoseDeadLinks(const Streams& streams, Diagnosis* out);
void DiagnoseForwarding(const PolicySettings& policy, const RecordSnapshot& records,
                        Diagnosis* out);
void DiagnoseAcme(const admin::AcmeStatusResponse& acme, absl::Time now, Diagnosis* out);

// ---- From probes

// The host name of each node that serves other machines must have an address.
void DiagnoseNames(const std::vector<MemberFacts>& members, const ClusterIdentity& identity,
                   smtp::DnsNotes& dns, Diagnosis* out);

// `with_passes`: also the checks that found no problem.
void DiagnoseDomain(const DomainReport& report, bool with_passes, Diagnosis* out);

void DiagnoseBackup(uint64_t node_id, const BackupHealth& backup, absl::Time now, Diagnosis* out);

// Call for a connection limit that mail waits for. Warns if `setup` wrote it before 0.6.0.
void DiagnoseStartingLimit(const queue::LimitKey& key, const queue::DestinationLimits& limits,
                           Diagnosis* out);

// Where clients connect to the member: a wildcard stands for the addresses of its host name.
std::vector<PortProbe> PortsToProbe(const MemberFacts& member, smtp::DnsNotes& dns);
void DiagnosePorts(uint64_t node_id, uint64_t from_node_id, const std::vector<PortProbe>& probes,
                   Diagnosis* out);

struct ObservedCertificate {
  absl::Time not_before;
  absl::Time not_after;
  std::string verify_error;  // Why a client with this system's CAs rejects it; empty: it does not.
};
// `use`: "SMTP as relay.example". `presented` is absent if the handshake failed.
void DiagnoseCertificate(uint64_t node_id, std::string_view use,
                         const std::optional<ObservedCertificate>& presented, absl::Time now,
                         Diagnosis* out);

// A request for an invalid unsubscribe or tracking link, at one address of the link's host.
struct LinkProbe {
  std::string address;
  absl::Status status;
  int code = 0;
  std::string body;
};
// The host of an https URL, without port and brackets.
std::string LinkHost(std::string_view url);
// Adds a finding if there are none.
std::vector<smtp::IpAddress> LinkAddresses(const StreamSettings& stream,
                                           const std::vector<MemberFacts>& members,
                                           const ClusterIdentity& identity, smtp::DnsNotes& dns,
                                           Diagnosis* out);
// `check` is "unsubscribe" or "tracking".
void DiagnoseLink(const StreamSettings& stream, const std::vector<LinkProbe>& probes,
                  Diagnosis* out, const std::string& check = "unsubscribe");

// ---- For the overview

// Adds the failures and warnings as concerns, and ranks all concerns. Only failures change the
// overview's mood and headline.
void ShowInOverview(const Diagnosis& diagnosis, admin::OverviewResponse* overview);

}  // namespace holdfast::node
