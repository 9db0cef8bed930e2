#include "node/backup_mx/forwarding/returned_dsn.h"

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "base/ascii.h"
#include "base/text.h"
#include "node/config/mail_rules.h"
#include "node/outbound/bounce/reply_topic.h"
#include "smtp/mime/from_addresses.h"
#include "smtp/mime/header_fields.h"
#include "smtp/mime/trace_header.h"
#include "smtp/protocol/esmtp_params.h"
#include "smtp/reports/failure.h"
#include "smtp/reports/text_bounce.h"

namespace holdfast::node {
namespace {

constexpr std::array kAuthorsFields = std::to_array<std::string_view>(
    {"date", "from", "sender", "to", "cc", "subject", "message-id", "in-reply-to", "references"});

std::string_view BeforeEmptyLine(std::string_view text) {
  return text.substr(0, text.find("\r\n\r\n"));
}

// A bounce in plain text has it in its text, after a line that introduces it.
std::string_view ReturnedHeaderOf(const smtp::Report& report) {
  if (!report.original_header.empty()) return report.original_header;
  std::string_view rest = report.explanation;
  rest.remove_prefix(smtp::WithoutReturnedMessage(rest).size());
  const size_t first = rest.find("Received:");
  return first == rest.npos ? "" : BeforeEmptyLine(rest.substr(first));
}

std::string AuthorsFieldsOf(std::string_view header) {
  std::string kept;
  while (const std::optional<smtp::HeaderField> field = smtp::TakeField(header)) {
    if (std::ranges::contains(kAuthorsFields, smtp::ToLowerAscii(field->name)))
      kept += format("{}: {}\r\n", field->name, Trimmed(field->text));
  }
  return kept;
}

// A host that got no ORCPT reports the target as the original recipient.
std::string AliasInReport(const smtp::ReportedRecipient& recipient, std::string_view header,
                          const PolicySnapshot& policy) {
  if (policy.Accepting(MailboxPath(recipient.original_recipient).domain_key) != nullptr)
    return recipient.original_recipient;
  const std::set<std::string> marks = smtp::EarlierForwardingMarks(header, /*queue_id=*/"");
  std::vector<std::string> named;
  for (const std::string& field : smtp::FieldValues(header, "Received")) {
    constexpr std::string_view kClause = " for <";
    const size_t at = field.find(kClause);
    if (at != field.npos)
      named.push_back(field.substr(0, field.find('>', at)).substr(at + kClause.size()));
  }
  for (const std::string_view name : {"To", "Cc"}) {
    if (marks.size() > 1) break;  // The report may concern an alias that got a blind copy.
    for (const std::string& field : smtp::FieldValues(header, name))
      std::ranges::move(smtp::FromAddresses("From: " + field), std::back_inserter(named));
  }
  const auto alias = std::ranges::find_if(
      named, [&marks](const auto& one) { return marks.contains(smtp::ForwardingMark(one)); });
  return alias != named.end() ? *alias : std::string(queue::kHiddenDomain);
}

bool IsFromMailSystem(std::string_view content) {
  return std::ranges::any_of(smtp::FromAddresses(BeforeEmptyLine(content)), [](const auto& one) {
    return smtp::ToLowerAscii(one).starts_with("mailer-daemon");
  });
}

queue::NoticeKind KindOfAction(const smtp::ReportedRecipient& recipient) {
  if (recipient.action == "delayed") return queue::NoticeKind::kDelayed;
  if (recipient.action == "delivered") return queue::NoticeKind::kDelivered;
  if (recipient.action == "relayed" || recipient.action == "expanded")
    return queue::NoticeKind::kRelayed;
  return queue::NoticeKind::kFailed;
}

}  // namespace

std::optional<ReturnedDsn> RewriteReturnedDsn(std::string_view content, queue::ReportFacts facts,
                                              const PolicySnapshot& policy) {
  smtp::Report report = smtp::ParseReport(content, /*null_sender=*/true);
  if (report.kind != smtp::ReportKind::kDeliveryStatus) {
    if (!IsFromMailSystem(content)) return std::nullopt;
    report.recipients.emplace_back().action = "failed";
  }
  const std::string_view header = ReturnedHeaderOf(report);
  // A DSN of ours has one action. NoticeKind is in the order of their importance.
  facts.kind = KindOfAction(std::ranges::min(report.recipients, {}, KindOfAction));
  for (const smtp::ReportedRecipient& reported : report.recipients) {
    if (KindOfAction(reported) != facts.kind) continue;
    const smtp::ReportedFailure failure =
        smtp::ClassifyFailure(report, reported, policy.settings().reply_rules);
    queue::ReportRecipient& one = facts.recipients.emplace_back();
    one.address = AliasInReport(reported, header, policy);
    one.is_alias = true;
    // Without a code, the DSN would present the status as a finding of this relay.
    one.code = static_cast<uint32_t>(failure.code);
    if (one.code == 0 && failure.kind != smtp::ReportedFailure::Kind::kNone)
      one.code = facts.kind == queue::NoticeKind::kFailed ? 550 : 450;
    if (failure.enhanced.class_digit != 0) one.enhanced = failure.enhanced.ToString();
    one.topic = ReplyTopicOf(failure.meaning);
  }
  const std::string returned = AuthorsFieldsOf(header);
  facts.content = returned;
  facts.envid = smtp::EncodeXtext(report.envelope_id);
  facts.arrival = absl::InfinitePast();
  return ReturnedDsn{queue::BuildReport(facts), std::move(report.recipients)};
}

}  // namespace holdfast::node
