// node/startup_responder.h
// StartupResponder answers for a node that is still starting, because it is waiting for other nodes
// or replaying a long log. Clients get 421 with the reason, `holdfast status` shows it, and systemd
// neither waits for other machines nor kills the node. NodeHealth serves /healthz and /readyz.
//
// Threads:  OnTick() in the timers context, the rest from the thread that starts the node.
// Lifetime: everything in Parts outlives it; its io context runs until it is destroyed.
#pragma once

#include <atomic>
#include <boost/asio/io_context.hpp>
#include <functional>
#include <memory>
#include <string>

#include "node/admin/core/early_admin.h"
#include "node/common/alarm.h"
#include "node/config/reason_socket.h"
#include "node/replication/env/node_health.h"

namespace holdfast::node {

class StartupResponder {
 public:
  struct Parts {
    boost::asio::io_context& io;
    NodeHealth& health;
    // Starts the listener; false if it was already accepting.
    std::function<bool()> listen;
    bool has_only_stored_certificates = false;
  };

  // `about.reason` is filled in here.
  StartupResponder(const Parts& parts, EarlyFacts about);

  // Call repeatedly while the node waits for other nodes. `why` is a clause.
  void OnWaiting(const std::string& why);
  void WaitsNoMore();
  // The same while it waits for its store. SMTP clients are not told `why`, which names files.
  void OnOutOfService(const std::string& why);
  // Clients get 452 from the first call until the second. If STARTTLS needs the store, they get 421
  // instead, because a client that requires TLS would give up before MAIL.
  void OnNoSpace(const std::string& data_dir);
  void OnSpaceBack(const std::string& data_dir);
  // Releases the admin socket for AdminService.
  void LeaveSocket();
  // Admits clients once the cluster's policy and users are known.
  void OnTick(bool policy_known);

 private:
  void TurnAway(const std::string& why);
  void OnSlowStart();

  const Parts parts_;
  std::atomic<bool> waits_{false};
  std::atomic<bool> turns_away_{false};
  std::unique_ptr<EarlyAdmin> admin_;
  std::unique_ptr<ReasonSocket> reason_socket_;  // Only without `admin_`.
  std::string out_of_service_;                   // As systemd has it.
  std::unique_ptr<Alarm> slow_start_;
};

}  // namespace holdfast::node
