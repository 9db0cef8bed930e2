// node/node_impl.h
// The steps by which node.cc starts a node. Each registers the stop of what it has created.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>

#include "node/admin_services.h"
#include "node/bulk_services.h"
#include "node/node.h"
#include "node/node_components.h"
#include "node/runtime/store/clock_file.h"
#include "node/runtime/store/crash_file.h"
#include "node/runtime/store/file_watch.h"
#include "node/runtime/store/store_duties.h"
#include "node/store_wait.h"

namespace holdfast::node {

class Node::Impl {
 public:
  Impl(const NodeSettings& settings, const Clock& clock, LevelRange levels, NodeProcess process);
  ~Impl() { Stop(); }

  absl::Status Bind();
  absl::Status Start(const std::function<bool()>& give_up);
  void Stop() { node_.shutdown.Run(); }
  absl::Status ReloadCertificates() { return node_.certificates.Reload(); }
  void CheckPolicyFile();

 private:
  // kDataLoss: the store and the file `forming` are from different rebuilds.
  absl::Status CheckRebuildCount(const raft::Store& store) const;
  void AddStoreDuties();
  // Whether it begins as a learner: it was added to the cluster, or rebuilt.
  bool joins() const {
    return settings_.cluster && (settings_.cluster->join || node_.room.record().rebuild_count > 0);
  }
  absl::Status OpenStore(const std::function<bool()>& give_up);
  // Starts accepting connections. False if it already did.
  bool Listen();
  // /healthz, /readyz, `holdfast status`: available from startup.
  void AnswerEarly();
  // A node that joined and stopped before it heard from a leader knows only the node file's peers.
  absl::Status JoinAgain(const std::function<bool()>& give_up);
  // Fails for a cluster's directory without its peers, or a single node's directory with peers.
  absl::Status CheckVoters() const;
  absl::Status MakeRelay();
  absl::Status StartGroups();
  void StartContexts();
  absl::Status MakeServices();
  peer_call::Beat MakeBeat();
  // After all other sources are set in `checks_`.
  void StartInboundChecks();
  // Otherwise peers would treat messages as unconfirmed that this node knows to be confirmed.
  void FlushConfirms();
  void MakeLoadWatch();
  // The utilization, from 0 to 1, of the fullest memory budget for clients' mail.
  double MemoryUsed() const;
  // On a single node, waits until all groups have a leader and the cluster has its policy.
  absl::Status WaitForLeadership();
  // Waits until this node can accept mail, at most kGreetingTimeout. kCancelled: `give_up` returned
  // true.
  absl::Status WaitForMail(const std::function<bool()>& give_up) const;
  void SayReady();
  void AddDuties();
  void StartTicker();
  void StopListener();
  void InspectSecrets();
  uint16_t admin_port() const {
    return settings_.admin.tcp ? settings_.admin.tcp->address.port : 0;
  }
  void DrainAttempts();
  // Transfers the leadership of this node's groups to other nodes.
  void HandOverGroups();

  NodeComponents node_;
  const NodeSettings& settings_ = node_.settings;
  const Clock& clock_ = node_.clock;
  RelayState& state_ = node_.state;
  BulkServices bulk_{node_};
  AdminServices admin_{node_};
  std::atomic<bool> forming_{false};
  StoreWait store_wait_{node_};
  std::unique_ptr<StoreDuties> store_duties_;
  std::function<std::vector<raft::LostFile>()> save_lost_files_;
  std::unique_ptr<FileWatch> file_watch_;
  size_t sessions_max_ = 0;
  std::optional<ClockFile> clock_file_;
  std::string seed_policy_text_;
  absl::Status seed_status_;
  std::atomic<uint64_t> seed_compared_with_{0};  // The policy version at CheckPolicyFile().
  bool restarted_ = false;                       // The store existed at startup.
  uint32_t first_level_ = kFirstFeatureLevel;
  std::unique_ptr<CrashFile> crash_file_;
  std::string no_secrets_;  // Why this node cannot read secrets. Used by one duty.
  std::atomic<bool> listening_{false};
  std::atomic<bool> ready_owed_{false};  // Running, but not yet able to accept mail.
};

}  // namespace holdfast::node
