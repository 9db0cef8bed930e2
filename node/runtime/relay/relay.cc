#include "node/runtime/relay/relay.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "base/text.h"
#include "node/backup_mx/hosted/hosted_tables.h"
#include "node/backup_mx/kept/dead_letter_duties.h"
#include "node/bulk/expansion/mailing_duties.h"
#include "node/inbound/replay/find_replay.h"
#include "node/outbound/feedback/mass_failure_watch.h"
#include "node/outbound/suppression/send_check.h"
#include "node/replication/groups/group_service.h"
#include "node/runtime/actions/action_announcer.h"
#include "node/runtime/cluster/full_disks.h"
#include "node/runtime/cluster/rebuild_duties.h"
#include "node/runtime/relay/node_options.h"
#include "node/runtime/relay/postdated_retries.h"

namespace holdfast::node {
namespace {

RoutedGroups::Parts GroupParts(const NodeSettings& settings, const RelayEdges& edges,
                               const ProposalGuard& guard, const FeatureLevel& level) {
  return {edges.host, edges.store, edges.peers, edges.clock, settings.node_id, guard, level};
}

TableStore::Parts TableParts(const NodeSettings& settings, const RelayState& state,
                             const RelayEdges& edges, Groups& groups, Context* reads) {
  const auto may_grow = [&state] {
    if (state.health.disk().Room() >= kUndeclaredBytes) return absl::OkStatus();
    return absl::ResourceExhaustedError(
        "this node's disk is almost full; free some space and repeat the load");
  };
  return {.groups = groups,
          .peers = edges.peers,
          .clock = edges.clock,
          .self = settings.node_id,
          .seed = edges.boot_id,
          .may_stamp = [&state] { return state.health.MayStamp(); },
          .may_grow = may_grow,
          .reads = reads};
}

ProposeRouterOptions RoutingOf(const NodeSettings& settings) {
  ProposeRouterOptions options;
  options.timeout = settings.timing.commit_timeout;
  return options;
}

std::unique_ptr<ReplayGuard> MakeReplays(const NodeSettings& settings, const NodeEnv& env,
                                         const RelayOptions& relay) {
  // Index i belongs to queue group i + 1.
  auto rows = std::make_shared<std::vector<std::unique_ptr<raft::StateReader>>>();
  for (uint32_t group = 1; group <= relay.queue_groups; ++group) {
    rows->push_back(env.groups.Rows(GroupId{group}));
  }
  auto find = [rows, &clock = env.clock](GroupId group, std::string_view sha256) {
    return FindReplay(*rows, group, sha256, clock.Now());
  };
  ReplayGuardOptions options;
  options.questions.self = settings.node_id;
  options.questions.queue_groups = relay.queue_groups;
  options.questions.timeout = settings.timing.commit_timeout / 2;
  options.forwards = relay.mutation != NodeMutation::kNoForwarding;
  auto guard = std::make_unique<ReplayGuard>(ReplayGuard::Parts{env, std::move(find)}, options);
  if (relay.restarted) guard->SetRestarted();
  return guard;
}

QueueGroups::Options QueueOptionsOf(const NodeSettings& settings, const RelayEdges& edges,
                                    const RelayOptions& relay) {
  QueueGroups::Options options;
  options.self = settings.node_id;
  options.hostname = settings.hostname;
  options.queue_groups = relay.queue_groups;
  options.boot_id = edges.boot_id;
  options.attempts = settings.attempts;
  // Receiving content may take up to message_timeout, and clocks may differ.
  options.submission_max =
      std::max(settings.sessions.session_timeout, settings.sessions.message_timeout) +
      kClockDifferenceMax;
  options.lease = edges.peers.alone() ? absl::InfiniteDuration()
                                      : settings.timing.election_min * 0.8 - settings.timing.tick;
  options.mutation = relay.mutation;
  options.election_min = settings.timing.election_min;
  options.dot_notes = relay.dot_notes;
  options.watch_intents = relay.watch_intents;
  return options;
}

}  // namespace

Relay::Relay(const NodeSettings& settings, RelayState& state, RelayEdges edges,
             const RelayOptions& options)
    : proposals_(state.records),
      groups_(GroupParts(settings, edges, proposals_, state.level), RoutingOf(settings)),
      duties_(edges.clock, state.level, groups_, state.registry),
      env_{edges.clock, settings.node_id, settings.hostname, options.queue_groups,
           groups_,     edges.peers,      state.policy,      state.records,
           state.level, state.health,     state.registry,    duties_,
           edges.apply, edges.timers,     edges.background},
      tables_(TableParts(settings, state, edges, groups_, options.table_reads), options.tables),
      recipients_({tables_, state.policy, state.hosted_hooks, edges.clock}),
      hosted_watch_(CacheHostedDomains(tables_, state.policy)),
      replays_(MakeReplays(settings, env_, options)),
      submit_({env_, state.leaders, state.metrics, replays_.get(), settings.timing.commit_timeout,
               options.mutation, settings.storage.compress_bodies},
              settings.node_id, settings.sessions.memory_bytes_max, edges.rng.Next()),
      control_(std::make_unique<ControlMachine>(
          edges.store.Reader(kControlGroup), state.policy, state.records, state.destinations,
          state.admission, state.level, tables_,
          [this](std::vector<NodeRow> nodes, uint64_t version) {
            proposals_.SetRemoved(RemovedNodes(nodes));
            env_.peers.SetRebuildCounts(RebuildCounts(nodes));
            cluster_->SetNodes(std::move(nodes), version);
          })),
      queues_({env_, edges.host, edges.store, state.leaders, state.metrics, edges.notes,
               edges.own_hosts, [this] { return submit_.NextQueueId(); }, edges.applied, &tables_,
               &state.outages},
              QueueOptionsOf(settings, edges, options), std::move(edges.attempts), edges.rng),
      copies_(std::make_unique<CopySweeper>(env_)),
      dead_letters_(std::make_unique<DeadLetterDuties>(DeadLetterDuties::Parts{
          env_, state.outages, state.dead_letters, [this] { return submit_.NextQueueId(); }})),
      mailings_(std::make_unique<MailingDuties>(MailingDuties::Parts{
          env_, edges.host, edges.store, [this] { return submit_.NextQueueId(); }})),
      announcer_(std::make_unique<ActionAnnouncer>(ActionAnnouncer::Parts{
          {env_, state.outages, [this] { return cluster_->nodes(); }}, tables_})),
      cluster_(std::make_unique<ClusterDuties>(
          ClusterDuties::Parts{env_, edges.host, state.leaders, edges.load, state.metrics,
                               state.policy, queues_, groups_, edges.guard},
          ClusterDuties::Options{settings.node_id, settings.hostname, options.seed_policy_text,
                                 settings.policy_file, SheddingOptionsOf(settings),
                                 options.first_level, options.on_begun, options.mutation})),
      rebuilds_(std::make_unique<RebuildDuties>(
          RebuildDuties::Parts{env_, edges.host, *cluster_, options.mutation})),
      membership_(std::make_unique<MembershipWatch>(
          MembershipWatch::Parts{env_, tables_.freshness(),
                                 edges.guard != nullptr ? edges.guard->system() : edges.clock,
                                 [this] { return cluster_->nodes(); },
                                 [this] { return gate_->Evidence(); }},
          MembershipWatch::Options{settings.timing.election_min, options.recovered_members,
                                   options.store_exclusion})) {
  duties_.AddTicked("proposals", edges.timers, groups_);
  duties_.AddTicked("tables", edges.timers, tables_);
  duties_.AddTicked("duplicate_checks", edges.timers, *replays_);
  duties_.AddTicked("membership", edges.timers, *membership_);
  duties_.AddTicked("cluster", edges.timers, *cluster_);
  AddPostdatedRetries(env_);
  AddFullDiskDuty(env_, edges.host);
  if (options.mutation != NodeMutation::kNoMassFailureWatch)
    AddMassFailureWatch(env_, tables_, queues_.send_check()->outcomes());
}

Relay::~Relay() = default;

AutomaticActions& Relay::actions() { return announcer_->actions(); }

raft::StateMachine& Relay::Machine(GroupId group) {
  if (group == kControlGroup) return *control_;
  return queues_.Machine(group);
}

absl::Status Relay::Load() {
  HOLDFAST_RETURN_IF_ERROR(control_->Load());
  return queues_.Load();
}

void Relay::Serve(PeerGate& gate) {
  gate_ = &gate;
  ServeGroups(groups_, proposals_, env_.peers.beats(), gate);
  queues_.Serve(gate);
  gate.Serve(peer_call::Request::kDidYouSee,
             [this](NodeId, peer_call::Request request, auto reply) {
               replays_->Answer(std::move(*request.mutable_did_you_see()),
                                [reply = std::move(reply)](peer_call::DidYouSee said) {
                                  peer_call::Answer answer;
                                  *answer.mutable_did_you_see() = std::move(said);
                                  reply(std::move(answer));
                                });
             });
  gate.Serve(peer_call::Request::kForward, [this](NodeId, peer_call::Request request, auto reply) {
    replays_->Forward(std::move(*request.mutable_forward()), std::move(reply));
  });
  gate.Serve(peer_call::Request::kHandOver,
             [this](NodeId peer, peer_call::Request request, auto reply) {
               const peer_call::HandOver& asked = request.hand_over();
               const absl::Status begun =
                   cluster_->HandOverOnRequest(GroupId{asked.group()}, NodeId{asked.to_node_id()},
                                               format("node {} asked for it", peer.value()));
               if (!begun.ok()) return reply(begun);
               peer_call::Answer answer;
               answer.mutable_hand_over();
               reply(std::move(answer));
             });
  gate.Serve(peer_call::Request::kRebuild,
             [this](NodeId peer, const peer_call::Request& request, const PeerAnswer& reply) {
               rebuilds_->Answer(peer, request.rebuild(), reply);
             });
  gate.Listen(*replays_);
}

peer_call::Beat Relay::MakeBeat() const {
  peer_call::Beat beat = cluster_->MakeBeat();
  membership_->AddToBeat(&beat);
  replays_->AddToBeat(beat);
  queues_.AddToBeat(&beat);
  return beat;
}

void Relay::Stop() {
  replays_->Stop();
  tables_.Stop();
  groups_.Stop();
}

void Relay::End() { groups_.End(); }

void Relay::Close() {
  groups_.End();
  submit_.Close();
  membership_.reset();
  rebuilds_.reset();
  cluster_.reset();
  announcer_.reset();
  mailings_.reset();
  dead_letters_.reset();
  copies_.reset();
  queues_.Close();
  groups_.Forget();
  replays_.reset();
  control_.reset();
}

}  // namespace holdfast::node
