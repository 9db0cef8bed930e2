// Mailings and campaigns under crashes, cut links, leader changes, snapshots and damaged batches.
// Hosts, stores, the queue's state machine and MailingDuties are the product's. A workload stands
// in for submitters, delivery and operators, and builds its commands from any node's rows, however
// old they are.
//
//   once      no recipient is expanded or ends twice, and only a cancellation skips one
//   content   whoever delivers a message has the template and the recipient's own variables
//   stopped   a group opens no intent for a mailing that it knows to be stopped
//   counts    they add up on every node at any time, and finally equal the ends in the logs
//   summary   each mailing has exactly one, with the final counts
//   the end   all nodes have equal rows, and no bodies
#include <gtest/gtest.h>

#include <deque>
#include <map>
#include <memory>
#include <set>

#include "base/log.h"
#include "base/text.h"
#include "queue/queue_view.h"
#include "queue/state/invariants.h"
#include "queue/state/keys.h"
#include "tests/sim/host_network.h"
#include "tests/sim/mailings/mailing_replica.h"

namespace holdfast::raft_test {
namespace {

using command::ChangeMailing;
using command::MailingState;
using queue::QueueId;

class MailingSim {
 public:
  MailingSim(uint64_t seed, MailingCoverage& coverage, MailingFault fault = MailingFault::kNone)
      : rng_(seed),
        checker_(
            voters_, [this](NodeId id) -> const raft::SimImage& { return NodeOf(id).durable(); },
            [this](NodeId id) -> const raft::SimImage& { return NodeOf(id).disk().now(); },
            [this](NodeId id) -> raft::Store& { return NodeOf(id).store(); }),
        account_(checker_, coverage),
        world_{account_, coverage, fault,
               [this](GroupId group, raft::Proposal proposal) {
                 loop_.After(absl::Milliseconds(1),
                             [this, group, proposal] { Offer(group, proposal); });
               },
               [this] { return QueueId::FromParts(++ids_, 0, 0).ToString(); }} {
    nodes_ = network_.MakeNodes(voters_, kMailingGroups, [this](HostNode& node) {
      return std::make_unique<MailingReplica>(node, world_);
    });
  }
  ~MailingSim() {
    for (const auto& node : nodes_) {
      if (node->running()) node->Crash();
    }
  }

  // Returns the first violation.
  std::string Run() {
    for (const auto& node : nodes_) node->Start();
    while (loop_.now() < absl::Seconds(40) && checker_.error().empty()) {
      RunFor(absl::Milliseconds(static_cast<int64_t>(rng_.Between(1, 50))));
      if (rng_.OneIn(40)) Disturb();
      Work();
    }
    calm_ = true;
    network_.Mend();
    while (loop_.now() < absl::Seconds(120) && checker_.error().empty() && !IsDone()) {
      for (const auto& node : nodes_) {
        if (node->may_start()) node->Start();
      }
      RunFor(absl::Milliseconds(30));
      Work();
    }
    for (const auto& node : nodes_) {
      if (node->may_start()) node->Start();
    }
    RunFor(absl::Seconds(30));
    for (const Upload& upload : uploads_) CheckMailing(upload);
    CheckCounts(kSimCampaign, account_.TallyOf(kSimCampaign).queued.size());
    for (const auto& node : nodes_) {
      if (checker_.error().empty()) CheckSettled(*node);
    }
    return checker_.error();
  }

 private:
  struct Upload {
    QueueId id;
    command::MailingDefinition definition;
    std::vector<uint32_t> batches;  // Their sizes.
  };

  HostNode& NodeOf(NodeId id) { return *nodes_[id.value() - 1]; }
  HostNode& AnyNode() { return *nodes_[rng_.Below(nodes_.size())]; }
  GroupId AnyGroup() { return GroupId(static_cast<uint32_t>(rng_.Between(1, kMailingGroups))); }

  void RunFor(absl::Duration time) {
    const absl::Duration end = loop_.now() + time;
    loop_.After(time, [] {});
    while (checker_.error().empty() && loop_.RunOne(end)) checker_.SetNow(loop_.now());
  }

