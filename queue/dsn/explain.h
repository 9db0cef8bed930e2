// queue/dsn/explain.h
// Status codes in words that the sender of a mail understands (RFC 3463).
// Threads: any; pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "queue/dsn/report.h"

namespace holdfast::queue {

// "There is no mailbox with this name at example.net." Always a whole sentence. With `code` 0 the
// status is this relay's own finding, and the sentence does not say that the remote spoke.
// Otherwise `topic` selects the sentence.
std::string ExplainStatus(std::string_view enhanced, uint32_t code, ReplyTopic topic,
                          std::string_view domain);

// "5.1.1" or the best that `code` allows ("5.0.0", "4.0.0"); never malformed. `failed` turns class
// 4 into what it was when given up, without changing the digits that were said.
std::string CleanEnhanced(std::string_view enhanced, uint32_t code, bool failed);

// A remote's words begin with its own enhanced code, which need not be the one that we keep beside
// them: nobody wants to read both.
bool BeginsWithStatus(std::string_view text);
// A recorded result in one line. A reply (`code` is not 0) that had no enhanced code is recorded
// with the status X.0.0, which is left out.
std::string RecordedReplyText(uint32_t code, std::string_view enhanced, std::string_view text);
// Removes our status from a stored reply such as "554 4.7.1 5.7.1 ..." or "554 4.0.0 ...".
std::string ReplyAsReceived(std::string stored);

}  // namespace holdfast::queue
