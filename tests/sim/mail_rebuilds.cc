#include "tests/sim/mail_rebuilds.h"

#include <algorithm>

#include "base/text.h"

namespace holdfast::raft_test {
namespace {

MailNode& RelayIn(HostNode& node) { return static_cast<MailNode&>(node.inside()); }

node::RebuildRow RebuildKnownTo(HostNode& member, NodeId node) {
  return node::RowOfNode(node, RelayIn(member).members(nullptr)).rebuild;
}

}  // namespace

std::string MailRebuilds::Token() const { return format("{:032x}", rebuilds_ + 1); }

void MailRebuilds::Begin() {
  parts_.shared.loop.After(absl::Milliseconds(100), [this] {
    Step();
    if (!is_finishing_ || !is_settled()) Begin();
  });
}

void MailRebuilds::TakeStore() {
  victim_ = parts_.nodes[random_.Below(parts_.nodes.size())].get();
  stage_ = Stage::kAsking;
  have_dropped_.clear();
  has_clone_ = random_.OneIn(3);
  if (has_clone_) return parts_.shared.trace.Note("is cloned", {victim_->id().value()});
  if (victim_->rebuild_count() == 0) return victim_->Wipe();
  victim_->MountOldDisk();
  victim_->Start();
}

void MailRebuilds::Step() {
  for (const auto& node : parts_.nodes) {
    if (victim_ == nullptr || !node->running()) continue;
    const auto has_it = [this](const auto& group) { return node::IsMember(victim_->id(), group); };
    if (std::ranges::none_of(node->host().Statuses(), has_it)) have_dropped_.insert(node->id());
  }
  if (victim_ != nullptr && stage_ != Stage::kAsking && !is_finishing_ && random_.OneIn(25))
    parts_.second_failure();
  HostNode& member = *parts_.nodes[random_.Below(parts_.nodes.size())];
  if (&member == victim_ || !member.running() || member.dying() ||
      member.paused_until() > parts_.shared.loop.now())
    return;
  if (victim_ == nullptr) {
    if (!is_finishing_ && RelayIn(member).policy_version() > 0 && random_.OneIn(10)) TakeStore();
  } else if (stage_ != Stage::kAdmitted) {
    Ask(member);
    member.AfterCall();
  } else if (const node::RebuildRow row = RebuildKnownTo(member, victim_->id());
             row.token == Token() && row.phase == node::RebuildRow::Phase::kNone) {
    victim_ = nullptr;
    ++rebuilds_;
  }
}

void MailRebuilds::Ask(HostNode& member) {
  if (parts_.mutation == node::NodeMutation::kRebuildUnasked)
    return Replace(victim_->rebuild_count());
  // Answers come inside the member's tasks.
  const auto later = [this, token = Token(), stage = stage_](const std::function<void()>& act) {
    parts_.shared.loop.After(absl::Milliseconds(1), [this, token, stage, act] {
      if (token == Token() && stage == stage_) act();
    });
  };
  if (stage_ == Stage::kReplaced) {
    command::Command command;
    command.mutable_admit_node()->set_node_id(victim_->id().value());
    command.mutable_admit_node()->set_token(Token());
    return RelayIn(member).Decide(std::move(command), [this, later](const absl::Status& status) {
      if (!status.ok()) return;
      later([this] {
        stage_ = Stage::kAdmitted;
        victim_->Rebuild(new_count_);
        victim_->Start();
      });
    });
  }
  peer_call::Request request;
  request.mutable_rebuild()->set_token(Token());
  request.mutable_rebuild()->set_again(true);
  RelayIn(member).OnCall(victim_->id(), node::EncodeRequest(request),
                         [this, later](const absl::StatusOr<std::string>& bytes) {
                           if (!bytes.ok()) return;
                           later([this, answer = node::DecodeAnswer(*bytes)->rebuild()] {
                             stage_ = Stage::kBegun;
                             if (answer.state() == peer_call::Rebuild::CLEARED)
                               Replace(answer.count());
                           });
                         });
}

void MailRebuilds::Replace(uint64_t count) {
  for (const auto& node : parts_.nodes) {
    if (node.get() == victim_ || have_dropped_.contains(node->id())) continue;
    parts_.shared.checker.Fail(
        format("node {} replaces its store, but node {} still counts its vote",
               victim_->id().value(), node->id().value()));
  }
  victim_->Wipe();
  new_count_ = count;
  stage_ = Stage::kReplaced;
}

bool MailRebuilds::ExchangeHellos(HostNode& one, HostNode& other) {
  auto& greeted = greeted_lives_[{one.id(), other.id()}];
  if (greeted == std::pair(one.life(), other.life())) return true;
  absl::Status status =
      RelayIn(one).gate().OnHello(other.id(), RelayIn(other).gate().Hello(one.id()));
  status.Update(RelayIn(other).gate().OnHello(one.id(), RelayIn(one).gate().Hello(other.id())));
  if (status.ok()) greeted = {one.life(), other.life()};
  return status.ok();
}

bool MailRebuilds::Apart(NodeId from, NodeId to) {
  HostNode& sender = *parts_.nodes[from.value() - 1];
  HostNode& receiver = *parts_.nodes[to.value() - 1];
  if (has_clone_ && stage_ == Stage::kAsking && (&sender == victim_ || &receiver == victim_))
    return true;
  if (!receiver.running()) return false;
  if (sender.running() && !ExchangeHellos(sender, receiver)) return true;
  // The simulated network bypasses the gate, which checks the sender of a call in the same way.
  bool is_refused = false;
  RelayIn(receiver).gate().OnCall(from, "", [&is_refused](const auto& answer) {
    is_refused = absl::IsFailedPrecondition(answer.status());
  });
  if (!is_refused && sender.running() &&
      sender.rebuild_count() < RebuildKnownTo(receiver, from).count)
    parts_.shared.checker.Fail(
        format("node {} hears an obsolete store of node {}", to.value(), from.value()));
  return is_refused;
}

void MailRebuilds::OnAmnesia(HostNode& node, const absl::Status& why) {
  if (&node != victim_ || stage_ == Stage::kAdmitted)
    return parts_.shared.checker.Fail(
        format("node {} is accused of amnesia: {}", node.id().value(), Message(why)));
  parts_.shared.loop.After(absl::ZeroDuration(), [&node, life = node.life()] {
    if (node.life() == life) node.Wipe();
  });
}

}  // namespace holdfast::raft_test
