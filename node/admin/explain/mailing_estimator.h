// node/admin/explain/mailing_estimator.h
// MailingEstimator gathers the input of EstimateMailing(): the waiting mail from this node's rows,
// and the rates from all nodes.
// Threads:  thread-safe; Estimate() blocks for up to a second.
// Lifetime: everything in Parts outlives it.
// Limits:   reads about a thousand destinations of a mailing and extrapolates the rest. A result is
//           reused for two seconds.
// Errors:   a row that cannot be read counts as absent.
#pragma once

#include <absl/time/time.h>

#include <map>
#include <optional>
#include <string>

#include "base/mutex.h"
#include "node/bulk/mailing/mailing_views.h"
#include "node/replication/env/node_env.h"
#include "queue/state/mailing_status.h"

namespace holdfast::node {

class AddressHolders;
class ShareExchange;

class MailingEstimator {
 public:
  struct Parts : NodeEnv {
    ShareExchange& shares;
    AddressHolders& holders;
  };
  explicit MailingEstimator(const Parts& parts) : parts_(parts) {}

  // nullopt if a running node has not told its rates.
  std::optional<MailingOutlook> Estimate(const queue::MailingStatus& status);

 private:
  struct Cached {
    absl::Duration until;
    std::optional<MailingOutlook> estimate;
  };

  const Parts parts_;
  Mutex mutex_;
  std::map<std::string, Cached> cache_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
