#include "node/history_services.h"

#include <algorithm>

#include "node/admin/overview/figure_copier.h"
#include "node/admin/overview/rejection_series.h"
#include "node/common/guarded_clock.h"
#include "node/config/memory_budgets.h"
#include "node/runtime/store/node_store.h"

namespace holdfast::node {

absl::Status HistoryServices::Start(const NodeSettings& settings, raft::Store& store,
                                    PeerRoom& peers, const Clock& clock) {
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
    history_ = History::Start({peers, clock, statistics_.get()}, options);
    history_->Serve(peers.gate());
  }
  StartRejections(settings, peers, clock);
  applied_ = std::make_unique<AppliedTap>(history_.get(), *statistics_);
  return absl::OkStatus();
}

void HistoryServices::StartRejections(const NodeSettings& settings, PeerRoom& peers,
                                      const Clock& clock) {
  if (settings.history.keep) {
    RejectionLog::Options options;
    options.store.directory = settings.data_dir + "/rejections";
    options.store.bytes_max = std::min(uint64_t{1} << 30, settings.history.bytes_max / 10);
    options.store.cache_bytes = 2 << 20;
    options.store.journal_bytes = ScaledBudget(settings, 64 << 20, 16 << 20);
    options.store.clock = &ProcessClock();
    options.store.keep_for = settings.history.keep_for;
    options.disk_reserve_bytes = settings.storage.disk_reserve_bytes;
    rejections_ = std::make_unique<RejectionLog>(
        RejectionLog::Parts{peers, clock, settings.node_id}, options);
  }
  on_rejection_ = [this, &clock](const smtp::ClientFacts& client, const smtp::Rejection& rejection,
                                 const smtp::Reply& reply) {
    if (rejections_ != nullptr) rejections_->Add(client, rejection, reply);
    if (!RefusesMail(rejection, reply)) return;
    statistics_->rejections().Count(
        clock.Now(), smtp::kRefusalReasonNames.at(static_cast<size_t>(reply.reason())),
        reply.temporary());
  };
  ServeRejectionCounts(statistics_->rejections(), peers.gate());
  peers.gate().Serve(peer_call::Request::kRejections,
                     [this](NodeId, const peer_call::Request& request, const PeerAnswer& reply) {
                       if (rejections_ == nullptr)
                         return reply(absl::FailedPreconditionError("its history is disabled"));
                       rejections_->Answer(request.rejections(), reply);
                     });
}

void HistoryServices::Stop() {
  if (history_ != nullptr) history_->Stop();
  if (rejections_ != nullptr) rejections_->Stop();
  applied_->Stop();
  statistics_->Save();
}

}  // namespace holdfast::node
