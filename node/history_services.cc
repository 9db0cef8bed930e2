#include "node/history_services.h"

#include "node/admin/overview/figure_copier.h"
#include "node/common/guarded_clock.h"
#include "node/config/memory_budgets.h"
#include "node/runtime/store/node_store.h"

namespace holdfast::node {

absl::Status HistoryServices::Start(const NodeSettings& settings, raft::Store& store,
                                    PeerRoom& peers, const FeatureLevel& level,
                                    const Clock& clock) {
  History::Options options;
  options.store.directory = settings.data_dir + "/history";
  options.store.bytes_max = settings.history.bytes_max;
  options.store.cache_bytes = ScaledBudget(settings, options.store.cache_bytes, 2 << 20);
  options.store.journal_bytes = ScaledBudget(settings, options.store.journal_bytes, 32 << 20);
  options.store.clock = &ProcessClock();
  options.store.keep_for = settings.history.keep_for;
  options.disk_reserve_bytes = settings.storage.disk_reserve_bytes;
  for (uint32_t number = 1; number <= kQueueGroupsDefault; ++number) {
    const GroupId group{number};
    HOLDFAST_ASSIGN_OR_RETURN(const raft::GroupRecord record, store.LoadGroup(group));
    options.applied[group] = record.applied;
  }
  statistics_ = std::make_unique<TrafficStats>(settings.data_dir + "/statistics", options.applied,
                                               clock, settings.data_dir + "/figures");
  ServeFigures(*statistics_, peers.gate());
  if (settings.history.keep) {
    history_ = History::Start({peers, level, clock, statistics_.get()}, options);
    history_->Serve(peers.gate());
  }
  applied_ = std::make_unique<AppliedTap>(history_.get(), *statistics_);
  return absl::OkStatus();
}

void HistoryServices::Stop() {
  if (applied_ == nullptr) return;
  if (history_ != nullptr) history_->Stop();
  applied_->Stop();
  statistics_->Save();
}

}  // namespace holdfast::node
