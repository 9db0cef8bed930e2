#include "tests/sim/refusal_sim.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/text.h"
#include "tests/sim/mail_clients.h"

namespace holdfast::raft_test {
namespace {

class RefusalSim final : DefaultCluster, RemoteScript {
 public:
  RefusalSim(RefusalScenario scenario, const RefusalSimOptions& options)
      : DefaultCluster(scenario.seed, options.trace, scenario.is_single),
        scenario_(std::move(scenario)),
        options_(options) {
    // The last server is the MX host of the senders and the postmaster.
    for (size_t server = 0; server <= RefusalScenario::kFallback + 1; ++server) remotes_.Add({});
    remotes_.Follow(*this);
    mail_.Watch([this](const queue::Event& event) { OnEvent(event); });
    MakeNodes("mail_name: \"relay.test\"\noutbound { tls: TLS_NONE }\n");
  }
  ~RefusalSim() override { StopAll(); }

  ClusterSimResult Run() {
    for (const auto step : {&RefusalSim::Prepare, &RefusalSim::Refuse, &RefusalSim::Repair}) {
      if (!failed()) (this->*step)();
    }
    counts_["events"] = loop_.events();
    return {failed() ? Report() : "", trace_.hash(), counts_, absl::ToDoubleSeconds(loop_.now())};
  }

 private:
  using Refused = RefusalScenario::Refused;
  using Route = RefusalScenario::Route;

  static constexpr uint64_t kEarlyBouncesPerNodeMax = 25;
  // Covers the first retry, which may be needed to see that temporary refusals last.
  static constexpr absl::Duration kReactionMax = absl::Minutes(8);
  // The longest default retry wait, with its jitter, and a trial.
  static constexpr absl::Duration kRecoveryMax = absl::Minutes(80);

  // A record in force, or a problem of a node.
  struct Finding {
    std::string text;
    bool is_right = false;
  };

  // --- the run ---

  std::string Policy() const {
    const auto hop = [](size_t server) {
      return format("next_hop: \"[{}]\"", RefusalScenario::AddressOf(server));
    };
    std::string policy = format(
        "mail_name: \"relay.test\"\npostmaster_address: \"postmaster@relay.test\"\n"
        "outbound {{ tls: TLS_NONE {} }}\n{}\n",
        options_.pause_when_refused ? "" : "pause_when_refused: false", options_.more_policy);
    if (scenario_.route == Route::kMx) return policy;
    policy += "routes { destination: \"*\" " + hop(RefusalScenario::kSmarthost);
    if (scenario_.route == Route::kWithFallback) {
      policy += format(" fallback {{ {} }}", hop(RefusalScenario::kFallback));
    }
    return policy + " }\n";
  }

  void Prepare() {
    Form(Policy(), [this](MailNode&) {
      return All([](MailNode& one) { return one.policy_version() >= 2; });
    });
    if (scenario_.has_worked) {
      for (const NodeId id : voters_) Send(id);
    }
    Watch(absl::Minutes(1));  // Idle connections are closed by then.
    Require(mail_.Open() == 0, "mail is not delivered before the fault");
  }

  void Refuse() {
    trace_.Note("refuses", {});
    is_refusing_ = true;
    began_ = loop_.now();
    if (scenario_.receivers > 0) {
      if (scenario_.refused == Refused::kEverything) return RefuseQuietRelay();
      return scenario_.path_fails() ? RefuseQuietNode() : RefuseMailOfQuietRelay();
    }
    if (scenario_.path_fails()) return RefusePath();
    if (scenario_.refused == Refused::kOneSender) return RefuseSender();
    RefuseMessage();
  }

  void RefusePath() {
    if (may_bounce_early()) mail_.ExpectNoDsn(0);  // Mail to the postmaster.
    const uint64_t rounds = scenario_.MayBounceAtOnce() ? kEarlyBouncesPerNodeMax + 10 : 7;
    for (uint64_t round = 0; round < rounds; ++round) {
      for (const NodeId id : voters_) {
        Send(id);
        RunFor(scenario_.gap);
        Observe();
      }
    }
    if (scenario_.NeedsRecord()) {
      Require(Await(kReactionMax, [this] { return !Findings().empty(); }),
              "no record or problem names the cause");
    }
    Watch(scenario_.lasts);
    const bool has_other_path =
        scenario_.MayTakeFallback() || scenario_.refused == Refused::kOneNode;
    if (has_other_path && (scenario_.NeedsRecord() || !Findings().empty())) {
      Require(Await(kReactionMax, [this] { return mail_.Open() == 0; }),
              "mail waits, although another path works");
    }
    Require(Findings().size() <= 1, "several records or problems name the one cause");
    Require(!Findings().empty() || mail_.Open() == 0 || !scenario_.NeedsRecord(),
            "mail still waits, and its record has ended");
  }

