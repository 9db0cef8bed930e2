// The planner and the queue's state machine together, on three groups without replication.
#include <gtest/gtest.h>

#include <array>
#include <map>
#include <set>

#include "base/text.h"
#include "node/bulk/expansion/mailing_planner.h"
#include "node/bulk/expansion/user_mailings.h"
#include "queue/queue_view.h"
#include "queue/state/command_codec.h"
#include "queue/state/invariants.h"
#include "queue/state/mailing_gate.h"
#include "queue/state/memory_tables.h"
#include "queue/state/queue_state.h"
#include "queue/state/row_bodies.h"

namespace holdfast::node {
namespace {

using command::ChangeMailing;
using command::MailingState;
using queue::QueueId;
using Code = absl::StatusCode;

constexpr uint32_t kTestGroups = 3;
constexpr absl::Duration kDay = absl::Hours(24);

class ExpansionTest : public ::testing::Test {
 protected:
  struct Group {
    queue::MemoryTables rows;
    std::map<queue::BodyRef, std::string> bodies;
  };
  struct Queued {
    GroupId group;
    queue::MessageView view;
  };

  ExpansionTest() {
    for (const Group& group : groups_) readers_.push_back(&group.rows);
    Raise(queue::kCampaignPartsStateVersion);
    definition_.set_id(id_.ToString());
    definition_.set_name("News\r\nBcc: x@y.test");
    definition_.set_created_us(absl::ToUnixMicros(now_));
    definition_.set_template_chunks(2);
    definition_.set_message_id_domain("shop.test");
    definition_.set_summary_to("owner@shop.test");
    definition_.mutable_envelope()->set_sender("news@shop.test");
    definition_.mutable_envelope()->set_stream("bulk");
    definition_.mutable_envelope()->set_bulk(true);
  }
  void TearDown() override { CheckGroups(); }

  void Raise(uint32_t version) {
    command::Command raise;
    raise.mutable_raise_state_version()->set_version(version);
    for (uint32_t i = 0; i < kTestGroups; ++i) Apply(GroupId(i + 1), {raise, {}});
  }

  void CheckGroups() {
    for (const Group& group : groups_) {
      EXPECT_EQ(queue::CheckInvariants(group.rows), std::vector<std::string>());
      size_t alive = 0;
      (void)queue::VisitRowBodies(group.rows, [&](const queue::BodyRef& body) {
        alive += group.bodies.count(body);
        return true;
      });
      EXPECT_EQ(alive, group.bodies.size());
    }
  }

  Code Apply(GroupId id, const queue::MailingProposal& proposal) {
    Group& group = groups_[id.value() - 1];
    const std::string bytes = *queue::EncodeCommand(proposal.command);
    EXPECT_LE(bytes.size(), size_t{1} << 20);
    std::vector<queue::BodyRef> refs;
    ++index_;
    for (const std::string& body : proposal.bodies) {
      refs.push_back(
          {index_, 1, static_cast<uint32_t>(refs.size()), static_cast<uint32_t>(body.size()), 0});
      group.bodies[refs.back()] = body;
    }
    const queue::ApplyResult result =
        queue::QueueState().Apply(index_, 1, *queue::DecodeCommand(bytes), refs, group.rows);
    for (const queue::BodyRef& body : result.ended_bodies) EXPECT_EQ(group.bodies.erase(body), 1u);
    return result.verdict.code();
  }

  GroupId GroupOf(uint32_t batch) const { return queue::BatchGroup(id_, batch, kTestGroups); }
  std::string NextId() { return ids_.Next(now_).ToString(); }
  queue::MailingStatus Status() { return *queue::ReadMailingStatus(readers_, id_); }
  // "accepted waiting delivered bounced expired suppressed cancelled"
  std::string Counts() {
    const queue::rows::MailingCounts counts = Status().stats.counts();
    return format("{} {} {} {} {} {} {}", counts.accepted(), counts.waiting(), counts.delivered(),
                  counts.bounced(), counts.expired(), counts.suppressed(), counts.cancelled());
  }
  size_t Bodies() const {
    return groups_[0].bodies.size() + groups_[1].bodies.size() + groups_[2].bodies.size();
  }

