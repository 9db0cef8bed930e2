// node/admin/explain/mailing_estimate.h
// Estimates when a mailing ends. Receivers are served in parallel, so the slowest one decides. The
// mail of small and unlimited receivers leaves at the rate of the whole mailing.
// Threads: a pure function. Rates are messages per second.
#pragma once

#include <absl/time/time.h>

#include <string>
#include <vector>

#include "proto/mailing.pb.h"
#include "proto/peer_call.pb.h"

namespace holdfast::node {

struct ReceiverBacklog {
  std::string name = {};  // Empty: domains that no node has looked up.
  double waiting = 0;
  double rate = 0;  // Measured; includes other mail.
  peer_call::DestinationPace::Limit limit = peer_call::DestinationPace::NONE;
  double rate_max = 0;  // The lowest configured rate, which `setting` names; 0: none.
  std::string setting = {};
  // If all source addresses are warming up: their daily allowance now and after each increase.
  std::vector<double> warm_up = {};
  double sent_today = 0;
  std::string waits_for_setting = {};  // See admin::Delay::setting.
};

struct MailingBacklog {
  std::vector<ReceiverBacklog> receivers = {};
  double accepted = 0;
  double unexpanded = 0;
  double deferred = 0;         // Waits for its retry, and is not in `receivers`.
  double rate = 0;             // Measured, of this mailing.
  double receivers_rate = 0;   // Measured, of all mail to its receivers.
  double stream_rate_max = 0;  // 0: none.
};

admin::MailingEstimate EstimateMailing(MailingBacklog backlog, absl::Time now);

}  // namespace holdfast::node
