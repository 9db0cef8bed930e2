#include "node/runtime/actions/action_announcer.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "base/log.h"
#include "base/redaction.h"
#include "node/outbound/bounce/own_mail.h"
#include "node/replication/control/features.h"
#include "node/replication/groups/group_tables.h"
#include "node/runtime/actions/announcements.h"
#include "node/security/auth/users.h"
#include "proto/command.pb.h"
#include "queue/state/queue_state.h"
#include "queue/state/rows.h"

namespace holdfast::node {
namespace {

constexpr std::string_view kAnnouncementsTable = "runtime/actions";
constexpr std::string_view kAnnouncementsKey = "announced";
constexpr GroupId kAnnouncementsGroup{1};

void LogAnnouncements(const record::Announcements& state) {
  for (const AutomaticAction& one : state.unrecorded()) {
    if (one.ended_us() != 0) {
      Log(LogLevel::kInfo, "action_ended", {{"kind", one.kind()}, {"subject", one.subject()}});
      continue;
    }
    Log(LogLevel::kWarn, "action_began",
        {{"kind", one.kind()},
         {"subject", one.subject()},
         {"reason", one.evidence()},
         {"command", one.command()}});
  }
}

}  // namespace

ActionAnnouncer::ActionAnnouncer(const Parts& parts) : parts_(parts), actions_(parts) {
  for (const char* kind : {"destination_pause", "next_hop_pause", "sender_pause", "address_pause",
                           "avoided_host", "fallback", "route_fault", "outage", "mailing_pause",
                           "user_suspension", "node_rebuild", "old_store", "rate_limit"}) {
    gauges_[kind] = &parts.registry.AddGauge(
        "holdfast_automatic_actions",
        "Automatic actions in force in the cluster, as in holdfast action list.", {{"kind", kind}});
  }
  parts.duties.Add({.name = "action_metrics",
                    .context = parts.apply,
                    .interval = kInterval,
                    .pass = [this](const DutyPass&) { Count(); }});
  parts.duties.Add({.name = "action_announcements",
                    .context = parts.apply,
                    .interval = kInterval,
                    .leader_of = kControlGroup,
                    .pass = [this](const DutyPass& pass) { Announce(pass); }});
}

void ActionAnnouncer::Count() {
  const std::vector<AutomaticAction> in_force = actions_.List();
  for (const auto& gauge : gauges_) {
    gauge.second->Set(std::count_if(in_force.begin(), in_force.end(),
                                    [&](const auto& one) { return one.kind() == gauge.first; }));
  }
}

void ActionAnnouncer::Announce(const DutyPass& pass) {
  if (!parts_.policy.known()) return;
  const auto found = parts_.tables.reader().Find(kAnnouncementsTable, "", kAnnouncementsKey);
  if (!found.ok()) return;  // The next pass reads it again.
  const TableRow row = found->row.value_or(TableRow());
  record::Announcements state;
  if (!state.ParseFromString(row.value)) state.Clear();
  for (auto* const pending : {state.mutable_unrecorded(), state.mutable_unmailed()}) {
    for (AutomaticAction& one : *pending) one.set_evidence(WithoutLoginUser(one.evidence()));
  }
  if (row.version != published_ && (state.mail_pending() || state.unrecorded_size() > 0)) {
    return Publish(pass, state, row.version);
  }
  const record::Announcements next = NextAnnouncements(state, actions_.List(), parts_.clock.Now());
  const std::string value = next.SerializeAsString();
  if (value == row.value) return;
  TableBatch batch;
  batch.Expect(kAnnouncementsTable, "", kAnnouncementsKey, row.version);
  batch.Put(kAnnouncementsTable, "", kAnnouncementsKey, value);
  const auto on_written = [this, pass, next](const absl::StatusOr<uint64_t>& version) {
    if (!version.ok()) return;
    LogAnnouncements(next);
    parts_.apply.Post(pass.Until([this, pass, next, version] { Publish(pass, next, *version); }));
  };
  parts_.tables.Write(std::move(batch), pass.Until(on_written));
}

void ActionAnnouncer::Publish(const DutyPass& pass, const record::Announcements& state,
                              uint64_t version) {
  published_ = version;
  const auto on_answer = [this](const raft::ProposeResult& result) {
    const absl::Status& status = result.status;
    if (!status.ok() && !absl::IsAlreadyExists(status) && !absl::IsInvalidArgument(status)) {
      published_ = 0;
    }
  };
  const auto propose = [&](command::Command command, const std::string& content) {
    parts_.groups.Propose(kAnnouncementsGroup, std::move(command), BodiesOf(content),
                          pass.Until(on_answer));
  };
  for (AutomaticAction action : state.unrecorded()) {
    // A later user of the same name must not see the end of the former one's action.
    const auto user = FindUser(*parts_.records.Current(), action.user());
    if (user && user->added_us() > action.since_us()) action.clear_user();
    propose(AnnouncementEvent(action), "");
  }
  if (auto mail = WriteAnnouncementMail(state, *parts_.policy.Current(), parts_.hostname)) {
    AddressOwnMail(parts_, mail->command.mutable_enqueue(), &mail->content);
    propose(std::move(mail->command), mail->content);
  }
}

}  // namespace holdfast::node
