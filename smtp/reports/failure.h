// smtp/reports/failure.h
// What a DSN says about one recipient, by the reply table (smtp/protocol/reply_meaning.h).
// Threads: pure functions.
#pragma once

#include <string>

#include "smtp/protocol/reply_meaning.h"
#include "smtp/reports/report.h"

namespace holdfast::smtp {

struct ReportedFailure {
  enum class Kind { kNone, kDelayed, kFailed };

  Kind kind = Kind::kNone;  // kNone: it reports a delivery, or has an unknown action.
  int code = 0;             // Of the SMTP reply that the DSN quotes; 0 if there is none.
  EnhancedCode enhanced;
  std::string text;
  ReplyMeaning meaning;  // An unknown recipient is never certain for a delay or an expiry.
};

// `recipient` is one of the report's.
ReportedFailure ClassifyFailure(const Report& report, const ReportedRecipient& recipient,
                                ReplyRules rules = {});

}  // namespace holdfast::smtp
