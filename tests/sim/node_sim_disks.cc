// Disks that are emptied or bad, and clocks that drift: each with luck of its own, so that the
// seeds that have none of them keep their stories.
#include <vector>

#include <algorithm>
#include "tests/sim/members_look.h"
#include "tests/sim/node_sim.h"

namespace holdfast::raft_test {

// With luck of its own, as DrawMembers().
void NodeSim::DrawWipes() {
  if (options_.seed < NodeSimOptions::kWipesFromSeed || options_.rebuilds) return;
  const bool drawn = members_change_ ? !wipe_luck_.OneIn(4) : wipe_luck_.OneIn(2);
  if (!drawn) return;
  weather_.wipe = absl::Milliseconds(static_cast<int64_t>(wipe_luck_.Between(2000, 12'000)));
}

void NodeSim::FillDisk() {
  HostNode& node = AnyNode();
  if (!node.running()) return;
  trace_.Note("full", {node.id().value()});
  static_cast<MailNode&>(node.inside())
      .SetFreeBytes(std::max<uint64_t>(luck_.Below(100'000), 50'000) - 50'000);
  loop_.After(UpTo(absl::Seconds(6)), [&node, life = node.life()] {
    if (node.life() != life) return;
    static_cast<MailNode&>(node.inside()).SetFreeBytes(uint64_t{1} << 40);
  });
}

// It refuses writes in this life and soon in each of the next ones.
void NodeSim::SpoilDisk() {
  HostNode& node = AnyNode();
  for (int time = 0; time < 4; ++time) {
    loop_.After(absl::Seconds(2 * time), [this, &node] {
      if (healing_) return;
      if (node.may_start()) node.Start();
      if (node.running()) node.disk().FailAt(luck_.Below(4), /*takes_effect=*/false);
    });
  }
}

void NodeSim::BeginRebuilds() {
  // A rebuild begins only while all other nodes run, so most faults are aimed at its later steps.
  for (absl::Duration* mean : {&weather_.crash, &weather_.outage, &weather_.bad}) *mean *= 4;
  const auto second_failure = [this] {
    if (wipe_luck_.OneIn(3)) return network_->CutOrMend();
    CrashOne();
  };
  rebuilds_ = std::make_unique<MailRebuilds>(
      MailRebuilds::Parts{Shared(), nodes_, second_failure, options_.mutation}, wipe_luck_.Next());
  cluster_->on_amnesia = std::bind_front(&MailRebuilds::OnAmnesia, rebuilds_.get());
  rebuilds_->Begin();
}

void NodeSim::SettleRebuilds() {
  rebuilds_->Finish();
  for (int second = 0; second < 120 && !rebuilds_->is_settled(); ++second)
    RunUntil(loop_.now() + absl::Seconds(1));
  if (!rebuilds_->is_settled()) checker_->Fail("a healed cluster does not regain its voter");
  spoiled_.rebuilds = rebuilds_->rebuilds();
}

void NodeSim::WipeOne() {
  HostNode* const node = ToLose(wipe_luck_);
  if (node == nullptr) return;
  node->Wipe();
  ++spoiled_.wiped;
  if (members_ != nullptr) members_->OnWiped(node->id());
}

// From 0.1 to 5 percent, each fast or slow. A lease lasts four fifths of what it may, less a tick,
// so one clock may be a quarter faster than another. Nodes that come later go right.
void NodeSim::DriftClocks() {
  for (const auto& node : nodes_) {
    const double by = static_cast<double>(clock_luck_.Between(10, 500)) / 10'000.0;
    const bool fast = clock_luck_.OneIn(2);
    trace_.Note("drifts", {node->id().value(), fast, static_cast<uint64_t>(by * 10'000)});
    node->SetClockRate(fast ? 1 + by : 1 - by);
    ++spoiled_.drifting;
  }
}

// With luck of its own, as DrawMembers().
void NodeSim::DrawBadDisks() {
  if (options_.seed < NodeSimOptions::kBadDisksFromSeed || options_.rebuilds ||
      !disk_luck_.OneIn(2))
    return;
  const auto between = [this](uint64_t low_ms, uint64_t high_ms) {
    return absl::Milliseconds(static_cast<int64_t>(disk_luck_.Between(low_ms, high_ms)));
  };
  weather_.flip = between(300, 3000);
  weather_.sync = between(3000, 30'000);
  if (disk_luck_.OneIn(2)) weather_.decay = between(3000, 20'000);
  if (disk_luck_.OneIn(2)) weather_.die = between(3000, 20'000);
}

bool NodeSim::MayLose(const HostNode& node) const {
  if (members_ != nullptr) return members_->MayLose(node.id());
  return MembersLook{loop_, nodes_, nullptr, 0}.MayLose(node.id(),
                                                        {voters_.begin(), voters_.end()});
}

HostNode* NodeSim::ToLose(Random& luck) {
  std::vector<HostNode*> fit;
  for (const auto& node : nodes_) {
    if (!node->retired() && !node->damaged() && MayLose(*node)) fit.push_back(node.get());
  }
  return fit.empty() ? nullptr : fit[luck.Below(fit.size())];
}

void NodeSim::BeginBadDisks() {
  RepeatBy(disk_luck_, weather_.flip, [this] {
    HostNode* const node = ToLose(disk_luck_);
    if (node != nullptr && node->DamageBody(disk_luck_)) ++spoiled_.flipped_bodies;
  });
  // Found at its next start, which may be now.
  RepeatBy(disk_luck_, weather_.decay, [this] {
    HostNode* const node = ToLose(disk_luck_);
    if (node == nullptr) return;
    ++spoiled_.damaged_stores;
    node->DamageStore(GroupId(static_cast<uint32_t>(disk_luck_.Below(cluster_->queue_groups + 1))));
    if (disk_luck_.OneIn(2)) node->EndDoomed();
  });
  RepeatBy(disk_luck_, weather_.sync, [this] {
    HostNode& node = *nodes_[disk_luck_.Below(nodes_.size())];
    if (!node.damaged()) {
      ++spoiled_.failed_syncs;
      node.disk().FailSyncs(/*for_good=*/false);
    }
    StartLater(node);  // If it is down by then.
  });
  RepeatBy(disk_luck_, weather_.die, [this] {
    HostNode* const node = ToLose(disk_luck_);
    if (node == nullptr) return;
    ++spoiled_.dead_disks;
    node->SpoilSyncs();
  });
}

}  // namespace holdfast::raft_test