  void Disturb() {
    HostNode& node = AnyNode();
    if (!node.running()) return;
    const uint64_t kind = rng_.Below(6);
    if (kind == 0) return network_.CutOrMend();
    if (kind < 4) {
      const NodeId target = AnyNode().id();
      return node.host().TransferLeadership(AnyGroup(), target);
    }
    node.Crash();
    loop_.After(absl::Milliseconds(static_cast<int64_t>(rng_.Between(100, 4000))), [&node] {
      if (node.may_start()) node.Start();
    });
  }

  void Offer(GroupId group, const raft::Proposal& proposal) {
    for (const auto& node : nodes_) {
      if (!node->running() || !node->host().LeadershipOf(group).leading) continue;
      node->host().Propose(group, proposal, [](const raft::ProposeResult&) {});
      node->AfterCall();
    }
  }
  // The proposal is offered after the caller has finished reading a node's rows.
  void Propose(GroupId group, queue::MailingProposal proposal) {
    raft::Proposal encoded{*queue::EncodeCommand(std::move(proposal.command)), {}};
    for (std::string& body : proposal.bodies) {
      encoded.bodies.push_back(std::make_shared<const std::string>(std::move(body)));
    }
    world_.forward(group, std::move(encoded));
  }

  void Work() {
    HostNode& node = AnyNode();
    if (!node.running()) return;
    const MailingNodeRows rows(node);
    const absl::Time now = node.clock().Now();
    for (uint32_t i = 1; i <= kMailingGroups; ++i) {
      if (*queue::ReadStateVersion(rows.Of(GroupId(i))) < node::kMinimumLevel) {
        command::Command raise;
        raise.mutable_raise_state_version()->set_version(node::kMinimumLevel);
        return Propose(GroupId(i), {raise, {}});
      }
      if (node.host().LeadershipOf(GroupId(i)).leading) Deliver(node, GroupId(i), rows, now);
    }
    if (!calm_ && rng_.OneIn(100)) BeginUpload(now);
    if (!calm_ && rng_.OneIn(10)) SubmitToCampaign(now);
    if (rng_.OneIn(3)) Operate(*QueueId::Parse(kSimCampaign), rows, now);
    if (uploads_.empty()) return;
    for (int i = 0; i < 3; ++i) {
      const Upload& upload = uploads_[rng_.Below(uploads_.size())];
      ContinueUpload(upload, rows, now);
      Operate(upload.id, rows, now);
    }
  }

  void BeginUpload(absl::Time now) {
    Upload& upload = uploads_.emplace_back();
    upload.id = *QueueId::Parse(world_.next_id());
    upload.definition.set_id(upload.id.ToString());
    upload.definition.set_created_us(absl::ToUnixMicros(now));
    upload.definition.set_template_chunks(2);
    upload.definition.set_summary_to("owner@shop.test");
    upload.definition.mutable_envelope()->set_stream("bulk");
    for (uint64_t count = rng_.Between(1, 5); count > 0; --count) {
      upload.batches.push_back(static_cast<uint32_t>(rng_.Between(1, rng_.OneIn(4) ? 450 : 40)));
    }
  }

  // Proposes whatever this node's rows lack, so commands repeat.
  void ContinueUpload(const Upload& upload, const MailingNodeRows& rows, absl::Time now) {
    const GroupId home = queue::HomeGroup(upload.id, kMailingGroups);
    const auto state = queue::ReadMailingState(rows.Of(home), upload.id);
    if (state.ok() && state->phase() != MailingState::DRAFT) return;
    bool is_complete = true;
    for (uint32_t number = 0; number < upload.batches.size(); ++number) {
      const GroupId group = queue::BatchGroup(upload.id, number, kMailingGroups);
      if (queue::ReadBatch(rows.Of(group), upload.id, number).ok()) continue;
      is_complete = false;
      if (number > 0 && !state.ok()) break;
      for (uint32_t i = 0; i < 2; ++i) {
        Propose(group,
                queue::TemplateCommand(upload.definition, i, TemplateChunkOf(upload.id.text(), i)));
      }
      std::vector<command::MailingRecipient> recipients(upload.batches[number]);
      for (size_t i = 0; i < recipients.size(); ++i) {
        recipients[i].set_destination(format("d{}.test", i % 3));
        recipients[i].set_address(format("r{}.{}@{}", number, i, recipients[i].destination()));
        recipients[i].set_variables(recipients[i].address());
      }
      command::AddBatch add;
      add.set_number(number);
      Propose(group, *queue::BatchCommand(upload.id, add, recipients, now));
    }
    if (!is_complete) return;
    if (damaged_.insert(upload.id).second) {
      DamageAtLeader(home, queue::ReadBatch(rows.Of(home), upload.id, 0)->parts(0).body());
    }
    ChangeMailing start;
    start.set_verb(ChangeMailing::START);
    start.set_batches(static_cast<uint32_t>(upload.batches.size()));
    if (rng_.OneIn(3)) start.set_start_us(absl::ToUnixMicros(now + absl::Seconds(2)));
    if (rng_.OneIn(4)) start.set_not_after_us(absl::ToUnixMicros(now + absl::Seconds(4)));
    Propose(home, {queue::ChangeCommand(upload.id, start, now), {}});
  }

