// ops/cli/output/mailing_print.h
// Mailings as text: the list, the status of one, and the progress line.
// Threads: functions of their arguments.
#pragma once

#include <ostream>
#include <string>

#include "proto/mailing.pb.h"

namespace holdfast::cli {

void PrintMailings(const admin::ListMailingsResponse& list, std::ostream& out);
void PrintMailing(const admin::Mailing& mailing, std::ostream& out);

// "998 delivered, 2 bounced": the counters that are not zero, without `accepted`.
std::string MailingCountsText(const admin::MailingCounts& counts);

// "[#####---------------]  25%  250 of 1,000  50/s  15 s left". `per_second`: recipients that have
// ended recently.
std::string MailingProgressLine(const admin::Mailing& mailing, double per_second);

}  // namespace holdfast::cli
