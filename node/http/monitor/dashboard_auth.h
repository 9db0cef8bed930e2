// node/http/monitor/dashboard_auth.h
// DashboardAuth decides who may see the dashboard's data: local clients, and clients that
// authenticate with the policy's `page_login`. Failed logins are throttled like SMTP AUTH failures.
//
// Threads:  thread-safe.
// Lifetime: everything in Parts outlives it.
#pragma once

#include <utility>

#include "base/clock.h"
#include "node/http/monitor/page_visit.h"
#include "node/replication/control/policy.h"
#include "node/replication/records/token_source.h"
#include "node/security/auth/auth_throttle.h"

namespace holdfast::node {

class DashboardAuth {
 public:
  struct Parts {
    const PolicyHolder& policy;
    ReadSecret secret;
    AuthThrottle& guard;
    const Clock& clock;
  };
  explicit DashboardAuth(Parts parts) : parts_(std::move(parts)) {}

  PageAnswer Ask(const PageVisit& visit) const;

 private:
  PageAnswer LogIn(const PageVisit& visit) const;

  const Parts parts_;
};

}  // namespace holdfast::node
