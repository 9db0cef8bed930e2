#include "node/admin/overview/node_rates.h"

#include <google/protobuf/util/time_util.h>

#include <algorithm>
#include <utility>

namespace holdfast::node {
namespace {

constexpr absl::Duration kSampleInterval = absl::Seconds(50);

int64_t RunOf(const admin::ClusterNode& node) {
  return google::protobuf::util::TimeUtil::TimestampToMicroseconds(node.started());
}

}  // namespace

void NodeRates::Sample(const admin::ClusterStatusResponse& cluster, absl::Duration now) {
  for (const admin::ClusterNode& node : cluster.nodes()) {
    if (node.state() == admin::SILENT) continue;
    const Counters reported{node.messages_accepted(), node.recipients_delivered()};
    Progress& progress =
        latest_.try_emplace(node.node_id(), Progress{RunOf(node), reported, {}}).first->second;
    // After a restart the counters begin at zero.
    if (std::exchange(progress.started, RunOf(node)) != RunOf(node)) progress.reported = {};
    for (const auto counter : {&Counters::accepted, &Counters::delivered}) {
      if (reported.*counter <= progress.reported.*counter) continue;
      progress.total.*counter += reported.*counter - progress.reported.*counter;
      progress.reported.*counter = reported.*counter;
    }
  }
  while (!samples_.empty() && now - samples_.front().at >= kWindowMax) samples_.pop_front();
  if (samples_.empty() || now - samples_.back().at >= kSampleInterval) {
    samples_.push_back({now, latest_});
  }
}

absl::Duration NodeRates::Window(absl::Duration now) const {
  const absl::Duration window = samples_.empty() ? absl::ZeroDuration() : now - samples_.front().at;
  return std::max(absl::Ceil(window, absl::Seconds(1)), absl::Seconds(1));
}

void NodeRates::Fill(absl::Duration now, admin::OverviewResponse* response) const {
  if (samples_.empty()) return;
  const double minutes = absl::ToDoubleMinutes(Window(now));
  const auto& oldest = samples_.front().nodes;
  for (admin::NodeLook& look : *response->mutable_nodes()) {
    const auto last = latest_.find(look.node_id());
    if (last == latest_.end()) continue;
    const auto first = oldest.find(look.node_id());
    const Counters from = first == oldest.end() ? Counters() : first->second.total;
    const Counters& to = last->second.total;
    look.set_accepted(static_cast<double>(to.accepted - from.accepted) / minutes);
    look.set_delivered(static_cast<double>(to.delivered - from.delivered) / minutes);
  }
}

}  // namespace holdfast::node
