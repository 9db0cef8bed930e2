#include "node/outbound/paths/receiver_permits.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/log.h"
#include "node/config/pool_settings.h"
#include "node/outbound/pools/source.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/peers/peers.h"

namespace holdfast::node {
namespace {

constexpr size_t kReceiversPerBeatMax = 64;
constexpr size_t kDeferredRememberedMax = 200;

uint64_t MailboxHashOf(const AttemptTask& task) {
  return std::hash<std::string>()(task.recipients.front().recipient.mailbox);
}

}  // namespace

bool ReceiverPermits::Enter(AttemptTask& task, bool has_source, const TakeTurn& take_turn) {
  const RouteSettings& route = task.policy->RouteFor(task.destination, task.mailer.sender);
  std::optional<queue::Receiver> receiver =
      parts_.next_hops.ReceiverOf(*task.policy, route, task.destination);
  const Source* const source = task.source.get();
  if (!receiver || (has_source && source != nullptr && !source->decided)) return has_source;
  if (task.lease() != nullptr) {
    if (task.lease()->receiver == receiver->id) return has_source;
    Finish(task, {.begun = false});  // DNS has changed.
    *task.receiver = {};
  }
  if (!take_turn(receiver->id) || !has_source) return false;
  queue::ReceiverLimits& limits = parts_.permits.receivers();
  const bool is_bound = source != nullptr && source->IsBound();
  const std::string name = is_bound ? limits.SourceName(source->ip->ToString()) : "";
  const queue::Scope mail = task.scope();
  const bool has_room = task.tests_first_hop || limits.HasRoom(*receiver, name, mail);
  if (!has_room && is_bound && limits.ThrottleOf(receiver->id, name, &mail).is_closed()) {
    // Only this mail needs that address, so other mail goes first.
    const absl::Duration wait =
        limits.ThrottleOf(receiver->id, name, &mail).wait_until - limits.now();
    task.postponed_until =
        parts_.clock.Now() + std::max(wait, std::min(receiver->wait_max, absl::Minutes(1)));
  } else if (!has_room || (source != nullptr && !source->is_shaped())) {
    limits.SetSources(*receiver, task.mailer.subqueue.stream, {{name}});
  }
  if (!has_room) return false;
  task.receiver->lease = limits.Begin(*receiver, name, {task.slot.number, task.slot.place}, mail);
  task.receiver->receiver = *std::move(receiver);
  if (task.lease()->close_first) parts_.permits.OnClosing(*task.lease()->close_first);
  return true;
}

bool ReceiverPermits::Prepare(const std::shared_ptr<AttemptTask>& task, bool has_source,
                              TakeTurn take_turn) {
  task->receiver = std::make_shared<ReceiverUse>();
  if (!Enter(*task, has_source, take_turn)) return false;
  task->slot.warm &= task->lease() != nullptr && task->lease()->may_be_open;
  task->slot.enter = [this, weak = std::weak_ptr(task), take_turn = std::move(take_turn),
                      enter = std::move(task->slot.enter)](
                         const NextHopSite& site, std::function<void(NextHopAnswer)> done) {
    enter(site, [this, weak, take_turn, done = std::move(done)](NextHopAnswer answer) {
      // An attempt that was stopped during its lookup has been reported already.
      const std::shared_ptr<AttemptTask> asking = weak.lock();
      const bool may_connect = asking != nullptr && !asking->receiver->is_returned &&
                               Enter(*asking, answer.status.ok(), take_turn);
      if (!may_connect && answer.status.ok()) {
        answer.status = absl::ResourceExhaustedError("waits for the limit of its receiver");
      }
      done(std::move(answer));
    });
  };
  return true;
}

std::optional<std::string> ReceiverPermits::SkipRepeat(AttemptTask& task) {
  if (task.lease() == nullptr || task.attempts_before == 0 || task.tests_first_hop)
    return std::nullopt;
  const queue::ReceiverLease& lease = *task.lease();
  const queue::ReceiverLimits& limits = parts_.permits.receivers();
  const absl::Duration wait =
      limits.RepeatWait(lease.receiver, lease.source, lease.mail, MailboxHashOf(task));
  if (wait <= absl::ZeroDuration()) return std::nullopt;
  std::string reply = limits.ThrottleOf(lease.receiver, lease.source, &lease.mail).reply;
  Finish(task, {.begun = false});
  task.receiver->verdict = {.wait = wait, .may_be_path_failure = false};
  task.source = nullptr;
  return reply;
}

void ReceiverPermits::Finish(const AttemptTask& task, queue::ReceiverFeedback feedback) {
  if (task.receiver == nullptr || std::exchange(task.receiver->is_returned, true)) return;
  const queue::ReceiverLease* const lease = task.lease();
  if (lease == nullptr) return;
  feedback.mailbox = MailboxHashOf(task);
  feedback.attempts = task.attempts_before;
  feedback.extra_attempts = task.extra_attempts;
  parts_.permits.Advance(parts_.clock.SinceBoot());
  queue::ReceiverLimits& limits = parts_.permits.receivers();
  task.receiver->verdict = limits.End(*lease, feedback);
  if (!feedback.deferral) return;
  const queue::Deferral& deferral = *feedback.deferral;
  if (task.throttling()->kind == queue::Throttling::kNone && deferral.is_doubtful() &&
      task.attempts_before == 0) {
    if (deferred_.size() >= kDeferredRememberedMax) deferred_.pop_front();
    deferred_.push_back({lease->receiver, deferral.signature, task.group, task.queue_id});
  }
  if (!task.throttling()->lowered_rate) return;
  RetryDeferred(lease->receiver, deferral.signature);
  const queue::ThrottleState throttle = limits.ThrottleOf(lease->receiver, lease->source);
  const bool is_shaped = task.source && task.source->is_shaped();
  Log(LogLevel::kWarn, "address_throttled",
      {{"address", lease->source.empty() ? own_address_ : lease->source},
       {"receiver", is_shaped ? task.source->request.receiver : task.receiver->receiver.name},
       {"percent", static_cast<uint32_t>(100 * std::min(throttle.rate / throttle.full_rate, 1.0))},
       {"messages_per_minute", static_cast<uint32_t>(60 * throttle.rate)},
       {"scope", throttle.scope.Text()},
       {"reason", throttle.reply}});
}

void ReceiverPermits::RetryDeferred(const std::string& receiver, uint64_t signature) {
  std::map<GroupId, std::set<std::string>> batches;
  std::erase_if(deferred_, [&](const Deferred& one) {
    const bool matches = one.signature == signature && one.receiver == receiver;
    if (matches) batches[one.group].insert(one.queue_id);
    return matches;
  });
  for (const auto& [group, queue_ids] : batches) parts_.retry(group, queue_ids);
}

void ReceiverPermits::Reset(const std::string& destination, const std::string& sender) {
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  const std::optional<queue::Receiver> receiver =
      parts_.next_hops.ReceiverOf(*policy, policy->RouteFor(destination, sender), destination);
  if (receiver) parts_.permits.ResetReceiver(receiver->id);
}

void ReceiverPermits::Tick() {
  const std::shared_ptr<const AddressClaims> claims = parts_.holders.Current();
  for (const auto& [ip, holders] : claims->own) {
    if (std::ranges::contains(holders, parts_.self, &AddressHolder::node))
      own_address_ = ip.ToString();
  }
  std::vector<uint64_t> of_peers;
  const std::vector<NodeId> peers = parts_.peers.peers();
  queue::ReceiverLimits& limits = parts_.permits.receivers();
  for (const NodeId peer : limits.size() > 0 ? peers : std::vector<NodeId>()) {
    const std::optional<HeardBeat> heard = parts_.peers.beats().Of(peer);
    if (!heard || parts_.clock.SinceBoot() - heard->heard > AddressHolders::kClaimLifetime)
      continue;
    for (const uint64_t value : heard->beat.receiver_usage()) {
      // Of the nodes that would probe from one address, the lowest does.
      if (static_cast<uint8_t>(value) != 0 || peer < parts_.self) of_peers.push_back(value);
    }
  }
  limits.SetPeerUsage(own_address_, of_peers);

  size_t addresses = peers.size() + 1;
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  if (const PoolSettings* const pools = policy->settings().pools.get()) {
    for (const auto& [name, pool] : pools->by_name) addresses += pool.addresses.size();
  }
  if (parts_.next_hops.source_addresses() == 0) limits.OnPolicy();
  parts_.next_hops.SetSourceAddresses(static_cast<uint32_t>(addresses));
  parts_.leaders.SetSpreads(limits.HasBacklog());
  MutexLock lock(mutex_);
  usage_ = limits.Usage(kReceiversPerBeatMax);
}

void ReceiverPermits::AddToBeat(peer_call::Beat* beat) const {
  MutexLock lock(mutex_);
  beat->mutable_receiver_usage()->Add(usage_.begin(), usage_.end());
}

}  // namespace holdfast::node