  // Only if both other nodes have the body, so that it can be repaired.
  void DamageAtLeader(GroupId group, const queue::rows::BodyRefRow& body) {
    const raft::BodyKey key{group, body.index(), body.term(), body.ordinal()};
    HostNode* leader = nullptr;
    for (const auto& node : nodes_) {
      if (!node->running() || !node->store().ReadBody(key).ok()) return;
      if (node->host().LeadershipOf(group).leading) leader = node.get();
    }
    if (leader == nullptr) return;
    for (const auto& [place, bytes] : leader->disk().durable().groups.at(group).bodies) {
      if (place.second != key) continue;
      world_.coverage.damaged_batches += leader->disk().DamageBody(place.first, key).ok() ? 1 : 0;
      return;
    }
  }

  void SubmitToCampaign(absl::Time now) {
    command::Command command;
    command::Enqueue& enqueue = *command.mutable_enqueue();
    enqueue.set_queue_id(world_.next_id());
    enqueue.set_accepted_us(absl::ToUnixMicros(now));
    enqueue.set_body_count(1);
    command::Envelope& envelope = *enqueue.mutable_envelope();
    envelope.set_stream("bulk");
    envelope.set_campaign("spring");
    envelope.set_mailing(kSimCampaign);
    envelope.add_recipients()->set_address(format("c{}@d0.test", ids_));
    envelope.mutable_recipients(0)->set_destination("d0.test");
    Propose(AnyGroup(), {command, {"content"}});
  }

  void Operate(const QueueId& id, const MailingNodeRows& rows, absl::Time now) {
    const auto status = queue::ReadMailingStatus(rows.all(), id);
    if (!status.ok()) return;
    const queue::rows::MailingCounts& counts = status->stats.counts();
    if (counts.accepted() != counts.waiting() + counts.delivered() + counts.bounced() +
                                 counts.expired() + counts.suppressed() + counts.cancelled()) {
      checker_.Fail("the counts do not add up");
    }
    ChangeMailing change;
    const MailingState::Phase phase = status->state.phase();
    if (phase == MailingState::PAUSED && rng_.OneIn(8)) change.set_verb(ChangeMailing::RESUME);
    if (!calm_ && rng_.OneIn(40)) change.set_verb(ChangeMailing::PAUSE);
    if (!calm_ && rng_.OneIn(500)) change.set_verb(ChangeMailing::CANCEL);
    if (change.verb() == ChangeMailing::UNSET) return;
    *change.mutable_campaign() = status->definition;
    Propose(queue::HomeGroup(id, kMailingGroups), {queue::ChangeCommand(id, change, now), {}});
  }

  void CheckContent(HostNode& node, GroupId group, const queue::rows::MessageRow& message) {
    std::string content;
    for (const queue::rows::BodyRefRow& ref : message.bodies()) {
      const auto body = node.store().ReadBody({group, ref.index(), ref.term(), ref.ordinal()});
      if (body.ok()) content += **body;
    }
    const command::Envelope& envelope = message.envelope();
    if (envelope.is_notice()) summaries_.insert(content);
    if (!envelope.has_variables()) return;
    if (content !=
        TemplateChunkOf(envelope.mailing(), 0) + TemplateChunkOf(envelope.mailing(), 1)) {
      checker_.Fail(format("node {} lacks the template", node.id().value()));
    }
    if (envelope.variables() != envelope.recipients(0).address()) checker_.Fail("wrong variables");
  }

