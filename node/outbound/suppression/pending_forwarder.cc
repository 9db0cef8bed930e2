#include "node/outbound/suppression/pending_forwarder.h"

#include <atomic>
#include <string>
#include <utility>

#include "base/log.h"
#include "node/outbound/suppression/suppression_table.h"
#include "node/replication/groups/group_tables.h"
#include "node/replication/tables/table_store.h"
#include "proto/command.pb.h"
#include "queue/state/command_codec.h"
#include "queue/state/mailings.h"
#include "queue/state/pending_suppressions.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kForwardInterval = absl::Milliseconds(250);
constexpr absl::Duration kForwardWarningInterval = absl::Minutes(1);
constexpr size_t kForwardRowsMax = 500;

}  // namespace

// While `busy_` is set, the other members belong to the callback that is next.
class PendingForwarder::Group : public std::enable_shared_from_this<Group> {
 public:
  Group(const Parts& parts, GroupId id) : parts_(parts), id_(id), rows_(parts.groups.Rows(id)) {}

  void Begin() {
    if (busy_ || !parts_.groups.LeadershipOf(id_).leading) return;
    done_.Clear();
    auto pending = queue::ReadPendingSuppressions(GroupReader(*rows_), kForwardRowsMax, &done_);
    if (!pending.ok()) return End(pending.status());
    if (pending->empty()) return;
    pending_ = *std::move(pending);
    busy_ = true;
    // On a stale replica, a row that has been removed could make a later event look redundant.
    parts_.tables.ReadCurrent([self = shared_from_this()](const absl::Status& status) {
      if (!status.ok()) return self->End(status);
      self->Write();
    });
  }

 private:
  std::string CampaignOf(const std::string& mailing) const {
    const std::optional<queue::QueueId> id = queue::QueueId::Parse(mailing);
    if (!id) return "";
    const auto state = queue::ReadMailingState(GroupReader(*rows_), *id);
    return state.ok() ? state->campaign() : "";
  }

  void Write() {
    SuppressionPlan plan(parts_.tables.reader(), parts_.clock.Now(), parts_.level.agreed());
    for (const command::PendingSuppression& one : pending_) {
      const absl::Status added = plan.AddPending(one, CampaignOf(one.mailing()));
      if (!added.ok()) return End(added);
    }
    TableBatch batch = plan.MakeBatch();
    if (batch.empty()) return Acknowledge();
    parts_.tables.Write(std::move(batch),
                        [self = shared_from_this()](const absl::StatusOr<uint64_t>& version) {
                          if (!version.ok()) return self->End(version.status());
                          self->Acknowledge();
                        });
  }

  void Acknowledge() {
    command::Command command;
    *command.mutable_acknowledge_suppressions() = done_;
    absl::StatusOr<std::string> bytes = queue::EncodeCommand(std::move(command));
    if (!bytes.ok()) return End(bytes.status());
    // If this node no longer leads, its successor repeats the batch.
    parts_.groups.ProposeHere(
        id_, {*std::move(bytes), {}},
        [self = shared_from_this()](const raft::ProposeResult&) { self->End(absl::OkStatus()); });
  }

  void End(const absl::Status& status) {
    const absl::Duration now = parts_.clock.SinceBoot();
    // kAborted: another group has changed the same row, which the next pass sees.
    if (!status.ok() && !absl::IsAborted(status) && now >= next_warning_) {
      next_warning_ = now + kForwardWarningInterval;
      Log(LogLevel::kWarn, "suppressions_pending",
          {{"group", id_.value()}, {"reason", Message(status)}});
    }
    pending_.clear();
    busy_ = false;
  }

  const Parts parts_;
  const GroupId id_;
  const std::unique_ptr<raft::StateReader> rows_;
  std::atomic<bool> busy_{false};
  std::vector<command::PendingSuppression> pending_;
  command::AcknowledgeSuppressions done_;
  absl::Duration next_warning_ = -absl::InfiniteDuration();
};

void PendingForwarder::Tick() {
  const absl::Duration now = parts_.clock.SinceBoot();
  if (now < next_pass_ || !parts_.level.Speaks(kTablesLevel)) return;
  next_pass_ = now + kForwardInterval;
  while (groups_.size() < parts_.queue_groups) {
    const GroupId id(static_cast<uint32_t>(groups_.size() + 1));
    groups_.push_back(std::make_shared<Group>(parts_, id));
  }
  for (const std::shared_ptr<Group>& group : groups_) group->Begin();
}

}  // namespace holdfast::node
