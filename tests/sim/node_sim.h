// tests/sim/node_sim.h
// NodeSim runs a cluster of whole relay nodes in one thread, from a seed: HostNodes with a MailNode
// inside, clients that send mail, remotes that take it or not. Faults for a while; then everything
// heals, and within bounded time each message must have come to its end, and all nodes agree.
// HostChecker and MailChecker watch all along. Some seeds have one PartialFailure instead of the
// random faults.
// Threads: thread-compatible; one simulation at a time (the timers' clock is the process's).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/host_network.h"
#include "tests/sim/host_resets.h"
#include "tests/sim/mail_clients.h"
#include "tests/sim/mail_faults.h"
#include "tests/sim/mail_hosted.h"
#include "tests/sim/mail_levels.h"
#include "tests/sim/mail_members.h"
#include "tests/sim/mail_rebuilds.h"
#include "tests/sim/mail_suppression.h"
#include "tests/sim/mail_tables.h"
#include "tests/sim/partial_failure.h"

namespace holdfast::raft_test {

struct NodeSimOptions {
  uint64_t seed = 1;
  int seconds = 30;  // Of simulated time, with faults.
  int nodes = 0;     // 0: the seed decides: 3 to 5; seldom 7 where members change.
  // Whether members change; kBySeed: in half of the seeds from kMembersFromSeed on.
  enum class Members { kBySeed, kStay, kChange };
  Members members = Members::kBySeed;
  static constexpr uint64_t kMembersFromSeed = 11;
  // Disks are bad in half of the seeds from this one on.
  static constexpr uint64_t kBadDisksFromSeed = 11;
  // Disks are emptied in three quarters of the seeds from this one on in which members change, and
  // in half of the others.
  static constexpr uint64_t kWipesFromSeed = 11;
  // One seed in ten from this one on has large mail.
  static constexpr uint64_t kLargeMailFromSeed = 11;
  // Nodes are upgraded, and the feature level raised, in half of the seeds from this one on.
  static constexpr uint64_t kLevelsFromSeed = 11;
  // Clocks drift in a third of the seeds from this one on.
  static constexpr uint64_t kDriftFromSeed = 11;
  // One partial failure instead of the random faults. nullopt: in one seed in ten from
  // kPartialFromSeed on.
  std::optional<PartialKind> partial;
  static constexpr uint64_t kPartialFromSeed = 1000;
  // Whether the replicated tables are used (MailTables), instead of upgrades. kBySeed: in one seed
  // in twenty from kTablesFromSeed on. kLoseRows: with a bug that the checks must find.
  // kHost: also with a hosted domain (MailHosted), as in every other such seed. kHostWithoutOutage:
  // with a loss of mailboxes that the checks must find.
  enum class Tables { kBySeed, kUse, kLoseRows, kHost, kHostWithoutOutage };
  Tables tables = Tables::kBySeed;
  static constexpr uint64_t kTablesFromSeed = 1000;
  // Mail is sent from an IP pool with an address on each node, instead of upgrades.
  bool pools = false;
  // Mail is sent in a bulk stream (MailSuppression), instead of upgrades. kWrongStream: with a bug
  // that the checks must find.
  enum class Suppression { kNone, kUse, kWrongStream };
  Suppression suppression = Suppression::kNone;
  // Whether live leaders' connections are reset, at the newest feature level unless the seed
  // upgrades. nullopt: HasResetsBySeed().
  std::optional<bool> resets;
  // Stores are lost and rebuilt (MailRebuilds), instead of other disk faults, upgrades and changes
  // of members. Also in one seed in five from kRebuildsFromSeed on.
  bool rebuilds = false;
  static constexpr uint64_t kRebuildsFromSeed = 20'000'000;
  // No other faults, long leases, and an `in_doubt.wait` of zero.
  bool only_resets = false;
  // False ends the run with the faults, for a bug that shows at once.
  bool heals = true;
  // At most four messages a second, all small. A backlog makes a run several times as expensive.
  bool light_load = false;
  bool trace = false;
  node::NodeMutation mutation = node::NodeMutation::kNone;
};

struct NodeSimResult {
  std::string error;  // Empty: all checks held.
  uint64_t hash = 0;  // Of all that happened: equal for equal options.
  uint64_t events = 0;
  uint64_t elected = 0;
  uint64_t crashes = 0;
  uint64_t sent = 0;
  uint64_t acknowledged = 0;
  uint64_t delivered = 0;  // Recipients.
  uint64_t failed = 0;
  uint64_t taken = 0;    // By remotes, messages and notices.
  uint64_t repeats = 0;  // Recipients whose message a remote took again.
  uint64_t doubts = 0;
  uint64_t offered_again = 0;  // Messages, by clients that did not know.
  uint64_t empty = 0;          // Messages acknowledged.
  uint64_t largest = 0;        // Acknowledged, of 25 MB.
  uint64_t changes = 0;        // Of members, in all groups.
  uint64_t lost_disks = 0;
  uint64_t wiped = 0;           // Of them.
  uint64_t flipped_bodies = 0;  // Bits of bodies.
  uint64_t failed_syncs = 0;    // Of disks that were to fail one.
  uint64_t damaged_stores = 0;
  uint64_t dead_disks = 0;
  uint64_t drifting = 0;  // Clocks.
  uint64_t put_back = 0;  // Machines that began again as another node.
  uint64_t installs = 0;  // Of other builds.
  uint64_t raises = 0;    // Of the feature level.
  uint64_t raises_refused = 0;
  uint64_t tunnels = 0;
  uint64_t rebuilds = 0;
  uint64_t overlaps = 0;  // MailChecker::overlaps().
  MailTables::Counts tables;
  MailHosted::Counts hosted;
  MailSuppression::Counts suppression;
  double simulated_seconds = 0;
};

class NodeSim {
 public:
  explicit NodeSim(const NodeSimOptions& options);
  ~NodeSim();
  NodeSimResult Run();

