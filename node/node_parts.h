// node/node_parts.h
// NodeParts refers to the parts of a running node on which BulkServices and AdminServices build.
// Threads:  references only; see each part.
// Lifetime: all are members of the node, and valid until both services have stopped.
#pragma once

#include <functional>
#include <memory>

#include "base/context.h"
#include "node/common/io_pool.h"
#include "node/domain_services.h"
#include "node/history_services.h"
#include "node/inbound/checks/inbound_services.h"
#include "node/inbound/quota/sender_rate_limiter.h"
#include "node/inbound/submit/session_log.h"
#include "node/node.h"
#include "node/outbound/delivery/own_hosts.h"
#include "node/replication/groups/fresh_rows.h"
#include "node/replication/peers/peer_room.h"
#include "node/replication/records/record_store.h"
#include "node/replication/records/secret_keys.h"
#include "node/runtime/cluster/cluster_verbs.h"
#include "node/runtime/relay/relay.h"
#include "node/runtime/relay/relay_state.h"
#include "node/security/auth/logins.h"
#include "node/security/dkim/dkim_keys.h"
#include "node/security/mta_sts/sts_policy_fetcher.h"
#include "node/security/tls/certificates.h"
#include "raft/host/group_host.h"
#include "smtp/dns/dnssec_watch.h"
#include "smtp/server/listener.h"

namespace holdfast::node {

struct NodeParts {
  const NodeProcess& process;
  SecretKeys& secret_keys;
  Logins& logins;
  DkimKeys& dkim_keys;
  SessionLog& session_log;
  InboundChecks& checks;
  DialogueWatches& watches;
  StsPolicyFetcher& sts;
  TrafficStats& statistics;
  History* history;                                 // Null if disabled.
  RejectionLog* rejections;                         // Null like `history`.
  std::shared_ptr<const smtp::DnssecWatch> dnssec;  // Null without DNSSEC validation.
  Relay& relay;
  SenderRateLimiter& rates;
  IoPool& io;
  Certificates& certificates;
  smtp::Listener& listener;
  raft::Store& store;
  PeerRoom& peers;
  OwnHostRegistry& own_hosts;
  Context& apply;
  raft::GroupHost& host;
  RecordStore& records;
  DomainServices& domains;
  ClusterVerbs& cluster;
  std::function<void()> check_policy_file;  // Node::CheckPolicyFile(); from any thread.
};

}  // namespace holdfast::node
