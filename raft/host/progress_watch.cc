#include "raft/host/progress_watch.h"

#include <algorithm>
#include <utility>

#include "base/text.h"

namespace holdfast::raft {
namespace {

// Together they exceed a jumbo frame. Each has the largest context that peers accept.
constexpr int kProbeMessages = 4;
constexpr size_t kProbePaddingBytes = 4096;
constexpr int kProbeIntervalElections = 2;
// Enough for several elections among the others.
constexpr int kLeaderlessElectionsMax = 6;
// Apply is the same work on all nodes, so a long step is rarely the leader's fault, unless its own
// log has stalled behind its followers'.
constexpr int kApplyTimeouts = 4;

// For a fault that probes do not reveal.
constexpr absl::Duration kStallBackoffMin = absl::Minutes(1);
constexpr absl::Duration kStallBackoffMax = absl::Minutes(16);
constexpr absl::Duration kStallRemembered = absl::Minutes(30);

bool HoldsForQuorum(const GroupStatus& status, const std::function<bool(NodeId)>& holds) {
  const auto majority = [&holds](const std::vector<NodeId>& voters) {
    return voters.empty() || 2 * std::ranges::count_if(voters, holds) > std::ssize(voters);
  };
  return majority(status.voters) && majority(status.voters_outgoing);
}

bool IsActiveMember(const GroupStatus& status, NodeId node) {
  const auto member = status.members.find(node);
  return member != status.members.end() && member->second.active;
}

}  // namespace

ProgressWatch::ProgressWatch(const GroupHostOptions& options)
    : self_(options.self),
      sample_ticks_(std::max(options.election_ticks / 2, 1)),
      interval_(sample_ticks_ * options.tick),
      election_(options.election_ticks * options.tick),
      timeout_(std::max({options.stall_timeout, options.commit_timeout, 2 * election_})) {}

void ProgressWatch::Index::Update(LogIndex current, bool waiting, absl::Duration elapsed) {
  waited = waiting && current == value ? waited + elapsed : absl::ZeroDuration();
  value = current;
}

void ProgressWatch::SampleLinks(const std::vector<GroupStatus>& groups, const BulkProgress& bulk) {
  std::map<NodeId, Link> before = std::exchange(links_, {});
  for (const GroupStatus& status : groups) {
    for (const auto& [node, member] : status.members) {
      if (node == self_) continue;
      if (!links_.contains(node)) {
        // Both samples need a backlog: the handshake of a new connection is no progress.
        const std::optional<uint64_t> earlier = before[node].delivered;
        const std::optional<uint64_t> delivered = bulk(node);
        links_[node] = {delivered, earlier && delivered && *delivered > *earlier};
      }
      // The connection keeps its order. If a new entry has passed, no older one waits for it.
      if (member.match > groups_[status.group].end) links_[node].moving = false;
    }
  }
}

void ProgressWatch::SampleGroup(const GroupStatus& status) {
  Group& group = groups_[status.group];
  const Term led_term = status.role == Role::kLeader ? status.term : 0;
  if (std::exchange(group.led_term, led_term) != led_term) {
    group.matches.clear();
    group.commit = {};
  }
  group.leaderless = status.leader == kNoNode ? group.leaderless + interval_ : absl::ZeroDuration();
  if (led_term != 0 && status.applied != group.applied.value) applied_at_ = now_;
  group.applied.Update(status.applied, status.applied < status.commit, interval_);
  // Followers may have stored more than the leader.
  LogIndex end = status.last;
  for (const auto& [node, member] : status.members) end = std::max(end, member.match);
  group.end = end;
  group.commit.Update(status.commit, status.commit < end, interval_);
  for (const auto& [node, member] : status.members) {
    // The time that a member is down does not count against it when it returns.
    group.matches[node].Update(member.match, member.match < end && !links_[node].moving,
                               member.active ? interval_ : absl::ZeroDuration());
  }
}

bool ProgressWatch::IsStalled(const GroupStatus& group, NodeId member) const {
  const auto watched = groups_.find(group.group);
  if (watched == groups_.end() || watched->second.led_term != group.term) return false;
  const auto match = watched->second.matches.find(member);
  return match != watched->second.matches.end() && match->second.waited >= timeout_;
}

std::string ProgressWatch::Fault(const GroupStatus& status) const {
  if (status.role != Role::kLeader || status.members.size() < 2) return "";
  const Group& group = groups_.at(status.group);
  const auto works = [&](NodeId node) {
    return IsActiveMember(status, node) && !IsStalled(status, node);
  };
  const absl::Duration apply_timeout = (IsStalled(status, self_) ? 1 : kApplyTimeouts) * timeout_;
  const bool applies = group.applied.waited < apply_timeout;
  if (applies && (group.commit.waited < timeout_ || HoldsForQuorum(status, works))) return "";
  return holdfast::format("group {} has {} nothing for {}, although entries are waiting",
                          status.group.value(), applies ? "committed" : "applied",
                          absl::FormatDuration(applies ? timeout_ : apply_timeout));
}

bool ProgressWatch::OthersHaveQuorum(const GroupStatus& status) const {
  return HoldsForQuorum(status,
                        [&](NodeId node) { return node != self_ && IsActiveMember(status, node); });
}

ProgressWatch::Actions ProgressWatch::Sample(const std::vector<GroupStatus>& groups,
                                             const BulkProgress& bulk) {
  now_ += interval_;
  SampleLinks(groups, bulk);
  Actions actions;
  bool faulty = false;
  for (const GroupStatus& status : groups) {
    SampleGroup(status);
    std::string fault = Fault(status);
    faulty |= !fault.empty();
    if (fault.empty() || !OthersHaveQuorum(status)) continue;
    actions.reason = std::move(fault);
    resigned_ = Resignation{status.group, status.term};
  }
  stuck_ = faulty && actions.reason.empty() && now_ - applied_at_ >= timeout_;
  for (const GroupStatus& status : groups) {
    if (!actions.reason.empty() && status.role == Role::kLeader && OthersHaveQuorum(status)) {
      actions.resign.push_back(status.group);
    }
    if (resigned_ && resigned_->group == status.group) actions.probes = Probe(status);
  }
  return actions;
}

std::vector<GroupMessage> ProgressWatch::Probe(const GroupStatus& status) {
  // While the term is current, an append would delay the election.
  if (status.term == resigned_->term || status.leader == kNoNode) return {};
  const bool applies = std::ranges::all_of(
      groups_, [this](const auto& one) { return one.second.applied.waited < timeout_; });
  const auto answered = [this](NodeId node) {
    return node == self_ || resigned_->answers[node] >= kProbeMessages;
  };
  if (applies && HoldsForQuorum(status, answered)) {
    const bool again = now_ - std::exchange(recovered_at_, now_) < kStallRemembered;
    backoff_ =
        again ? std::clamp(2 * backoff_, kStallBackoffMin, kStallBackoffMax) : absl::ZeroDuration();
    resigned_.reset();
    return {};
  }
  if (now_ < resigned_->next_probe) return {};
  resigned_->next_probe = now_ + kProbeIntervalElections * election_;
  resigned_->answers.clear();
  std::vector<GroupMessage> probes;
  for (const NodeId voter : status.voters) {
    if (voter == self_) continue;
    const Message probe{.type = MessageType::kAppend,
                        .to = voter,
                        .from = self_,
                        .term = resigned_->term,
                        .context = std::string(kProbePaddingBytes, ' ')};
    probes.insert(probes.end(), kProbeMessages, {status.group, probe});
  }
  return probes;
}

bool ProgressWatch::MayCampaign(GroupId group) const {
  return !resigned_ || groups_.at(group).leaderless >= kLeaderlessElectionsMax * election_;
}

bool ProgressWatch::Admit(GroupId group, const Message& message) {
  if (!resigned_) return true;
  if (group == resigned_->group && message.type == MessageType::kAppendResponse &&
      message.index == 0 && message.term > resigned_->term) {
    ++resigned_->answers[message.from];
  }
  return message.type != MessageType::kTimeoutNow;
}

bool ProgressWatch::MaySend(GroupId group, const Message& message) const {
  return message.type != MessageType::kPreVote || MayCampaign(group);
}

ReplicationHealth ProgressWatch::health() const {
  return {resigned_.has_value(), stuck_, now_ < recovered_at_ + backoff_, {}};
}

}  // namespace holdfast::raft
