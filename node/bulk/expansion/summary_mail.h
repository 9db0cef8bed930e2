// node/bulk/expansion/summary_mail.h
// The one message that reports a finished mailing, in the place of a DSN for each failure. Like a
// DSN it has the null sender, so nothing answers it.
// Threads: pure function.
#pragma once

#include <absl/time/time.h>

#include <optional>
#include <string>

#include "queue/state/mailing_status.h"

namespace holdfast::node {

struct SummaryMail {
  command::Enqueue enqueue;
  std::string content;
};

// nullopt: the mailing was never started, or its definition has no valid address for the summary.
std::optional<SummaryMail> MakeSummaryMail(const queue::MailingStatus& status,
                                           const std::string& queue_id,
                                           const std::string& mail_name, absl::Time now,
                                           absl::Duration expiry);

}  // namespace holdfast::node
