// node/node_impl.h
// The members of Node, which node.cc starts and stops.
// Members are declared in order of construction where one must outlive another.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>

#include "base/context.h"
#include "node/admin_services.h"
#include "node/bulk_services.h"
#include "node/common/https_client.h"
#include "node/common/io_pool.h"
#include "node/domain_services.h"
#include "node/history_services.h"
#include "node/inbound/checks/inbound_services.h"
#include "node/inbound/filter/mail_filters.h"
#include "node/inbound/health/disk_watch.h"
#include "node/inbound/health/load_watch.h"
#include "node/inbound/submit/late_sink.h"
#include "node/inbound/submit/session_log.h"
#include "node/node.h"
#include "node/outbound/delivery/own_hosts.h"
#include "node/replication/peers/peer_room.h"
#include "node/replication/records/record_store.h"
#include "node/replication/records/secret_keys.h"
#include "node/runtime/cluster/cluster_verbs.h"
#include "node/runtime/dispatch/attempt_notes.h"
#include "node/runtime/relay/relay.h"
#include "node/runtime/relay/relay_state.h"
#include "node/runtime/store/node_store.h"
#include "node/security/auth/logins.h"
#include "node/security/dkim/dkim_keys.h"
#include "node/security/mta_sts/sts_policy_fetcher.h"
#include "node/security/outbound_auth/stored_tokens.h"
#include "node/security/tls/certificates.h"
#include "node/sender_limits.h"
#include "node/startup_responder.h"
#include "raft/host/group_host.h"
#include "raft/host/ticker.h"
#include "smtp/dns/dnssec_watch.h"
#include "smtp/server/listener.h"

namespace holdfast::node {

class Node::Impl {
 public:
  Impl(const NodeSettings& settings, const Clock& clock, LevelRange levels, NodeProcess process);
  ~Impl() { Stop(); }

  absl::Status Bind();
  absl::Status Start(const std::function<bool()>& give_up);
  void Stop();
  absl::Status ReloadCertificates() { return certificates_.Reload(); }
  void CheckPolicyFile();

 private:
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
  // Valid once StartGroups() has created them.
  NodeParts Parts();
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
  void OnTick();
  void InspectSecrets();
  uint16_t admin_port() const {
    return settings_.admin.tcp ? settings_.admin.tcp->address.port : 0;
  }
  void DrainAttempts();
  // Transfers the leadership of this node's groups to other nodes.
  void HandOverGroups();

  const NodeSettings settings_;
  const Clock& clock_;
  const NodeProcess process_;
  std::atomic<bool> forming_{false};
  RelayState state_;
  SecretKeys secret_keys_;
  Logins logins_;
  DkimKeys dkim_keys_{state_.records, secret_keys_};
  SessionLog session_log_{state_.metrics, state_.registry, state_.leaders, state_.health};
  LateSink sink_;
  InboundChecks checks_;
  DialogueWatches watches_{clock_};
  std::unique_ptr<AttemptNotes> notes_;
  StoredTokens tokens_;
  HttpsClient policies_https_;
  std::unique_ptr<StsPolicyFetcher> sts_;  // Fetches destinations' MTA-STS policies.
  HistoryServices history_;
  std::shared_ptr<const smtp::DnssecWatch> dnssec_;  // Null without DNSSEC validation.
  std::unique_ptr<Relay> relay_;                     // Destroyed after the io contexts.
  SenderLimits limits_;
  IoPool io_;
  Certificates certificates_;
  size_t sessions_max_ = 0;
  std::unique_ptr<smtp::Listener> listener_;

  std::unique_ptr<raft::Store> store_;
  std::unique_ptr<DiskWatch> disk_watch_;
  std::string seed_policy_text_;
  absl::Status seed_status_;
  std::atomic<uint64_t> seed_compared_with_{0};  // The policy version at CheckPolicyFile().
  bool restarted_ = false;                       // The store existed at startup.
  uint32_t first_level_ = kFirstFeatureLevel;
  PeerRoom room_;
  OwnHostRegistry own_hosts_;
  std::unique_ptr<StartupResponder> early_;
  std::unique_ptr<ThreadContext> raft_context_;
  std::unique_ptr<ThreadContext> storage_context_;
  std::unique_ptr<ThreadContext> apply_context_;
  std::unique_ptr<raft::GroupHost> host_;
  std::unique_ptr<LoadWatch> load_;
  std::unique_ptr<raft::Ticker> ticker_;
  std::unique_ptr<RecordStore> records_;
  std::unique_ptr<DomainServices> domains_;
  std::unique_ptr<MailFilters> filters_;
  std::unique_ptr<InboundServices> inbound_;
  std::unique_ptr<ClusterVerbs> verbs_;
  BulkServices bulk_{settings_, state_, clock_};
  AdminServices admin_{settings_, state_, io_, clock_};
  absl::Duration last_disk_probe_ = -absl::Hours(1);
  std::string no_secrets_;  // Why this node cannot read secrets. Used on the ticker.
  std::atomic<bool> listening_{false};
  std::atomic<bool> ready_owed_{false};  // Running, but not yet able to accept mail.
  bool stopped_ = false;
};

}  // namespace holdfast::node