  void RefuseSender() {
    for (int round = 0; round < 8; ++round) {
      for (const NodeId id : voters_) {
        Send(id);
        Send(id, /*is_bad=*/true);
      }
      Watch(absl::Seconds(5));
    }
    Watch(absl::Minutes(3));
  }

  void RefuseMessage() {
    const bool is_user = scenario_.refused == Refused::kOneUser;
    const bool is_direct = scenario_.route == Route::kMx;
    const absl::Duration limit = scenario_.is_quiet || is_user ? BounceTime() : absl::Minutes(1);
    Send(scenario_.node, /*is_bad=*/true);
    while (!failed() && counts_["failure DSNs"] == 0 && loop_.now() < began_ + limit) {
      Watch(absl::Seconds(5));
      if (scenario_.is_quiet) continue;
      for (const NodeId id : voters_) Send(id);
    }
    Require(counts_["failure DSNs"] == 1,
            format("the sender has no bounce within {}", absl::FormatDuration(limit)));
    Require(counts_["refusals"] <= (is_user || (is_direct && !scenario_.is_quiet) ? 1u : 2u),
            "the refused message is repeated too often");
    if (scenario_.is_quiet && !is_user && !is_direct) {
      Require(counts_["delay DSNs"] == 1, "not exactly one delay DSN with the reason comes first");
    } else if (!scenario_.is_quiet) {
      Require(counts_["delay DSNs"] == 0, "the sender gets a needless delay DSN");
    }
  }

  // Without other mail.
  absl::Duration BounceTime() const {
    if (scenario_.Meaning().cause == smtp::ReplyCause::kSpf) return absl::Minutes(62);
    const bool is_direct = scenario_.route == Route::kMx;
    if (scenario_.refused == Refused::kOneUser || (is_direct && scenario_.is_single))
      return absl::Seconds(5);
    return absl::Seconds(is_direct ? 30 : 90);
  }

  void RefuseMailOfQuietRelay() {
    for (uint64_t round = 1; round <= 2; ++round) {
      if (round > 1) Watch(scenario_.gap);
      const absl::Duration sent = loop_.now();
      const uint64_t refusals = counts_["refusals"];
      const uint64_t reports = counts_["DSNs with the reply"];
      Send(scenario_.node, /*is_bad=*/true);
      while (!failed() && counts_["failure DSNs"] < round && loop_.now() < sent + BounceTime()) {
        RunFor(absl::Seconds(1));
        Observe();
        Require(loop_.now() < sent + absl::Seconds(90) || counts_["DSNs with the reply"] > reports,
                "the sender has neither a bounce nor a delay DSN within 90 s");
      }
      Require(counts_["failure DSNs"] == round,
              format("the sender has no bounce within {}", absl::FormatDuration(BounceTime())));
      counts_["seconds to the bounce"] = absl::ToInt64Seconds(loop_.now() - sent);
      Require(counts_["refusals"] - refusals <= (BounceTime() < absl::Seconds(30) ? 1u : 2u),
              "the refused message is repeated too often");
      if (round > 1) return;
      Watch(scenario_.gap);
      Send(voters_[rng_.Below(voters_.size())]);
    }
  }

  // Another node has always delivered to the same mailbox before.
  void RefuseQuietNode() {
    for (size_t round = 0; round < 3; ++round) {
      if (round > 0) Watch(scenario_.gap);
      Send(NodeId(scenario_.node.value() % 3 + 1), /*is_bad=*/false, round);
      Watch(scenario_.gap);
      Require(Findings().empty(), "a node is named before three messages have moved");
      Send(scenario_.node, /*is_bad=*/false, round);
      Watch(absl::Seconds(30));
      Require(open_.empty(), "mail waits, although another path works");
    }
    Require(Findings().size() == 1, "not exactly one record names the node");
  }

