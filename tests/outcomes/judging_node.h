// tests/outcomes/judging_node.h
// JudgingNode is one node's real holders of evidence, with attempts whose results a test dictates.
#pragma once

#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>

#include "node/backup_mx/hosted/hosted_tables.h"
#include "node/backup_mx/outage/outage_service.h"
#include "node/config/config_reader.h"
#include "node/outbound/delivery/attempt_finding.h"
#include "node/outbound/delivery/host_failover.h"
#include "node/outbound/delivery/reply_rules.h"
#include "node/outbound/outcomes/pause_trials.h"
#include "node/outbound/paths/source_assignment.h"
#include "node/outbound/paths/stall_monitor.h"
#include "node/outbound/pools/pools.h"
#include "node/outbound/suppression/send_check.h"
#include "node/replication/env/test_env.h"
#include "node/replication/tables/fake_tables.h"
#include "node/runtime/dispatch/attempt_judge.h"
#include "node/runtime/dispatch/failure_stamp.h"
#include "smtp/stream/tcp_stream.h"
#include "tests/raft/storage/sim_store.h"

namespace holdfast::node {

inline constexpr char kPoolPolicy[] = R"(
  pools { name: "p" addresses { ip: "192.0.2.41" ehlo_name: "a.relay.test" }
                    addresses { ip: "192.0.2.42" ehlo_name: "b.relay.test" } }
  streams { name: "news" kind: BULK pool: "p" }
  routes { destination: "route.test" next_hop: "[mx.test]" })";

struct Scenario {
  std::string host;  // "mx", "route", "primary", "returning", "smarthost" or "fallback".
  bool pooled = false;
  bool alone = false;
  bool peers_succeed = false;  // With their probes.
  bool ticks = false;          // Timers run, and the mail goes to five domains.
};

struct NoIntents final : IntentRecorder {
  void RecordIntent(const AttemptTask&, std::function<void(absl::Status)>) override {}
  void ConfirmLeadership(const AttemptTask&, std::function<void(absl::Status)>) override {}
};

class JudgingNode {
 public:
  // Adds the name of each rule that decides to `rules`, once.
  JudgingNode(const Scenario& scenario, std::vector<std::string_view>* rules)
      : scenario_(scenario), rules_(*rules), destination_(scenario.host + ".test") {
    policy_.SetKnown(true);
    Commit();
    TableBatch listed;
    listed.Put(kRecipientsTable, destination_, "last", "");
    tables_.store.Write(std::move(listed), [](const auto&) {});
    status_.SetState(policy_.Current()->Hosted("returning.test")->primary,
                     std::make_shared<PrimaryState>(Returning()));
  }

  const NodeEnv& env() const { return env_; }

  // `proves_path`: other mail is delivered after the first attempt.
  std::string Send(const std::string& local, const smtp::RecipientOutcome& failure,
                   bool proves_path = false) {
    if (scenario_.ticks && scenario_.host != "route")
      destination_ = format("d{}.test", messages_++ % 5);
    queue::MessageView view;
    command::Envelope& envelope = *view.row.mutable_envelope();
    envelope.set_sender("news@shop.test");
    envelope.add_recipients()->set_destination(destination_);
    if (policy_.Current()->Hosted(destination_)) {
      envelope.set_standing(command::STANDING_STRANGER);
      envelope.set_sender_spf("fail");
    }
    view.row.set_accepted_us(absl::ToUnixMicros(clock_.Now()));
    queue::rows::UnitRow& unit = view.units.emplace_back().row;
    unit.set_destination(destination_);
    unit.set_accepted_us(view.row.accepted_us());
    unit.add_recipients();
    std::string results;
    for (int i = 0;
         i < (local == "last" ? 5 : 3) && results.find_first_of("BbF") == std::string::npos; ++i) {
      Advance(i < 3 ? absl::Milliseconds(100) : absl::Hours(i == 3 ? 2 : 24 * 100));
      results += " " + Attempt(local, failure, view, /*is_expired=*/i == 4);
      if (i == 0 && proves_path) Deliver(view);
      if (scenario_.ticks) judge_.evidence().Tick();
      if (scenario_.ticks) fallbacks_.Tick();
      Commit();
    }
    if (scenario_.ticks) Advance(absl::Seconds(2));
    return results;
  }