  Code AddBatch(uint32_t number, uint32_t count, size_t variables_bytes = 3, uint32_t domains = 2) {
    Apply(GroupOf(number), queue::TemplateCommand(definition_, 0, "Hello "));
    Apply(GroupOf(number), queue::TemplateCommand(definition_, 1, "{{name}}"));
    std::vector<command::MailingRecipient> recipients(count);
    for (uint32_t i = 0; i < count; ++i) {
      recipients[i].set_destination(format("d{}.test", i % domains));
      recipients[i].set_address(format("r{}.{}@{}", number, i, recipients[i].destination()));
      recipients[i].set_variables(std::string(variables_bytes, 'v'));
    }
    command::AddBatch add;
    add.set_number(number);
    return Apply(GroupOf(number), *queue::BatchCommand(id_, add, recipients, now_));
  }
  Code Change(ChangeMailing::Verb verb, ChangeMailing change = {}) {
    change.set_verb(verb);
    return Apply(GroupOf(0), {queue::ChangeCommand(id_, change, now_), {}});
  }
  Code Start(uint32_t batches, absl::Duration delay = {}, absl::Duration deadline = {}) {
    ChangeMailing start;
    start.set_batches(batches);
    start.set_start_us(absl::ToUnixMicros(now_ + delay));
    if (deadline > absl::ZeroDuration())
      start.set_not_after_us(absl::ToUnixMicros(now_ + deadline));
    return Change(ChangeMailing::START, start);
  }

  MailingPlan Plan(GroupId group) {
    MailingPlanInput input;
    input.groups = readers_;
    input.group = group;
    input.mailing = id_;
    input.now = now_;
    input.may_expand = has_room_;
    input.mail_name = "relay.test";
    input.is_suspended = [this](const std::string&) { return suspended_; };
    input.next_queue_id = [this] { return NextId(); };
    input.read_body = [this, group](const queue::BodyRef& body) {
      return std::make_shared<const std::string>(groups_[group.value() - 1].bodies.at(body));
    };
    return PlanMailing(input, &swept_to_[group]);
  }
  // Does what the leaders do for the mailings that are due, until nothing is left.
  void Lead() {
    for (int idle = 0, rounds = 0; idle < 4; ++idle) {
      ASSERT_LT(++rounds, 100);
      for (uint32_t batch = 0; batch < kTestGroups; ++batch) {
        std::string cursor;
        const queue::TablesReader& rows = *readers_[GroupOf(batch).value() - 1];
        if (queue::ListDueMailings(rows, now_, 1, &cursor).empty()) continue;
        for (const MailingPlan::Step& step : Plan(GroupOf(batch)).steps) {
          ASSERT_EQ(Apply(step.group, step.proposal), Code::kOk);
          idle = -1;
        }
      }
    }
    CheckGroups();
  }

