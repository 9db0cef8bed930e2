#include "node/runtime/store/store_duties.h"

#include <algorithm>
#include <filesystem>
#include <optional>
#include <utility>

#include "base/log.h"
#include "base/text.h"
#include "node/replication/env/node_health.h"
#include "node/replication/groups/group_tables.h"
#include "node/replication/groups/groups.h"
#include "node/runtime/store/free_space.h"
#include "node/runtime/store/rebuild_files.h"
#include "node/runtime/store/salvage.h"
#include "proto/salvage.pb.h"
#include "queue/queue_view.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kCompareTimeout = absl::Seconds(10);
constexpr absl::Duration kSilentMemberWait = absl::Minutes(1);
constexpr absl::Duration kExportRetry = absl::Minutes(10);

Problem ImportedStoreProblem(const std::string& name, const salvage::Report& report) {
  const std::string rest =
      report.damaged() + report.mailing_recipients() == 0
          ? ""
          : format(
                ". An import does not queue the rest (damaged: {}, recipients of mailings: {}); "
                "see docs/runbooks/salvage.md first",
                report.damaged(), report.mailing_recipients());
  return {Problem::kOldStore,
          "",
          format("the old store {} has no whole message left to import (imported: {}){}", name,
                 report.messages(), rest),
          {"node delete-store", {name}, {{"reason", "imported"}}},
          "; run "};
}

}  // namespace

StoreDuties::StoreDuties(Parts parts) : parts_(std::move(parts)) {
  parts_.gate.Serve(peer_call::Request::kCompareLog,
                    [this](NodeId, const peer_call::Request& request, const PeerAnswer& reply) {
                      const auto answer = [this, request, reply] {
                        reply(AnswerCompareLog(parts_.store, request.compare_log()));
                      };
                      if (!parts_.background.TryPost(answer))
                        reply(absl::UnavailableError("the node is stopping"));
                    });
  parts_.duties.Add({.name = "store_files",
                     .context = parts_.background,
                     .interval = absl::Seconds(5),
                     .pass = [this](const DutyPass&) { MeasureStore(); }});
  parts_.duties.Add({.name = "store_in_sync",
                     .context = parts_.background,
                     .interval = absl::Seconds(1),
                     .pass = [this](const DutyPass&) { WatchSync(); }});
  parts_.duties.Add({.name = "old_stores",
                     .context = context_,
                     .interval = absl::Seconds(2),
                     .pass = [this](const DutyPass&) { SettleOldStores(); }});
}

void StoreDuties::Stop() {
  stopping_ = true;
  context_.Stop();
}

void StoreDuties::MeasureStore() {
  parts_.health.SetStoreBytes(StoreContentBytes(parts_.settings.data_dir));
  uint64_t messages = 0;
  for (uint32_t group = 1; group <= parts_.queue_groups; ++group) {
    const auto rows = parts_.groups.Rows(GroupId{group});
    messages += queue::QueueTotals(GroupReader(*rows)).value_or(queue::Totals()).messages;
  }
  parts_.gate.SetStoredMessages(messages);
}

void StoreDuties::WatchSync() {
  const auto follows_leader = [this](const raft::GroupStatus& group) {
    const auto record = parts_.store.LoadGroup(group.group);
    return group.leader != NodeId{} && record.ok() && record->applied_term == group.term;
  };
  const absl::Duration now = parts_.clock.SinceBoot();
  const std::string processes = std::ranges::all_of(parts_.groups.Statuses(), follows_leader)
                                    ? ProcessesOfPeers(parts_.peers, now)
                                    : "";
  if (std::exchange(in_sync_with_, processes) != processes) in_sync_since_ = now;
  // For one election timeout, a group may still name a leader from before these processes.
  if (processes.empty() || processes == recorded_ ||
      now - in_sync_since_ <= 2 * parts_.settings.timing.election_min)
    return;
  if (RecordInSync(parts_.settings.data_dir, processes).ok()) recorded_ = processes;
}

absl::StatusOr<StoreComparison> StoreDuties::Compare(const std::string& path) {
  const auto ask = [this](const peer_call::Request& request) {
    const auto here = [&](const PeerAnswer& reply) {
      reply(AnswerCompareLog(parts_.store, request.compare_log()));
    };
    return parts_.peers
        .CallAll(parts_.peers.nodes(), request, kCompareTimeout, parts_.clock, parts_.self, here)
        .Wait([this] { return stopping_.load(); });
  };
  auto result = CompareStore(path, ProcessesOfPeers(parts_.peers, parts_.clock.SinceBoot()), ask);
  if (stopping_) return absl::CancelledError("the node is stopping");  // Answers may be missing.
  // A store that cannot be compared must be reported too.
  if (!result.ok()) return StoreComparison{std::string(Message(result.status())), {}};
  return result;
}

