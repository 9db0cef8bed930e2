#include "node/outbound/suppression/pending_forwarder.h"

#include <string>
#include <utility>

#include "base/log.h"
#include "base/text.h"
#include "node/outbound/suppression/suppression_table.h"
#include "node/replication/groups/group_tables.h"
#include "node/replication/tables/table_store.h"
#include "proto/command.pb.h"
#include "queue/state/mailings.h"
#include "queue/state/pending_suppressions.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kForwardInterval = absl::Milliseconds(250);
constexpr absl::Duration kForwardWarningInterval = absl::Minutes(1);
constexpr size_t kForwardRowsMax = 500;

// During a pass, the members belong to the callback that is next.
class PendingForwarder : public std::enable_shared_from_this<PendingForwarder> {
 public:
  PendingForwarder(NodeEnv env, TableStore& tables, GroupId id)
      : env_(std::move(env)), tables_(tables), id_(id) {}

  void Begin(const DutyPass& pass) {
    done_.Clear();
    auto pending = queue::ReadPendingSuppressions(GroupReader(*env_.groups.Rows(id_)),
                                                  kForwardRowsMax, &done_);
    if (!pending.ok()) return Fail(pending.status());
    if (pending->empty()) return;
    pending_ = *std::move(pending);
    // On a stale replica, a row that has been removed could make a later event look redundant.
    tables_.ReadCurrent(pass.Until([self = shared_from_this(), pass](const absl::Status& status) {
      if (!status.ok()) return self->Fail(status);
      self->Write(pass);
    }));
  }

 private:
  std::string CampaignOf(const std::string& mailing) const {
    const std::optional<queue::QueueId> id = queue::QueueId::Parse(mailing);
    if (!id) return "";
    const auto state = queue::ReadMailingState(GroupReader(*env_.groups.Rows(id_)), *id);
    return state.ok() ? state->campaign() : "";
  }

  // Empty if this group does not have the mailing, or if it is a campaign, which has no From field.
  std::string FromDomainOf(const std::string& mailing) const {
    const std::optional<queue::QueueId> id = queue::QueueId::Parse(mailing);
    if (!id) return "";
    const auto row = queue::ReadMailing(GroupReader(*env_.groups.Rows(id_)), *id);
    if (!row.ok() || row->definition().template_chunks() == 0) return "";
    return CanonicalDomainOf(row->definition().envelope().from_address());
  }

  void Write(const DutyPass& pass) {
    SuppressionPlan plan(tables_.reader(), env_.clock.Now());
    int planned = 0;
    for (command::PendingSuppression& one : pending_) {
      if (plan.is_full()) break;
      ++planned;
      const bool is_opt_out = one.cause() == command::PendingSuppression::COMPLAINT ||
                              one.cause() == command::PendingSuppression::UNSUBSCRIBE;
      if (is_opt_out && one.from_domain().empty()) one.set_from_domain(FromDomainOf(one.mailing()));
      const absl::Status added = plan.AddPending(one, CampaignOf(one.mailing()));
      if (!added.ok()) return Fail(added);
    }
    done_.mutable_keys()->DeleteSubrange(planned, done_.keys_size() - planned);
    TableBatch batch = plan.MakeBatch();
    if (batch.empty()) return Acknowledge(pass);
    const auto on_written = [self = shared_from_this(),
                             pass](const absl::StatusOr<uint64_t>& version) {
      if (!version.ok()) return self->Fail(version.status());
      self->Acknowledge(pass);
    };
    tables_.Write(std::move(batch), pass.Until(on_written));
  }

  void Acknowledge(const DutyPass& pass) {
    command::Command command;
    *command.mutable_acknowledge_suppressions() = done_;
    pending_.clear();
    // If this node no longer leads, its successor repeats the batch.
    env_.groups.ProposeHere(id_, std::move(command), {}, pass.UntilAnswered());
  }

  void Fail(const absl::Status& status) {
    const absl::Duration now = env_.clock.SinceBoot();
    // kAborted: another group has changed the same row, which the next pass sees.
    if (!absl::IsAborted(status) && now >= next_warning_) {
      next_warning_ = now + kForwardWarningInterval;
      Log(LogLevel::kWarn, "suppressions_pending",
          {{"group", id_.value()}, {"reason", Message(status)}});
    }
    pending_.clear();
  }

  const NodeEnv env_;
  TableStore& tables_;
  const GroupId id_;
  std::vector<command::PendingSuppression> pending_;
  command::AcknowledgeSuppressions done_;
  absl::Duration next_warning_ = -absl::InfiniteDuration();
};

}  // namespace

void AddPendingForwarders(const NodeEnv& env, TableStore& tables) {
  for (uint32_t number = 1; number <= env.queue_groups; ++number) {
    const auto forwarder = std::make_shared<PendingForwarder>(env, tables, GroupId(number));
    env.duties.Add({.name = format("suppressions_of_group_{}", number),
                    .context = env.apply,
                    .interval = kForwardInterval,
                    .leader_of = GroupId(number),
                    .pass = [forwarder](const DutyPass& pass) { forwarder->Begin(pass); }});
  }
}

}  // namespace holdfast::node
