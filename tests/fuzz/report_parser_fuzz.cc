// DSNs and feedback reports, which anyone may send. What comes out is bounded and printable, and
// only a failure names an unknown recipient.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/check.h"
#include "smtp/reports/failure.h"
#include "smtp/reports/report.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace holdfast::smtp;
  const auto check = [](const std::string& text) {
    HOLDFAST_CHECK(Printable(text, kReportFieldBytesMax) == text);
  };
  const Report report = ParseReport(std::string_view(reinterpret_cast<const char*>(data), size));
  HOLDFAST_CHECK(report.recipients.size() <= kReportRecipientsMax);
  HOLDFAST_CHECK(report.recipients.empty() == (report.kind != ReportKind::kDeliveryStatus));
  HOLDFAST_CHECK(report.original_header.size() <= kReportPartBytesMax);
  check(report.subject);
  check(report.feedback_type);
  check(report.original_mail_from);
  for (const std::string& value : FieldValues(report.original_header, "Return-Path")) check(value);
  for (const ReportedRecipient& recipient : report.recipients) {
    check(recipient.final_recipient);
    check(recipient.remote_mta);
    const ReportedFailure failure = ClassifyFailure(report, recipient);
    check(failure.text);
    HOLDFAST_CHECK(!failure.meaning.IsCertainly(ReplyCause::kNoSuchRecipient) ||
                   failure.kind == ReportedFailure::Kind::kFailed);
  }
  return 0;
}
