// node/outbound/paths/connect_fault_check.h
// ConnectFaultCheck decides whether a next hop that this node cannot use is at fault, or this node:
// its firewall, route, resolver or trusted certificates. To *reach* it is to get past that failure.
//
// After a failure the other nodes probe the next hop. If none reaches it, it is down, and nothing
// follows. If one does, this node probes it too, because it may just have come back. Only if that
// fails again is the fault local. Such a next hop is probed with backoff until it is reached.
// A survey of next hops that used to answer then shows whether the whole outbound path is lost.
//
//   check.OnFailed(target, group, why, now);   // or OnReached(), after each attempt
//   for (const ProbeOrder& order : check.Next(peers, now)) ... check.OnProbe(order, result, now);
//
// Threads: thread-compatible. Pure; all times are Clock::SinceBoot().
// Limits:  see the options.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <memory>
#include "base/strong_id.h"

namespace holdfast::node {

struct ConnectFaultCheckOptions {
  // Next hops that are examined at the same time. Known local faults take at most `rounds_reserved`
  // of these, and as many are kept for next hops that used to answer.
  size_t rounds_max = 8;
  size_t rounds_reserved = 2;
  // Next hops that are remembered, and that a survey probes.
  size_t targets_max = 10'000;
  size_t survey_targets = 3;
  // The fault is local when so many of this node's own probes have failed, a second apart, or when
  // they have taken `own_probe_timeout` longer than the other node's.
  uint32_t own_probes = 3;
  absl::Duration own_probe_timeout = absl::Seconds(10);
  // Between two examinations of one next hop. It doubles while the result stays the same.
  absl::Duration backoff_min = absl::Seconds(5);
  absl::Duration backoff_known_max = absl::Seconds(20);  // For a next hop that used to answer.
  absl::Duration backoff_local_max = absl::Minutes(1);
  absl::Duration backoff_max = absl::Minutes(30);
  // Between surveys while all local faults have ConnectTarget::deferred_by.
  absl::Duration survey_deferred_interval = absl::Hours(1);
  // Mail may expire on a result that is no older than this.
  absl::Duration result_lifetime = absl::Minutes(10);
};

struct PathResult;  // node/outbound/delivery/connect_probe.h

// A next hop, and mail that is routed to it.
struct ConnectTarget {
  std::string name;  // "smtp.example:587"
  std::string destination;
  std::string sender;
  std::shared_ptr<const PathResult> failure = nullptr;  // Null: no host has answered.
  // Its first examination waits for so long, unless mail is about to expire.
  absl::Duration delay = {};
  // The MX host that has deferred the mail, if any. Each probe is a further refusal there, so one
  // examination serves all its targets, and the backoff grows fourfold.
  std::string deferred_by = {};
};

struct ProbeOrder {
  NodeId node;  // May be this node.
  ConnectTarget target;
  uint64_t round = 0;
};

enum class ProbeResult : uint8_t {
  kReached,
  kNotReached,
  kNoAnswer,
};

struct ConnectFaultState {
  // Not empty: local faults affect most of the next hops in use, so this node should lead no group.
  // Says which next hop, and who reaches it.
  std::string lost_path;
  // The nodes that reach what this one does not.
  std::set<NodeId> better;
  // The same by group, for groups with mail that has failed there since OnHandedOver().
  std::map<GroupId, std::set<NodeId>> better_for;
  // Like `lost_path`, for a fault that leaves most next hops working.
  std::string isolated_fault = {};
};

class ConnectFaultCheck {
 public:
  explicit ConnectFaultCheck(NodeId self, const ConnectFaultCheckOptions& options = {})
      : self_(self), options_(options) {}

  void OnReached(const ConnectTarget& target, absl::Duration now);
  void OnFailed(const ConnectTarget& target, GroupId group, std::string why, absl::Duration now);
  // Its mail leaves through another node, so a delayed examination is not needed.
  void OnBypassed(const std::string& name);
  void OnHandedOver(GroupId group);

  // For how long mail that has just failed there must be kept beyond its expiry, so that it does
  // not expire on this node's failures alone. Zero: it may expire. Otherwise the next hop is
  // examined before all others.
  absl::Duration ExpiryDelay(const std::string& name, absl::Duration now);

  // The probes to start. `peers`: the other nodes. Each order must be followed by one OnProbe().
  std::vector<ProbeOrder> Next(const std::vector<NodeId>& peers, absl::Duration now);
  void OnProbe(const ProbeOrder& order, ProbeResult result, absl::Duration now);

  ConnectFaultState State() const;
  // Whether only this node fails to reach that next hop, while it reaches most others.
  bool IsIsolatedFault(const std::string& name) const;

 private:
  enum class Finding : uint8_t {
    kNone,
    kNotLocal,  // No other node reaches it either, or this node's probe does.
    kLocal,
  };
  struct Round {
    absl::Duration started;
    size_t answers_missing = 0;
    bool peer_failed = false;
    bool peer_silent = false;
    // Timing of this node's own probes, which begin when a peer has reached the next hop.
    std::optional<absl::Duration> own_deadline;
    absl::Duration own_next;
    uint32_t own_failures = 0;
  };
  struct Entry {
    ConnectTarget target;
    std::string why;
    std::set<GroupId> groups;
    std::set<NodeId> reached_by;
    absl::Duration first_failed;
    absl::Duration last_failed;
    Finding finding = Finding::kNone;
    absl::Duration found_at;
    absl::Duration backoff;
    absl::Duration due;
    bool failed_since = true;                    // Since the finding.
    std::optional<absl::Duration> urgent_since;  // Mail is kept beyond its expiry.
    uint64_t round_number = 0;
    std::optional<Round> round;

    void AdoptFinding(const Entry& other);
  };

  struct Reached {
    ConnectTarget target;
    absl::Duration at;
  };
  struct Survey {
    uint64_t number = 0;
    absl::Duration deadline;
    size_t targets = 0;
    size_t answers = 0;
    size_t reached = 0;
  };

  void Forget(absl::Duration now);
  void MakeRoom();
  // The entry to examine next; nullptr: none.
  Entry* Choose(bool known_only, bool may_be_local, absl::Duration now);
  void OnPeerProbe(Entry& entry, NodeId peer, ProbeResult result, absl::Duration now);
  void Conclude(Entry& entry, Finding finding, absl::Duration now);
  void RunSurvey(absl::Duration now, std::vector<ProbeOrder>* orders);

  const NodeId self_;
  const ConnectFaultCheckOptions options_;
  std::map<std::string, Entry> failing_;
  std::map<std::string, Reached> reached_;
  std::optional<Survey> survey_;
  absl::Duration survey_due_;
  uint64_t rounds_ = 0;
  bool lost_path_ = false;
};

}  // namespace holdfast::node
