// outcomes.txt records what follows from each kind of failure, with the real holders of evidence.
// `bazel run --config=opt //tests/outcomes:outcome_table_test` rewrites it.
#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>
#include <cstdlib>
#include <fstream>
#include <sstream>

#include "node/backup_mx/hosted/hosted_tables.h"
#include "node/backup_mx/outage/outage_service.h"
#include "node/config/config_reader.h"
#include "node/outbound/delivery/attempt_finding.h"
#include "node/outbound/delivery/host_failover.h"
#include "node/outbound/delivery/reply_rules.h"
#include "node/outbound/pools/pools.h"
#include "node/outbound/reputation/pause_trials.h"
#include "node/outbound/suppression/send_check.h"
#include "node/replication/env/test_env.h"
#include "node/replication/tables/fake_tables.h"
#include "node/runtime/dispatch/attempt_judge.h"
#include "node/runtime/dispatch/failure_stamp.h"
#include "node/runtime/dispatch/path_monitor.h"
#include "node/runtime/dispatch/source_entry.h"
#include "smtp/client/answer.h"
#include "smtp/client/refusal.h"
#include "smtp/stream/tcp_stream.h"
#include "tests/raft/storage/sim_store.h"

namespace holdfast::node {
namespace {

using smtp::OutcomeClass;
using smtp::Phase;
using smtp::ReplyCause;

constexpr char kTable[] = "tests/outcomes/outcomes.txt";
constexpr char kLegend[] =
    R"(# Written by outcome_table_test.cc.
# Node 1 of three attempts a message that always fails in one way: three times in a row, two hours
# later, and after its expiry.
#   B  bounces        D  is deferred, for the given time or until its regular retry
#   X  expires        W  waits for an address
#   >  moves          +  its expiry is postponed
# Columns: the first such message; one after 25 others, which may have begun a pause; both again for
# mail in a pool. "=" repeats the previous column.
)";
constexpr char kPoolPolicy[] = R"(
  pools { name: "p" addresses { ip: "192.0.2.41" ehlo_name: "a.relay.test" }
                    addresses { ip: "192.0.2.42" ehlo_name: "b.relay.test" } }
  streams { name: "news" kind: BULK pool: "p" }
  routes { destination: "route.test" next_hop: "[mx.test]" })";

struct NoIntents final : IntentRecorder {
  void RecordIntent(const AttemptTask&, std::function<void(absl::Status)>) override {}
  void ConfirmLeadership(const AttemptTask&, std::function<void(absl::Status)>) override {}
};

class JudgingNode {
 public:
  JudgingNode(uint32_t level, const std::string& host, bool pooled)
      : destination_(host + ".test"), pooled_(pooled) {
    tables_.level.Agree(level);
    Commit();
    TableBatch listed;
    listed.Put(kRecipientsTable, destination_, "last", "");
    tables_.store.Write(std::move(listed), [](const auto&) {});
    status_.SetState(policy_.Current()->Hosted("returning.test")->primary,
                     std::make_shared<PrimaryState>(Returning()));
  }

  std::string Send(const std::string& local, const smtp::RecipientOutcome& failure) {
    queue::MessageView view;
    command::Envelope& envelope = *view.row.mutable_envelope();
    envelope.set_sender("news@shop.test");
    envelope.add_recipients()->set_destination(destination_);
    if (policy_.Current()->Hosted(destination_)) envelope.set_standing(command::STANDING_STRANGER);
    view.row.set_accepted_us(absl::ToUnixMicros(clock_.Now()));
    queue::rows::UnitRow& unit = view.units.emplace_back().row;
    unit.set_destination(destination_);
    unit.set_accepted_us(view.row.accepted_us());
    unit.add_recipients();
    std::string results;
    for (int i = 0; i < (local == "last" ? 5 : 3) && !results.ends_with('B'); ++i) {
      Advance(i < 3 ? absl::Milliseconds(100) : absl::Hours(i == 3 ? 2 : 24 * 100));
      results += " " + Attempt(local, failure, view, /*is_expired=*/i == 4);
      Commit();
    }
    return results;
  }

