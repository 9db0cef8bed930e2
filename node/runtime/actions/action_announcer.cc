#include "node/runtime/actions/action_announcer.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/log.h"
#include "node/replication/groups/group_tables.h"
#include "node/runtime/actions/announcements.h"
#include "node/security/auth/users.h"
#include "queue/state/command_codec.h"
#include "queue/state/queue_state.h"
#include "queue/state/rows.h"

namespace holdfast::node {
namespace {

constexpr uint32_t kAnnouncementsLevel = 4;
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

ActionAnnouncer::ActionAnnouncer(const Parts& parts, MetricRegistry& registry)
    : parts_(parts), actions_(parts) {
  for (const char* kind : {"destination_pause", "next_hop_pause", "sender_pause", "address_pause",
                           "route_fault", "outage", "mailing_pause", "user_suspension"}) {
    gauges_[kind] = &registry.AddGauge(
        "holdfast_automatic_actions",
        "Automatic actions in force in the cluster, as in holdfast action list.", {{"kind", kind}});
  }
}

void ActionAnnouncer::Tick() {
  if (parts_.clock.SinceBoot() < next_step_ || step_waits_.exchange(true)) return;
  next_step_ = parts_.clock.SinceBoot() + kInterval;
  parts_.apply.Post([this] {
    step_waits_ = false;
    Step();
  });
}

void ActionAnnouncer::Step() {
  const std::vector<AutomaticAction> in_force = actions_.List();
  for (const auto& gauge : gauges_) {
    gauge.second->Set(std::count_if(in_force.begin(), in_force.end(),
                                    [&](const auto& one) { return one.kind() == gauge.first; }));
  }
  if (proposals_ > 0 || !parts_.tables.leads() || !parts_.policy.known() ||
      !parts_.level.Speaks(kAnnouncementsLevel)) {
    return;
  }
  const auto found = parts_.tables.reader().Find(kAnnouncementsTable, "", kAnnouncementsKey);
  if (!found.ok()) return;  // The next step reads it again.
  const TableRow row = found->row.value_or(TableRow());
  record::Announcements state;
  if (!state.ParseFromString(row.value)) state.Clear();
  if (row.version != published_ && (state.mail_pending() || state.unrecorded_size() > 0)) {
    return Publish(state, row.version);
  }
  const record::Announcements next = NextAnnouncements(state, in_force, parts_.clock.Now());
  const std::string value = next.SerializeAsString();
  if (value == row.value) return;
  TableBatch batch;
  batch.Expect(kAnnouncementsTable, "", kAnnouncementsKey, row.version);
  batch.Put(kAnnouncementsTable, "", kAnnouncementsKey, value);
  ++proposals_;
  parts_.tables.Write(std::move(batch), [this, next](const absl::StatusOr<uint64_t>& version) {
    parts_.apply.Post([this, next, version] {
      --proposals_;
      if (!version.ok()) return;
      LogAnnouncements(next);
      Publish(next, *version);
    });
  });
}

void ActionAnnouncer::Publish(const record::Announcements& state, uint64_t version) {
  const std::unique_ptr<raft::StateReader> rows = parts_.groups.Rows(kAnnouncementsGroup);
  if (queue::ReadStateVersion(GroupReader(*rows)).value_or(0) < kAnnouncementsLevel) return;
  published_ = version;
  const auto propose = [this](command::Command command, const std::string& content) {
    absl::StatusOr<std::string> bytes = queue::EncodeCommand(std::move(command));
    HOLDFAST_CHECK(bytes.ok()) << bytes.status();
    raft::Proposal proposal{*std::move(bytes), {}};
    if (!content.empty()) proposal.bodies.push_back(std::make_shared<const std::string>(content));
    ++proposals_;
    parts_.groups.Propose(
        kAnnouncementsGroup, std::move(proposal), [this](const raft::ProposeResult& result) {
          const absl::Status& status = result.status;
          const bool is_settled =
              status.ok() || absl::IsAlreadyExists(status) || absl::IsInvalidArgument(status);
          parts_.apply.Post([this, is_settled] {
            --proposals_;
            if (!is_settled) published_ = 0;
          });
        });
  };
  for (AutomaticAction action : state.unrecorded()) {
    // A later user of the same name must not see the end of the former one's action.
    const auto user = FindUser(*parts_.records.Current(), action.user());
    if (user && user->added_us() > action.since_us()) action.clear_user();
    propose(AnnouncementEvent(action), "");
  }
  if (auto mail = WriteAnnouncementMail(state, *parts_.policy.Current(), parts_.hostname)) {
    propose(std::move(mail->command), mail->content);
  }
}

}  // namespace holdfast::node
