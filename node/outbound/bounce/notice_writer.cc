#include "node/outbound/bounce/notice_writer.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/redaction.h"
#include "node/outbound/bounce/backscatter.h"
#include "node/outbound/bounce/own_mail.h"
#include "node/outbound/bounce/reply_topic.h"
#include "node/outbound/bounce/returned_content.h"
#include "node/replication/groups/body_compression.h"
#include "queue/dsn/report.h"
#include "queue/state/forwarded_rows.h"
#include "smtp/mime/field_text.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

// A header section longer than this is cut: a notice must stay small.
constexpr uint64_t kReturnedHeaderBytesMax = 64 * 1024;

void ReplaceIgnoringCase(std::string_view from, std::string_view to, std::string* text) {
  const std::string lower = smtp::ToLowerAscii(*text);
  const std::string wanted = smtp::ToLowerAscii(from);
  for (size_t at = lower.rfind(wanted); at != std::string::npos && !wanted.empty();
       at = at < wanted.size() ? std::string::npos : lower.rfind(wanted, at - wanted.size())) {
    text->replace(at, wanted.size(), to);
  }
}

// Where an alias leads is private.
void HideTarget(const command::Recipient& recipient, queue::ReportRecipient* out) {
  const std::string_view target = recipient.address();
  const size_t at = target.rfind('@');
  constexpr std::string_view kPlace = "\x01";  // Keeps the alias from the second replacement.
  ReplaceIgnoringCase(target, kPlace, &out->text);
  ReplaceIgnoringCase(target.substr(at + 1), queue::kHiddenDomain, &out->text);
  // One reply may answer several recipients, and name another target at that domain.
  const std::string at_domain = "@" + std::string(queue::kHiddenDomain);
  for (size_t found = 0; (found = out->text.find(at_domain)) != std::string::npos;) {
    const size_t begin = out->text.find_last_of(" <", found) + 1;
    out->text.erase(begin, found + 1 - begin);
  }
  ReplaceIgnoringCase(kPlace, recipient.forwarded_for(), &out->text);
  out->address = recipient.forwarded_for();
  out->is_alias = true;
  out->remote.clear();
}

queue::ReportRecipient RecipientOf(const queue::MessageView& message, const NoticeFact& fact,
                                   const PolicySnapshot& policy) {
  const command::Envelope& envelope = message.row.envelope();
  const command::Recipient& recipient = envelope.recipients(static_cast<int>(fact.recipient));
  const bool is_forwarded = !recipient.forwarded_for().empty();
  queue::ReportRecipient out;
  out.address = recipient.address();
  out.orcpt = recipient.orcpt();
  out.code = fact.code;
  out.enhanced = fact.enhanced;
  out.text = WithoutLoginUser(fact.text);
  out.remote = fact.remote;
  out.last_attempt = fact.last_attempt;
  out.verdict = fact.verdict;
  out.retry_until = fact.retry_until;
  const RouteSettings& route = policy.RouteFor(
      recipient.destination(), is_forwarded ? envelope.srs_sender() : envelope.sender());
  smtp::ReplyFacts reply = smtp::RecordedReply(fact.code, fact.enhanced, fact.text, fact.remote);
  reply.stage = fact.stage;
  reply.configured = route.kind != NextHopKind::kMx;
  out.topic = ReplyTopicOf(smtp::ClassifyReply(reply, policy.settings().reply_rules));
  if (queue::IsPrivateTarget(recipient)) HideTarget(recipient, &out);
  return out;
}

}  // namespace

NoticeWriter::NoticeWriter(const NodeEnv& env, const raft::Store& store, GroupId group,
                           std::function<std::string()> next_queue_id)
    : NoticeWriter(
          [&store, group](const queue::rows::BodyRefRow& ref) {
            return store.ReadBody({group, ref.index(), ref.term(), ref.ordinal()});
          },
          env.hostname, std::move(next_queue_id)) {
  env_.emplace(env);
}

NoticeWriter::Original NoticeWriter::ReadOriginal(const queue::MessageView& message,
                                                  const queue::PlannedNotice& plan,
                                                  const PolicySnapshot& policy) const {
  Original original;
  const command::Envelope& envelope = message.row.envelope();
  const bool header_only =
      envelope.ret() == command::RETURN_HEADERS ||
      std::any_of(plan.recipients.begin(), plan.recipients.end(), [&](uint32_t recipient) {
        return DsnRestrictionFor(envelope, recipient, policy) != DsnRestriction::kNone;
      });
  original.full = queue::ReturnsFullContent(
      header_only, plan.kind, envelope.content_bytes(),
      std::min<uint64_t>(policy.settings().limits.notice_content_bytes_max,
                         queue::kReturnedContentBytesMax));
  for (const queue::rows::BodyRefRow& ref : message.row.bodies()) {
    absl::StatusOr<raft::Body> body = read_body_(ref);
    if (body.ok()) body = DecompressBody(*std::move(body), ref.uncompressed_bytes());
    if (!body.ok()) {
      Log(LogLevel::kError, "notice_without_original",
          {{"queue_id", message.queue_id.text()}, {"reason", Message(body.status())}});
      return {};
    }
    original.content += **body;
    if (!original.full) break;
  }
  if (original.full) return original;
  const size_t end = original.content.find("\r\n\r\n");
  original.content.resize(std::min<uint64_t>(
      end == std::string::npos ? original.content.size() : end + 2, kReturnedHeaderBytesMax));
  return original;
}

