#include "node/bulk/expansion/mailing_duties.h"

#include <algorithm>
#include <deque>

#include "base/log.h"
#include "node/bulk/expansion/mailing_planner.h"
#include "node/outbound/bounce/own_mail.h"
#include "node/replication/groups/group_tables.h"
#include "node/security/auth/users.h"
#include "proto/command.pb.h"
#include "queue/state/rows.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kChangesPollInterval = absl::Milliseconds(100);
constexpr absl::Duration kMailingRoundInterval = absl::Seconds(1);
constexpr absl::Duration kMailingRetryDelay = absl::Seconds(1);
constexpr absl::Duration kLargeWriteDelayMax = absl::Milliseconds(500);
// What is due later is left to the round.
constexpr absl::Duration kMailingTimerMax = absl::Minutes(1);
constexpr size_t kRoundMailingsPerPass = 2;
constexpr int kPlansPerPassMax = 32;

void LogMailingChange(const std::string& mailing, const command::ChangeMailing& change) {
  if (change.verb() == command::ChangeMailing::PAUSE) {
    Log(LogLevel::kWarn, "mailing_auto_paused",
        {{"mailing", mailing}, {"reason", change.reason()}});
  } else if (change.verb() == command::ChangeMailing::CANCEL &&
             change.actor() == queue::kQueueActor) {
    Log(LogLevel::kInfo, "mailing_draft_expired", {{"mailing", mailing}});
  } else if (change.verb() == command::ChangeMailing::FINISH) {
    Log(LogLevel::kInfo, "mailing_finished", {{"mailing", mailing}});
  }
}

}  // namespace

// A pass does not stay open for its proposals, because mailings must not wait for each other.
MailingDuties::MailingDuties(Parts parts) : parts_(std::move(parts)) {
  parts_.duties.Add({.name = "mailing_changes",
                     .context = parts_.apply,
                     .interval = kChangesPollInterval,
                     .pass = [this](const DutyPass&) { FollowChanges(); }});
  parts_.duties.Add(
      {.name = "mailings", .context = parts_.apply, .pass = [this](const DutyPass&) { Pass(); }});
}

bool MailingDuties::HasWork() const {
  const auto is_round_due = [now = parts_.clock.SinceBoot()](const Group& group) {
    return group.led && group.changes > 0 && now >= group.next_round;
  };
  return !work_.empty() || std::any_of(groups_.begin(), groups_.end(), is_round_due);
}

void MailingDuties::FollowChanges() {
  while (groups_.size() < parts_.queue_groups) {
    const GroupId id(static_cast<uint32_t>(groups_.size() + 1));
    groups_.push_back({id, parts_.groups.Rows(id)});
  }
  std::vector<queue::QueueId> changed;
  for (Group& group : groups_) {
    // Apply reports rows that cannot be read.
    const auto row = queue::ReadMailingChanges(GroupReader(*group.rows));
    if (!row.ok()) continue;
    group.led = parts_.groups.LeaderOf(group.id).here;
    const auto known = static_cast<uint64_t>(row->mailings_size());
    const uint64_t added = row->count() - std::exchange(group.changes, row->count());
    for (uint64_t i = known - std::min(known, added); i < known; ++i) {
      if (auto id = queue::QueueId::Parse(row->mailings(static_cast<int>(i))))
        changed.push_back(*id);
    }
  }
  for (const queue::QueueId& mailing : changed) {
    for (const Group& group : groups_) Mark(mailing, group);
  }
}

void MailingDuties::Mark(const queue::QueueId& mailing, const Group& group) {
  const WorkKey key(mailing, group.id);
  if (!group.led || (work_.size() >= kWorkMax && !work_.contains(key))) return;
  work_[key].again = absl::InfinitePast();
}

void MailingDuties::GoRound(Group& group) {
  if (!group.led || parts_.clock.SinceBoot() < group.next_round) return;
  for (const queue::QueueId& mailing :
       queue::ListDueMailings(GroupReader(*group.rows), parts_.clock.Now(), kRoundMailingsPerPass,
                              &group.round_cursor)) {
    Mark(mailing, group);
  }
  if (group.round_cursor.empty())
    group.next_round = parts_.clock.SinceBoot() + kMailingRoundInterval;
}

bool MailingDuties::MayWriteMuch() {
  const absl::Duration now = parts_.clock.SinceBoot();
  if (large_writes_->load() == 0) return now >= next_large_write_;
  next_large_write_ = now + std::min(now - last_large_write_, kLargeWriteDelayMax);
  return false;
}

bool MailingDuties::IsDue(Work& work, absl::Time now) const {
  if (work.answers != nullptr) {
    if (work.answers->missing.load() > 0) return false;
    if (std::exchange(work.answers, nullptr)->failed.load()) work.again = now + kMailingRetryDelay;
  }
  return work.again <= now;
}

