#include "node/admin/core/node_status.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "node/admin/core/admin_views.h"
#include "node/admin/core/peer_findings.h"
#include "node/admin/core/problem_kinds.h"
#include "node/admin/core/record_problems.h"
#include "node/common/version.h"
#include "node/http/webhooks/set_aside_events.h"
#include "node/replication/groups/group_tables.h"
#include "node/security/dkim/dkim_watch.h"
#include "node/security/domains/domain_watch.h"
#include "proto/admin.pb.h"

namespace holdfast::node {
namespace {

std::string_view RaftRoleName(const raft::GroupStatus& status) {
  switch (status.role) {
    case raft::Role::kLeader:
      return "leader";
    case raft::Role::kCandidate:
    case raft::Role::kPreCandidate:
      return "candidate";
    case raft::Role::kFollower:
      break;
  }
  return "follower";
}

}  // namespace

std::vector<Problem> NodeStatus::OwnProblems() const {
  return LocalProblems(
      {parts_.own_hosts, parts_.health, parts_.certificates, parts_.dnssec, parts_.history});
}

absl::Status NodeStatus::GetCluster(admin::ClusterStatusResponse* response) const {
  absl::Status status = parts_.cluster.Status(response);
  for (admin::ClusterNode& node : *response->mutable_nodes()) {
    if (node.node_id() != response->node_id()) continue;
    for (const Problem& one : OwnProblems()) {
      // The cluster's status has that one already.
      if (one.kind != Problem::kReplicationStalled) *node.add_problems() = ProblemMessage(one);
    }
  }
  return status;
}

std::vector<Problem> NodeStatus::SharedProblems() const {
  const std::shared_ptr<const RecordSnapshot> records = parts_.records.Current();
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  const absl::Time now = parts_.clock.Now();
  std::vector<Problem> all;
  const RefusedLoginMap logins = RefusedLogins(parts_.queues.logins(), parts_.health, *policy,
                                               parts_.cluster.beats(), parts_.clock.SinceBoot());
  for (const std::vector<Problem>& some :
       {parts_.dead_letters.Problems(now), SecretProblems(*records, now),
        LoginProblems(logins, *policy), PauseProblems(*policy, now), UserProblems(*records),
        DkimProblems(*records, now), DomainProblems(*records), SetAsideProblems(*records),
        parts_.certificates.ClusterProblems(), parts_.more_problems()}) {
    all.insert(all.end(), some.begin(), some.end());
  }
  for (SenderAtLimit& one : parts_.health.senders_at_limit()) all.push_back(std::move(one.problem));
  return all;
}

absl::Status NodeStatus::Get(admin::StatusResponse* response) const {
  response->set_node_id(parts_.self.value());
  response->set_hostname(parts_.hostname);
  response->set_version(kVersion);
  SetTimestamp(started_, response->mutable_started());
  response->set_store_only(parts_.health.store_only());
  const absl::Status ready = parts_.health.Ready();
  response->set_ready(ready.ok());
  response->set_removed(parts_.health.removed());
  if (!ready.ok()) response->set_not_ready_reason(std::string(Message(ready)));
  response->set_policy_version(parts_.policy.Current()->version());
  admin::ClusterStatusResponse cluster;
  parts_.cluster.Status(&cluster).IgnoreError();  // Only its list of nodes is needed.
  // The members refuse a removed node, which says nothing about their quorum.
  if (parts_.health.removed()) cluster.Clear();
  for (const std::vector<Problem>& some :
       {OwnProblems(), SharedProblems(), MemberProblems(cluster)}) {
    for (const Problem& one : some) response->add_warnings(one.Warning());
  }
  queue::Totals all;
  for (const raft::GroupStatus& status : parts_.groups.Statuses()) {
    admin::GroupStatus& group = *response->add_groups();
    group.set_group(status.group.value());
    group.set_role(std::string(RaftRoleName(status)));
    group.set_leading(status.leading);
    group.set_leader_node_id(status.leader.value());
    group.set_term(status.term);
    group.set_commit_index(status.commit);
    group.set_applied_index(status.applied);
    if (status.group == kControlGroup) continue;
    const std::unique_ptr<raft::StateReader> rows = parts_.groups.Rows(status.group);
    HOLDFAST_ASSIGN_OR_RETURN(const queue::Totals totals, queue::QueueTotals(GroupReader(*rows)));
    group.set_messages(totals.messages);
    all += totals;
  }
  admin::QueueCounts& counts = *response->mutable_queue();
  counts.set_messages(all.messages);
  counts.set_recipients(all.recipients);
  counts.set_held_messages(all.held_messages);
  counts.set_in_doubt_recipients(all.in_doubt_units == 0 ? 0 : InDoubt().recipients);
  counts.set_destinations(all.destinations);
  response->mutable_sessions()->set_inbound(static_cast<uint32_t>(parts_.sessions()));
  response->mutable_sessions()->set_outbound(
      static_cast<uint32_t>(std::max<int64_t>(parts_.metrics.attempts_running.value(), 0)));
  admin::TrafficCounts& traffic = *response->mutable_traffic();
  traffic.set_messages_accepted(parts_.metrics.accepted.value());
  traffic.set_commands_rejected(parts_.metrics.rejected.value());
  traffic.set_recipients_delivered(parts_.metrics.delivered.value());
  traffic.set_recipients_deferred(parts_.metrics.deferred.value());
  traffic.set_recipients_bounced(parts_.metrics.bounced.value());
  traffic.set_recipients_expired(parts_.metrics.expired.value());
  response->mutable_storage()->set_disk_free_bytes(parts_.health.disk().free_bytes());
  response->mutable_storage()->set_disk_reserve_bytes(parts_.health.disk().reserve_bytes());
  return absl::OkStatus();
}

queue::DoubtCounts NodeStatus::InDoubt() const {
  const AttemptMakers makers = parts_.Makers();
  queue::DoubtCounts all;
  for (uint32_t group = 1; group <= parts_.queues.size(); ++group) {
    const std::unique_ptr<raft::StateReader> rows = parts_.groups.Rows(GroupId{group});
    const auto counts = queue::CountInDoubt(GroupReader(*rows), makers.Runs(GroupId{group}));
    if (!counts.ok()) continue;  // Shown by whoever reads the rows for more than a count.
    all.units += counts->units;
    all.recipients += counts->recipients;
  }
  return all;
}

std::vector<MetricSample> NodeStatus::CountOwnProblems() const {
  const std::vector<Problem> problems = OwnProblems();
  std::vector<MetricSample> samples;
  for (const ProblemTraits& one : AllProblemKinds()) {
    if (one.origin != ProblemTraits::kOwnNode || one.kind == Problem::kOther) continue;
    const auto count = std::ranges::count(problems, one.kind, &Problem::kind);
    samples.push_back({{{"kind", std::string(one.name)}}, static_cast<double>(count)});
  }
  return samples;
}

void NodeStatus::AddGauges(MetricRegistry& registry) const {
  const auto add = [&](std::string_view name, std::string_view help,
                       uint64_t queue::Totals::* count) {
    registry.AddGaugeFunction(name, help, [this, count] {
      queue::Totals all;
      for (uint32_t group = 1; group <= parts_.queues.size(); ++group) {
        const std::unique_ptr<raft::StateReader> rows = parts_.groups.Rows(GroupId{group});
        // A group that can't be read now is missing from the sum; the next scrape has it again.
        const auto totals = queue::QueueTotals(GroupReader(*rows));
        if (totals.ok()) all += *totals;
      }
      return static_cast<double>(all.*count);
    });
  };
  add("holdfast_queue_messages",
      "Messages in the queue of the whole cluster. Take the maximum over the nodes, or sum "
      "holdfast_led_messages.",
      &queue::Totals::messages);
  add("holdfast_queue_recipients",
      "Queued recipients in the whole cluster. Take the maximum over the nodes.",
      &queue::Totals::recipients);
  add("holdfast_queue_held_messages",
      "Messages held by an operator or in quarantine, in the whole cluster. Take the maximum over "
      "the nodes.",
      &queue::Totals::held_messages);
  registry.AddGaugeFunction(
      "holdfast_pauses", "Pauses in effect in the whole cluster. Take the maximum over the nodes.",
      [this] {
        const std::shared_ptr<const Pauses> pauses = parts_.policy.Current()->pauses();
        const auto holds = [now = parts_.clock.Now()](const Pause& one) { return one.Holds(now); };
        return pauses ? static_cast<double>(std::ranges::count_if(pauses->records(), holds)) : 0.0;
      });
  registry.AddSeriesFunction("holdfast_node_problems",
                             "Problems that this node has found in itself, by kind.",
                             MetricKind::kGauge, [this] { return CountOwnProblems(); });
  registry.AddGaugeFunction("holdfast_queue_in_doubt",
                            "Units whose last attempt has no known outcome yet, in the whole "
                            "cluster. Take the maximum over the nodes.",
                            [this] { return static_cast<double>(InDoubt().units); });
  registry.AddGaugeFunction("holdfast_bodies_mended",
                            "Damaged bodies fetched from other nodes since the start.",
                            [this] { return static_cast<double>(parts_.host.Mended().mended); });
  registry.AddGaugeFunction("holdfast_bodies_lost",
                            "Damaged bodies of which no node had an intact copy, since the start.",
                            [this] { return static_cast<double>(parts_.host.Mended().lost); });
}

}  // namespace holdfast::node
