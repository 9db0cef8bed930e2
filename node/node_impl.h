// node/node_impl.h
// The members of Node: node.cc starts and stops it, node_admin.cc serves admin requests, and
// node_bulk.cc has the services for bulk senders.
// Members are declared in order of construction where one must outlive another.
#pragma once

#include <grpcpp/impl/service_type.h>

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/context.h"
#include "node/admin/core/admin_service.h"
#include "node/admin/core/node_backend.h"
#include "node/admin/overview/applied_tap.h"
#include "node/admin/overview/overview_cache.h"
#include "node/admin/overview/traffic_stats.h"
#include "node/backup_mx/verify/verifier.h"
#include "node/common/https_client.h"
#include "node/common/io_pool.h"
#include "node/domain_services.h"
#include "node/http/monitor/dashboard_auth.h"
#include "node/http/monitor/http_server.h"
#include "node/inbound/checks/inbound_services.h"
#include "node/inbound/filter/mail_filters.h"
#include "node/inbound/health/disk_watch.h"
#include "node/inbound/health/load_watch.h"
#include "node/inbound/quota/quota_gossip.h"
#include "node/inbound/quota/sender_rate_limiter.h"
#include "node/inbound/submit/late_sink.h"
#include "node/inbound/submit/session_log.h"
#include "node/node.h"
#include "node/outbound/delivery/own_hosts.h"
#include "node/replication/peers/peer_room.h"
#include "node/replication/records/record_store.h"
#include "node/replication/records/secret_keys.h"
#include "node/runtime/cluster/cluster_verbs.h"
#include "node/runtime/dispatch/attempt_notes.h"
#include "node/runtime/history/history.h"
#include "node/runtime/relay/relay.h"
#include "node/runtime/relay/relay_state.h"
#include "node/runtime/store/node_store.h"
#include "node/security/auth/logins.h"
#include "node/security/dkim/dkim_keys.h"
#include "node/security/mta_sts/sts_policy_fetcher.h"
#include "node/security/outbound_auth/stored_tokens.h"
#include "node/security/tls/certificates.h"
#include "node/startup_responder.h"
#include "raft/host/group_host.h"
#include "raft/host/ticker.h"
#include "smtp/dns/dnssec_watch.h"
#include "smtp/server/listener.h"

namespace holdfast::node {

class ApiServer;
class ApiService;
class FeedbackServices;
class Mailings;
class SuppressionFrontend;

class Node::Impl {
 public:
  Impl(const NodeSettings& settings, const Clock& clock, LevelRange levels, NodeProcess process);
  ~Impl() { Stop(); }

  absl::Status Bind();
  absl::Status Start(const std::function<bool()>& give_up);
  void Stop();
  absl::Status ReloadCertificates() { return certificates_.Reload(); }

