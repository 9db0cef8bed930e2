// The intents of GroupDuties: the commit and the lease that a final dot needs.
#include "node/outbound/pools/source.h"
#include "node/runtime/dispatch/group_duties.h"

namespace holdfast::node {

command::Intent GroupDuties::MakeIntent(const AttemptTask& task) const {
  command::Intent intent;
  intent.set_queue_id(task.queue_id);
  intent.set_unit(task.unit);
  intent.set_attempt_id(task.attempt_id);
  intent.set_node_id(options_.node.value());
  intent.set_boot_id(options_.boot_id);
  if (task.source && task.source->is_shaped()) *intent.mutable_source() = SourceUseOf(*task.source);
  intent.set_stamped_us(absl::ToUnixMicros(parts_.clock.Now()));
  return intent;
}

void GroupDuties::IntendEarly(AttemptTask& task) {
  if (options_.mutation == NodeMutation::kNoIntent) return;
  task.early_intent = std::make_shared<EarlyIntent>(parts_.clock.SinceBoot());
  recorder_->Intent(MakeIntent(task), [intent = task.early_intent](const absl::Status& answer) {
    intent->Answer(answer);
  });
}

bool GroupDuties::IsIntended(const AttemptTask& task, const AttemptReport& report,
                             const queue::MessageView& view) const {
  if (report.intent_made || (task.early_intent && task.early_intent->MayBeOpen())) return true;
  return task.unit < view.units.size() &&
         queue::IntentOf(view.units[task.unit].row) == KeyOf(task.attempt_id);
}

void GroupDuties::RecordIntent(const AttemptTask& task, std::function<void(absl::Status)> done) {
  if (options_.mutation == NodeMutation::kNoIntent) return done(absl::OkStatus());
  const std::shared_ptr<EarlyIntent> early = task.early_intent;
  const absl::Duration since = early ? early->since() : parts_.clock.SinceBoot();
  const bool no_lease = options_.mutation == NodeMutation::kNoLease;
  auto recorded = [lease = lease_, since, done, no_lease](const absl::Status& status) {
    if (status.ok() && !no_lease) {
      lease->Confirm(since, done);
    } else {
      done(status);
    }
  };
  if (early && early->committed()) return recorded(absl::OkStatus());
  parts_.apply.Post([this, early, intent = MakeIntent(task), recorded] {
    if (!early) {
      recorder_->Intent(intent, recorded);
    } else if (early->answer()) {
      recorded(*early->answer());
    } else {
      recorder_->Await(intent.attempt_id(), recorded);
    }
  });
}

bool GroupDuties::HasIntent(const AttemptTask& task) const {
  const std::shared_ptr<EarlyIntent>& early = task.early_intent;
  return early && early->committed() && lease_->Holds(early->since());
}

void GroupDuties::ConfirmLeadership(const AttemptTask& /*task*/,
                                    std::function<void(absl::Status)> done) {
  // The intent is old: only a new read point will do.
  lease_->Confirm(-absl::InfiniteDuration(), std::move(done));
}

}  // namespace holdfast::node