  void RefuseQuietRelay() {
    mail_.ExpectNoDsn(0);
    for (size_t round = 0; round < 4; ++round) {
      if (round > 0) Watch(scenario_.gap);
      Send(scenario_.node, /*is_bad=*/false, round);
    }
    Watch(absl::Minutes(5));
    const uint64_t last = counts_["messages"];
    Require(open_.contains(last), "mail bounces after three receivers have refused two nodes");
    Require(Findings().size() == 1, "not exactly one record says that the relay is refused");
    is_refusing_ = false;
    const uint64_t bounced = counts_["bounced"];
    Send(voters_[rng_.Below(voters_.size())]);
    Watch(absl::Minutes(1));
    Require(open_.empty() && counts_["bounced"] == bounced, "mail misses the repair");
    Require(Findings().empty(), "a record outlasts the repair");
  }

  void Repair() {
    Require(counts_["refusals"] > 0, "nothing was refused");
    trace_.Note("repairs", {});
    is_refusing_ = false;
    const bool settled = Await(kRecoveryMax, [this] { return mail_.Unsettled().empty(); });
    Require(settled, "mail does not arrive after the repair");
    // CheckRows() must know of each bounce whether its DSN arrives.
    if (!failed() && !may_bounce_early()) CheckRows();
  }

  // The DSNs of such bounces may get the same reply, and bounce too.
  bool may_bounce_early() const {
    if (scenario_.receivers > 0) return scenario_.refused == Refused::kEverything;
    return scenario_.path_fails() && scenario_.MayBounceAtOnce();
  }
  void Watch(absl::Duration time) {
    Await(time, [] { return false; });
  }

  // Without `box`, each message has its own mailbox. Bad mail is recognized by its sender's token.
  void Send(NodeId id, bool is_bad = false, std::optional<size_t> box = std::nullopt) {
    if (failed()) return;
    const uint64_t number = ++counts_["messages"];
    const bool has_other_sender = is_bad && scenario_.refused == Refused::kOneSender;
    const uint64_t token = number + (has_other_sender ? kOtherSenderToken : 0);
    const size_t domains =
        scenario_.receivers > 0 ? scenario_.receivers : RefusalScenario::kDomains;
    const std::string mailbox =
        format("box{}@d{}.test", box ? 0 : number, box.value_or(number) % domains);
    const auto envelope = MakeEnvelope(token, {mailbox}, Inside(NodeOf(id)).clock().Now());
    envelope->trusted = true;
    if (is_bad) bad_.insert(token);
    if (may_bounce_early()) mail_.ExpectNoDsn(token);
    open_[token] = "no reply";
    SubmitTo(NodeOf(id), envelope, {}, /*must_accept=*/true);
    if (is_bad || scenario_.path_fails()) return;
    loop_.After(absl::Minutes(1), [this, token] {
      Require(!open_.contains(token), format("the good message {} is held up", token));
    });
  }

  // --- the servers ---

  size_t ServerOf(size_t domain) const override { return domain; }
  std::optional<uint16_t> SecondHostOf(size_t) const override { return std::nullopt; }
  bool HangsUp() const override { return scenario_.hangs_up; }

  std::string Refusal(const RemoteStep& step) override {
    if (Refuses(step)) {
      ++counts_["refusals"];
      trace_.Note("refused", {step.source.value(), step.server, TokenOf(step.sender)});
      return scenario_.reply;
    }
    if (step.stage == RemoteStep::Stage::kDot) OnTaken(step);
    return "";
  }

  bool Refuses(const RemoteStep& step) const {
    if (!is_refusing_ || step.stage != scenario_.stage) return false;
    if (step.server == RefusalScenario::kFallback) return false;
    if (scenario_.refused == Refused::kOneNode) return step.source == scenario_.node;
    return scenario_.refused == Refused::kEverything || bad_.contains(TokenOf(step.sender));
  }

  // --- the checks ---

  void Require(bool holds, const std::string& otherwise) {
    if (!holds && !failed()) checker_.Fail(otherwise);
  }

  void OnTaken(const RemoteStep& step) {
    if (step.server == RefusalScenario::kFallback) {
      ++counts_["taken by the fallback"];
      Require(scenario_.MayTakeFallback(), "mail takes the fallback without a reason");
    }
    const auto has = [&](std::string_view text) {
      return step.content.find(text) != std::string_view::npos;
    };
    const std::string last_word = scenario_.reply.substr(scenario_.reply.rfind(' ') + 1);
    if (!bad_.contains(TokenOf(step.recipients.front())) || !has(last_word)) return;
    ++counts_["DSNs with the reply"];
    if (has("\r\nAction: failed")) ++counts_["failure DSNs"];
    if (has("\r\nAction: delayed") && counts_["failure DSNs"] == 0) ++counts_["delay DSNs"];
  }

