#include "node/runtime/store/node_store.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstdio>
#include <cstring>
#include <optional>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "base/log.h"
#include "base/text.h"
#include "node/config/process.h"
#include "node/config/small_file.h"
#include "node/runtime/dispatch/attempt_notes.h"
#include "node/runtime/store/amnesia.h"
#include "raft/host/group_host.h"
#include "raft/storage/write_back_store.h"

namespace holdfast::node {
namespace {

// A full disk is no reason to be away: started anew, the node says 452 and waits for room.
[[noreturn]] void EndWithStore(const std::string& why, bool restart) {
  if (restart) {
    Log(LogLevel::kError, "no_space",
        {{"reason", why}, {"next", "restarting to wait for free disk space"}});
    const absl::Status failed = RestartProcess();
    Log(LogLevel::kError, "restart_failed", {{"reason", Message(failed)}});
  }
  DieOfEnvironment(why.c_str());
}

absl::Status RefusalOfDamaged(const absl::Status& damage, const std::string& data_dir) {
  return MakeStatus(damage.code(),
                    "{}: this store is damaged or has lost data that the node had acknowledged, so "
                    "the node must not vote: {}. {}",
                    data_dir, Message(damage), DamageAdvice(data_dir));
}

bool MayBindAgain(const NodeSettings& settings) {
  return MayBindLowPorts() ||
         std::none_of(settings.listeners.begin(), settings.listeners.end(),
                      [](const ListenerSettings& one) { return one.address.port < 1024; });
}

// Beside the store and not in it, and in no file that older builds read: those may take the
// directory over until the cluster has begun.
std::string FirstLevelFile(const NodeSettings& settings) {
  return settings.data_dir + "/first-level";
}

absl::StatusOr<uint32_t> ReadFirstLevel(const NodeSettings& settings) {
  const std::string path = FirstLevelFile(settings);
  HOLDFAST_ASSIGN_OR_RETURN(const std::optional<std::string> text, ReadSmallFile(path));
  if (!text) return kFirstFeatureLevel;
  uint32_t level = 0;
  const char* const end = text->data() + text->size();
  const auto [stop, error] = std::from_chars(text->data(), end, level);
  if (error == std::errc() && std::string_view(stop, end) == "\n" && level > 0) return level;
  return MakeStatus(absl::StatusCode::kDataLoss, "{} is damaged; remove it", path);
}

}  // namespace

std::string AttemptNotesPath(const NodeSettings& settings) {
  return settings.data_dir + "/attempts.notes";
}

raft::StoreOptions NodeStoreOptions(const NodeSettings& settings, const Clock& clock) {
  raft::StoreOptions options;
  options.directory = settings.data_dir + "/store";
  // The family holds up to four memtables, of which a flush merges two.
  options.body_memtable_bytes = settings.storage.body_memtable_bytes;
  options.state_memtable_bytes = settings.storage.state_memtable_bytes;
  options.log_memtable_bytes = settings.storage.state_memtable_bytes;
  options.wal_bytes_max =
      4 * settings.storage.body_memtable_bytes + 4 * settings.storage.state_memtable_bytes;
  options.block_cache_bytes = settings.storage.cache_bytes;
  options.open_files_max = static_cast<int>(settings.storage.open_files_max);
  options.background_jobs_max = static_cast<int>(settings.storage.background_threads);
  options.clock = &clock;
  options.fatal = [may_restart = MayBindAgain(settings), notes = AttemptNotesPath(settings),
                   data_dir = settings.data_dir](const std::string& why, bool no_space) {
    const bool damaged = raft::ReportsDamage(why);
    AttemptNotes::Excuse(notes);
    if (damaged) RecordDamage(data_dir, why);
    if (!damaged && !no_space) RecordStorageError(data_dir);
    EndWithStore(damaged ? format("{}. {}", why, DamageAdvice(data_dir)) : why,
                 no_space && may_restart);
  };
  return options;
}

absl::StatusOr<bool> NodeStoreExists(const NodeSettings& settings, const Clock& clock) {
  const raft::StoreOptions options = NodeStoreOptions(settings, clock);
  // RocksDB takes a directory that it may not enter for a missing one.
  if (access(options.directory.c_str(), R_OK | X_OK) != 0 && errno != ENOENT)
    return MakeStatus(absl::StatusCode::kUnavailable, "cannot open {}: {}", options.directory,
                      std::strerror(errno));
  return raft::StoreExists(options);
}

absl::StatusOr<OpenedStore> OpenNodeStore(
    const NodeSettings& settings, const Clock& clock, const std::string& cluster_id,
    const std::function<absl::StatusOr<FirstNodes>()>& first_nodes) {
  const raft::StoreOptions options = NodeStoreOptions(settings, clock);
  HOLDFAST_ASSIGN_OR_RETURN(const bool exists, NodeStoreExists(settings, clock));
  OpenedStore opened;
  HOLDFAST_RETURN_IF_ERROR(CheckNoAmnesia(settings.data_dir));
  if (exists) {
    absl::StatusOr<std::unique_ptr<raft::Store>> store = raft::OpenStore(options);
    if (store.status().code() == absl::StatusCode::kDataLoss) {
      return RefusalOfDamaged(store.status(), settings.data_dir);
    }
    if (!store.ok()) return Annotate(store.status(), settings.data_dir);
    opened.store = *std::move(store);
  } else {
    HOLDFAST_ASSIGN_OR_RETURN(const FirstNodes first, first_nodes());
    const raft::StoreIdentity identity{
        first.cluster_id.empty() ? raft::NewClusterId() : first.cluster_id, settings.node_id};
    absl::StatusOr<std::unique_ptr<raft::Store>> store = raft::CreateStore(
        options, identity, raft::SeedsOfCluster(first.voters, kQueueGroupsDefault));
    if (!store.ok()) return Annotate(store.status(), settings.data_dir);
    opened.store = *std::move(store);
    opened.created = true;
    if (first.feature_level > kFirstFeatureLevel) {
      HOLDFAST_RETURN_IF_ERROR(
          WriteDurably(FirstLevelFile(settings), format("{}\n", first.feature_level)));
    }
    Log(LogLevel::kInfo, "cluster_created",
        {{"cluster_id", identity.cluster_id},
         {"nodes", first.voters.size()},
         {"data_dir", settings.data_dir}});
  }
  const raft::StoreIdentity& identity = opened.store->identity();
  if (identity.node != settings.node_id) {
    return MakeStatus(absl::StatusCode::kFailedPrecondition,
                      "{}: this data directory belongs to node {}, but node_id is {}: correct "
                      "node_id or data_dir in the node file",
                      settings.data_dir, identity.node.value(), settings.node_id.value());
  }
  if (!cluster_id.empty() && identity.cluster_id != cluster_id) {
    return MakeStatus(
        absl::StatusCode::kFailedPrecondition,
        "{}: this data directory belongs to cluster {}, but the certificate or node file "
        "says {}: correct data_dir, cluster.cluster_id or cluster.tls in the node file",
        settings.data_dir, identity.cluster_id, cluster_id);
  }
  opened.save_lost_files = [&store = *opened.store] { return raft::SaveLostFiles(store); };
  raft::WriteBackStoreOptions late;
  late.bytes_max = settings.storage.young_mail_bytes;
  late.at_once = {kControlGroup};
  late.clock = &clock;
  opened.store = std::make_unique<raft::WriteBackStore>(std::move(opened.store), late);
  HOLDFAST_ASSIGN_OR_RETURN(opened.first_level, ReadFirstLevel(settings));
  return opened;
}

void ForgetFirstLevel(const NodeSettings& settings) {
  // Where it stays, the next start finds that there is nothing left to do.
  (void)std::remove(FirstLevelFile(settings).c_str());
}

}  // namespace holdfast::node
