#include "node/backup_mx/directory/directory_sync.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/text.h"
#include "base/utf8.h"
#include "node/backup_mx/hosted/directory_lists.h"
#include "node/backup_mx/hosted/hosted_note.h"
#include "node/backup_mx/hosted/hosted_tables.h"
#include "node/common/metrics.h"
#include "node/replication/peers/peer_gate.h"

namespace holdfast::node {
namespace {

constexpr size_t kWaitingReadsMax = 8;
const absl::Duration kReadAnswerTime = kDirectoryReadTime + absl::Minutes(2);
constexpr absl::Duration kFailureWriteTime = absl::Seconds(5);
constexpr const char* kScheduleActor = "holdfastd";

std::string CopyText(const admin::DirectoryState& state) {
  if (!state.has_read()) return format("directory {} has not been read yet", state.name());
  return format(
      "directory {} was last read at {}", state.name(),
      absl::FormatTime("%Y-%m-%d %H:%M UTC", TimeOfRead(state.read()), absl::UTCTimeZone()));
}

bool IsDue(const DirectorySettings& directory, const admin::DirectoryState& state,
           uint32_t checksum, absl::Time now) {
  const bool has_failed = state.has_failure();
  const absl::Time last = has_failed ? absl::FromUnixSeconds(state.failure().time().seconds())
                                     : TimeOfRead(state.read());
  return absl::AbsDuration(now - last) >= directory.interval ||
         checksum !=
             (has_failed ? state.failure().settings_checksum() : state.read().settings_checksum());
}

}  // namespace

DirectorySync::DirectorySync(DirectoryCopyParts parts, PeerGate& gate, HostedHooks& hooks)
    : parts_(std::move(parts)),
      watch_(parts_.tables.Watch(kDirectoriesTable,
                                 [this](const TableUpdate& update) { OnRows(update); })),
      schedule_("hf-ldap-due", 1),
      reads_("hf-ldap-read", kWaitingReadsMax) {
  gate.Serve(peer_call::Request::kReadDirectory,
             [this](NodeId, const peer_call::Request& request, const PeerAnswer& reply) {
               OnRequest(request.read_directory(), reply);
             });
  hooks.AddStateSource(this);
  parts_.registry.AddGaugeFunction("holdfast_directories_stale",
                                   "LDAP directories whose copy in the cluster is stale.",
                                   [this] { return static_cast<double>(Problems().size()); });
  parts_.duties.Add({.name = "directories",
                     .context = schedule_,
                     .interval = absl::Seconds(1),
                     .leader_of = kControlGroup,
                     .pass = [this](const DutyPass&) { SyncWhatIsDue(); }});
}

void DirectorySync::Stop() {
  stopping_ = true;
  schedule_.Stop();
  reads_.Stop();
  watch_.reset();
}

void DirectorySync::OnRows(const TableUpdate& update) {
  MutexLock lock(mutex_);
  std::erase_if(rows_, [&update](const auto& row) {
    return update.reset || std::ranges::contains(update.cleared_lists, row.first.first);
  });
  for (const TableUpdate::Row& row : update.rows) {
    if (row.value) {
      rows_[{row.list, row.key}] = *row.value;
    } else {
      rows_.erase({row.list, row.key});
    }
  }
}

admin::DirectoryState DirectorySync::StateOf(const DirectorySettings& directory) const {
  admin::DirectoryState state;
  state.set_name(directory.name);
  MutexLock lock(mutex_);
  const auto read = rows_.find({std::string(kDirectoryReadsList), directory.name});
  const auto failure = rows_.find({std::string(kDirectoryFailuresList), directory.name});
  // The first read writes an empty row before it stores anything.
  if (read != rows_.end() &&
      (read->second.empty() || !state.mutable_read()->ParseFromString(read->second)))
    state.clear_read();
  if (failure != rows_.end() && !state.mutable_failure()->ParseFromString(failure->second))
    state.clear_failure();
  state.set_stale(IsStaleCopy(directory, state, parts_.clock.Now()));
  return state;
}

std::vector<admin::DirectoryState> DirectorySync::States() const {
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  std::vector<admin::DirectoryState> all;
  for (const DirectorySettings& one : policy->settings().directories) all.push_back(StateOf(one));
  return all;
}

std::vector<Problem> DirectorySync::Problems() const {
  std::vector<Problem> all;
  for (const admin::DirectoryState& state : States()) {
    // A new directory is no problem while its first read runs.
    if (!state.stale() || (!state.has_read() && !state.has_failure())) continue;
    Problem problem{Problem::kDirectoryStale, state.name(), CopyText(state),
                    Remedy{"directory sync", {state.name()}}};
    if (!state.failure().reasons().empty()) problem.text += ": " + state.failure().reasons(0);
    if (state.failure().needs_force()) problem.remedy.options.push_back({"dry-run"});
    all.push_back(std::move(problem));
  }
  return all;
}

void DirectorySync::Describe(const HostedDomain& domain, absl::Time /*deadline*/,
                             admin::HostedDomainState* state, std::vector<std::string>* notes) {
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  for (const bool aliases : {false, true}) {
    const DirectorySettings* const owner =
        DirectoryOfList(policy->settings(), aliases, domain.name);
    if (owner == nullptr) continue;
    const admin::DirectoryState copy = StateOf(*owner);
    const std::string text = format("Its {} are a {}copy; {}.", aliases ? "aliases" : "recipients",
                                    copy.stale() ? "stale " : "", CopyText(copy));
    AddHostedNote(text, {"directory list"}, " See `holdfast directory list`.", state, notes);
  }
}

void DirectorySync::ForgetRemoved(const PolicySnapshot& policy) {
  TableBatch batch;
  {
    MutexLock lock(mutex_);
    for (const auto& [id, value] : rows_) {
      if (!FindDirectory(policy, id.second).ok())
        batch.Delete(kDirectoriesTable, id.first, id.second);
    }
  }
  std::erase_if(tries_, [&](const auto& one) { return !FindDirectory(policy, one.first).ok(); });
  if (!batch.empty()) parts_.tables.Write(std::move(batch), [](const auto&) {});
}

void DirectorySync::SyncWhatIsDue() {
  if (!parts_.policy.known()) return;
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  ForgetRemoved(*policy);
  for (const DirectorySettings& directory : policy->settings().directories) {
    const uint32_t checksum = DirectoryChecksum(directory, parts_);
    if (stopping_ || !IsDue(directory, StateOf(directory), checksum, parts_.clock.Now())) continue;
    const Try now{checksum, parts_.clock.SinceBoot()};
    const auto last = tries_.find(directory.name);
    if (last != tries_.end() && last->second.checksum == checksum &&
        now.began - last->second.began < directory.interval)
      continue;
    admin::DirectorySyncRequest request;
    request.set_name(directory.name);
    if (Sync(request, kScheduleActor).ok()) tries_[directory.name] = now;
  }
}

std::vector<NodeId> DirectorySync::ReadersOf(const DirectorySettings& directory) const {
  std::vector<NodeId> nodes = parts_.peers.peers();
  nodes.insert(nodes.begin(), parts_.self);
  const auto last = std::ranges::find(nodes, NodeId(StateOf(directory).read().node_id()));
  if (last != nodes.end()) std::rotate(nodes.begin(), last, last + 1);
  return nodes;
}

absl::StatusOr<admin::DirectorySyncResponse> DirectorySync::Sync(
    const admin::DirectorySyncRequest& request, const std::string& actor) {
  HOLDFAST_RETURN_IF_ERROR(WaitForCurrentTables(parts_.tables));
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  HOLDFAST_ASSIGN_OR_RETURN(const DirectorySettings* directory,
                            FindDirectory(*policy, request.name()));
  const uint32_t checksum = DirectoryChecksum(*directory, parts_);
  peer_call::Request call;
  call.mutable_read_directory()->set_request(request.SerializeAsString());
  call.mutable_read_directory()->set_actor(actor);
  DirectoryCopyResult result;
  std::vector<std::pair<std::string, std::vector<uint64_t>>> nodes_by_error;
  for (const NodeId node : ReadersOf(*directory)) {
    result = AskNode(node, call);
    if (stopping_) return absl::UnavailableError("the node is stopping");
    if (!result.try_elsewhere) break;
    const std::string error = format("{}", fmt::join(result.response.failure().reasons(), "; "));
    auto same = std::ranges::find(nodes_by_error, error, [](auto& one) { return one.first; });
    if (same == nodes_by_error.end()) same = nodes_by_error.insert(same, {error, {}});
    same->second.insert(std::ranges::upper_bound(same->second, node.value()), node.value());
  }
  result.response.set_name(request.name());
  if (!result.response.has_failure()) return std::move(result.response);
  admin::DirectoryFailure& failure = *result.response.mutable_failure();
  if (result.try_elsewhere) {
    failure.clear_reasons();
    for (const auto& [error, nodes] : nodes_by_error) {
      failure.add_reasons(
          format("{} (node{} {})", error, nodes.size() > 1 ? "s" : "", fmt::join(nodes, ", ")));
    }
  }
  SetDirectoryTime(parts_.clock.Now(), failure.mutable_time());
  failure.set_settings_checksum(checksum);
  if (!request.dry_run()) RecordFailure(request.name(), failure);
  return std::move(result.response);
}

void DirectorySync::RecordFailure(const std::string& name, const admin::DirectoryFailure& failure) {
  Log(LogLevel::kWarn, "directory_read_failed",
      {{"directory", name}, {"error", format("{}", fmt::join(failure.reasons(), "; "))}});
  TableBatch batch;
  batch.Put(kDirectoriesTable, kDirectoryFailuresList, name, failure.SerializeAsString());
  // Without the row, the copy becomes stale all the same.
  parts_.tables.WriteAndWait(std::move(batch), parts_.clock.Now() + kFailureWriteTime)
      .IgnoreError();
}

DirectoryCopyResult DirectorySync::AskNode(NodeId node, const peer_call::Request& call) {
  const auto is_gone = [&] {
    const std::optional<HeardBeat> last = parts_.peers.beats().Of(node);
    return stopping_ || (node != parts_.self && last &&
                         parts_.clock.SinceBoot() - last->heard > Peers::kSilentAfter);
  };
  const absl::StatusOr<peer_call::Answer> answer =
      parts_.peers
          .CallAll({node}, call, kReadAnswerTime, parts_.clock, parts_.self,
                   [&](const PeerAnswer& reply) { OnRequest(call.read_directory(), reply); })
          .Wait(is_gone)
          .at(node);
  DirectoryCopyResult result;
  if (answer.ok() && result.response.ParseFromString(answer->read_directory().response())) {
    result.try_elsewhere = answer->read_directory().try_elsewhere();
    return result;
  }
  result = {{}, /*try_elsewhere=*/true};
  result.response.mutable_failure()->add_reasons(
      format("the node did not read it: {}", MendUtf8(Message(answer.status()))));
  return result;
}

void DirectorySync::OnRequest(const peer_call::ReadDirectory& call, const PeerAnswer& reply) {
  admin::DirectorySyncRequest request;
  if (!request.ParseFromString(call.request()))
    return reply(absl::InvalidArgumentError("invalid request"));
  const auto read = [this, request, actor = call.actor(), reply] {
    if (stopping_) return reply(absl::UnavailableError("it is stopping"));
    const DirectoryCopyResult result =
        CopyDirectory(parts_, request, actor, [this] { return stopping_.load(); });
    peer_call::Answer answer;
    answer.mutable_read_directory()->set_response(result.response.SerializeAsString());
    answer.mutable_read_directory()->set_try_elsewhere(result.try_elsewhere);
    reply(std::move(answer));
  };
  if (!reads_.TryPost(read)) reply(absl::ResourceExhaustedError("it is busy or stopping"));
}

}  // namespace holdfast::node