 private:
  void Deliver(queue::MessageView view) {
    Advance(absl::Milliseconds(100));
    view.units[0].row.Clear();
    view.units[0].row.add_recipients();
    Attempt(
        "other",
        {smtp::OutcomeClass::kDelivered, smtp::Phase::kFinalDot, {250, {2, 0, 0}, {"ok"}, true}},
        view, false);
  }
  const PolicySettings& Settings() const {
    static std::map<std::string, PolicySettings> by_host;
    const auto [found, is_new] = by_host.try_emplace(scenario_.host);
    std::string text = kPoolPolicy;
    if (scenario_.host == "smarthost" || scenario_.host == "fallback") {
      text +=
          format(R"( routes {{ destination: "*" next_hop: "[mx.test]" {} }})",
                 scenario_.host == "fallback" ? R"(fallback { next_hop: "[second.test]" })" : "");
    }
    if (is_new) found->second = ReadPolicy(text).settings;
    return found->second;
  }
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
    static const auto kHosted =
        HostedDomains().With({{"primary.test", HostedSettings{"[mx.test]", "default", ""}},
                              {"returning.test", HostedSettings{"[mx.test]:26", "default", ""}}},
                             Settings());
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
        1, Settings(), ReadPauses(RecordSnapshot(rows)), kHosted));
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
    task.last_rule = view.units[0].row.recipients(0).rule();
    task.source = std::make_shared<Source>();
    task.source->history = view.units[0].row.sources();
    if (scenario_.pooled) task.mailer.subqueue.stream = "news";
    if (scenario_.pooled) task.stream = std::make_shared<StreamAttempt>();
    return task;
  }

  AttemptReport Hear(const AttemptTask& task, const smtp::RecipientOutcome& failure) {
    AttemptReport heard;
    heard.started = heard.ended = clock_.Now();
    heard.outcomes = {failure};
    heard.hosts = {heard.host = {"mx.test [198.51.100.1]:25", "", ""}};
    HostFailover failover(1, heard.started);
    failover.OnNoRoute(failure);
    heard.destination_failed = failover.hosts_failed();
    judge_.confirmation().Await(task, heard, [] {});
    peer_call::Answer same;
    same.mutable_probe()->set_phase(
        static_cast<uint32_t>(PathFailureOf(failure, task).value_or(PathResult()).phase));
    same.mutable_probe()->set_permanent(!scenario_.peers_succeed);
    if (scenario_.peers_succeed)
      same.mutable_probe()->set_phase(static_cast<uint32_t>(smtp::Phase::kData));
    while (!peers_.calls.empty()) peers_.Answer(same);
    return heard;
  }

  std::string Attempt(const std::string& local, const smtp::RecipientOutcome& failure,
                      queue::MessageView& view, bool is_expired) {
    AttemptTask task = TaskOf(local, view);
    if (task.policy->RouteFor(destination_).is_fallback) return "F";
    const auto instead = task.attempts_before > 0 ? judge_.Prepare(task, view) : std::nullopt;
    if (instead && !instead->is_replayed) return "-";
    if (!instead && !sources_.Prepare(task)) return "W";
    const AttemptReport heard = instead ? *instead : Hear(task, failure);
    const AttemptVerdict verdict = judge_.Judge(task, view, judge_.Observe(task, heard));

    const std::optional<OutcomeRule> rule = verdict.recipients[0].rule;
    if (rule && !std::ranges::contains(rules_, RuleName(*rule))) rules_.push_back(RuleName(*rule));
    const AttemptReport& report = verdict.report;
    if (report.HasOutcome(smtp::OutcomeClass::kPermanent)) return instead ? "b" : "B";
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
    StampRules(verdict, &outcome);
    unit.mutable_recipients(0)->set_rule(outcome.recipients(0).rule());
    unit.mutable_recipients(0)->set_final_after_us(outcome.recipients(0).final_after_us());
    if (is_expired && !report.postpones_expiry) return "X";
    return format("D{}{}{}",
                  report.wait == absl::ZeroDuration() ? "" : absl::FormatDuration(report.wait),
                  verdict.moves ? ">" : "", report.postpones_expiry ? "+" : "");
  }

  const Scenario scenario_;
  std::vector<std::string_view>& rules_;
  std::string destination_;
  int messages_ = 0;
  FakeTables tables_;
  ManualClock& clock_ = tables_.clock;
  FakeGroups groups_;
  FakePeers peers_{scenario_.alone ? std::vector<NodeId>() : std::vector{NodeId{2}, NodeId{3}}};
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
  SourceAssignment sources_{{env_, pools_, permits_, next_hops_}};
  ConnectFaultMonitor connect_faults_{NodeId{1},
                                      {env_, [](const auto&, const auto& done) { done({}); }}};
  StallMonitor stalls_{
      {env_, runner_, sources_, connect_faults_, permits_, next_hops_, successes_, {}, {}}};
  OutageStatus status_{policy_, env_.registry};
  OutageService outages_{{env_, tables_.store, status_, {}}, permits_, next_hops_};
  ProviderAuthGate logins_{clock_, nullptr, nullptr};
  RouteFallbacks fallbacks_{
      {env_, runner_, logins_, connect_faults_, successes_, [](GroupId, const auto&) {}}};
  AttemptJudge judge_{{env_, next_hops_, successes_, sources_, stalls_, connect_faults_, fallbacks_,
                       &outages_, [](GroupId, const auto&) {}}};
};

}  // namespace holdfast::node
