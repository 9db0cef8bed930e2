// smtp/protocol/reply_summary.h
// A remote server's reply may repeat an address or other details of the message that it answers.
// Its words are therefore shown only to the owner of that message and to administrators. Everybody
// else gets a summary, which has the codes and the cause: "421 4.7.0 (cause: rate)".
//
// Shared state, such as the reason of a pause, keeps the words for administrators. Its texts pass
// through these functions on their way into another message or to any other reader. A reply is
// found by its code, so a text of our own must not quote a reply without the code.
//
// Threads: pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "smtp/protocol/reply_meaning.h"

namespace holdfast::smtp {

// `reason` is a reply, or a text of ours that may quote one. The first reply, and all that follows
// it, is replaced with its summary. Mail addresses in the rest lose their local parts.
std::string PublicReason(std::string_view reason, ReplyRules rules = {});
// The same for a sentence of ours, which may begin with a count: "450 recipients are queued".
std::string PublicSentence(std::string_view sentence, ReplyRules rules = {});

// The cause, if `text` begins with a summary. The reply code may be missing.
std::optional<ReplyCause> SummarizedCause(std::string_view text);
// Whether PublicReason() has replaced a reply in `text`.
bool HasReplySummary(std::string_view text);

}  // namespace holdfast::smtp
