// node/admin/doctor/doctor.h
// Doctor gathers the observations for findings.h, and serves proto/doctor.proto. Each node inspects
// its own files, backups and outbound path, connects anew to its peers, and to the ports of the
// next member. The node that was asked checks DNS and the unsubscribe links.
//
// The overview never waits for the network: it shows what follows from status heartbeats, and the
// problems that the last probes found, which every node keeps in memory. The control group's leader
// repeats the probes, except those of domains (see DomainWatch and Readiness) and next hops.
//
// Threads:  thread-safe. Diagnose() blocks; AddTo() does not.
// Lifetime: everything in Parts outlives Stop(). It outlives the transport's Stop().
// Errors:   a check that cannot run is a finding, not an error.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/context.h"
#include "base/mutex.h"
#include "node/admin/core/node_status.h"
#include "node/admin/doctor/findings.h"
#include "node/admin/doctor/restart_watch.h"
#include "node/admin/services/domain_service.h"
#include "node/replication/env/node_env.h"
#include "node/replication/peers/peer_room.h"
#include "node/replication/peers/peers.h"
#include "node/runtime/dispatch/queue_groups.h"
#include "node/security/tls/certificates.h"

namespace holdfast::node {

class Doctor {
 public:
  static constexpr absl::Duration kInterval = absl::Hours(1);
  static constexpr absl::Duration kIntervalWithProblems = absl::Minutes(10);

  struct Parts : NodeEnv {
    const NodeSettings& settings;
    const NodeStatus& status;
    QueueGroups& queues;
    const Certificates& certificates;
    DomainServiceParts domains;
    // Compares the policy file with the policy now, and reports the result to `health`.
    std::function<void()> check_policy_file;
    std::function<admin::AcmeStatusResponse()> acme;
    // OverviewCache::Look().
    std::function<absl::StatusOr<admin::OverviewResponse>(absl::Duration timeout)> overview;
    PeerRoom& room;
    std::string config_file;  // Empty: none.
  };
  explicit Doctor(Parts parts);
  ~Doctor() { Stop(); }

  absl::Status Diagnose(const AdminCall& call, const admin::DiagnoseRequest& request,
                        admin::DiagnoseResponse* response);
  // See ShowInOverview().
  void AddTo(admin::OverviewResponse* overview) const;
  void Stop();

 private:
  void ProbeIfDue();
  std::vector<MemberFacts> Members() const;
  std::function<bool()> IsStopping() const {
    return [this] { return stopping_.load(); };
  }
  bool NoMemberHasApi() const;
  void CheckSettings(Diagnosis* out) const;
  void CheckLogins(Diagnosis* out) const;
  absl::Status CheckState(Diagnosis* out) const;
  void CheckDomains(const AdminCall& call, Diagnosis* out) const;
  void CheckHostedDomains(const AdminCall& call, Diagnosis* out) const;
  // Has all nodes inspected, checks names and links, and shares the problems with all nodes.
  // `destination`: empty if no next hop is to be tested.
  void Probe(const std::string& destination, Diagnosis* out);
  void ProbeLinks(const std::vector<MemberFacts>& members, Diagnosis* out);
  void Share(const std::vector<MemberFacts>& members, const Diagnosis& probed);
  void Keep(admin::DiagnoseResponse problems);

  // This node's part, in inspection.cc.
  void OnInspect(const peer_call::Inspect& request, const PeerAnswer& reply);
  void Inspect(const std::string& destination, Diagnosis* out) const;
  void InspectCertificates(Diagnosis* out) const;
  void InspectNewConnections(Diagnosis* out) const;
  void InspectNextMember(Diagnosis* out) const;
  void InspectOutbound(const std::string& destination, Diagnosis* out) const;

  const Parts parts_;
  const uint64_t self_;
  std::atomic<bool> stopping_{false};
  mutable Mutex mutex_;
  admin::DiagnoseResponse kept_ ABSL_GUARDED_BY(mutex_);
  absl::Duration kept_until_ ABSL_GUARDED_BY(mutex_);  // Clock::SinceBoot().
  absl::Duration next_probe_ ABSL_GUARDED_BY(mutex_);
  mutable RestartWatch restart_watch_;
  ThreadContext periodic_;
  ThreadContext inspections_;  // Apart from periodic_, which waits for other nodes.
};

std::unique_ptr<grpc::Service> MakeDoctorService(Doctor& doctor);

}  // namespace holdfast::node