void MailingDuties::Pass() {
  // A wrong clock must not start, expire or erase anything.
  if (!HasWork() || !parts_.health.MayExpire()) return;
  std::deque<GroupReader> readers;
  std::vector<const queue::TablesReader*> all;
  for (Group& group : groups_) {
    GoRound(group);
    all.push_back(&readers.emplace_back(*group.rows));
  }
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  MailingPlanInput input;
  input.groups = all;
  input.now = parts_.clock.Now();
  input.may_expand = parts_.health.disk().Room() >= kUndeclaredBytes;
  input.mail_name = policy->settings().mail_name;
  if (input.mail_name.empty()) input.mail_name = parts_.hostname;
  input.expiry = policy->DestinationFor("").retry.expiry;
  input.keep_removed_seconds = policy->settings().dead_letters.removed_seconds();
  input.next_queue_id = parts_.next_queue_id;
  input.is_suspended = [&records = parts_.records](const std::string& name) {
    const auto user = FindUser(*records.Current(), name);
    return user && user->stopped();
  };
  int large_writes_left = MayWriteMuch() ? kLargeWritesMax : 0;
  int plans_left = kPlansPerPassMax;
  auto next = work_.upper_bound(served_);
  for (size_t left = work_.size(); left > 0 && plans_left > 0; --left) {
    if (next == work_.end()) next = work_.begin();
    const auto current = next++;
    const WorkKey key = current->first;
    Work& work = current->second;
    if (!IsDue(work, input.now)) continue;
    input.mailing = key.first;
    input.group = key.second;
    input.may_write_much = large_writes_left > 0;
    input.read_body = [this, key](const queue::BodyRef& body) { return ReadBatchBody(key, body); };
    MailingPlan plan;
    if (groups_[key.second.value() - 1].led) plan = PlanMailing(input, &work.swept_to);
    if (plan.writes_much) --large_writes_left;
    if (--plans_left == 0 || plan.writes_much) served_ = key;
    work.again = plan.again;
    Propose(std::move(plan), work);
    if (work.again > input.now + kMailingTimerMax) work_.erase(current);
  }
}

void MailingDuties::Propose(MailingPlan plan, Work& work) {
  if (plan.steps.empty()) return;
  work.answers = std::make_shared<Answers>();
  if (plan.writes_much) last_large_write_ = parts_.clock.SinceBoot();
  const std::shared_ptr<std::atomic<int>> large = plan.writes_much ? large_writes_ : nullptr;
  for (MailingPlan::Step& step : plan.steps) {
    command::Command& command = step.proposal.command;
    if (!command.mailing().change().notices().empty()) {
      command::Notice& summary = *command.mutable_mailing()->mutable_change()->mutable_notices(0);
      AddressOwnMail(parts_, summary.mutable_enqueue(), &step.proposal.bodies.front());
    }
    auto done = [answers = work.answers, large, id = command.mailing().id(),
                 change = command.mailing().change()](const raft::ProposeResult& result) {
      if (result.status.ok()) {
        LogMailingChange(id, change);
      } else {
        answers->failed.store(true);
      }
      if (large != nullptr) --*large;
      --answers->missing;
    };
    command.set_policy_version(parts_.policy.Current()->version());
    ++work.answers->missing;
    if (large != nullptr) ++*large;
    parts_.groups.Propose(step.group, std::move(command), BodiesOf(std::move(step.proposal.bodies)),
                          std::move(done));
  }
}

raft::Body MailingDuties::ReadBatchBody(const WorkKey& key, const queue::BodyRef& body) {
  const raft::BodyRef ref{
      {key.second, body.index, body.term, body.ordinal}, body.bytes, body.crc32c};
  absl::StatusOr<raft::Body> read = parts_.store.ReadBody(ref.key);
  if (read.ok()) return *std::move(read);
  if (parts_.clock.SinceBoot() >= next_damage_log_) {
    next_damage_log_ = parts_.clock.SinceBoot() + absl::Minutes(1);
    Log(LogLevel::kError, "mailing_batch_unreadable",
        {{"mailing", key.first.text()},
         {"group", key.second.value()},
         {"reason", Message(read.status())}});
  }
  const auto is_needed = [rows = groups_[key.second.value() - 1].rows, mailing = key.first, body] {
    const GroupReader reader(*rows);
    const auto stats = queue::ReadMailingStats(reader, mailing);
    if (!stats.ok()) return false;
    const auto next = queue::ListBatches(reader, mailing, stats->next_batch(), 1);
    return next.ok() && !next->empty() && !next->front().row.parts().empty() &&
           queue::FromRow(next->front().row.parts(0).body()) == body;
  };
  parts_.host.MendBody(ref, is_needed, [](const absl::Status&) {});
  return nullptr;
}

}  // namespace holdfast::node
