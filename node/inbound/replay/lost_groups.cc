#include "node/inbound/replay/lost_groups.h"

#include <utility>
#include <vector>

#include "proto/command.pb.h"
#include "queue/state/command_codec.h"

namespace holdfast::node {
namespace {

constexpr uint64_t kReadBytesMax = uint64_t{1} << 20;

peer_call::LeftGroup Describe(GroupId group, const std::vector<NodeId>& voters,
                              const std::vector<NodeId>& voters_outgoing) {
  peer_call::LeftGroup said;
  said.set_group(group.value());
  for (const NodeId voter : voters) said.add_voters(voter.value());
  for (const NodeId voter : voters_outgoing) said.add_voters_outgoing(voter.value());
  return said;
}

}  // namespace

void LostGroups::Ask(const peer_call::LostGroup& asked,
                     std::shared_ptr<const peer_call::DidYouSee> question, Answer done) {
  const GroupId group{asked.group()};
  const std::optional<raft::GroupStatus> status = parts_.groups.Status(group);
  if (!status || !status->lost_leader) return done(std::nullopt);
  if (!asked.leave() && !status->left_term) {
    return done(Describe(group, status->voters, status->voters_outgoing));
  }
  parts_.groups.LeaveTerm(
      group, [this, group, question = std::move(question),
              done = std::move(done)](const absl::StatusOr<raft::LeftTerm>& left) {
        if (!left.ok()) return done(std::nullopt);
        // Runs in the apply context, so no entry can move from the log to the rows meanwhile.
        parts_.apply.Post(
            [this, group, question, done, left = *left] { done(Look(group, left, *question)); });
      });
}

std::optional<peer_call::LeftGroup> LostGroups::Look(GroupId group, const raft::LeftTerm& left,
                                                     const peer_call::DidYouSee& question) {
  Tail& tail = tails_[group];
  if (tail.term != left.term || tail.last != left.last) {
    absl::StatusOr<Tail> read = ReadTail(group, left);
    if (!read.ok()) return std::nullopt;
    tail = *std::move(read);
  }
  peer_call::LeftGroup said = Describe(group, left.voters, left.voters_outgoing);
  said.set_left(true);
  for (int place = 0; place < question.sha256_size(); ++place) {
    const std::string& sha256 = question.sha256(place);
    const auto found = parts_.find(group, sha256);
    if (!found.ok()) return std::nullopt;
    if (*found || tail.sha256.contains(sha256)) said.add_held(static_cast<uint32_t>(place));
  }
  return said;
}

absl::StatusOr<LostGroups::Tail> LostGroups::ReadTail(GroupId group,
                                                      const raft::LeftTerm& left) const {
  if (left.last > left.applied + kTailEntriesMax) {
    return absl::ResourceExhaustedError("the rows are far behind the log");
  }
  Tail tail{left.term, left.last, {}};
  for (raft::LogIndex next = left.applied + 1; next <= left.last;) {
    const absl::StatusOr<std::vector<raft::Entry>> entries =
        parts_.groups.Entries(group, next, left.last + 1, kReadBytesMax);
    HOLDFAST_RETURN_IF_ERROR(entries.status());
    if (entries->empty()) return absl::OutOfRangeError("the log is shorter than expected");
    for (const raft::Entry& entry : *entries) {
      // The voters may have changed.
      if (entry.type != raft::EntryType::kNormal) {
        return absl::UnavailableError("members may have changed");
      }
      if (entry.command.empty()) continue;
      const absl::StatusOr<command::Command> command = queue::DecodeCommand(entry.command);
      HOLDFAST_RETURN_IF_ERROR(command.status());
      const std::string& sha256 = command->enqueue().fingerprint().sha256();
      if (!sha256.empty()) tail.sha256.insert(sha256);
    }
    next = entries->back().index + 1;
  }
  return tail;
}

}  // namespace holdfast::node