 private:
  // Mean time between two faults of a kind.
  struct Weather {
    absl::Duration crash;
    absl::Duration pause;
    absl::Duration cut;
    absl::Duration transfer;
    absl::Duration stall;
    absl::Duration outage;
    absl::Duration policy;
    absl::Duration drain;
    absl::Duration jump;
    absl::Duration full;  // A disk.
    absl::Duration bad;   // A disk fails again and again.
    // Where members change: a wish for other members.
    absl::Duration wish = absl::InfiniteDuration();
    absl::Duration level = absl::InfiniteDuration();  // An operator's step of an upgrade.
    absl::Duration wipe = absl::InfiniteDuration();   // A disk is emptied.
    // Where disks are bad: a bit of a body flips, one of log or hard state; a sync fails, or all.
    absl::Duration flip = absl::InfiniteDuration();
    absl::Duration decay = absl::InfiniteDuration();
    absl::Duration sync = absl::InfiniteDuration();
    absl::Duration die = absl::InfiniteDuration();
  };

  void DrawHostOptions();
  void DrawAttempts();
  bool Apart(NodeId from, NodeId to);
  void UsePartialSettings(uint64_t nodes);
  void DrawWeather();
  void DrawRemotes();
  void BeginSuppression();
  std::string DrawPolicy();
  void ChangePolicy();
  void DrainOne();
  void JumpClock();
  void FillDisk();
  void SpoilDisk();
  void CheckConnections(uint64_t open);
  SimShared Shared() { return SimShared{loop_, trace_, luck_, *checker_}; }
  uint64_t DrawNodes();
  // With luck of its own: a seed without changes tells the same story as before there were any.
  void DrawMembers();
  void MakeNodes(uint64_t count);
  HostNode& AddNode(const std::vector<NodeId>& voters, const std::vector<NodeId>& peers);
  void BeginMembers();
  void BeginLevels();
  void DrawTables();
  void BeginPools();
  void DrawResets();
  void DrawWipes();
  void BeginRebuilds();
  void SettleRebuilds();
  void WipeOne();
  void DriftClocks();
  void DrawBadDisks();
  void BeginBadDisks();
  // Whether the others can spare the node's disk for ever.
  bool MayLose(const HostNode& node) const;
  // A node whose disk may be lost; null: there is none.
  HostNode* ToLose(Random& luck);
  HostNode& AnyNode() { return *nodes_[luck_.Below(nodes_.size())]; }
  absl::Duration UpTo(absl::Duration most);
  void Repeat(absl::Duration mean, std::function<void()> fault);
  void RepeatBy(Random& luck, absl::Duration mean, std::function<void()> fault);
  void BeginFaults();
  void CrashOne();
  void StartLater(HostNode& node);
  void Stall();
  bool MayLead(HostNode& leader, GroupId group, NodeId target) const;
  void Transfer();
  void RunUntil(absl::Duration end);
  void Heal();
  void SettleMembers();
  void HandOverInOrder();
  void HandOverBeyondDots();
  std::string Unsettled();
  void Settle();

  const NodeSimOptions options_;
  const PartialKind partial_kind_;
  Random luck_;
  SimLoop loop_;
  SimTrace trace_;
  SimClock timers_;
  raft::GroupHostOptions host_options_;
  std::vector<NodeId> voters_;
  Weather weather_;
  std::unique_ptr<HostChecker> checker_;
  std::unique_ptr<MailChecker> mail_checker_;
  std::unique_ptr<MailRemotes> remotes_;
  std::unique_ptr<MailCluster> cluster_;
  std::unique_ptr<HostNetwork> network_;
  std::vector<std::unique_ptr<HostNode>> nodes_;
  std::unique_ptr<MailClients> clients_;
  std::unique_ptr<MailFaults> faults_;
  std::unique_ptr<HostResets> resets_;  // Null: no resets.
  Random members_luck_;
  bool members_change_ = false;
  Random levels_luck_;
  Random wipe_luck_;
  Random disk_luck_;
  Random clock_luck_;
  bool clocks_drift_ = false;
  std::unique_ptr<MailMembers> members_;          // Null: they stay.
  std::unique_ptr<MailLevels> levels_;            // Null: one build.
  std::unique_ptr<MailTables> tables_;            // Null: no tables.
  std::unique_ptr<MailHosted> hosted_;            // Null: no hosted domain.
  std::unique_ptr<PartialFailure> partial_;       // Null: random faults.
  std::string pool_policy_;                       // Empty until the cluster has begun.
  std::unique_ptr<MailSuppression> suppression_;  // Null: no bulk stream.
  bool healing_ = false;
  std::unique_ptr<MailRebuilds> rebuilds_;  // Null: none.
  uint64_t limit_max_ = 0;  // Of connections at a destination, in any policy so far.
  NodeSimResult spoiled_;   // Only the counts of lost and bad disks and of clocks.
};

NodeSimResult RunNodeSim(const NodeSimOptions& options);
// The same in a process of its own: a broken invariant ends that one, and is told in `error`.
NodeSimResult RunNodeSimApart(const NodeSimOptions& options);

}  // namespace holdfast::raft_test