std::vector<MadeNotice> NoticeWriter::Make(const queue::MessageView& message,
                                           const std::vector<NoticeFact>& facts,
                                           const PolicySnapshot& policy, absl::Time now) const {
  // A mailing has one summary instead, and its bodies are a template.
  if (message.row.envelope().has_variables()) return {};
  queue::NoticeQuestion question;
  question.sender = message.row.envelope().sender();
  question.is_notice = message.row.envelope().is_notice();
  if (policy.settings().report_lost_notices) {
    question.postmaster_address = policy.settings().postmaster_address;
  }
  for (const NoticeFact& fact : facts) {
    if (DsnRestrictionFor(message.row.envelope(), fact.recipient, policy, fact.evidence) ==
        DsnRestriction::kWithheld) {
      continue;
    }
    const command::Recipient& recipient =
        message.row.envelope().recipients(static_cast<int>(fact.recipient));
    queue::NoticeSubject& subject = question.subjects.emplace_back();
    subject.recipient = fact.recipient;
    subject.notify = recipient.notify();
    subject.cause = fact.cause;
    subject.address = recipient.address();
    subject.delay_notice_always =
        fact.needs_no_notify ||
        policy.DestinationFor(recipient.destination()).retry.delay_notice_always;
  }
  const queue::NoticePlan plan = queue::NoticesFor(question);
  for (const uint32_t recipient : plan.untold) {
    // A notice of ours that is lost leaves a sender without word; what strangers send without a
    // sender is mostly an answer to spam.
    Log(question.is_notice ? LogLevel::kWarn : LogLevel::kInfo, "nobody_to_tell",
        {{"queue_id", message.queue_id.text()},
         {"to", message.row.envelope().recipients(static_cast<int>(recipient)).address()},
         {"mail", question.is_notice ? "a locally generated DSN" : "from the null sender"}});
  }
  std::vector<MadeNotice> made;
  for (const queue::PlannedNotice& planned : plan.notices) {
    std::optional<MadeNotice> notice = MakeOne(message, planned, facts, policy, now);
    if (notice) made.push_back(*std::move(notice));
  }
  return made;
}

std::optional<MadeNotice> NoticeWriter::MakeOne(const queue::MessageView& message,
                                                const queue::PlannedNotice& plan,
                                                const std::vector<NoticeFact>& facts,
                                                const PolicySnapshot& policy,
                                                absl::Time now) const {
  const command::Envelope& envelope = message.row.envelope();
  const std::optional<command::Recipient> to = OwnMailRecipient(plan.to);
  if (!to) {
    Log(LogLevel::kWarn, "notice_not_addressable",
        {{"queue_id", message.queue_id.text()}, {"to", plan.to}});
    return std::nullopt;
  }
  const std::string& address = to->address();
  queue::ReportFacts report;
  report.kind = plan.kind;
  report.reporting_mta = hostname_;
  report.mail_name = policy.settings().mail_name.empty() ? hostname_ : policy.settings().mail_name;
  report.queue_id = message.queue_id.ToString();
  report.notice_id = next_queue_id_();
  report.now = now;
  report.to = address;
  report.for_postmaster = plan.for_postmaster;
  report.envid = envelope.envid();
  report.arrival = absl::FromUnixMicros(message.row.accepted_us());
  report.utf8_headers = envelope.utf8_headers();
  for (const NoticeFact& fact : facts) {
    if (std::find(plan.recipients.begin(), plan.recipients.end(), fact.recipient) !=
        plan.recipients.end()) {
      report.recipients.push_back(RecipientOf(message, fact, policy));
    }
  }
  const Original original = ReadOriginal(message, plan, policy);
  // Only a notice to an international address can return an original as it was.
  ReturnedContent returned{original.content, original.full};
  if (smtp::IsSevenBit(address)) returned = MakeReturnedContent(original.content, original.full);
  report.content = returned.bytes;
  report.content_is_full = returned.full;
  queue::Report text = queue::BuildReport(report);

  MadeNotice made;
  made.enqueue =
      EnqueueOwnMail({report.notice_id, text.message_id, *to, text.bytes, now,
                      policy.DestinationFor(to->destination()).retry.null_sender_expiry});
  if (env_)
    AddressOwnMail(*env_, &made.enqueue, &text.bytes, plan.for_postmaster ? nullptr : &envelope);
  made.body = std::make_shared<const std::string>(std::move(text.bytes));
  return made;
}

}  // namespace holdfast::node
