#include "node/runtime/actions/announcements.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/text.h"
#include "node/backup_mx/outage/outage_notice.h"
#include "node/backup_mx/outage/primary_state.h"
#include "node/common/json_string.h"
#include "node/outbound/bounce/own_mail.h"
#include "queue/dsn/text_lines.h"

namespace holdfast::node {
namespace {

std::string ActionKey(const AutomaticAction& action) {
  return format("{} {} {}", action.kind(), action.subject(), action.since_us());
}

int64_t ActionStamp(const AutomaticAction& action) {
  return action.ended_us() != 0 ? action.ended_us() : action.since_us();
}

queue::QueueId AnnouncementId(int64_t time_us, const std::string& key) {
  const auto hash = static_cast<uint32_t>(NameHash(format("{} {}", time_us, key)));
  return queue::QueueId::FromParts(static_cast<uint64_t>(time_us / 1000), hash >> 20, hash);
}

void AddAnnouncement(const AutomaticAction& action, absl::Time now, record::Announcements* state) {
  *state->add_unrecorded() = action;
  if (state->unmailed().empty()) {
    state->set_mail_due_us(std::max(absl::ToUnixMicros(now + kAnnouncementDelay),
                                    state->mailed_us() + state->mail_interval_us()));
  }
  if (state->unmailed_size() < kAnnouncedPerMailMax) {
    *state->add_unmailed() = action;
  } else {
    state->set_omitted(state->omitted() + 1);
  }
}

void DecideAnnouncementMail(absl::Time now, record::Announcements* state) {
  if (state->unmailed().empty() || absl::ToUnixMicros(now) < state->mail_due_us()) return;
  const bool was_quiet =
      now - absl::FromUnixMicros(state->mailed_us()) > 2 * kAnnouncementIntervalMax;
  const absl::Duration last =
      was_quiet ? kAnnouncementDelay : absl::Microseconds(state->mail_interval_us());
  state->set_mail_interval_us(
      absl::ToInt64Microseconds(std::min(2 * last, kAnnouncementIntervalMax)));
  state->set_mailed_us(absl::ToUnixMicros(now));
  state->set_mail_pending(true);
}

void AppendAnnouncements(const record::Announcements& state, std::string& out) {
  const auto clean = [](const std::string& text) { return queue::CleanText(text, /*utf8=*/false); };
  for (const AutomaticAction& action : state.unmailed()) {
    const bool began = action.ended_us() == 0;
    queue::AppendWrapped(format("{} at {}: {}, {}", began ? "Began" : "Ended",
                                OutageTimeText(absl::FromUnixMicros(ActionStamp(action))),
                                action.kind(), clean(action.subject())),
                         0, out);
    if (began) {
      queue::AppendWrapped(clean(action.evidence()), 2, out);
      out += format("  {}, run:\r\n    {}\r\n",
                    action.command() == Remedy{"overview"}.Command()
                        ? "To watch it"
                        : "If it is still in force after the repair",
                    clean(action.command()));
    }
    out += "\r\n";
  }
  if (state.omitted() > 0) out += format("{} further changes are not listed.\r\n", state.omitted());
  out += "To see what is in force now, run: holdfast action list\r\n";
}

}  // namespace

record::Announcements NextAnnouncements(record::Announcements state,
                                        const std::vector<AutomaticAction>& in_force,
                                        absl::Time now) {
  state.clear_unrecorded();
  if (state.mail_pending()) {
    state.clear_mail_pending();
    state.clear_unmailed();
    state.clear_omitted();
  }
  std::set<std::string> unannounced;
  for (const AutomaticAction& action : in_force) unannounced.insert(ActionKey(action));
  const auto has_room = [&state] { return state.unrecorded_size() < kAnnouncedPerStepMax; };
  size_t bytes = 0;
  for (AutomaticAction& action : std::exchange(*state.mutable_in_force(), {})) {
    if (unannounced.erase(ActionKey(action)) > 0 || !has_room()) {
      bytes += action.ByteSizeLong();
      *state.add_in_force() = std::move(action);
      continue;
    }
    action.set_ended_us(absl::ToUnixMicros(now));
    AddAnnouncement(action, now, &state);
  }
  for (const AutomaticAction& action : in_force) {
    if (!has_room() || bytes >= kAnnouncedBytesMax) break;
    if (unannounced.erase(ActionKey(action)) == 0) continue;
    AddAnnouncement(action, now, &state);
    AutomaticAction& kept = *state.add_in_force() = action;
    kept.clear_evidence();
    kept.clear_command();
    bytes += kept.ByteSizeLong();
  }
  DecideAnnouncementMail(now, &state);
  return state;
}

command::Command AnnouncementEvent(const AutomaticAction& action) {
  const bool began = action.ended_us() == 0;
  command::Command command;
  command::Feedback& event = *command.mutable_feedback();
  event.set_kind(command::Feedback::ANNOUNCEMENT);
  event.set_event_type(began ? "action_began" : "action_ended");
  event.set_stamped_us(ActionStamp(action));
  event.set_queue_id(AnnouncementId(ActionStamp(action), ActionKey(action)).ToString());
  event.set_address_hash(began ? "began" : "ended");
  event.set_user(action.user());
  event.set_mailing(action.mailing());
  event.set_text(
      format("{}, {}{}{}", action.kind(), action.subject(), began ? ": " : "", action.evidence()));
  std::string& json = *event.mutable_metadata();
  AppendJsonString(action.kind(), &json.append("{\"kind\":"));
  AppendJsonString(action.subject(), &json.append(",\"subject\":"));
  if (began) AppendJsonString(action.command(), &json.append(",\"command\":"));
  json.push_back('}');
  return command;
}

std::optional<AnnouncementMail> WriteAnnouncementMail(const record::Announcements& state,
                                                      const PolicySnapshot& policy,
                                                      const std::string& hostname) {
  const PolicySettings& settings = policy.settings();
  const std::optional<command::Recipient> to = OwnMailRecipient(settings.postmaster_address);
  if (!state.mail_pending() || !to) return std::nullopt;
  const std::string& name = settings.mail_name.empty() ? hostname : settings.mail_name;
  const absl::Time date = absl::FromUnixMicros(state.mailed_us());
  AnnouncementMail mail;
  mail.command.set_policy_version(policy.version());
  const std::string queue_id = AnnouncementId(state.mailed_us(), "mail").ToString();
  const std::string message_id = format("<{}@{}>", queue_id, name);
  mail.content = format(
      "From: Mail Delivery System <MAILER-DAEMON@{0}>\r\nTo: <{1}>\r\n"
      "Subject: Holdfast: automatic actions at {0} ({2} in force)\r\n"
      "Date: {3}\r\nMessage-ID: {4}\r\nAuto-Submitted: auto-generated\r\n"
      "MIME-Version: 1.0\r\nContent-Type: text/plain; charset=us-ascii\r\n\r\n",
      name, to->address(), state.in_force_size(),
      absl::FormatTime("%a, %d %b %Y %H:%M:%S +0000", date, absl::UTCTimeZone()), message_id);
  AppendAnnouncements(state, mail.content);
  command::Enqueue& enqueue = *mail.command.mutable_enqueue();
  enqueue = EnqueueOwnMail({queue_id, message_id, *to, mail.content, date,
                            policy.DestinationFor(to->destination()).retry.null_sender_expiry});
  enqueue.mutable_envelope()->set_is_digest(true);  // Its failure must cause no further mail.
  UseQueueIdAsIdempotencyKey(&mail.command);
  return mail;
}

}  // namespace holdfast::node
