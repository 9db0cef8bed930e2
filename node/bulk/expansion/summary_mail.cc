#include "node/bulk/expansion/summary_mail.h"

#include <algorithm>

#include "base/redaction.h"
#include "base/text.h"
#include "base/utf8.h"
#include "node/outbound/bounce/own_mail.h"
#include "queue/dsn/text_lines.h"

namespace holdfast::node {
namespace {

constexpr int kSummaryReasonsMax = 10;

// Names come from users and replies from remote servers.
std::string SummaryValue(std::string_view text) {
  return queue::CleanText(CutUtf8(WithoutLoginUser(text), 200), /*utf8=*/true);
}

std::string SummaryTime(absl::Time time) {
  return absl::FormatTime("%Y-%m-%d %H:%M:%S UTC", time, absl::UTCTimeZone());
}

std::string SummaryText(const queue::MailingStatus& status, absl::Time now) {
  const command::MailingDefinition& definition = status.definition;
  const queue::rows::MailingCounts& counts = status.stats.counts();
  const bool cancelled = status.state.phase() == command::MailingState::CANCELLED;
  std::string text = format("Mailing {} {}.\r\n\r\n", definition.id(),
                            cancelled ? "was cancelled" : "has finished");
  const auto add = [&text](std::string_view label, const std::string& value) {
    if (!value.empty()) text += format("{:<13}{}\r\n", label, value);
  };
  add("Name:", SummaryValue(definition.name()));
  add("Subject:", SummaryValue(definition.subject()));
  add("Start:", SummaryTime(absl::FromUnixMicros(status.state.start_us())));
  add("End:", SummaryTime(now));
  text += "\r\n";
  add("Recipients:", std::to_string(counts.accepted()));
  add("Delivered:", std::to_string(counts.delivered()));
  add("Bounced:", std::to_string(counts.bounced()));
  add("Expired:", std::to_string(counts.expired()));
  add("Suppressed:", std::to_string(counts.suppressed()));
  add("Cancelled:", std::to_string(counts.cancelled()));
  if (status.stats.reasons_size() > 0) text += "\r\nThe most frequent failures:\r\n";
  for (int i = 0; i < std::min(status.stats.reasons_size(), kSummaryReasonsMax); ++i) {
    const queue::rows::ReasonCount& reason = status.stats.reasons(i);
    text += format("  {} {}, for example: {}\r\n", reason.recipients(), reason.reason(),
                   SummaryValue(reason.example()));
  }
  text += format(
      "\r\nBounces and complaints can still arrive. For the current counts and the\r\n"
      "failed recipients, use these commands within {1} days:\r\n\r\n"
      "  holdfast mailing status {0}\r\n  holdfast mailing failures {0}\r\n",
      definition.id(), absl::ToInt64Hours(queue::kMailingKeptFor) / 24);
  return text;
}

}  // namespace

std::optional<SummaryMail> MakeSummaryMail(const queue::MailingStatus& status,
                                           const std::string& queue_id,
                                           const std::string& mail_name, absl::Time now,
                                           absl::Duration expiry) {
  const std::optional<command::Recipient> to = OwnMailRecipient(status.definition.summary_to());
  if (status.state.batches() == 0 || !to) return std::nullopt;
  const std::string domain = queue::CleanText(mail_name, /*utf8=*/false);

  SummaryMail mail;
  const std::string message_id = format("<{}@{}>", queue_id, domain);
  const auto field = [&mail](std::string_view name, std::string_view value) {
    queue::AppendField(name, value, mail.content);
  };
  field("Date", absl::FormatTime("%a, %d %b %Y %H:%M:%S +0000", now, absl::UTCTimeZone()));
  field("From", format("Mail Delivery System <MAILER-DAEMON@{}>", domain));
  field("To", format("<{}>", to->address()));
  field("Subject", format("Summary of mailing {}: {} of {} delivered", status.definition.id(),
                          status.stats.counts().delivered(), status.stats.counts().accepted()));
  field("Message-ID", message_id);
  field("Auto-Submitted", "auto-generated");
  field("MIME-Version", "1.0");
  field("Content-Type", "text/plain; charset=utf-8");
  field("Content-Transfer-Encoding", "quoted-printable");
  mail.content += "\r\n";
  queue::AppendQuotedPrintable(SummaryText(status, now), mail.content);
  mail.enqueue = EnqueueOwnMail({queue_id, message_id, *to, mail.content, now, expiry});
  return mail;
}

}  // namespace holdfast::node
