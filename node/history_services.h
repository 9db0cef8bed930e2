// node/history_services.h
// HistoryServices owns what a node derives from applied entries: the message history and the
// traffic statistics. They have their own threads, and need no tick.
//
// Threads:  Start() and Stop() from the thread that starts the node; the rest from any.
// Lifetime: outlives the relay. Call Stop() after the apply context has stopped.
#pragma once

#include <memory>

#include "base/clock.h"
#include "base/status.h"
#include "node/admin/overview/applied_tap.h"
#include "node/admin/overview/traffic_stats.h"
#include "node/config/settings.h"
#include "node/inbound/submit/session_log.h"
#include "node/replication/peers/peer_room.h"
#include "node/runtime/history/history.h"
#include "node/runtime/history/rejection_log.h"
#include "raft/host/group_host.h"

namespace holdfast::node {

class HistoryServices {
 public:
  // Call before the groups start. Fails if the store cannot be read.
  absl::Status Start(const NodeSettings& settings, raft::Store& store, PeerRoom& peers,
                     const Clock& clock);
  // Writes what is still queued, and saves the statistics.
  void Stop();

  History* history() const { return history_.get(); }             // Null if disabled.
  RejectionLog* rejections() const { return rejections_.get(); }  // Null if disabled.
  const SessionLog::RejectionListener* rejection_listener() const { return &on_rejection_; }
  TrafficStats& statistics() const { return *statistics_; }
  AppliedListener* listener() const { return applied_.get(); }

 private:
  void StartRejections(const NodeSettings& settings, PeerRoom& peers, const Clock& clock);

  std::unique_ptr<TrafficStats> statistics_;
  std::unique_ptr<History> history_;
  std::unique_ptr<RejectionLog> rejections_;
  SessionLog::RejectionListener on_rejection_;
  std::unique_ptr<AppliedTap> applied_;
};

}  // namespace holdfast::node