  // Unlike the scheduler it ignores the mailings' states, so apply alone must stop them.
  void Deliver(HostNode& node, GroupId group, const MailingNodeRows& rows, absl::Time now) {
    command::Command intents;
    command::Command outcomes;
    command::Command remove;
    std::string& token = page_tokens_[group];
    const auto page = queue::ListMessages(rows.Of(group), {}, now, 25, token);
    if (rng_.OneIn(2)) token = page->next_page_token;
    for (const queue::MessageView& message : page->messages) {
      CheckContent(node, group, message.row);
      const queue::rows::UnitRow& unit = message.units[0].row;
      if (rng_.OneIn(200) && !message.row.envelope().is_notice()) {
        remove.mutable_remove()->add_queue_ids(message.queue_id.ToString());
      } else if (unit.has_intent()) {
        AddOutcome(message, now, *outcomes.mutable_outcomes()->add_attempts());
      } else {
        command::Intent& intent = *intents.mutable_intents()->add_intents();
        intent.set_queue_id(message.queue_id.ToString());
        intent.set_attempt_id(++attempts_);
        intent.set_stamped_us(absl::ToUnixMicros(now));
      }
    }
    for (const command::Command& command : {intents, outcomes, remove}) {
      if (command.kind_case() != command::Command::KIND_NOT_SET) Propose(group, {command, {}});
    }
  }

  void AddOutcome(const queue::MessageView& message, absl::Time now,
                  command::AttemptOutcome& outcome) {
    outcome.set_queue_id(message.queue_id.ToString());
    outcome.set_attempt_id(message.units[0].row.intent().attempt_id());
    outcome.set_ended_us(absl::ToUnixMicros(now));
    outcome.set_next_due_us(outcome.ended_us());
    outcome.set_in_doubt(rng_.OneIn(20));
    command::Result result = command::RESULT_DELIVERED;
    if (rng_.OneIn(20)) result = command::RESULT_BOUNCED;
    if (rng_.OneIn(20)) result = command::RESULT_SUPPRESSED;
    if (rng_.OneIn(10) || outcome.in_doubt()) result = command::RESULT_DEFERRED;
    outcome.add_recipients()->set_result(result);
  }

  bool IsDone() const {
    for (const Upload& upload : uploads_) {
      const auto status = queue::ReadMailingStatus(account_.readers(), upload.id);
      if (!status.ok() || status->state.finished_us() == 0) return false;
    }
    for (const queue::TablesReader* const rows : account_.readers()) {
      if (queue::ReadTotals(*rows)->messages() > 0) return false;
    }
    return true;
  }

  // Recipients that were never queued can only have been cancelled.
  void CheckCounts(const std::string& id, uint64_t accepted) {
    using enum queue::RecipientEnd;
    const auto status = queue::ReadMailingStatus(account_.readers(), *QueueId::Parse(id));
    if (!status.ok()) return checker_.Fail(format("mailing {} is lost", id));
    MailingAccount::Tally& tally = account_.TallyOf(id);
    const queue::rows::MailingCounts& counts = status->stats.counts();
    if (counts.accepted() != accepted || counts.waiting() != 0 ||
        counts.delivered() != tally.ends[kDelivered] || counts.bounced() != tally.ends[kBounced] ||
        counts.expired() != tally.ends[kExpired] ||
        counts.suppressed() != tally.ends[kSuppressed] ||
        counts.cancelled() != tally.ends[kRemoved] + accepted - tally.queued.size()) {
      checker_.Fail(
          format("the counts of {} differ from the logs: {}", id, counts.ShortDebugString()));
    }
    if (status->state.phase() != MailingState::CANCELLED && tally.ended.size() != accepted) {
      checker_.Fail("a recipient is skipped");
    }
    world_.coverage.in_doubt += status->stats.in_doubt();
    const QueueId mailing = *QueueId::Parse(id);
    if (status->state.batches() == 0) return;
    const auto page =
        queue::ListFailures(account_.readers(), mailing, accepted, "", /*with_cancelled=*/true);
    // Each mailing has a damaged batch, which a cancellation may drop without failure rows.
    if (counts.delivered() + page->failures.size() < tally.queued.size()) {
      checker_.Fail(format("an unsent recipient of {} has no failure row", id));
    }
    world_.coverage.recorded_cancellations += counts.cancelled();
  }