  std::vector<Queued> Messages(bool summaries = false) {
    std::vector<Queued> messages;
    for (uint32_t i = 0; i < kTestGroups; ++i) {
      auto page = queue::ListMessages(groups_[i].rows, {}, now_, 10'000);
      for (queue::MessageView& view : page->messages) {
        if (view.row.envelope().is_notice() != summaries) continue;
        messages.push_back({GroupId(i + 1), std::move(view)});
      }
    }
    return messages;
  }
  Code Intend(const Queued& message) {
    command::Command command;
    command::Intent& intent = *command.mutable_intents()->add_intents();
    intent.set_queue_id(message.view.queue_id.ToString());
    intent.set_attempt_id(7);
    intent.set_stamped_us(absl::ToUnixMicros(now_));
    return Apply(message.group, {command, {}});
  }
  Code End(const Queued& message, command::Result result, bool in_doubt = false) {
    command::Command command;
    command::AttemptOutcome& outcome = *command.mutable_outcomes()->add_attempts();
    outcome.set_queue_id(message.view.queue_id.ToString());
    outcome.set_attempt_id(7);
    outcome.set_ended_us(absl::ToUnixMicros(now_));
    outcome.set_next_due_us(outcome.ended_us());
    outcome.set_in_doubt(in_doubt);
    command::RecipientOutcome& one = *outcome.add_recipients();
    one.set_result(result);
    one.set_keep_seconds(keep_seconds_);
    one.set_code(result == command::RESULT_BOUNCED ? 550 : 451);
    one.set_text("No");
    if (result == command::RESULT_BOUNCED) one.set_bounce_class("unknown_user");
    return Apply(message.group, {command, {}});
  }
  void Complain(uint32_t count) {
    for (uint32_t i = 0; i < count; ++i) {
      command::Command command;
      command::Feedback& feedback = *command.mutable_feedback();
      feedback.set_kind(command::Feedback::COMPLAINT);
      feedback.set_queue_id(NextId());
      feedback.set_address_hash("123456789012");
      feedback.set_mailing(id_.ToString());
      feedback.set_stamped_us(absl::ToUnixMicros(now_));
      Apply(GroupOf(0), {command, {}});
      Apply(GroupOf(0), {command, {}});
    }
  }
  Code Submit(GroupId group) {
    command::Command command;
    command::Enqueue& enqueue = *command.mutable_enqueue();
    enqueue.set_queue_id(NextId());
    enqueue.set_accepted_us(absl::ToUnixMicros(now_));
    enqueue.set_body_count(1);
    command::Envelope& envelope = *enqueue.mutable_envelope();
    envelope = definition_.envelope();
    envelope.set_mailing(id_.ToString());
    envelope.set_campaign("spring");
    envelope.add_recipients()->set_address("a@d0.test");
    envelope.mutable_recipients(0)->set_destination("d0.test");
    return Apply(group, {command, {"content"}});
  }

  absl::Time now_ = absl::FromUnixSeconds(1'800'000'000);
  QueueId id_ = QueueId::FromParts(1, 2, 3);
  queue::QueueIdGenerator ids_{NodeId(1), 0};
  command::MailingDefinition definition_;
  bool suspended_ = false;
  bool has_room_ = true;
  std::array<Group, kTestGroups> groups_;
  std::vector<const queue::TablesReader*> readers_;
  std::map<GroupId, std::optional<QueueId>> swept_to_;
  uint64_t index_ = 0;
  uint32_t keep_seconds_ = 0;
};

TEST_F(ExpansionTest, ExpandsEachRecipientOnceAndSendsOneSummary) {
  for (uint32_t batch = 0; batch < 4; ++batch) AddBatch(batch, batch == 0 ? 210 : 5);
  Lead();
  EXPECT_EQ(Messages().size(), 0u) << "a draft is not sent";
  Start(4);
  const MailingPlan first = Plan(GroupOf(0));
  const MailingPlan by_another_leader = Plan(GroupOf(0));
  EXPECT_EQ(Apply(GroupOf(0), first.steps.at(0).proposal), Code::kOk);
  EXPECT_EQ(Apply(GroupOf(0), by_another_leader.steps.at(0).proposal), Code::kAlreadyExists);
  Lead();
  EXPECT_EQ(Bodies(), 6u) << "only the templates are left";
  std::set<std::string> addresses;
  keep_seconds_ = 60;
  for (const Queued& message : Messages()) {
    const command::Envelope& envelope = message.view.row.envelope();
    addresses.insert(envelope.recipients(0).address());
    EXPECT_EQ(envelope.variables(), "vvv");
    EXPECT_EQ(envelope.message_id(), format("<{}@shop.test>", message.view.queue_id.text()));
    End(message, addresses.size() % 100 == 0 ? command::RESULT_BOUNCED : command::RESULT_DELIVERED);
  }
  EXPECT_EQ(addresses.size(), 225u);
  EXPECT_EQ(Counts(), "225 0 223 2 0 0 0");
  EXPECT_EQ(Bodies(), 0u);

  const MailingPlan late_finish = Plan(GroupOf(0));
  Lead();
  EXPECT_EQ(Apply(GroupOf(0), late_finish.steps.at(0).proposal), Code::kFailedPrecondition);
  ASSERT_EQ(Messages(/*summaries=*/true).size(), 1u);
  const std::string summary = groups_[GroupOf(0).value() - 1].bodies.begin()->second;
  EXPECT_NE(summary.find("223 of 225 delivered"), std::string::npos) << summary;
  EXPECT_NE(summary.find("2 unknown_user, for example: 550 No"), std::string::npos) << summary;
  EXPECT_EQ(summary.find("\nBcc"), std::string::npos) << summary;

  now_ += 29 * kDay;
  Lead();
  EXPECT_EQ(queue::ListFailures(readers_, id_, 10)->failures.size(), 2u);
  now_ += 2 * kDay;
  Lead();
  EXPECT_TRUE(absl::IsNotFound(queue::ReadMailingStatus(readers_, id_).status()));
}

TEST_F(ExpansionTest, RefusesConflictingAndMisplacedUploads) {
  EXPECT_EQ(Apply(GroupOf(0), queue::TemplateCommand(definition_, 1, "x")),
            Code::kFailedPrecondition);
  EXPECT_EQ(AddBatch(0, 1), Code::kOk);
  EXPECT_EQ(AddBatch(0, 2), Code::kAlreadyExists);
  EXPECT_EQ(Apply(GroupOf(0), queue::TemplateCommand(definition_, 0, "Hello ")), Code::kOk);
  EXPECT_EQ(Apply(GroupOf(0), queue::TemplateCommand(definition_, 0, "Bye")), Code::kAlreadyExists);
  EXPECT_EQ(Submit(GroupOf(0)), Code::kInvalidArgument) << "a submitted message cannot join";
  EXPECT_EQ(Change(ChangeMailing::PAUSE), Code::kFailedPrecondition);
  EXPECT_EQ(Start(1, kDay, absl::Hours(1)), Code::kFailedPrecondition);
  EXPECT_EQ(Start(1), Code::kOk);
  EXPECT_EQ(Start(1), Code::kOk);
  EXPECT_EQ(Start(2), Code::kFailedPrecondition);
  EXPECT_EQ(AddBatch(3, 1), Code::kFailedPrecondition);
  // This group has not heard of the start yet.
  EXPECT_EQ(AddBatch(1, 4), Code::kOk);
  Lead();
  EXPECT_EQ(Counts(), "5 1 0 0 0 0 4");
  EXPECT_FALSE(queue::BatchCommand(id_, {}, {command::MailingRecipient()}, now_).ok());
}

TEST_F(ExpansionTest, LargeVariablesStayWithinTheSizeOfACommand) {
  AddBatch(0, 100, 16 * 1024);
  Start(1);
  Lead();
  EXPECT_EQ(Messages().size(), 100u);
}

TEST_F(ExpansionTest, PauseRefusesIntentsAndStopsExpiry) {
  AddBatch(0, 2);
  AddBatch(1, 1);
  Start(2, absl::Hours(1));
  Lead();
  EXPECT_EQ(Messages().size(), 0u);
  EXPECT_EQ(Plan(GroupOf(1)).again, now_ + absl::Hours(1));
  now_ += absl::Hours(1);
  Lead();
  const std::vector<Queued> messages = Messages();
  EXPECT_EQ(Intend(messages.at(0)), Code::kOk);
  Change(ChangeMailing::PAUSE);
  EXPECT_EQ(Status().late_groups, std::vector<GroupId>{GroupOf(1)});
  Lead();
  EXPECT_TRUE(Status().late_groups.empty());
  EXPECT_EQ(Intend(messages.at(1)), Code::kFailedPrecondition);
  EXPECT_EQ(Intend(messages.at(2)), Code::kFailedPrecondition);
  EXPECT_EQ(End(messages[0], command::RESULT_DELIVERED), Code::kOk);
  now_ += kDay;
  Change(ChangeMailing::RESUME);
  Lead();
  for (const Queued& message : Messages()) {
    EXPECT_EQ(Intend(message), Code::kOk);
    ASSERT_EQ(message.view.mailing_pauses.size(), 1u);
    EXPECT_EQ(message.view.mailing_pauses[0].until - message.view.mailing_pauses[0].from, kDay);
  }
}

TEST_F(ExpansionTest, CancelEndsAllButAttemptsWithAnIntent) {
  AddBatch(0, 250);
  AddBatch(1, 10);
  Start(2);
  Apply(GroupOf(0), Plan(GroupOf(0)).steps.at(0).proposal);
  const std::vector<Queued> messages = Messages();
  Intend(messages.at(0));
  Intend(messages.at(1));
  Change(ChangeMailing::CANCEL);
  Lead();
  EXPECT_EQ(Counts(), "260 2 0 0 0 0 258");
  EXPECT_EQ(Change(ChangeMailing::RESUME), Code::kFailedPrecondition);
  End(messages[0], command::RESULT_DELIVERED);
  End(messages[1], command::RESULT_DEFERRED, /*in_doubt=*/true);
  Lead();
  EXPECT_EQ(Counts(), "260 0 1 0 0 0 259");
  EXPECT_EQ(Status().stats.in_doubt(), 1u);
  EXPECT_EQ(Messages(/*summaries=*/true).size(), 1u);
}

TEST_F(ExpansionTest, CancelRecordsQueuedAndUnexpandedRecipientsApartFromTheFailures) {
  AddBatch(0, 250);
  AddBatch(1, 10);
  Start(2);
  Apply(GroupOf(0), Plan(GroupOf(0)).steps.at(0).proposal);
  End(Messages().at(0), command::RESULT_DELIVERED);
  End(Messages().at(0), command::RESULT_BOUNCED);
  const MailingPlan late_expansion = Plan(GroupOf(0));
  Change(ChangeMailing::CANCEL);
  EXPECT_EQ(Apply(GroupOf(0), late_expansion.steps.at(0).proposal), Code::kOk);
  EXPECT_EQ(Apply(GroupOf(0), late_expansion.steps.at(0).proposal), Code::kAlreadyExists);
  EXPECT_EQ(Messages().size(), 198u);
  Lead();
  EXPECT_EQ(Counts(), "260 0 1 1 0 0 258");
  EXPECT_EQ(queue::ListFailures(readers_, id_, 1000)->failures.size(), 1u);
  const queue::FailurePage all = *queue::ListFailures(readers_, id_, 1000, "", true);
  std::set<std::string> addresses;
  for (const queue::rows::FailureRow& row : all.failures) addresses.insert(row.address());
  EXPECT_EQ(addresses.size(), 259u);
  now_ += 31 * kDay;
  Lead();
  EXPECT_TRUE(queue::ListFailures(readers_, id_, 1, "", true)->failures.empty());
}

TEST_F(ExpansionTest, CancelAlsoEndsWithAFullDisk) {
  AddBatch(0, 3);
  Start(1);
  has_room_ = false;
  Change(ChangeMailing::CANCEL);
  Lead();
  EXPECT_EQ(Counts(), "3 0 0 0 0 0 3");
}

TEST_F(ExpansionTest, ACleanUpOfOldMailSparesAMailingThatWasScheduledLongAgo) {
  AddBatch(0, 1);
  Start(1, 7 * kDay);
  UserMailingAction remove;
  remove.verb = ChangeMailing::CANCEL;
  EXPECT_TRUE(IsAffectedBy(remove, Status(), now_ + 3 * kDay));
  remove.age_min = absl::Seconds(10);
  EXPECT_TRUE(IsAffectedBy(remove, Status(), now_ + 3 * kDay)) << "after a confirmation";
  remove.age_min = kDay;
  EXPECT_FALSE(IsAffectedBy(remove, Status(), now_ + 3 * kDay));
  EXPECT_TRUE(IsAffectedBy(remove, Status(), now_ + 9 * kDay));
}

TEST_F(ExpansionTest, AnOperatorsPauseReplacesTheOwners) {
  AddBatch(0, 1);
  Start(1, absl::Hours(1));
  const auto actor_after_pause_by = [this](const std::string& actor) {
    ChangeMailing pause;
    pause.set_actor(actor);
    EXPECT_EQ(Change(ChangeMailing::PAUSE, pause), Code::kOk);
    return std::string(Status().state.actor());
  };
  EXPECT_EQ(actor_after_pause_by("user:shop"), "user:shop");
  EXPECT_EQ(actor_after_pause_by("local:anna"), "local:anna");
  EXPECT_EQ(actor_after_pause_by("user:shop"), "local:anna");
  EXPECT_EQ(Status().state.pauses_size(), 1);
}

TEST_F(ExpansionTest, TheDeadlineExpiresAPausedMailingWithARowForEachRecipient) {
  for (uint32_t batch = 0; batch < 3; ++batch) AddBatch(batch, 5);
  Start(3, {}, absl::Hours(1));
  Change(ChangeMailing::PAUSE);
  Lead();
  EXPECT_EQ(Messages().size(), 0u);
  now_ += absl::Hours(1);
  Lead();
  EXPECT_EQ(Counts(), "15 0 0 0 15 0 0");
  std::multiset<std::string> addresses;
  std::string token;
  do {
    const queue::FailurePage page = *queue::ListFailures(readers_, id_, 4, token);
    for (const queue::rows::FailureRow& row : page.failures) addresses.insert(row.address());
    token = page.next_page_token;
  } while (!token.empty());
  EXPECT_EQ(addresses.size(), 15u);
  EXPECT_EQ(std::set<std::string>(addresses.begin(), addresses.end()).size(), 15u);
}

TEST_F(ExpansionTest, ADraftEndsAfterADayWithoutASummary) {
  AddBatch(0, 1);
  AddBatch(1, 1);
  now_ += absl::Hours(23);
  Lead();
  EXPECT_EQ(Status().state.phase(), MailingState::DRAFT);
  now_ += absl::Hours(1);
  Lead();
  EXPECT_EQ(Counts(), "2 0 0 0 0 0 2");
  EXPECT_EQ(Bodies(), 0u);
  EXPECT_EQ(Start(2), Code::kFailedPrecondition);
}

TEST_F(ExpansionTest, OperatorVerbsAndLateOutcomesKeepTheCountsExact) {
  AddBatch(0, 5);
  Start(1);
  Lead();
  const std::vector<Queued> messages = Messages();
  std::array<command::Command, 3> verbs;
  verbs[0].mutable_remove()->add_queue_ids(messages.at(0).view.queue_id.ToString());
  verbs[1].mutable_bounce()->set_queue_id(messages.at(1).view.queue_id.ToString());
  verbs[1].mutable_bounce()->add_recipients(0);
  verbs[1].mutable_bounce()->add_keep_seconds(60);
  verbs[2].mutable_reroute()->add_queue_ids(messages.at(2).view.queue_id.ToString());
  verbs[2].mutable_reroute()->set_destination("elsewhere.test");
  for (const command::Command& verb : verbs) EXPECT_EQ(Apply(GroupOf(0), {verb, {}}), Code::kOk);
  End(messages[2], command::RESULT_SUPPRESSED);
  Intend(messages.at(3));
  End(messages[3], command::RESULT_DEFERRED, /*in_doubt=*/true);
  EXPECT_EQ(End(messages[3], command::RESULT_DELIVERED), Code::kOk);
  EXPECT_EQ(End(messages[3], command::RESULT_DELIVERED), Code::kNotFound);
  EXPECT_EQ(Counts(), "5 1 1 1 0 1 1");
  EXPECT_EQ(Status().stats.receivers_size(), 2);
  EXPECT_EQ(Status().stats.reasons(0).reason(), "operator");
}

TEST_F(ExpansionTest, StatisticsAreBounded) {
  AddBatch(0, 150, 3, /*domains=*/150);
  Start(1);
  Lead();
  for (const Queued& message : Messages()) {
    now_ += absl::Minutes(1);
    End(message, command::RESULT_DELIVERED);
  }
  const queue::rows::MailingStatsRow stats = Status().stats;
  EXPECT_EQ(stats.receivers_size(), 65);
  EXPECT_EQ(stats.receivers(0).domain(), "");
  EXPECT_EQ(stats.receivers(0).counts().delivered(), 86u);
  EXPECT_EQ(stats.progress_bits(), 7u);
  EXPECT_LE(stats.progress_size(), 120);
}

TEST_F(ExpansionTest, PausesItselfAboveTheRatesAndNotAgainForTheSameReason) {
  AddBatch(0, 2001);
  Start(1);
  Lead();
  const std::vector<Queued> messages = Messages();
  const auto send = [&](size_t from, size_t count, command::Result result) {
    for (size_t i = from; i < from + count; ++i) End(messages.at(i), result);
    return Plan(GroupOf(0)).steps.size();
  };
  EXPECT_EQ(send(0, 51, command::RESULT_BOUNCED), 0u);
  EXPECT_EQ(send(51, 948, command::RESULT_DELIVERED), 0u) << "only 999 outcomes";
  EXPECT_EQ(send(999, 1, command::RESULT_DELIVERED), 1u);
  Lead();
  EXPECT_EQ(Status().state.reason(), "51 of 1000 recipients do not exist, which is more than 5 %");
  Change(ChangeMailing::RESUME);
  Complain(3);
  EXPECT_EQ(send(1000, 1000, command::RESULT_DELIVERED), 0u);
  Complain(1);
  Lead();
  EXPECT_EQ(Status().state.phase(), MailingState::PAUSED);
  EXPECT_EQ(Status().stats.complaints(), 4u);
}

TEST_F(ExpansionTest, ACampaignIsCountedAndStoppedInEveryGroup) {
  id_ = *QueueId::Parse("Z000000000000001");
  EXPECT_EQ(Submit(GroupOf(1)), Code::kOk);
  Lead();
  EXPECT_EQ(Change(ChangeMailing::PAUSE), Code::kOk) << "its home group has it by now";
  EXPECT_EQ(Status().late_groups.size(), 2u);
  Lead();
  Submit(GroupOf(2));
  Submit(GroupOf(2));
  for (const Queued& message : Messages()) EXPECT_EQ(Intend(message), Code::kFailedPrecondition);
  Change(ChangeMailing::RESUME);
  Lead();
  keep_seconds_ = 60;
  End(Messages().at(0), command::RESULT_BOUNCED);
  now_ += 32 * kDay;
  Change(ChangeMailing::CANCEL);
  Lead();
  EXPECT_EQ(Counts(), "3 0 0 1 0 0 2");
  EXPECT_EQ(Bodies(), 1u) << "the kept copy";
  EXPECT_TRUE(queue::ListFailures(readers_, id_, 10)->failures.empty());
  now_ += 30 * kDay;
  Lead();
  EXPECT_TRUE(absl::IsNotFound(queue::ReadMailingStatus(readers_, id_).status()));
}

TEST_F(ExpansionTest, ACampaignCountsPausesAndCancelsItsParts) {
  const QueueId campaign = *QueueId::Parse("Z000000000000001");
  definition_.mutable_envelope()->set_mailing(campaign.ToString());
  definition_.mutable_envelope()->set_campaign("May");
  definition_.clear_summary_to();
  std::vector<QueueId> parts;
  for (const absl::Duration delay : {absl::ZeroDuration(), absl::ZeroDuration(), kDay}) {
    id_ = parts.emplace_back(*QueueId::Parse(NextId()));
    definition_.set_id(id_.ToString());
    AddBatch(0, 600);
    Start(1, delay);
    Lead();
  }
  const std::vector<Queued> messages = Messages();
  for (size_t i = 0; i < 1000; ++i) {
    End(messages[i], i % 5 == 0 ? command::RESULT_BOUNCED : command::RESULT_DELIVERED);
  }
  id_ = campaign;
  Lead();
  EXPECT_EQ(Counts(), "1800 800 800 200 0 0 0");
  EXPECT_EQ(Status().state.phase(), MailingState::PAUSED);
  EXPECT_EQ(Intend(messages.back()), Code::kFailedPrecondition);
  Change(ChangeMailing::CANCEL);
  Lead();
  for (const QueueId& part : parts) {
    id_ = part;
    swept_to_.clear();
    Lead();
  }
  id_ = campaign;
  EXPECT_EQ(Counts(), "1800 0 800 200 0 0 800");
  EXPECT_EQ(queue::ListFailures(readers_, id_, 2000, "", true)->failures.size(), 1000u);
}

TEST_F(ExpansionTest, TheMailingOfASuspendedUserWaits) {
  suspended_ = true;
  AddBatch(0, 3);
  Start(1);
  Lead();
  EXPECT_TRUE(Messages().empty());
  suspended_ = false;
  Lead();
  EXPECT_EQ(Messages().size(), 3u);
}

TEST_F(ExpansionTest, ComplaintsDuringAPauseDoNotBeginTheNext) {
  AddBatch(0, 1001);
  Start(1);
  Lead();
  Change(ChangeMailing::PAUSE);
  Complain(4);
  ChangeMailing resume;
  *resume.mutable_judged() = queue::RatesOf(Status().stats);
  Change(ChangeMailing::RESUME, resume);
  const std::vector<Queued> messages = Messages();
  for (size_t i = 0; i < 1000; ++i) End(messages[i], command::RESULT_DELIVERED);
  Lead();
  EXPECT_EQ(Status().state.phase(), MailingState::RUNNING);
}

}  // namespace
}  // namespace holdfast::node
