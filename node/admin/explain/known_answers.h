// node/admin/explain/known_answers.h
// The explanation and advice that the table of replies (smtp/protocol/reply_meaning.h) has for a
// stored reply. A reply without one is shown as it came.
// Threads: a pure function.
#pragma once

#include <string_view>

#include "smtp/protocol/reply_meaning.h"

namespace holdfast::node {

using KnownAnswer = smtp::ReplyExplanation;

// Looks up a reply such as "421 4.7.28 ..."; nullptr if it is unknown.
inline const KnownAnswer* MeaningOf(std::string_view answer) {
  return smtp::LookUpStoredReply(answer).explanation;
}

}  // namespace holdfast::node
