#include "node/admin/core/problem_kinds.h"

#include <algorithm>

namespace holdfast::node {
namespace {

using ProblemTarget = admin::ConcernTarget;

constexpr ProblemTraits kProblemKinds[] = {
    {Problem::kCrashes, "crashes", ProblemTraits::kOwnNode, admin::ATTENTION, ProblemTarget::NODE,
     "", "The node has ended without an orderly stop at least three times within an hour",
     "Look for the cause in its log, and in the kernel's for lack of memory. An orderly restart "
     "clears this count."},
    {Problem::kNoSecretsKey, "no_secrets_key", ProblemTraits::kOwnNode, admin::ATTENTION,
     ProblemTarget::NODE, "", "The node cannot decrypt the cluster's secrets",
     "Copy secrets.key to it from another node. Other nodes deliver its mail until it recovers."},
    {Problem::kNoOutboundPath, "no_outbound_path", ProblemTraits::kOwnNode, admin::ATTENTION,
     ProblemTarget::NODE, "", "The node reaches none of the next hops that other nodes reach",
     "Check its firewall, routing and DNS resolver, and that the next hop allows its address. "
     "Other nodes deliver its mail until it recovers."},
    {Problem::kSessionsFull, "sessions_full", ProblemTraits::kOwnNode, admin::ATTENTION,
     ProblemTarget::NODE, "", "All SMTP sessions of the node are in use",
     "Find the clients that keep connections open, or raise sessions_max."},
    {Problem::kOutboundFault, "outbound_fault", ProblemTraits::kOwnNode, admin::ATTENTION,
     ProblemTarget::NODE, "", "The node does not reach some next hops that other nodes reach", ""},
    {Problem::kAddressFamilyFails, "address_family_fails", ProblemTraits::kOwnNode,
     admin::ATTENTION, ProblemTarget::NODE, "",
     "Connections over IPv6 time out while IPv4 works, or the reverse",
     "Check routing and firewalls for that address family, or disable it with ip_families. Mail "
     "uses the other one until a "
     "connection succeeds."},
    {Problem::kResolverDenies, "resolver_denies", ProblemTraits::kOwnNode, admin::TROUBLE,
     ProblemTarget::NODE, "", "DNS denies even the domains that recently accepted mail",
     "Check the node's name servers: `resolver` in the node file, or else /etc/resolv.conf. Mail "
     "for denied domains waits, and is retried automatically."},
    {Problem::kPolicyServerDown, "policy_server_down", ProblemTraits::kOwnNode, admin::ATTENTION,
     ProblemTarget::NODE, "",
     "The node cannot connect to a policy server, or all its requests fail",
     "Start the server, and check that its address and its firewall admit this node. Until then "
     "its `when_down` applies (docs/guides/policy-servers.md#when-a-server-is-down)."},
    {Problem::kMilterDown, "milter_down", ProblemTraits::kOwnNode, admin::ATTENTION,
     ProblemTarget::NODE, "", "The node cannot connect to a milter, or it fails with every message",
     "Start the milter, or read its log. Until then its `when_down` applies "
     "(docs/guides/spam-filtering.md)."},
    {Problem::kDirectoryLoginsFail, "directory_logins_fail", ProblemTraits::kOwnNode,
     admin::ATTENTION, ProblemTarget::NODE, "",
     "No server of an LDAP directory checks the passwords that the node sends",
     "Start a server, and check that its firewall admits this node. Until then the directory's "
     "users get 454."},
    {Problem::kStoreDamage, "store_damage", ProblemTraits::kOwnNode, admin::ATTENTION,
     ProblemTarget::NODE, "", "A scrub has found damage that is not repaired", ""},
    {Problem::kStoreFileLost, "store_file_lost", ProblemTraits::kOwnNode, admin::ATTENTION,
     ProblemTarget::NODE, "", "A file of the open store was deleted, renamed or truncated",
     "Find what changes the data directory, such as a job that cleans up *.log files, and exclude "
     "the directory from it. The problem ends after 25 hours, or with a restart "
     "(docs/runbooks/lost-node.md#files-were-deleted-under-a-running-node)."},
    {Problem::kOldStore, "old_store", ProblemTraits::kOwnNode, admin::ATTENTION,
     ProblemTarget::NODE, "",
     "The node has kept its store from before a rebuild, which may have the only copy of some mail",
     "Run the command on that node. This problem ends when `node delete-store` has deleted the "
     "store (docs/runbooks/lost-node.md#an-old-store-is-kept)."},
    {Problem::kDuplicateNode, "duplicate_node", ProblemTraits::kOwnNode, admin::ATTENTION,
     ProblemTarget::NODE, "", "Two processes have the same node ID", ""},
    {Problem::kClockJump, "clock_jump", ProblemTraits::kOwnNode, admin::ATTENTION,
     ProblemTarget::NODE, "", "The node ignores a jump of its system clock", ""},
    {Problem::kSlowLink, "slow_link", ProblemTraits::kOwnNode, admin::ATTENTION,
     ProblemTarget::NODE, "",
     "The link to another node loses 2 % of its packets or more, or its round trip is too long for "
     "the election timeout",
     ""},
    {Problem::kUnknownAddresses, "unknown_addresses", ProblemTraits::kOwnNode, admin::ATTENTION,
     ProblemTarget::NODE, "",
     "The node cannot read its network interfaces, which loop detection needs", ""},
    {Problem::kNoDnssec, "no_dnssec", ProblemTraits::kOwnNode, admin::ATTENTION,
     ProblemTarget::NODE, "", "DANE is disabled, because the node cannot validate DNSSEC", ""},
    {Problem::kHistorySuspended, "history_suspended", ProblemTraits::kOwnNode, admin::ATTENTION,
     ProblemTarget::NODE, "", "The node cannot write its history", ""},
    {Problem::kLogBlocked, "log_blocked", ProblemTraits::kOwnNode, admin::ATTENTION,
     ProblemTarget::NODE, "", "The node's log is not read, or too slowly",
     "Check journald, the container runtime or the log's disk. Mail is not affected."},
    {Problem::kBackupFails, "backup_fails", ProblemTraits::kOwnNode, admin::ATTENTION,
     ProblemTarget::NODE, "", "The nightly backup is due and has failed", ""},
    {Problem::kUnappliedPolicy, "unapplied_policy", ProblemTraits::kOwnNode, admin::ATTENTION,
     ProblemTarget::NODE, "", "The policy file has an edit that is not in effect", ""},
    {Problem::kPortClosed, "port_closed", ProblemTraits::kOwnNode, admin::ATTENTION,
     ProblemTarget::NODE, "", "The node file closes a port of the cluster's services", ""},
    {Problem::kNodeCertificate, "node_certificate", ProblemTraits::kOwnNode, admin::ATTENTION,
     ProblemTarget::NODE, "", "A certificate of the node is missing or unusable, or expires soon",
     ""},
    {Problem::kPeerCertificate, "peer_certificate", ProblemTraits::kOwnNode, admin::TROUBLE,
     ProblemTarget::NODE, "",
     "New connections between this node and the others would fail for their certificates", ""},
    {Problem::kNextStartFails, "next_start_fails", ProblemTraits::kOwnNode, admin::TROUBLE,
     ProblemTarget::NODE, "",
     "The node is running, but its node file, a file named there or a missing address would make "
     "its next start fail",
     ""},
    {Problem::kOther, "other", ProblemTraits::kOwnNode, admin::ATTENTION, ProblemTarget::NODE, "",
     "A node of another version reports a problem whose kind is not known", ""},
    {Problem::kNodeSilent, "node_silent", ProblemTraits::kNodes, admin::ATTENTION,
     ProblemTarget::NODE, "", "The node sends no heartbeats",
     "Check that the node is running and reachable."},
    {Problem::kStartFails, "start_fails", ProblemTraits::kNodes, admin::ATTENTION,
     ProblemTarget::NODE, "", "The node exits at its start, for the reason given",
     "Correct that on the node, and start it again."},
    {Problem::kStoreUnusable, "store_unusable", ProblemTraits::kNodes, admin::ATTENTION,
     ProblemTarget::NODE, "",
     "The node is out, because its storage fails, or its store is damaged, missing or out of date",
     "See docs/runbooks/lost-node.md. `node rebuild` runs on that node, `cluster replace` on "
     "another."},
    {Problem::kRebuilding, "rebuilding", ProblemTraits::kNodes, admin::ATTENTION,
     ProblemTarget::NODE, "", "The node replaces its store with a copy from the other nodes",
     "Check its disk. If this stalls, start or replace the awaited node, or run `cluster scrub`: a "
     "body that no node has blocks its group, and the old store, if any, is kept for salvage "
     "(docs/runbooks/lost-node.md)."},
    {Problem::kDiskFull, "disk_full", ProblemTraits::kNodes, admin::ATTENTION, ProblemTarget::NODE,
     "", "The node is out, because its disk is full",
     "It continues by itself when the queue has shrunk. To end this sooner, free space outside its "
     "store, or enlarge the disk."},
    {Problem::kNodeRefused, "node_refused", ProblemTraits::kNodes, admin::ATTENTION,
     ProblemTarget::NODE, "",
     "The node's connections are refused for its clock, timers, version or history", ""},
    {Problem::kNodeDrained, "node_drained", ProblemTraits::kNodes, admin::ATTENTION,
     ProblemTarget::NODE, "", "An operator has drained the node", ""},
    {Problem::kNodeUnavailable, "node_unavailable", ProblemTraits::kNodes, admin::ATTENTION,
     ProblemTarget::NODE, "", "The node refuses mail or cannot deliver it, for the reason given",
     ""},
    {Problem::kNodeOverloaded, "node_overloaded", ProblemTraits::kNodes, admin::ATTENTION,
     ProblemTarget::NODE, "", "The node is overloaded",
     "Other nodes take over its queue groups. If the overload lasts, add nodes."},
    {Problem::kClockOff, "clock_off", ProblemTraits::kNodes, admin::ATTENTION, ProblemTarget::NODE,
     "", "The node's clock is too far from the others", "Synchronize its clock with NTP."},
    {Problem::kDiskNearlyFull, "disk_nearly_full", ProblemTraits::kNodes, admin::ATTENTION,
     ProblemTarget::NODE, "", "The node has less free space than twice its reserve",
     "Free disk space on that node."},
    {Problem::kReplicationStalled, "replication_stalled", ProblemTraits::kNodes, admin::ATTENTION,
     ProblemTarget::NODE, "",
     "The node is running, but its replication makes no progress, or too little to commit its mail "
     "in time",
     "Unless it is loading a snapshot, check its disk, and that large packets pass between the "
     "nodes (docs/runbooks/stalled-replication.md)."},
    {Problem::kLinkBroken, "link_broken", ProblemTraits::kNodes, admin::ATTENTION,
     ProblemTarget::CLUSTER, "cluster", "Two running nodes cannot reach each other",
     "Check the network and firewalls between their cluster addresses, in both directions."},
    {Problem::kHistoriesDiffer, "histories_differ", ProblemTraits::kNodes, admin::TROUBLE,
     ProblemTarget::CLUSTER, "cluster", "The committed logs of two nodes contradict each other",
     "Keep both data directories, and follow docs/runbooks/divergent-replicas.md."},
    {Problem::kClusterSplit, "cluster_split", ProblemTraits::kOwnNode, admin::TROUBLE,
     ProblemTarget::NODE, "",
     "Nodes from before `cluster recover` are running beside the recovered cluster",
     "Keep all data directories: each side may have mail that the other lacks "
     "(docs/runbooks/lost-majority.md#the-other-nodes-return)."},
    {Problem::kNoLeader, "no_leader", ProblemTraits::kNodes, admin::ATTENTION,
     ProblemTarget::CLUSTER, "cluster", "Queue groups have no leader",
     "Check that the nodes can reach each other."},
    {Problem::kNoQuorum, "no_quorum", ProblemTraits::kNodes, admin::TROUBLE, ProblemTarget::CLUSTER,
     "cluster", "Too few nodes vote; the text names them, and the runbook that applies", ""},
    {Problem::kNoMxListener, "no_mx_listener", ProblemTraits::kNodes, admin::TROUBLE,
     ProblemTarget::CLUSTER, "cluster",
     "There are hosted domains, but no node has an MX listener that other machines can reach",
     "Add a listener with the role MX on port 25 to the cluster file, and apply that file."},
    {Problem::kDnsFails, "dns_fails", ProblemTraits::kMail, admin::TROUBLE, ProblemTarget::CLUSTER,
     "cluster", "Mail waits because DNS lookups fail for many domains, or for their smarthost",
     "Check the nodes' name servers: `resolver` in the node file, or else /etc/resolv.conf. Mail "
     "is "
     "retried automatically."},
    {Problem::kMxHostsUnreachable, "mx_hosts_unreachable", ProblemTraits::kMail, admin::TROUBLE,
     ProblemTarget::CLUSTER, "cluster", "No connection to the MX hosts of any domain succeeds",
     "Check the nodes' routing and firewalls, and whether their provider blocks outbound port 25. "
     "Mail is retried automatically."},
    {Problem::kDestinationDelays, "destination_delays", ProblemTraits::kMail, admin::ATTENTION,
     ProblemTarget::DESTINATION, "", "Mail for a destination is stuck or slow", ""},
    {Problem::kDestinationRefuses, "destination_refuses", ProblemTraits::kMail, admin::ATTENTION,
     ProblemTarget::DESTINATION, "", "A destination bounces much mail; critical if it accepts none",
     ""},
    {Problem::kNextHopFails, "next_hop_fails", ProblemTraits::kMail, admin::ATTENTION,
     ProblemTarget::NEXT_HOP, "",
     "A next hop of several domains fails; critical if it is unreachable or refuses the relay, and "
     "ten recipients wait",
     ""},
    {Problem::kMoreDestinations, "more_destinations", ProblemTraits::kMail, admin::ATTENTION,
     ProblemTarget::QUEUE, "queue", "Further destinations have problems", ""},
    {Problem::kMailRefused, "mail_refused", ProblemTraits::kMail, admin::ATTENTION,
     ProblemTarget::QUEUE, "refused mail",
     "Mail waits after a 5xx reply that no other problem quotes; one problem for each cause", ""},
    {Problem::kPrimaryDown, "primary_down", ProblemTraits::kMail, admin::ATTENTION,
     ProblemTarget::PRIMARY, "primaries",
     "The primary of hosted domains accepts no mail; critical if it is paused, or its mail is over "
     "quota or expires within two days",
     ""},
    {Problem::kOperatorPause, "operator_pause", ProblemTraits::kMail, admin::ATTENTION,
     ProblemTarget::PAUSE, "all mail", "An operator has paused delivery", ""},
    {Problem::kAutomaticPause, "automatic_pause", ProblemTraits::kMail, admin::ATTENTION,
     ProblemTarget::AUTOMATIC_ACTION, "all mail", "The cluster has paused delivery after refusals",
     ""},
    {Problem::kDeliveriesStall, "deliveries_stall", ProblemTraits::kMail, admin::ATTENTION,
     ProblemTarget::AUTOMATIC_ACTION, "", "Deliveries from one node stall or break", ""},
    {Problem::kHeldMail, "held_mail", ProblemTraits::kMail, admin::ATTENTION,
     ProblemTarget::HELD_MAIL, "queue", "Messages are held",
     "Release, bounce or remove held messages."},
    {Problem::kMailInDoubt, "mail_in_doubt", ProblemTraits::kMail, admin::ATTENTION,
     ProblemTarget::IN_DOUBT_MAIL, "queue", "The outcome of attempts is not known", ""},
    {Problem::kDoctorFinding, "doctor_finding", ProblemTraits::kMail, admin::ATTENTION,
     ProblemTarget::CLUSTER, "cluster", "A periodic check of `holdfast doctor` has failed or warns",
     ""},
    {Problem::kRouteFault, "route_fault", ProblemTraits::kRecords, admin::ATTENTION,
     ProblemTarget::AUTOMATIC_ACTION, "routes",
     "A next hop refuses the relay or one of its settings", ""},
    {Problem::kAddressPaused, "address_paused", ProblemTraits::kRecords, admin::ATTENTION,
     ProblemTarget::AUTOMATIC_ACTION, "pauses", "A receiver refuses one source address", ""},
    {Problem::kHostAvoided, "host_avoided", ProblemTraits::kRecords, admin::ATTENTION,
     ProblemTarget::AUTOMATIC_ACTION, "pauses", "One host of several refuses every recipient", ""},
    {Problem::kFallbackInUse, "fallback_in_use", ProblemTraits::kRecords, admin::ATTENTION,
     ProblemTarget::AUTOMATIC_ACTION, "pauses", "Mail takes the fallback of its route", ""},
    {Problem::kPausesFull, "pauses_full", ProblemTraits::kRecords, admin::ATTENTION,
     ProblemTarget::AUTOMATIC_ACTION, "pauses",
     "So many automatic pauses are in force that no further one can begin", ""},
    {Problem::kLoginRefused, "login_refused", ProblemTraits::kRecords, admin::TROUBLE,
     ProblemTarget::SECRET, "login", "A provider refuses SMTP AUTH, and no fallback takes its mail",
     ""},
    {Problem::kAddressLoginRefused, "address_login_refused", ProblemTraits::kRecords,
     admin::ATTENTION, ProblemTarget::NEXT_HOP, "",
     "A provider refuses SMTP AUTH from one address of an IP pool",
     "Allow that address at the provider, or remove it from the pool."},
    {Problem::kSecretExpires, "secret_expires", ProblemTraits::kRecords, admin::ATTENTION,
     ProblemTarget::SECRET, "secret", "A secret has expired, or expires within 30 days", ""},
    {Problem::kUserSuspended, "user_suspended", ProblemTraits::kRecords, admin::ATTENTION,
     ProblemTarget::USER, "user", "The cluster has paused a user", ""},
    {Problem::kUserAtLimit, "user_at_limit", ProblemTraits::kRecords, admin::ATTENTION,
     ProblemTarget::USER, "", "A user's rate limit refuses its mail",
     "If the mail is expected, raise the limit. Otherwise pause the user and change its password."},
    {Problem::kClientAtLimit, "client_at_limit", ProblemTraits::kRecords, admin::ATTENTION,
     ProblemTarget::CLUSTER, "", "The rate limit of one of the policy's `clients` refuses its mail",
     "If the mail is expected, raise the limit. Otherwise check that client."},
    {Problem::kDkimRecord, "dkim_record", ProblemTraits::kRecords, admin::ATTENTION,
     ProblemTarget::SENDING_DOMAIN, "DKIM", "The DNS record of a signing key is missing", ""},
    {Problem::kDomainCheck, "domain_check", ProblemTraits::kRecords, admin::ATTENTION,
     ProblemTarget::SENDING_DOMAIN, "domains", "A sending domain has failed its last check", ""},
    {Problem::kDomainNotReady, "domain_not_ready", ProblemTraits::kRecords, admin::ATTENTION,
     ProblemTarget::HOSTED_DOMAIN, "hosted domains",
     "Hosted domains have failed their last readiness check; one problem for each cause", ""},
    {Problem::kDirectoryStale, "directory_stale", ProblemTraits::kRecords, admin::ATTENTION,
     ProblemTarget::CLUSTER, "directory", "The copy of an LDAP directory is stale", ""},
    {Problem::kCertificateExpires, "certificate_expires", ProblemTraits::kRecords, admin::ATTENTION,
     ProblemTarget::CERTIFICATE, "certificates",
     "A stored certificate, or the client certificate of a route, expires soon", ""},
    {Problem::kAcmeFails, "acme_fails", ProblemTraits::kRecords, admin::ATTENTION,
     ProblemTarget::CERTIFICATE, "ACME", "An ACME order has failed", ""},
    {Problem::kEventsSetAside, "events_set_aside", ProblemTraits::kRecords, admin::ATTENTION,
     ProblemTarget::CLUSTER, "webhooks", "The receiver of a webhook refuses some events", ""},
    {Problem::kDomainRefusesAll, "domain_refuses_all", ProblemTraits::kRecords, admin::ATTENTION,
     ProblemTarget::DEAD_LETTERS, "undelivered mail",
     "The primary of a hosted domain bounces every message", ""},
    {Problem::kDeadLetters, "dead_letters", ProblemTraits::kRecords, admin::ATTENTION,
     ProblemTarget::DEAD_LETTERS, "undelivered mail",
     "Mail has failed, and its sender was not told", ""},
    {Problem::kCopiesEvicted, "copies_evicted", ProblemTraits::kRecords, admin::ATTENTION,
     ProblemTarget::DEAD_LETTERS, "undelivered mail",
     "Dead letters were erased for lack of disk space", ""},
    {Problem::kQuarantine, "quarantine", ProblemTraits::kRecords, admin::ATTENTION,
     ProblemTarget::HELD_MAIL, "undelivered mail", "Mail is quarantined", ""},
    {Problem::kProviderMailHeld, "provider_mail_held", ProblemTraits::kRecords, admin::ATTENTION,
     ProblemTarget::HELD_MAIL, "undelivered mail",
     "Mail with a provider's control fields is held, because its route does not lead to that "
     "provider",
     "Restore the route and release the messages, or bounce them."},
    {Problem::kMailExpires, "mail_expires", ProblemTraits::kRecords, admin::ATTENTION,
     ProblemTarget::DESTINATION, "undelivered mail", "Mail for hosted domains expires soon", ""},
    {Problem::kMailboxFull, "mailbox_full", ProblemTraits::kRecords, admin::ATTENTION,
     ProblemTarget::DESTINATION, "undelivered mail", "Mail waits for a full hosted mailbox", ""},
};
static_assert(std::size(kProblemKinds) == Problem::kKindCount &&
              std::is_sorted(std::begin(kProblemKinds), std::end(kProblemKinds),
                             [](const auto& a, const auto& b) { return a.kind < b.kind; }));

}  // namespace

std::span<const ProblemTraits> AllProblemKinds() { return kProblemKinds; }

const ProblemTraits& TraitsOf(Problem::Kind kind) { return AllProblemKinds()[kind]; }

admin::NodeProblem ProblemMessage(const Problem& problem) {
  admin::NodeProblem message;
  message.set_kind(std::string(TraitsOf(problem.kind).name));
  message.set_text(problem.text);
  message.set_defers_mail(problem.defers_mail);
  if (!problem.remedy.verb.empty()) *message.mutable_remedy() = RemedyMessage(problem.remedy);
  return message;
}

Problem ProblemOfNode(uint64_t node_id, const admin::NodeProblem& message) {
  const auto* const known = std::ranges::find(kProblemKinds, message.kind(), &ProblemTraits::name);
  Remedy remedy{message.remedy().verb()};
  for (const std::string& operand : message.remedy().operands()) remedy.operands.push_back(operand);
  for (const auto& option : message.remedy().options())
    remedy.options.push_back({option.name(), option.value()});
  return {.kind = known == std::end(kProblemKinds) ? Problem::kOther : known->kind,
          .target = std::to_string(node_id),
          .text = message.text(),
          .remedy = remedy,
          .defers_mail = message.defers_mail()};
}

admin::Concern& AddConcern(const Problem& problem, admin::OverviewResponse* response) {
  const ProblemTraits& traits = TraitsOf(problem.kind);
  admin::Concern& concern = *response->add_concerns();
  concern.set_kind(std::string(traits.name));
  concern.set_mood(traits.mood);
  concern.set_subject(problem.target.empty() ? std::string(traits.subject) : problem.target);
  if (traits.target == ProblemTarget::NODE) concern.set_subject("node " + problem.target);
  concern.set_text(problem.text);
  concern.set_advice(std::string(traits.advice));
  concern.set_command(problem.remedy.Command());
  if (!problem.remedy.verb.empty()) *concern.mutable_remedy() = RemedyMessage(problem.remedy);
  concern.mutable_target()->set_kind(traits.target);
  if (traits.target != ProblemTarget::CLUSTER) concern.mutable_target()->set_name(problem.target);
  return concern;
}

}  // namespace holdfast::node