  void OnEvent(const queue::Event& event) {
    const auto* deferred = std::get_if<queue::RecipientDeferred>(&event);
    if (deferred != nullptr && !deferred->message.is_notice) {
      open_[TokenOf(deferred->message.sender)] =
          format("deferred at {} for {}: {}", Elapsed(),
                 absl::FormatDuration(deferred->next_due - deferred->at), deferred->reply.text);
    }
    const auto* ended = std::get_if<queue::RecipientFinal>(&event);
    if (ended == nullptr || ended->message.is_notice) return;
    const uint64_t token = TokenOf(ended->message.sender);
    open_.erase(token);
    if (ended->end == queue::RecipientEnd::kDelivered) {
      ++counts_["delivered"];
      return;
    }
    const uint64_t bounced = ++counts_["bounced"];
    if (bad_.contains(token)) return;
    Require(may_bounce_early(), format("{} bounces without evidence that its path works: {}",
                                       ended->address, ended->reply.text));
    const size_t nodes = scenario_.refused == Refused::kOneNode ? 1 : voters_.size();
    Require(bounced <= nodes * kEarlyBouncesPerNodeMax, "a series of bounces does not end");
  }

  std::vector<Finding> Findings() {
    std::vector<Finding> found;
    if (!All([](MailNode&) { return true; })) return found;
    for (const NodeId id : voters_) {
      const node::ConnectFaultState state = Inside(NodeOf(id)).outbound();
      const std::string& fault = state.lost_path.empty() ? state.isolated_fault : state.lost_path;
      if (fault.empty()) continue;
      found.push_back({format("node {}: {}", id.value(), fault),
                       scenario_.refused == Refused::kOneNode && id == scenario_.node});
    }
    MailNode& first = Inside(*nodes_.front());
    const auto pauses = first.state().policy.Current()->pauses();
    if (pauses == nullptr) return found;
    std::vector<Finding> faults;
    for (const node::Pause& pause : pauses->records()) {
      if (!pause.Holds(first.clock().Now())) continue;
      // The overview has one problem for all broken connections of a node.
      if (pause.is_path_fault() && scenario_.refused == Refused::kOneNode &&
          pause.test->failing_node == scenario_.node.value()) {
        faults = {{pause.reason, true}};
        continue;
      }
      if (pause.mail.is_fault) {
        faults.push_back(
            {format("fault at {}: {}", pause.mail.place, pause.reason), scenario_.path_fails()});
        continue;
      }
      found.push_back({format("{}: {}", pause.mail.RecordName(), pause.reason),
                       scenario_.IsNamedBy(pause.mail)});
    }
    // One reply about a setting is reported at once. As in the overview, an action replaces that.
    return found.empty() ? faults : found;
  }

  void Observe() override {
    Require(std::ranges::all_of(Findings(), &Finding::is_right),
            "a record or problem names a wrong cause");
  }

  std::string Elapsed() const {
    return format("{:.0f}s", absl::ToDoubleSeconds(loop_.now() - began_));
  }

  std::string Report() {
    std::string text =
        format("{}\n  {}\n  {} after the fault began{}", checker_.error(), scenario_.Describe(),
               Elapsed(), is_refusing_ ? "" : ", not refusing");
    for (const auto& [what, count] : counts_) text += format(", {} {}", count, what);
    if (Findings().empty()) text += "\n  in force: nothing";
    for (const Finding& one : Findings()) {
      text += format("\n  in force ({}): {}", one.is_right ? "right" : "wrong", one.text);
    }
    if (!open_.empty()) {
      text += format("\n  message {}: {}", open_.begin()->first, open_.begin()->second);
    }
    return text + mail_.Unsettled();
  }

  const RefusalScenario scenario_;
  const RefusalSimOptions options_;
  bool is_refusing_ = false;
  absl::Duration began_;
  std::set<uint64_t> bad_;                // Tokens of the mail that working receivers refuse.
  std::map<uint64_t, std::string> open_;  // The last deferral of each queued message, by token.
};

}  // namespace

ClusterSimResult RunRefusalSim(const RefusalScenario& scenario, const RefusalSimOptions& options) {
  return RefusalSim(scenario, options).Run();
}

}  // namespace holdfast::raft_test
