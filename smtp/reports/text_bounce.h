// smtp/reports/text_bounce.h
// Reads bounces that have no machine-readable part, as qmail, Exim and older Exchange write them.
// Threads: pure functions.
// Limits:  those of report.h.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "smtp/reports/report.h"

namespace holdfast::smtp {

// The part of a bounce's text that precedes the returned message.
std::string_view WithoutReturnedMessage(std::string_view text);

// The recipients that `text` reports on, with the reply that it quotes for each, or else its own
// words. Empty unless a mail system quotes a reply, or states that mail has failed or is delayed.
// Automatic replies and mail from people are no bounces. `null_sender`: see ParseReport().
std::vector<ReportedRecipient> ReadTextBounce(std::string_view header, std::string_view text,
                                              bool null_sender = false);

// `text` as one printable line with single spaces.
std::string ReportLine(std::string_view text, size_t bytes_max = kReportFieldBytesMax);

}  // namespace holdfast::smtp