  void CheckMailing(const Upload& upload) {
    const auto status = queue::ReadMailingStatus(account_.readers(), upload.id);
    if (!status.ok() || status->state.finished_us() == 0) {
      return checker_.Fail(format("mailing {} does not finish", upload.id.text()));
    }
    MailingAccount::Tally& tally = account_.TallyOf(upload.id.ToString());
    const bool started = status->state.batches() > 0;
    if (tally.summaries != (started ? 1 : 0)) checker_.Fail("the wrong number of summaries");
    if (!started) return CheckCounts(upload.id.ToString(), status->stats.counts().accepted());
    uint64_t accepted = 0;
    for (const uint32_t size : upload.batches) accepted += size;
    CheckCounts(upload.id.ToString(), accepted);
    const std::string subject = format("{}: {} of {} delivered", upload.id.text(),
                                       tally.ends[queue::RecipientEnd::kDelivered], accepted);
    for (const std::string& summary : summaries_) {
      if (summary.find(subject) != std::string::npos) return;
    }
    checker_.Fail(format("no summary says {}", subject));
  }

  void CheckSettled(HostNode& node) {
    for (uint32_t i = 1; i <= kMailingGroups; ++i) {
      const queue::MemoryTables& rows = account_.rows(GroupId(i));
      for (const std::string& finding : queue::CheckInvariants(rows)) checker_.Fail(finding);
      (void)node.store().WriteRows(GroupId(i));  // A failure shows as different rows.
      const raft::SimGroup& stored = node.disk().now().groups.at(GroupId(i));
      if (stored.current_rows() != rows.rows()) checker_.Fail("the rows differ");
      // The messages of a cancelled campaign are dead letters, with one body each.
      const auto kept = queue::PrefixRange(queue::FamilyPrefix(queue::KeyFamily::kSharedContent));
      const size_t letters =
          rows.Scan(kept.from, kept.to, SIZE_MAX, [](auto, auto) { return true; }).rows;
      if (stored.bodies.size() != letters)
        checker_.Fail(format("node {} keeps bodies", node.id().value()));
    }
  }

  const std::vector<NodeId> voters_ = {NodeId(1), NodeId(2), NodeId(3)};
  Random rng_;
  SimLoop loop_;
  SimTrace trace_{loop_, false};
  HostChecker checker_;
  MailingAccount account_;
  const MailingWorld world_;
  const SimShared shared_{loop_, trace_, rng_, checker_};
  HostNetwork network_{shared_};
  uint64_t ids_ = 0;
  uint64_t attempts_ = 0;
  bool calm_ = false;  // No more faults and no new mail.
  std::deque<Upload> uploads_;
  std::map<GroupId, std::string> page_tokens_;
  std::set<std::string> summaries_;
  std::set<QueueId> damaged_;
  std::vector<std::unique_ptr<HostNode>> nodes_;
};

TEST(MailingSimTest, NobodyIsSkippedOrExpandedTwice) {
  SetLogLevel(LogLevel::kError);
  MailingCoverage coverage;
  for (uint64_t seed = 1; seed <= 8; ++seed) {
    ASSERT_EQ(MailingSim(seed, coverage).Run(), "") << "seed " << seed;
  }
  EXPECT_GT(coverage.snapshots, 10u);
  EXPECT_GT(coverage.expanded, 5000u);
  EXPECT_GT(coverage.refused_intents, 100u);
  EXPECT_GT(coverage.damaged_batches, 10u);
  EXPECT_GT(coverage.in_doubt, 100u);
  EXPECT_GT(coverage.recorded_cancellations, 0u);
  EXPECT_EQ(coverage.ends.size(), 5u);
}

TEST(MailingSimTest, FindsSnapshotsWithoutTemplates) {
  SetLogLevel(LogLevel::kError);
  MailingCoverage coverage;
  std::string error;
  for (uint64_t seed = 1; seed <= 32 && error.empty(); ++seed) {
    error = MailingSim(seed, coverage, MailingFault::kSnapshotsWithoutTemplates).Run();
  }
  EXPECT_NE(error.find("lacks the template"), std::string::npos) << error;
}

TEST(MailingSimTest, FindsStatesThatAreNotCopied) {
  SetLogLevel(LogLevel::kError);
  MailingCoverage coverage;
  const std::string error = MailingSim(1, coverage, MailingFault::kNoCopiesOfState).Run();
  EXPECT_NE(error.find("does not finish"), std::string::npos) << error;
}

}  // namespace
}  // namespace holdfast::raft_test
