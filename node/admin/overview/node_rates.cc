#include "node/admin/overview/node_rates.h"

#include <google/protobuf/util/time_util.h>

#include <algorithm>

namespace holdfast::node {
namespace {

constexpr absl::Duration kSampleInterval = absl::Seconds(50);

int64_t RunOf(const admin::ClusterNode& node) {
  return google::protobuf::util::TimeUtil::TimestampToMicroseconds(node.started());
}

}  // namespace

void NodeRates::Sample(const admin::ClusterStatusResponse& cluster, absl::Duration now) {
  while (!samples_.empty() && now - samples_.front().at >= kWindowMax) samples_.pop_front();
  if (samples_.empty() || now - samples_.back().at >= kSampleInterval) {
    samples_.push_back({now, {}});
  }
  incomplete_ = false;
  for (const admin::ClusterNode& node : cluster.nodes()) {
    if (node.state() == admin::SILENT) {
      incomplete_ |= !samples_.back().nodes.contains(node.node_id());
      continue;
    }
    const Counters counters{RunOf(node), node.messages_accepted(), node.recipients_delivered()};
    // A node that an earlier sample lacks is counted from its first heartbeat.
    for (Snapshot& sample : samples_) sample.nodes.try_emplace(node.node_id(), counters);
  }
}

absl::Duration NodeRates::Window(absl::Duration now) const {
  const absl::Duration window = samples_.empty() ? absl::ZeroDuration() : now - samples_.front().at;
  return std::max(absl::Ceil(window, absl::Seconds(1)), absl::Seconds(1));
}

void NodeRates::Fill(const admin::ClusterStatusResponse& cluster, absl::Duration now,
                     admin::OverviewResponse* response) const {
  if (samples_.empty()) return;
  const double minutes = absl::ToDoubleMinutes(Window(now));
  for (const admin::ClusterNode& node : cluster.nodes()) {
    const auto first = samples_.front().nodes.find(node.node_id());
    if (node.state() == admin::SILENT || first == samples_.front().nodes.end()) continue;
    // After a restart the counters begin at zero.
    const Counters from = first->second.started == RunOf(node) ? first->second : Counters();
    const auto rate = [minutes](uint64_t before, uint64_t after) {
      return static_cast<double>(after - std::min(before, after)) / minutes;
    };
    for (admin::NodeLook& look : *response->mutable_nodes()) {
      if (look.node_id() != node.node_id()) continue;
      look.set_accepted(rate(from.accepted, node.messages_accepted()));
      look.set_delivered(rate(from.delivered, node.recipients_delivered()));
    }
  }
}

}  // namespace holdfast::node
