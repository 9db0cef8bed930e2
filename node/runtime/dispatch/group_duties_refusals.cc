// The part of GroupDuties that decides which failures of an attempt are recorded as temporary.
#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "node/backup_mx/outage/outage_service.h"
#include "node/outbound/bounce/expiry.h"
#include "node/outbound/delivery/attempt_finding.h"
#include "node/outbound/reputation/pause_trials.h"
#include "node/outbound/reputation/wide_refusals.h"
#include "node/replication/control/features.h"
#include "node/runtime/dispatch/group_duties.h"
#include "node/runtime/dispatch/path_monitor.h"
#include "node/runtime/dispatch/source_entry.h"

namespace holdfast::node {

constexpr absl::Duration kLostTunnelWaitMax = absl::Minutes(1);

std::optional<AttemptReport> GroupDuties::JudgeSource(AttemptTask& task,
                                                      const AttemptReport& heard) {
  if (heard.broken_at) parts_.sources->NoteEndpoint(heard.broken_at->hop.endpoint.address);
  if (const auto ip = smtp::IpAddress::Parse(heard.host.local)) parts_.sources->NoteEndpoint(*ip);
  parts_.trials.OnDone(task, heard);
  std::optional<WideRefusals::Verdict> wide = parts_.refusals.Judge(task, heard);
  if (wide) {
    task.refusals = std::make_shared<const command::SourceHistory>(std::move(wide->history));
    task.moves = wide->moves;
  }
  auto judged = task.source ? parts_.sources->Judge(task, heard) : std::nullopt;
  if (wide) judged = std::move(wide->report);
  if (parts_.paths->OnAttempt(task, heard)) {
    task.moves = true;
    if (!judged) judged = heard;
    judged->wait = absl::Seconds(1);
  }
  // The failure of another node says nothing about the receiver, and must not cost a long wait.
  if (task.source && FindUnanswered(heard) != nullptr &&
      parts_.sources->TunnelFailed(*task.source, heard.started)) {
    if (!judged) judged = heard;
    const auto& waits = task.policy->DestinationFor(task.destination).retry.waits;
    if (judged->wait == absl::ZeroDuration() && !waits.empty()) {
      judged->wait = std::min(waits.front(), kLostTunnelWaitMax);
    }
  }
  return judged;
}

void GroupDuties::ReturnPermits(const AttemptTask& task) {
  const queue::UnitKey key{*queue::QueueId::Parse(task.queue_id), task.unit};
  scheduler_.OnConnectionFree({key, task.attempt_id, queue::AttemptEnded::Kind::kNotSent, ""});
}

std::optional<AttemptReport> GroupDuties::Judge(AttemptTask& task, const AttemptReport& report,
                                                const queue::MessageView& view) {
  std::optional<AttemptReport> judged;
  const auto current = [&]() -> const AttemptReport& { return judged ? *judged : report; };
  const auto adopt = [&judged](std::optional<AttemptReport> changed) {
    if (changed) judged = std::move(changed);
  };
  const auto defer = [&] { adopt(repairable_.Defer(task, view.row.envelope(), current())); };
  const bool is_spared = task.moves || (task.source && task.source->spares_destination);
  // For a primary this comes first, so that no pause outlasts the repair.
  if (is_spared || task.policy->Hosted(task.destination) != nullptr) defer();
  if (!is_spared) {
    parts_.refusals.NoteFault(task, report, view.row.envelope().sender_spf() == "pass");
    if (parts_.outages != nullptr) adopt(parts_.outages->Judge(task, view, current()));
    adopt(parts_.self_pause.Judge(task.destination, task.mailer.sender, current()));
    defer();
    adopt(CheckOutbound(task, report, view));
  }
  adopt(AwaitSecondNode(task, current(), view));
  return judged;
}

std::optional<AttemptReport> GroupDuties::AwaitSecondNode(AttemptTask& task,
                                                          const AttemptReport& report,
                                                          const queue::MessageView& view) {
  const bool was_delayed = task.source && task.source->history.unanswered_us() != 0;
  if ((!was_delayed && FindUnanswered(report) == nullptr) ||
      StateVersion() < LevelOf(Feature::kTestedPauses) ||
      report.ended < ExpiryOf(view, task.destination, *parts_.policy.Current(), parts_.next_hops)) {
    return std::nullopt;
  }
  const std::optional<ExpiryGuard::Delay> delay = parts_.paths->DelayExpiry(task, report);
  if (!delay) return std::nullopt;
  if (delay->ends_backoff) under_way_.AskAgain({view.queue_id, task.unit}, task.destination);
  AttemptReport kept = report;
  kept.wait = delay->wait;
  kept.postpones_expiry = true;
  return kept;
}

std::optional<AttemptReport> GroupDuties::CheckOutbound(const AttemptTask& task,
                                                        const AttemptReport& report,
                                                        const queue::MessageView& view) {
  if (task.source && !task.source->is_local) return std::nullopt;
  const absl::Duration delay = parts_.outbound.OnAttempt(task, report, [&] {
    return report.ended >=
           ExpiryOf(view, task.destination, *parts_.policy.Current(), parts_.next_hops);
  });
  if (delay == absl::ZeroDuration()) return std::nullopt;
  AttemptReport kept = report;
  kept.wait = delay;
  kept.postpones_expiry = true;
  return kept;
}

}  // namespace holdfast::node