 private:
  absl::Status OpenStore(const std::function<bool()>& give_up);
  // Starts accepting connections. False if it already did.
  bool Listen();
  // /healthz, /readyz, `holdfast status`: available from startup.
  absl::Status AnswerEarly();
  // A node that joined and stopped before it heard from a leader knows only the node file's peers.
  absl::Status JoinAgain(const std::function<bool()>& give_up);
  // Fails for a cluster's directory without its peers, or a single node's directory with peers.
  absl::Status CheckVoters() const;
  absl::Status MakeHistory();
  absl::Status MakeRelay();
  absl::Status StartGroups();
  void LimitSenders();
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
  // Does nothing if there is no address. The caller leaves `ready` in `sources` unset.
  absl::Status StartHttp(const char* setting, const std::optional<SocketAddress>& address,
                         HttpSources sources, std::unique_ptr<HttpServer>* server);
  void AddMetrics();
  absl::Status StartAdminServices();
  absl::Status ServeAdmin();
  // In node_bulk.cc. MakeBulkServices() runs before the groups start, StartApi() before the admin
  // service, and StopBulkServices() while the groups still work.
  absl::Status MakeBulkServices();
  absl::Status StartApi();
  // In node_api.cc. StopApiServer() lets requests in progress finish.
  absl::Status BindApiServer();
  void MakeApiService();
  void StartApiServer();
  void StopApiServer();
  // In node_mailing.cc.
  void MakeMailings();
  void ServeMailings();
  void StopMailings();
  void AddMailingsTo(admin::OverviewResponse* overview) const;
  void TickBulkServices();
  void StopBulkServices();
  std::string StatusJson();
  void OnTick();
  void InspectSecrets();
  // Updates the gRPC health service and /readyz/caught-up.
  void PublishReadiness();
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
  std::unique_ptr<TrafficStats> figures_;
  std::unique_ptr<History> history_;  // Null if disabled.
  std::unique_ptr<AppliedTap> applied_;
  std::shared_ptr<const smtp::DnssecWatch> dnssec_;  // Null without DNSSEC validation.
  std::unique_ptr<Relay> relay_;                     // Destroyed after the io contexts.
  std::unique_ptr<SenderRateLimiter> rates_;
  std::unique_ptr<Verifier> verifier_;
  IoPool io_;
  Certificates certificates_;
  size_t sessions_max_ = 0;
  std::unique_ptr<smtp::Listener> listener_;

  std::unique_ptr<raft::Store> store_;
  std::unique_ptr<DiskWatch> disk_watch_;
  std::string seed_policy_text_;
  absl::Status seed_status_;
  bool restarted_ = false;  // The store existed at startup.
  uint32_t first_level_ = kFirstFeatureLevel;
  PeerRoom room_;
  OwnHostRegistry own_hosts_;
  std::unique_ptr<StartupResponder> early_;
  std::unique_ptr<ThreadContext> raft_context_;
  std::unique_ptr<ThreadContext> storage_context_;
  std::unique_ptr<ThreadContext> apply_context_;
  // Serves operators' requests from other nodes.
  std::unique_ptr<ThreadContext> questions_context_;
  std::unique_ptr<raft::GroupHost> host_;
  std::unique_ptr<LoadWatch> load_;
  std::unique_ptr<raft::Ticker> ticker_;
  std::unique_ptr<RecordStore> records_;
  std::unique_ptr<QuotaGossip> quota_gossip_;
  std::unique_ptr<DomainServices> domains_;
  std::unique_ptr<MailFilters> filters_;
  std::unique_ptr<InboundServices> inbound_;
  std::unique_ptr<ClusterVerbs> verbs_;
  // Shared pointers, so that the types may be incomplete here.
  std::shared_ptr<ApiService> api_;
  std::shared_ptr<SuppressionFrontend> suppression_;
  std::shared_ptr<Mailings> mailings_;
  std::shared_ptr<FeedbackServices> feedback_;
  std::shared_ptr<ApiServer> api_server_;  // Null if the node file has no `api`.
  std::unique_ptr<NodeBackend> backend_;
  std::unique_ptr<OverviewCache> overview_;
  std::unique_ptr<DashboardAuth> dashboard_auth_;
  std::unique_ptr<HttpServer> http_;
  std::unique_ptr<HttpServer> ready_http_;                // For load balancers.
  std::vector<std::unique_ptr<grpc::Service>> services_;  // In addition to backend_'s service.
  std::unique_ptr<AdminService> admin_;
  std::atomic<bool> backend_answers_{false};
  std::atomic<bool> admin_started_{false};
  std::atomic<bool> caught_up_{false};
  absl::Duration last_disk_probe_ = -absl::Hours(1);
  std::string no_secrets_;  // Why this node cannot read secrets. Used on the ticker.
  std::atomic<bool> listening_{false};
  std::atomic<bool> ready_owed_{false};  // Running, but not yet able to accept mail.
  bool stopped_ = false;
};

}  // namespace holdfast::node