 private:
  PrimaryState Returning() const {
    PrimaryState state;
    state.phase = PrimaryPhase::kReturning;
    state.returned_at = clock_.Now();
    state.guard_until = clock_.Now() + absl::Hours(1);
    return state;
  }
  AttemptEdges Edges() {
    AttemptEdges edges;
    edges.lanes.push_back({io_.get_executor(), nullptr});
    edges.connector = &smtp::TcpConnector();
    return edges;
  }
  static LocalAddresses OwnAddresses() {
    const auto ip = [](const char* text) { return *smtp::IpAddress::Parse(text); };
    return {{ip("192.0.2.1"), ip("192.0.2.41"), ip("192.0.2.42")}, {ip("192.0.2.1")}};
  }

  void Advance(absl::Duration time) {
    clock_.Advance(time);
    tables_.store.ReadCurrent([](const absl::Status&) {});
    for (const NodeId peer : peers_.peers()) {
      peer_call::Beat beat;
      beat.add_outgoing_addresses(format("192.0.2.{}", peer.value()));
      peers_.beat_table.Put(peer, beat, clock_.SinceBoot());
    }
    const auto policy = policy_.Current();
    next_hops_.Learn(*policy, policy->RouteFor(destination_), destination_,
                     {"mx.test", "198.51.100.1", 25});
  }

  // Applies the proposals as the control group would.
  void Commit() {
    static const PolicySettings kSettings = ReadPolicy(kPoolPolicy).settings;
    static const auto kHosted =
        HostedDomains().With({{"primary.test", HostedSettings{"[mx.test]", "default", ""}},
                              {"returning.test", HostedSettings{"[mx.test]:26", "default", ""}}},
                             kSettings);
    if (groups_.proposals.empty() && policy_.Current()->version() != 0) return;
    while (!groups_.proposals.empty()) {
      command::Command command;
      ASSERT_TRUE(command.ParseFromString(groups_.proposals.front().proposal.command));
      const command::RecordChange& change = command.set_records().changes(0);
      RecordRow& row = rows_[change.name()];
      row = {"pause", change.name(), row.version + 1, 0, "holdfastd", change.value()};
      groups_.Answer(absl::OkStatus());
    }
    std::vector<RecordRow> rows;
    for (const auto& [name, row] : rows_) rows.push_back(row);
    policy_.Publish(std::make_shared<const PolicySnapshot>(
        1, kSettings, ReadPauses(RecordSnapshot(rows)), kHosted));
  }

  AttemptTask TaskOf(const std::string& local, const queue::MessageView& view) const {
    AttemptTask task;
    task.queue_id = local;
    task.destination = destination_;
    task.accepted = absl::FromUnixMicros(view.row.accepted_us());
    task.attempts_before = view.units[0].row.attempts();
    task.mailer.sender = task.transaction.reverse_path = view.row.envelope().sender();
    task.recipients.emplace_back().recipient.mailbox = format("{}@{}", local, destination_);
    task.policy = policy_.Current();
    task.source = std::make_shared<Source>();
    task.source->history = view.units[0].row.sources();
    if (pooled_) task.mailer.subqueue.stream = "news";
    if (pooled_) task.stream = std::make_shared<StreamAttempt>();
    return task;
  }

