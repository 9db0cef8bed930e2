// node/bulk/mailing/mailing_views.h
// Converts the rows of a mailing to what users see (proto/mailing.proto).
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "proto/mailing.pb.h"
#include "queue/state/mailing_status.h"

namespace holdfast::node {

inline constexpr int kMailingReceiversShown = 20;

// Without the fields that lists leave empty.
admin::Mailing MailingSummary(const queue::MailingStatus& status, absl::Time now);

// What the nodes and the queue say about a mailing that is sending.
struct MailingOutlook {
  admin::MailingEstimate estimate;
  // Recipients that are due, by the limit that they wait for: "the rate limit of stream news".
  std::map<std::string, uint64_t> limited;
  // Recipients that wait for a retry, by destination, where they could be counted.
  std::map<std::string, uint64_t> deferred;
};

// What the policy and the records say about a mailing's mail.
struct MailingRestraints {
  // "50000 messages in 1 hour"; empty: the stream has no rate limit.
  std::string stream_rate;
  // Why delivery to a destination is paused; empty: it is not. May be null.
  std::function<std::string(const std::string& destination)> pause_of;
  std::optional<MailingOutlook> outlook = std::nullopt;
};
admin::Mailing MailingDetails(const queue::MailingStatus& status,
                              const MailingRestraints& restraints, absl::Time now);

admin::MailingFailure MailingFailureOf(const queue::rows::FailureRow& row);

}  // namespace holdfast::node
