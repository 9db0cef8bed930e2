// smtp/reports/report.h
// ParseReport reads a delivery status notification (RFC 3464, RFC 6533) or a feedback report (ARF,
// RFC 5965). It finds the machine-readable part by its media type, in any multipart. A report
// inside an attached message is ignored, because it is about another message, unless both are from
// MAILER-DAEMON and the outer message has no report of its own. A bounce in plain text is read as
// a DSN (text_bounce.h), and a complaint in Microsoft's older format as a report of type "abuse".
//
// Threads: pure functions.
// Errors:  none. Real reports often violate the grammar, so what cannot be read is left empty, and
//          other mail has ReportKind::kUnknown. Truncated content is read as far as it goes.
// Limits:  kReportPartBytesMax of each part and kReportRecipientsMax recipients are read. Field
//          values are unfolded, made printable, and cut to kReportFieldBytesMax.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "smtp/protocol/reply.h"

namespace holdfast::smtp {

inline constexpr size_t kReportPartBytesMax = 64 << 10;
inline constexpr size_t kReportRecipientsMax = 100;
inline constexpr size_t kReportFieldBytesMax = 1024;

enum class ReportKind { kUnknown, kDeliveryStatus, kFeedback };

// The per-recipient fields of a DSN (RFC 3464 2.3), without types such as "rfc822;".
struct ReportedRecipient {
  std::string final_recipient;
  std::string original_recipient;
  std::string action;   // In lower case: "failed", "delayed", "delivered", ...
  EnhancedCode status;  // All zero if it is missing.
  std::string status_comment;
  std::string remote_mta;
  std::string diagnostic;
};

struct Report {
  ReportKind kind = ReportKind::kUnknown;
  std::string subject;
  std::string explanation;  // The first text part, or else whatever text there is.
  // The header section of the message that is reported on, as it was returned.
  std::string original_header;

  // For kDeliveryStatus; at least one.
  std::vector<ReportedRecipient> recipients;
  std::string envelope_id;  // The sender's ENVID, decoded; may be empty.

  // For kFeedback.
  std::string feedback_type;  // In lower case: "abuse", "opt-out", "auth-failure", ...
  std::string original_mail_from;
};

// `null_sender`: it came with MAIL FROM:<>, so no person wrote it.
Report ParseReport(std::string_view content, bool null_sender = false);

// Whether a recipient has asked not to get such mail, or has reported it as phishing. Other types,
// such as "auth-failure" and "not-spam", are not complaints.
bool IsComplaint(const Report& report);

// The values of all fields `name` of a header section, in order.
std::vector<std::string> FieldValues(std::string_view header, std::string_view name);

}  // namespace holdfast::smtp