  std::string Attempt(const std::string& local, const smtp::RecipientOutcome& failure,
                      queue::MessageView& view, bool is_expired) {
    AttemptTask task = TaskOf(local, view);
    if (!sources_.Prepare(task)) return "W";
    AttemptReport heard;
    heard.started = heard.ended = clock_.Now();
    heard.outcomes = {failure};
    heard.hosts = {heard.host = {"mx.test [198.51.100.1]:25", "", ""}};
    HostFailover failover(1, heard.started);
    failover.OnNoRoute(failure);
    heard.destination_failed = failover.hosts_failed();
    judge_.opinions().Await(task, heard, [] {});
    peer_call::Answer same;
    same.mutable_probe()->set_phase(
        static_cast<uint32_t>(PathFailureOf(failure, task).value_or(PathResult()).phase));
    same.mutable_probe()->set_permanent(true);
    while (!peers_.calls.empty()) peers_.Answer(same);

    const AttemptVerdict verdict =
        judge_.Judge(task, view, tables_.level.agreed(), judge_.Observe(task, heard));

    const AttemptReport& report = verdict.report;
    if (report.HasOutcome(OutcomeClass::kPermanent)) return "B";
    queue::rows::UnitRow& unit = view.units[0].row;
    if (task.source->outcome) *unit.mutable_sources() = task.source->outcome->history();
    if (verdict.history) *unit.mutable_sources() = *verdict.history;
    unit.set_attempts(unit.attempts() + 1);
    unit.set_last_started_us(absl::ToUnixMicros(report.started));
    const smtp::Answer& answer = report.outcomes[0].answer;
    unit.mutable_recipients(0)->set_code(answer.from_remote ? answer.code : 0);
    unit.mutable_recipients(0)->set_text(format("{}", fmt::join(answer.lines, " / ")));
    command::AttemptOutcome outcome;
    outcome.add_recipients()->set_result(command::RESULT_DEFERRED);
    if (tables_.level.Has(Feature::kStoredRules)) StampRules(verdict, &outcome);
    unit.mutable_recipients(0)->set_rule(outcome.recipients(0).rule());
    unit.mutable_recipients(0)->set_final_after_us(outcome.recipients(0).final_after_us());
    if (is_expired && !report.postpones_expiry) return "X";
    return format("D{}{}{}",
                  report.wait == absl::ZeroDuration() ? "" : absl::FormatDuration(report.wait),
                  verdict.moves ? ">" : "", report.postpones_expiry ? "+" : "");
  }

  const std::string destination_;
  const bool pooled_;
  FakeTables tables_;
  ManualClock& clock_ = tables_.clock;
  FakeGroups groups_;
  FakePeers peers_{{NodeId{2}, NodeId{3}}};
  PolicyHolder policy_;
  std::map<std::string, RecordRow> rows_;
  const NodeEnv env_ = TestEnv(groups_, peers_, policy_, tables_.level, clock_, 0U);
  boost::asio::io_context io_;
  NextHops next_hops_;
  RecentSuccesses successes_;
  queue::AttemptPermits permits_{{}, nullptr};
  OwnHostRegistry own_hosts_{{},
                             clock_,
                             [] { return std::vector<std::string>(); },
                             [] { return std::vector<smtp::IpAddress>(); }};
  raft::SimDisk disk_;
  const std::unique_ptr<raft::Store> store_ =
      raft::CreateSimStore(disk_, {{}, {}, {}, &clock_}, {"test", NodeId{1}}, {}).value();
  NoIntents intents_;
  AttemptRunner runner_{{"relay.test", {}, &own_hosts_}, Edges(), *store_, intents_, clock_};
  Pools pools_{{env_, 1, io_.get_executor(), smtp::TcpConnector(), OwnAddresses}};
  SourceEntry sources_{{env_, pools_, permits_, next_hops_}};
  OutboundMonitor outbound_{NodeId{1}, {env_, [](const auto&, const auto& done) { done({}); }}};
  PathMonitor paths_{
      {env_, runner_, sources_, outbound_, permits_, next_hops_, successes_, {}, {}}};
  OutageStatus status_{policy_, env_.registry};
  OutageService outages_{{env_, tables_.store, status_, {}}, permits_, next_hops_};
  ProviderAuthGate logins_{clock_, nullptr, nullptr};
  RouteFallbacks fallbacks_{{env_, runner_, logins_, outbound_, successes_}};
  AttemptJudge judge_{
      {env_, next_hops_, successes_, sources_, paths_, outbound_, fallbacks_, &outages_}};
};

