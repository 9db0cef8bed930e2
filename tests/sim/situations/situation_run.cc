#include "tests/sim/situations/situation_run.h"

#include <algorithm>
#include <iostream>
#include <map>
#include <utility>

#include "base/random.h"
#include "base/text.h"
#include "tests/sim/default_cluster.h"
#include "tests/sim/mail_clients.h"

namespace holdfast::raft_test {
namespace {

class SituationSim final : DefaultCluster, RemoteScript {
 public:
  SituationSim(const Situation& situation, bool trace)
      : DefaultCluster(situation.seed, /*trace=*/false), situation_(situation), prints_(trace) {
    for (const ReceiverSpeed& speed : situation.receivers) {
      remotes_.Add(
          {.round_trip = absl::Seconds(speed.round_trip), .dot = absl::Seconds(speed.dot)});
    }
    remotes_.Add({});  // For DSNs.
    remotes_.Follow(*this);
    run_.refusals.resize(situation.limits.size());
    MakeNodes(kPolicy, raft::GroupHostOptions());
  }
  ~SituationSim() override { StopAll(); }

  SituationRun Run(double seconds_max) {
    std::string policy = format("{}postmaster_address: \"postmaster@relay.test\"\n", kPolicy);
    if (situation_.has_smarthost) {
      policy += R"(routes { destination: "*" next_hop: "[198.51.100.1]" })";
    }
    if (situation_.connections_max > 0) {
      policy +=
          format("limits {{ connections_per_destination_max: {} }}", situation_.connections_max);
    }
    Form(policy, [this](MailNode&) {
      return All([](MailNode& one) { return one.policy_version() >= 2; });
    });
    began_ = loop_.now();
    for (size_t flow = 0; flow < situation_.flows.size(); ++flow) Schedule(flow);
    Await(absl::Seconds(seconds_max),
          [this] { return arrived_ == messages_.size() || mail_.failed() > 0; });
    run_.seconds = now();
    run_.error = mail_.failed() > 0 ? "mail has bounced" : checker_.error();
    return run_;
  }

 private:
  static constexpr const char* kPolicy = "mail_name: \"relay.test\"\noutbound { tls: TLS_NONE }\n";

  struct Bucket {
    double tokens = INFINITY;
    double filled_at = 0;
  };

  double now() const { return absl::ToDoubleSeconds(loop_.now() - began_); }

  void Schedule(size_t number) {
    const Flow& flow = situation_.flows[number];
    run_.arrivals.emplace_back(flow.messages, INFINITY);
    for (size_t message = 0; message < flow.messages; ++message) {
      messages_.emplace_back(number, message);
      loop_.At(began_ + absl::Seconds(flow.SubmittedAt(message)),
               [this, &flow, token = messages_.size()] { Submit(flow, token); });
    }
  }

  void Submit(const Flow& flow, uint64_t token) {
    HostNode& node = *nodes_[token % situation_.nodes];
    const auto envelope = MakeEnvelope(token, {format("box{}@d{}.test", token, flow.domain)},
                                       Inside(node).clock().Now());
    envelope->trusted = true;
    // Bulk mail has one return domain, so only the From field tells its senders apart.
    smtp::FinalFacts facts;
    if (flow.is_bulk) facts.from_address = format("news@sender{}.test", flow.sender);
    envelope->reverse_path_key =
        flow.is_bulk ? "returns.test" : format("sender{}.test", flow.sender);
    envelope->reverse_path = format("s{}@{}", token, envelope->reverse_path_key);
    if (flow.is_bulk) envelope->stream = "bulk";
    SubmitTo(node, envelope, std::move(facts), /*must_accept=*/true);
    // If another node leads the group, only the node's next tick would resume the submission.
    for (const int milliseconds : {10, 50}) {
      loop_.After(absl::Milliseconds(milliseconds), [&node] { Inside(node).WakeIo(); });
    }
  }

  void Observe() override {}
  size_t ServerOf(size_t domain) const override { return domain / Flow::kDomainsPerReceiver; }
  std::optional<uint16_t> SecondHostOf(size_t) const override { return std::nullopt; }
  bool HangsUp() const override { return hangs_up_; }

  std::string Refusal(const RemoteStep& step) override {
    // A DSN or mail to the postmaster has no token, and neither has a session before MAIL.
    const uint64_t token = TokenOf(step.sender);
    for (size_t number = 0; number < situation_.limits.size(); ++number) {
      const ReceiverLimit& limit = situation_.limits[number];
      if (limit.receiver != step.server || limit.stage != step.stage || !limit.HoldsAt(now()) ||
          Allows(number, step, token)) {
        continue;
      }
      run_.refusals[number][step.source.value()].push_back(now());
      if (prints_) {
        std::cout << format("{:7.2f} s, {} arrived: node {} with <{}> gets {}\n", now(), arrived_,
                            step.source.value(), step.sender, limit.reply);
      }
      hangs_up_ = limit.reply.starts_with("421");
      return limit.reply;
    }
    if (step.stage == RemoteStep::Stage::kDot && token != 0) OnArrival(token, step.source);
    return "";
  }

  bool Allows(size_t number, const RemoteStep& step, uint64_t token) {
    const ReceiverLimit& limit = situation_.limits[number];
    const bool by_address = limit.scope == ReceiverLimit::Scope::kAddress;
    if (limit.kind == ReceiverLimit::Kind::kConnections) {
      return remotes_.OlderSessions(step, by_address) < limit.connections;
    }
    if (token == 0 || !limit.Covers(situation_.flows[messages_.at(token - 1).first])) return true;
    if (limit.kind == ReceiverLimit::Kind::kGreylisting) {
      return Random(situation_.seed << 32 | token).Unit() >= limit.part ||
             now() >= first_seen_.try_emplace(token, now()).first->second + limit.delay;
    }
    Bucket& bucket = buckets_[{number, by_address ? step.source.value() : 0}];
    const double idle = now() - std::exchange(bucket.filled_at, now());
    bucket.tokens = std::min(bucket.tokens + limit.rate * idle, limit.burst);
    if (bucket.tokens < 1) return false;
    --bucket.tokens;
    return true;
  }

  // As in the bound, a message has arrived when its sender has the reply.
  void OnArrival(uint64_t token, NodeId source) {
    const auto [flow, message] = messages_.at(token - 1);
    const ReceiverSpeed& speed = situation_.receivers[situation_.flows[flow].receiver()];
    double& arrival = run_.arrivals[flow][message];
    if (std::isfinite(arrival)) return checker_.Fail(format("message {} arrives twice", token));
    arrival = now() + speed.dot + speed.round_trip / 2;
    ++arrived_;
    if (prints_) {
      std::cout << format("{:7.2f} s: message {} of flow {} arrives from node {} after {:.1f} s\n",
                          now(), message + 1, flow + 1, source.value(),
                          arrival - situation_.flows[flow].SubmittedAt(message));
    }
  }

  const Situation& situation_;
  const bool prints_;
  absl::Duration began_;
  std::vector<std::pair<size_t, size_t>> messages_;        // Flow and number, for tokens from 1 on.
  std::map<std::pair<size_t, uint64_t>, Bucket> buckets_;  // By limit and node.
  std::map<uint64_t, double> first_seen_;                  // By token.
  size_t arrived_ = 0;
  bool hangs_up_ = false;  // After the last refusal.
  SituationRun run_;
};

}  // namespace

SituationRun RunSituation(const Situation& situation, double seconds_max, bool trace) {
  return SituationSim(situation, trace).Run(seconds_max);
}

}  // namespace holdfast::raft_test
