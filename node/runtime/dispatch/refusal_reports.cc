#include "node/runtime/dispatch/refusal_reports.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <utility>

#include "base/redaction.h"
#include "base/text.h"
#include "node/inbound/api/idempotency.h"
#include "node/outbound/bounce/own_mail.h"
#include "node/replication/env/node_health.h"
#include "node/replication/groups/group_tables.h"
#include "node/replication/groups/groups.h"
#include "node/runtime/dispatch/outcome_writer.h"
#include "queue/dsn/text_lines.h"
#include "queue/state/idempotency_rows.h"
#include "queue/state/rows.h"

namespace holdfast::node {
namespace {

// It takes the place of the user in idempotency keys. No user's name has a line break.
constexpr std::string_view kRefusalScope = "\nwithheld refusal";

bool WantsEarlyDsn(const command::Envelope& envelope, const std::string& address) {
  if (envelope.standing() < command::STANDING_TRUSTED || envelope.bulk() ||
      envelope.sender().empty())
    return false;
  return std::ranges::any_of(envelope.recipients(), [&address](const command::Recipient& one) {
    return one.address() == address &&
           (one.notify() == 0 || (one.notify() & queue::kNotifyDelay) != 0);
  });
}

std::string PostmasterText(const WithheldRefusal& refusal) {
  const auto clean = [](const std::string& text) { return queue::CleanText(text, /*utf8=*/false); };
  std::string text;
  queue::AppendWrapped(format("Mail to <{}> is still queued after this reply, and its sender "
                              "cannot be told:",
                              clean(refusal.address)),
                       0, text);
  text += "\r\n";
  queue::AppendWrapped(clean(WithoutLoginUser(refusal.reply)), 4, text);
  return text + format(
                    "\r\nOther mail with this cause is not reported for a day.\r\n\r\n"
                    "To see why the message waits, run: holdfast queue why {}\r\n"
                    "To see all refused mail, run: holdfast overview\r\n",
                    refusal.queue_id.text());
}

}  // namespace

struct RefusalReports::Report {
  IdempotencyClaim claim;
  command::Enqueue enqueue = {};
  std::string content = {};
};

RefusalReports::RefusalReports(const Parts& parts) : parts_(parts) {
  for (uint32_t number = 1; number <= parts_.queue_groups; ++number)
    unloaded_.insert(GroupId{number});
  parts_.duties.Add({.name = "refusal_reports",
                     .context = parts_.apply,
                     .interval = absl::Seconds(1),
                     .pass = [this](const DutyPass& pass) { Pass(pass); }});
}

void RefusalReports::OnEvents(GroupId group, const std::vector<queue::Event>& events) {
  refusals_.OnEvents(group, events, parts_.policy.Current()->settings().reply_rules);
}

std::vector<RefusalCause> RefusalReports::ByCause() const {
  MutexLock lock(mutex_);
  return causes_;
}

void RefusalReports::Pass(const DutyPass& pass) {
  if (!parts_.policy.known()) return;
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  for (const GroupId group : std::exchange(unloaded_, {})) {
    refusals_.Load(group, GroupReader(*parts_.groups.Rows(group)), policy->settings().reply_rules);
  }
  {
    MutexLock lock(mutex_);
    causes_ = refusals_.ByCause();
  }
  if (!parts_.health.MayDeliver()) return;
  const absl::Time now = parts_.clock.Now();
  const auto leads = [this](GroupId group) { return parts_.groups.LeaderOf(group).here; };
  std::set<std::string> proposed;
  for (const std::vector<WithheldRefusal>& refusals : refusals_.Due(now, leads, kMessagesMax)) {
    std::optional<Report> report = ReportFor(refusals);
    if (!report) refusals_.SetReported(refusals);
    if (!report || !proposed.insert(report->claim.key).second) continue;
    command::Command command;
    command.set_policy_version(policy->version());
    *command.mutable_enqueue() = std::move(report->enqueue);
    AttachIdempotencyKey(report->claim, "", now, &command);
    // Unless the queue has answered, the next pass proposes it again.
    const auto on_answer = [this, refusals](const raft::ProposeResult& result) {
      if (result.index == raft::LogIndex{} || absl::IsUnavailable(result.status)) return;
      parts_.apply.Post([this, refusals] { refusals_.SetReported(refusals); });
    };
    parts_.groups.Propose(report->claim.group, std::move(command),
                          BodiesOf(std::move(report->content)), pass.Until(on_answer));
    if (proposed.size() == kProposalsMax) break;
  }
}

std::optional<RefusalReports::Report> RefusalReports::Claim(const std::string& sender,
                                                            smtp::ReplyCause cause,
                                                            absl::Duration interval) const {
  Report report{IdempotencyKeys({parts_, interval})
                    .Claim(kRefusalScope, format("{} {}", smtp::ToString(cause), sender), "")};
  // Apply decides. This only spares the log the commands that it would refuse.
  const auto known = queue::ReadIdempotencyKey(GroupReader(*parts_.groups.Rows(report.claim.group)),
                                               report.claim.key);
  if (known.ok() && *known && (*known)->expires_us() > absl::ToUnixMicros(parts_.clock.Now()))
    return std::nullopt;
  return report;
}

std::optional<RefusalReports::Report> RefusalReports::ReportFor(
    const std::vector<WithheldRefusal>& refusals) const {
  const WithheldRefusal& first = refusals.front();
  const std::unique_ptr<raft::StateReader> rows = parts_.groups.Rows(first.group);
  const auto message = queue::ReadMessage(GroupReader(*rows), first.queue_id);
  if (!message.ok() || message->held() || message->envelope().is_digest()) return std::nullopt;
  const auto wanted = std::ranges::find_if(refusals, [&message](const WithheldRefusal& one) {
    return WantsEarlyDsn(message->envelope(), one.address);
  });
  if (message->warned_us() >= absl::ToUnixMicros(first.since)) return std::nullopt;
  if (wanted == refusals.end()) return PostmasterReport(first);
  std::optional<Report> report = Claim(absl::AsciiStrToLower(message->envelope().sender()),
                                       wanted->meaning.cause, kSenderInterval);
  if (!report) return std::nullopt;
  const absl::Time now = parts_.clock.Now();
  const auto view = queue::ShowMessage(GroupReader(*rows), first.queue_id, now);
  if (!view.ok()) return std::nullopt;
  const NoticeWriter notices = parts_.notices(first.group);
  std::vector<MadeNotice> made = OutcomeWriter(notices, parts_.next_hops)
                                     .MakeDelayNotices(*view, *parts_.policy.Current(), now);
  if (made.empty()) return PostmasterReport(*wanted);
  report->enqueue = std::move(made.front().enqueue);
  report->content = *made.front().body;
  return report;
}

std::optional<RefusalReports::Report> RefusalReports::PostmasterReport(
    const WithheldRefusal& refusal) const {
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  const PolicySettings& settings = policy->settings();
  const std::optional<command::Recipient> to = OwnMailRecipient(settings.postmaster_address);
  if (!to || to->address() == refusal.address ||
      refusal.meaning.cause == smtp::ReplyCause::kContent)
    return std::nullopt;
  std::optional<Report> report = Claim("", refusal.meaning.cause, kPostmasterInterval);
  if (!report) return std::nullopt;
  const absl::Time now = parts_.clock.Now();
  const std::string& name = settings.mail_name.empty() ? parts_.hostname : settings.mail_name;
  const std::string queue_id = parts_.next_queue_id();
  const std::string message_id = format("<{}@{}>", queue_id, name);
  report->content = format(
      "From: Mail Delivery System <MAILER-DAEMON@{0}>\r\nTo: <{1}>\r\n"
      "Subject: Holdfast: refused mail waits at {0} (cause: {2})\r\n"
      "Date: {3}\r\nMessage-ID: {4}\r\nAuto-Submitted: auto-generated\r\n"
      "MIME-Version: 1.0\r\nContent-Type: text/plain; charset=us-ascii\r\n\r\n{5}",
      name, to->address(), smtp::ToString(refusal.meaning.cause),
      absl::FormatTime("%a, %d %b %Y %H:%M:%S +0000", now, absl::UTCTimeZone()), message_id,
      PostmasterText(refusal));
  report->enqueue =
      EnqueueOwnMail({queue_id, message_id, *to, report->content, now,
                      policy->DestinationFor(to->destination()).retry.null_sender_expiry});
  report->enqueue.mutable_envelope()->set_is_digest(true);  // Its failure causes no further mail.
  AddressOwnMail(parts_, &report->enqueue, &report->content);
  return report;
}

}  // namespace holdfast::node
