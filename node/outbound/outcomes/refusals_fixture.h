// node/outbound/outcomes/refusals_fixture.h
// The fixture for tests of the evidence on refusals, with a control group that applies at once.
#pragma once

#include <gtest/gtest.h>
#include "base/text.h"
#include "node/config/config_reader.h"
#include "node/outbound/limits/pause_lookup.h"
#include "node/outbound/outcomes/pause_evidence.h"
#include "node/outbound/outcomes/pause_trials.h"
#include "node/outbound/outcomes/unproven_mail.h"
#include "node/outbound/outcomes/wide_refusals.h"
#include "node/outbound/pools/source.h"
#include "node/replication/env/test_env.h"
#include "node/replication/groups/fake_groups.h"
#include "smtp/client/answer.h"
#include "smtp/client/refusal.h"

namespace holdfast::node {

inline constexpr char kListedReply[] = "Client host blocked using zen.spamhaus.org";
inline constexpr char kForeignReply[] = "Zustellung nicht gestattet";
inline constexpr char kFullReply[] = "The mailbox is full today";  // Always 452 at RCPT.

class WideRefusalsTest : public ::testing::Test {
 protected:
  using Task = std::shared_ptr<AttemptTask>;

  WideRefusalsTest() { Commit(); }

  // Applies the proposals as the control group would.
  void Commit() {
    while (!groups_.proposals.empty()) {
      command::Command command;
      ASSERT_TRUE(command.ParseFromString(groups_.proposals.front().proposal.command));
      const command::RecordChange& change = command.set_records().changes(0);
      RecordRow& row = rows_[change.name()];
      const bool fits = row.version == change.expected_version();
      if (fits) row = {"pause", change.name(), row.version + 1, 0, "holdfastd", change.value()};
      groups_.Answer(fits ? absl::OkStatus() : absl::AbortedError("changed"));
    }
    std::vector<RecordRow> rows;
    for (const auto& [name, row] : rows_) rows.push_back(row);
    policy_.Publish(
        std::make_shared<const PolicySnapshot>(1, settings_, ReadPauses(RecordSnapshot(rows))));
    apply_.RunAll();
  }
  Task Mail(const std::string& domain = "a.test", const std::string& local = "") {
    auto task = std::make_shared<AttemptTask>();
    task->attempt_id = ++messages_;
    task->queue_id = std::to_string(messages_);
    task->destination = domain;
    task->mailer.sender = "news@shop.test";
    task->recipients.emplace_back().recipient.mailbox =
        format("{}@{}", local.empty() ? task->queue_id : local, domain);
    task->accepted = clock_.Now();
    task->source = std::make_shared<Source>();
    task->policy = policy_.Current();
    return task;
  }
  // `text` is that of a reply with `code_` in `phase_`; empty for a delivery.
  std::string Attempt(const Task& task, const std::string& text) {
    return AttemptEach(task, {text});
  }
  // With one for each recipient.
  std::string AttemptEach(const Task& task, const std::vector<std::string>& texts) {
    clock_.Advance(absl::Milliseconds(1));
    AttemptReport report;
    report.host.remote = remote_;
    report.started = report.ended = clock_.Now();
    for (const std::string& text : texts) {
      smtp::RecipientOutcome& one = report.outcomes.emplace_back();
      one.outcome = smtp::OutcomeClass::kDelivered;
      if (text.empty()) continue;
      const bool is_full = text == kFullReply;
      const smtp::Phase phase = is_full ? smtp::Phase::kRcpt : phase_;
      smtp::ReceivedReply reply;
      reply.code = is_full ? 452 : code_;
      reply.lines = {text};
      const smtp::Answer answer = smtp::RemoteRefusal(phase, reply);
      const smtp::Refusal refusal = smtp::JudgeRefusal(phase, answer, {});
      one = {refusal.outcome, phase, answer, refusal.about, refusal.elsewhere};
    }
    trials_.OnDone(*task, report);
    AttemptFacts facts(report);
    facts.wide = refusals_.Observe(*task, report);
    if (texts.front().empty()) Record(*task, report);
    unproven_.AddFacts(*task, unit_, &facts);
    const AttemptVerdict verdict = Decide(facts);
    unproven_.OnVerdict(*task, facts, verdict);
    evidence_.OnVerdict(*task, facts, verdict);
    Commit();
    ++task->attempts_before;
    if (!verdict.report.HasOutcome(smtp::OutcomeClass::kTemporary)) return "final";
    task->last_rule = RuleName(*verdict.recipients.back().rule);
    if (verdict.history) task->source->history = *verdict.history;
    return verdict.moves ? "moves" : "deferred";
  }
  void Record(const AttemptTask& task, const AttemptReport& report) {
    evidence_.OnDelivery(task, report);
    queue::AttemptRecorded attempt;
    attempt.attempt.node_id = env_.self.value();
    attempt.destination = task.destination;
    attempt.started = attempt.ended = report.ended;
    attempt.delivered = 1;
    queue::RecipientFinal recipient;
    recipient.address = task.recipients[0].recipient.mailbox;
    recipient.message.sender = task.mailer.sender;
    evidence_.OnRecorded(attempt, recipient);
  }

  void Refuse(int messages, const std::string& domain = "a.test", const char* text = kListedReply) {
    for (int i = 0; i < messages; ++i) Attempt(Mail(domain), text);
  }
  std::string InForce() const {
    std::string names;
    if (policy_.Current()->pauses() == nullptr) return names;
    for (const Pause& pause : policy_.Current()->pauses()->records()) {
      if (pause.Holds(clock_.Now())) names += format("[{}]", pause.TargetText());
    }
    return names;
  }
  const Pause& TheOnlyPause() const { return policy_.Current()->pauses()->records().at(0); }
  bool BecomesTrial(const Task& task) {
    trials_.Await(task, [] {});
    clock_.Advance(absl::Seconds(3));
    trials_.Tick();
    Commit();
    trials_.Tick();
    return trials_.IsTrial(task->attempt_id);
  }

  FakeGroups groups_;
  ManualContext apply_;
  PolicyHolder policy_;
  PolicySettings settings_ = ReadPolicy("").settings;
  ManualClock clock_{absl::FromUnixSeconds(1'700'000'000)};
  std::map<std::string, RecordRow> rows_;
  std::string remote_ = "mx.test [192.0.2.25]:25";
  queue::rows::UnitRow unit_;
  uint64_t messages_ = 0;
  smtp::Phase phase_ = smtp::Phase::kRcpt;
  int code_ = 550;
  int diversions_ = 0;
  NextHops next_hops_;
  MailPath path_{"", "mx.test"};
  const PathLookup path_of_ = [this](const AttemptTask& task) {
    path_.destination = task.destination;
    return path_;
  };
  const NodeEnv env_ = TestEnv(groups_, apply_, policy_, clock_);
  RecentSuccesses successes_;
  WideRefusals refusals_{env_, path_of_, successes_};
  PathEvidence evidence_{{env_, path_of_, [](GroupId, const auto&) {},
                          [this](const AttemptTask& task, const auto&) {
                            return task.policy->RouteFor(task.destination).fallback &&
                                   ++diversions_ > 0;
                          }}};
  UnprovenMail unproven_{clock_, evidence_};
  PauseTrials trials_{env_, next_hops_, path_of_};
};

}  // namespace holdfast::node