// The cause is given, so that the table does not depend on the built-in phrases.
smtp::RecipientOutcome RefusalFor(ReplyCause cause, int code, Phase phase) {
  smtp::Answer answer{code, {code / 100, 0, 0}, {"xyzzy"}, true};
  std::vector<smtp::ReplyRule> rules;
  if (cause != ReplyCause::kUnknown) rules.push_back({"", "xyzzy", {}, cause});
  answer.meaning = smtp::ClassifyAnswer(phase, answer, {}, rules);
  const smtp::Refusal refusal = smtp::JudgeRefusal(phase, answer, {});
  return {refusal.outcome, phase, answer, refusal.about, refusal.elsewhere};
}

std::vector<std::pair<std::string, smtp::RecipientOutcome>> Failures() {
  std::vector<std::pair<std::string, smtp::RecipientOutcome>> all;
  const std::pair<int, Phase> stages[] = {{554, Phase::kGreeting},
                                          {550, Phase::kMail},
                                          {550, Phase::kRcpt},
                                          {450, Phase::kRcpt},
                                          {550, Phase::kFinalDot}};
  for (int number = 0; number <= static_cast<int>(ReplyCause::kServer); ++number) {
    const auto cause = static_cast<ReplyCause>(number);
    for (const auto& [code, phase] : stages) {
      all.emplace_back(format("{} {}", code, ToString(cause)), RefusalFor(cause, code, phase));
    }
  }
  const auto own = [&all](OutcomeClass outcome, Phase phase, smtp::EnhancedCode code) {
    all.push_back(
        {"own " + code.ToString(),
         {outcome, phase, {code.class_digit * 100 + 51, code, {"x"}}, smtp::About::kHost}});
  };
  own(OutcomeClass::kPermanent, Phase::kRoute, {5, 1, 2});
  own(OutcomeClass::kTemporary, Phase::kRoute, {4, 4, 3});
  own(OutcomeClass::kTemporary, Phase::kConnect, {4, 4, 1});
  own(OutcomeClass::kTemporary, Phase::kStartTls, {4, 7, 4});
  own(OutcomeClass::kTemporary, Phase::kStartTls, {4, 7, 5});
  own(OutcomeClass::kPermanent, Phase::kMail, {5, 6, 7});
  own(OutcomeClass::kTemporary, Phase::kContent, {4, 4, 2});
  own(OutcomeClass::kInDoubt, Phase::kFinalDot, {4, 4, 2});
  return all;
}

std::string ColumnsOf(uint32_t level, const char* host, const smtp::RecipientOutcome& failure) {
  std::string columns, previous;
  for (const bool pooled : {false, true}) {
    for (const int others : {0, 25}) {
      JudgingNode node(level, host, pooled);
      for (int i = 0; i < others; ++i) node.Send(std::to_string(i), failure);
      const std::string column = node.Send("last", failure);
      columns += " |" + (std::exchange(previous, column) == column ? " =" : column);
    }
  }
  return columns;
}

std::string OutcomeTable() {
  std::string table = kLegend;
  for (const auto& [name, failure] : Failures()) {
    for (const char* host : {"mx", "route", "primary", "returning"}) {
      std::string previous;
      for (const uint32_t level : {3, 4, 5}) {
        const std::string columns = ColumnsOf(level, host, failure);
        if (std::exchange(previous, columns) == columns) continue;
        table += format("{}, {}, {}, from level {}{}\n", name, ToString(failure.phase), host, level,
                        columns);
      }
    }
  }
  return table;
}

TEST(OutcomeTableTest, EveryFailureHasItsRecordedOutcome) {
  testing::internal::CaptureStderr();  // Each pause logs an error.
  const std::string table = OutcomeTable();
  testing::internal::GetCapturedStderr();
  if (const char* root = std::getenv("BUILD_WORKSPACE_DIRECTORY")) {
    std::ofstream(format("{}/{}", root, kTable)) << table;
  }
  std::stringstream recorded, found(table);
  recorded << std::ifstream(kTable).rdbuf();
  for (std::string want, got; std::getline(found, got);) {
    std::getline(recorded, want);
    ASSERT_EQ(got, want);
  }
  EXPECT_EQ(table.size(), recorded.str().size());
}

}  // namespace
}  // namespace holdfast::node
