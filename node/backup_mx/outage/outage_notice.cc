#include "node/backup_mx/outage/outage_notice.h"

#include <algorithm>

#include "base/text.h"
#include "queue/dsn/text_lines.h"
#include "smtp/protocol/reply_summary.h"

namespace holdfast::node {
namespace {

using NoticeKind = OutageNotice::Kind;

std::string NoticeSubject(NoticeKind kind, const std::vector<NoticeDomain>& domains) {
  const std::string what =
      domains.size() == 1 ? domains.front().name : format("{} domains", domains.size());
  switch (kind) {
    case NoticeKind::kDown:
      return format("Mail server down: mail for {} is being queued", what);
    case NoticeKind::kExpiry:
      return format("Mail server still down: queued mail for {} expires soon", what);
    case NoticeKind::kPaused:
      return format("Delivery paused: the mail server refuses recipients of {}", what);
    case NoticeKind::kRefusing:
      return format("Mail refused: the mail server does not accept queued mail for {}", what);
    case NoticeKind::kRecovered:
      break;
  }
  return format("Mail server recovered: delivery for {} has resumed", what);
}

std::string NoticeParagraph(const OutageNotice& notice, const NoticeAddressing& addressing) {
  const std::string since = OutageTimeText(notice.since);
  switch (notice.kind) {
    case NoticeKind::kDown:
      return format(
          "The mail server {} has accepted no mail since {}. {} is queuing the mail for the "
          "domains "
          "below, and will deliver it automatically when the server works again.",
          addressing.primary, since, addressing.mail_name);
    case NoticeKind::kExpiry:
      return format(
          "The mail server {} has accepted no mail since {}. Queued mail that cannot be delivered "
          "before it expires will not reach its recipients. Repair the server, or ask the operator "
          "of {} to keep the mail longer.",
          addressing.primary, since, addressing.mail_name);
    case NoticeKind::kPaused:
      return format(
          "The mail server {} answers, but refuses recipients that should exist. It may have "
          "lost its mailboxes or its list of users. Delivery is paused, and the mail stays queued. "
          "Repair the server. If delivery does not resume within 15 minutes, ask the operator of "
          "{} to resume it.",
          addressing.primary, addressing.mail_name);
    case NoticeKind::kRefusing:
      return format(
          "The mail server {0} answers, but does not accept mail that {1} relays for the "
          "domains below. Check that it is configured for these domains, and exempt all "
          "servers of the relay from its SPF and blocklist checks; the relay's operator can "
          "name them. The mail stays queued, and will be delivered after the repair.",
          addressing.primary, addressing.mail_name);
    case NoticeKind::kRecovered:
      break;
  }
  if (notice.since == notice.at) {
    return format(
        "The mail server {} accepts mail for the domains below again. No action is needed.",
        addressing.primary);
  }
  return format(
      "The outage of the mail server {}, which began at {}, is over. {} is delivering any mail "
      "that is still queued. No action is needed.",
      addressing.primary, since, addressing.mail_name);
}

std::string NoticeDomainLine(const NoticeDomain& domain) {
  std::string line = format("  {}: {} queued {}", domain.name, domain.messages,
                            domain.messages == 1 ? "message" : "messages");
  if (domain.first_expiry)
    line += format(", first expiry {}", OutageTimeText(*domain.first_expiry));
  line += "\r\n";
  return line;
}

}  // namespace

std::string OutageTimeText(absl::Time time) {
  return absl::FormatTime("%Y-%m-%d %H:%M UTC", time, absl::UTCTimeZone());
}

queue::QueueId OutageNoticeId(const OutageNotice& notice, const NoticeAddressing& addressing) {
  const uint64_t hash =
      NameHash(format("{} {} {} {}", static_cast<int>(notice.kind), absl::ToUnixMicros(notice.at),
                      addressing.contact, addressing.primary));
  // The time contributes ten more bits to the 32 that an id has for its node and counter.
  const uint64_t milliseconds = static_cast<uint64_t>(absl::ToUnixMillis(notice.at));
  return queue::QueueId::FromParts(milliseconds - (hash >> 32) % 1000,
                                   static_cast<uint32_t>(hash) >> 20, static_cast<uint32_t>(hash));
}

OutageMessage WriteOutageNotice(const OutageNotice& notice, const NoticeAddressing& addressing,
                                const std::vector<NoticeDomain>& domains) {
  OutageMessage message;
  message.message_id =
      format("<{}@{}>", OutageNoticeId(notice, addressing).text(), addressing.mail_name);
  std::string& out = message.bytes;
  const auto field = [&out](std::string_view name, const std::string& value) {
    queue::AppendField(name, queue::CleanText(value, /*utf8=*/true), out);
  };
  field("From", format("Mail Delivery System <MAILER-DAEMON@{}>", addressing.mail_name));
  field("To", format("<{}>", addressing.contact));
  if (!addressing.reply_to.empty()) field("Reply-To", format("<{}>", addressing.reply_to));
  field("Subject", NoticeSubject(notice.kind, domains));
  field("Date", absl::FormatTime("%a, %d %b %Y %H:%M:%S +0000", notice.at, absl::UTCTimeZone()));
  field("Message-ID", message.message_id);
  field("Auto-Submitted", "auto-generated");
  field("MIME-Version", "1.0");
  field("Content-Type", "text/plain; charset=us-ascii");
  out += "\r\n";
  queue::AppendWrapped(NoticeParagraph(notice, addressing), 0, out);
  out += "\r\n";
  const size_t listed = std::min(domains.size(), kNoticeDomainsMax);
  for (size_t i = 0; i < listed; ++i) out += NoticeDomainLine(domains[i]);
  if (listed < domains.size()) out += format("  and {} more\r\n", domains.size() - listed);
  if (!notice.detail.empty()) {
    out += "\r\nDetails:\r\n";
    // The reply may have answered mail for another contact's domain.
    const std::string detail = smtp::PublicReason(notice.detail);
    queue::AppendWrapped(queue::CleanText(detail, /*utf8=*/false), 2, out);
  }
  return message;
}

}  // namespace holdfast::node