absl::Status StoreDuties::Export(const std::string& path, const std::string& into) {
  HOLDFAST_ASSIGN_OR_RETURN(StoreComparison comparison, Compare(path));
  // The comparison lacks the groups that it could not read, and damage may have added some.
  std::map<GroupId, uint64_t> confirmed;
  for (uint32_t group = 1; group <= parts_.queue_groups; ++group)
    confirmed[GroupId{group}] = comparison.confirmed[GroupId{group}];
  const auto has_row = [this](GroupId group, std::string_view key) {
    return GroupReader(*parts_.groups.Rows(group)).Get(key).has_value();
  };
  const auto may_continue = [&]() -> absl::Status {
    if (stopping_) return absl::CancelledError("the node is stopping");
    HOLDFAST_ASSIGN_OR_RETURN(const FreeSpace free, FreeSpaceOf(path));
    if (free.bytes < parts_.settings.storage.disk_reserve_bytes + kSpaceToOpen.bytes ||
        free.files < 64 * kSpaceToOpen.files)
      return absl::ResourceExhaustedError("the disk has no room for it");
    return absl::OkStatus();
  };
  HOLDFAST_RETURN_IF_ERROR(DeleteStore(into));  // A crash may have left a part of the export.
  absl::Status done = SalvageUnconfirmed({path, into}, {confirmed, has_row, may_continue});
  if (!done.ok()) DeleteStore(into).IgnoreError();  // The next attempt deletes it too.
  return done;
}

Problem StoreDuties::ProblemOf(const std::string& path) {
  const std::string name = path.substr(path.rfind('/') + 1);
  KeptMail& mail = kept_mail_.try_emplace(path, parts_, path).first->second;
  const std::string into = mail.directory();
  std::optional<salvage::Report> report = mail.Report();
  Failure& failure = failed_exports_[path];
  const auto is_final = [&report] { return report && ReadErrorOf(*report).empty(); };
  if (!is_final() && parts_.clock.SinceBoot() >= failure.retry_at) {
    failure.status = Export(path, into);
    report = mail.Report();
    if (!is_final()) failure.retry_at = parts_.clock.SinceBoot() + kExportRetry;
  }
  const bool has_mail =
      report && report->messages() + report->mailing_recipients() + report->damaged() > 0;
  if (!is_final() && !has_mail)
    return {Problem::kOldStore, "",
            format("the old store {} may have the only copy of some mail "
                   "(docs/runbooks/salvage.md). Its export has failed: {}",
                   name, report ? ReadErrorOf(*report) : Message(failure.status))};
  if (!has_mail)
    return {Problem::kOldStore,
            "",
            format("the old store {} could not be compared completely, but the cluster has had all "
                   "queued mail that is readable in it",
                   name),
            {"node delete-store", {name}, {{"reason", "checked"}}},
            "; run "};
  if (is_final() && mail.IsImported()) return ImportedStoreProblem(name, *report);
  return {Problem::kOldStore,
          "",
          format("the old store {} has mail that the cluster may never have had (messages: {}, "
                 "damaged: {}, recipients of mailings: {}). It is imported as held, because "
                 "releasing it may cause duplicates{}",
                 name, report->messages(), report->damaged(), report->mailing_recipients(),
                 is_final() ? "" : ". It may have more: " + ReadErrorOf(*report)),
          {"queue import", {std::filesystem::absolute(into)}, {{"reason", name}}},
          "; run "};
}

void StoreDuties::SettleOldStores() {
  for (const std::string& path : OldStores(parts_.settings.data_dir)) {
    // A replica votes only after it has received and verified every body that is still needed.
    if (!parts_.is_rebuilt()) break;
    // Without the heartbeats of all members, a proof could be missed.
    if (ProcessesOfPeers(parts_.peers, parts_.clock.SinceBoot()).empty() &&
        parts_.clock.SinceBoot() - started_ < kSilentMemberWait)
      break;
    const absl::StatusOr<StoreComparison> comparison = Compare(path);
    if (!comparison.ok()) continue;
    if (comparison->doubt.empty()) {
      if (DeleteStore(path).ok()) Log(LogLevel::kInfo, "old_store_deleted");
    } else if (const absl::StatusOr<std::string> kept = KeepStore(path); kept.ok()) {
      Log(LogLevel::kWarn, "old_store_kept", {{"directory", *kept}, {"reason", comparison->doubt}});
    }
  }
  const MutexLock lock(KeptStoresMutex());
  // The problem names one store at a time, and first those with mail.
  Problem problem{Problem::kOldStore, "", ""};
  const std::vector<std::string> kept = KeptStores(parts_.settings.data_dir);
  // A later store may get the name of a deleted one.
  std::erase_if(kept_mail_,
                [&kept](const auto& one) { return !std::ranges::contains(kept, one.first); });
  for (const std::string& path : kept) {
    problem = ProblemOf(path);
    if (problem.remedy.verb == "queue import") break;
  }
  if (kept.size() > 1) problem.text += format(". The node has {} old stores", kept.size());
  parts_.health.Report(std::move(problem));
}

}  // namespace holdfast::node
