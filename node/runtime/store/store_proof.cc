#include "node/runtime/store/store_proof.h"

#include <algorithm>
#include <optional>
#include <span>

#include "base/crc32c.h"
#include "base/text.h"
#include "node/config/small_file.h"
#include "raft/storage/raw_store.h"

namespace holdfast::node {
namespace {

constexpr char kInSyncFile[] = "/store/in-sync";

using ComparedEntry = peer_call::CompareLog::Entry;

struct LogFinding {
  raft::LogIndex confirmed = 0;
  bool is_complete = false;      // The cluster has had all commands of the log.
  bool is_contradicted = false;  // It lacks an entry that the store knew to be committed.
};

// Restored nodes repeat terms and indexes, so only a command identifies a history.
std::vector<ComparedEntry> CommandsOf(const raft::RawReplica& replica) {
  std::vector<ComparedEntry> commands;
  for (const auto& [index, header] : replica.log) {
    if (header.type != raft::EntryType::kNormal || header.command.empty()) continue;
    ComparedEntry& entry = commands.emplace_back();
    entry.set_index(index);
    entry.set_term(header.term);
    entry.set_crc32c(Crc32c(header.command));
  }
  return commands;
}

// Members differ in how far they have applied and truncated their logs, so all answers count.
absl::StatusOr<peer_call::CompareLog> AskAbout(GroupId group, std::span<const ComparedEntry> page,
                                               const AskMembers& ask) {
  peer_call::Request request;
  request.mutable_compare_log()->set_group(group.value());
  request.mutable_compare_log()->mutable_entries()->Add(page.begin(), page.end());
  std::optional<peer_call::CompareLog> all;
  for (const auto& [member, answer] : ask(request)) {
    if (!answer.ok()) continue;
    const peer_call::CompareLog& one = answer->compare_log();
    if (!all) all = one;
    all->set_equal(std::max(all->equal(), one.equal()));
    all->set_applied(std::max(all->applied(), one.applied()));
    if (one.different() != 0 && (all->different() == 0 || one.different() < all->different()))
      all->set_different(one.different());
  }
  if (!all) return absl::UnavailableError("no member answers");
  if (all->different() != 0) all->set_equal(std::min(all->equal(), all->different() - 1));
  return *all;
}

// Works backwards, until an entry is equal or the members' logs begin.
absl::StatusOr<LogFinding> CompareReplica(GroupId group, const raft::RawReplica& replica,
                                          const AskMembers& ask) {
  const std::vector<ComparedEntry> commands = CommandsOf(replica);
  LogFinding finding;
  for (std::span rest(commands);;) {
    const auto page = rest.last(std::min<size_t>(rest.size(), kComparedEntriesMax));
    rest = rest.first(rest.size() - page.size());
    HOLDFAST_ASSIGN_OR_RETURN(const peer_call::CompareLog answer, AskAbout(group, page, ask));
    const bool differs = answer.different() != 0;
    finding.confirmed = answer.equal();
    finding.is_contradicted |= answer.applied() < replica.committed ||
                               (differs && answer.different() <= replica.committed);
    if (rest.empty() || answer.equal() != 0 || (!differs && page[0].index() <= answer.applied()))
      break;
  }
  // A log without commands may follow a snapshot that has mail.
  finding.is_complete = commands.empty() ? replica.applied == 0 || replica.log.contains(1)
                                         : finding.confirmed == commands.back().index();
  return finding;
}

}  // namespace

std::string ProcessesOfPeers(const Peers& peers, absl::Duration now) {
  std::string processes;
  for (const NodeId peer : peers.peers()) {
    const std::optional<HeardBeat> last = peers.beats().Of(peer);
    if (!last || now - last->heard >= Peers::kSilentAfter ||
        !last->beat.fitness().diverged().empty())
      return "";
    processes += format("node {} started {}\n", peer.value(), last->beat.started_us());
  }
  return processes;
}

absl::Status RecordInSync(const std::string& data_dir, const std::string& processes) {
  return WriteDurably(data_dir + kInSyncFile, processes);
}

absl::StatusOr<StoreComparison> CompareStore(const std::string& directory,
                                             const std::string& processes, const AskMembers& ask) {
  const bool has_same_peers =
      !processes.empty() && ReadSmallFile(directory + kInSyncFile).value_or("") == processes;
  const auto store = raft::RawStore::Open(directory + "/store", {.only_logs = true});
  StoreComparison result;
  if (!store.ok()) {
    if (!has_same_peers || !absl::IsNotFound(store.status())) result.doubt = "it cannot be read";
    return result;
  }
  bool is_complete = true;
  for (const GroupId group : (*store)->groups()) {
    HOLDFAST_ASSIGN_OR_RETURN(const LogFinding finding,
                              CompareReplica(group, (*store)->ReadReplica(group), ask));
    result.confirmed[group] = finding.confirmed;
    is_complete &= finding.is_complete;
    if (finding.is_contradicted && !finding.is_complete)
      result.doubt = "it has committed entries that the cluster lacks";
  }
  if (!result.doubt.empty() || has_same_peers) return result;
  if (!(*store)->damage().empty()) result.doubt = "its damaged parts cannot be compared";
  if (!is_complete) result.doubt = "its last entries are not in the cluster's logs";
  return result;
}

absl::StatusOr<peer_call::Answer> AnswerCompareLog(const raft::Store& store,
                                                   const peer_call::CompareLog& asked) {
  if (asked.entries_size() > kComparedEntriesMax)
    return absl::InvalidArgumentError("too many entries to compare");
  const GroupId group{asked.group()};
  // A damaged key can name a group that does not exist.
  const raft::GroupRecord record = store.LoadGroup(group).value_or(raft::GroupRecord());
  peer_call::Answer answer;
  peer_call::CompareLog& result = *answer.mutable_compare_log();
  result.set_applied(record.applied);
  for (const ComparedEntry& theirs : asked.entries()) {
    if (theirs.index() > record.applied) break;
    const auto read = store.ReadEntries(group, theirs.index(), theirs.index() + 1, 0);
    if (!read.ok() || read->empty()) continue;  // A truncated entry is no evidence.
    if (read->front().term != theirs.term() || Crc32c(read->front().command) != theirs.crc32c()) {
      result.set_different(theirs.index());
      break;
    }
    result.set_equal(theirs.index());
  }
  return answer;
}

}  // namespace holdfast::node
