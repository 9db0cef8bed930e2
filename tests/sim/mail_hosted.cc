#include "tests/sim/mail_hosted.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "node/backup_mx/hosted/hosted_tables.h"
#include "node/replication/control/features.h"
#include "node/replication/control/pauses.h"
#include "proto/record.pb.h"
#include "smtp/protocol/address.h"

namespace holdfast::raft_test {
namespace {

constexpr char kSimHostedDomain[] = "d0.test";
constexpr char kSimPrimary[] = "[198.51.100.1]";  // The mail host of that domain in MailRemotes.
constexpr char kSimProfile[] = "sim";
// Few enough for most of them to be confirmed before the outage.
constexpr uint64_t kAskedAddresses = 32;

MailNode* WorkingNode(HostNode& node) {
  const bool works = node.running() && !node.stopping() && !node.dying();
  return works ? &static_cast<MailNode&>(node.inside()) : nullptr;
}

bool HostsSimDomain(MailNode& node) {
  return node.state().policy.Current()->Hosted(kSimHostedDomain) != nullptr;
}

}  // namespace

void MailHosted::Begin() {
  parts_.mail.Watch([this](const queue::Event& event) { CheckEvent(event); });
  Schedule();
}

void MailHosted::Schedule() {
  parts_.shared.loop.After(absl::Milliseconds(static_cast<int64_t>(rng_.Between(20, 200))), [this] {
    HostNode& host = *parts_.nodes[rng_.Below(parts_.nodes.size())];
    if (MailNode* const node = WorkingNode(host)) {
      Act(*node);
      host.AfterCall();
    }
    Schedule();
  });
}

std::string MailHosted::Profile() const {
  if (!has_level_) return "";
  return format(
      "domain_profiles {{ name: \"{}\" verify: ASK_PRIMARY dsn: ALWAYS expiry: \"10m\"\n"
      "  down_after: \"2s\" probe_interval: \"1s\" ramp_interval: \"1s\" return_guard: \"2m\" }}\n",
      kSimProfile);
}

void MailHosted::Act(MailNode& node) {
  if (!node.level().HasMinimum()) return;
  has_level_ = true;
  if (!HostsSimDomain(node)) return Host(node);
  AdvancePrimary(node);
  if (!healed_) AskRecipient(node);
  if (phase_ == Phase::kRepaired && rng_.OneIn(10)) LiftPauses(node);
}

void MailHosted::Host(MailNode& node) {
  if (healed_ || phase_ != Phase::kUnhosted) return;
  if (!node.state().policy.Current()->settings().domain_profiles->by_name.contains(kSimProfile)) {
    return node.ApplyPolicy(parts_.draw_policy() + Profile());
  }
  node::TableBatch batch;
  batch.Put(node::kHostedDomainsTable, "", kSimHostedDomain,
            node::EncodeHostedSettings({kSimPrimary, kSimProfile, ""}));
  node.tables().Write(std::move(batch), [](const absl::StatusOr<uint64_t>&) {});
}

void MailHosted::Enter(Phase phase, uint64_t seconds_min, uint64_t seconds_max) {
  phase_ = phase;
  phase_until_ = parts_.shared.loop.now() +
                 absl::Seconds(static_cast<int64_t>(rng_.Between(seconds_min, seconds_max)));
  parts_.shared.trace.Note("primary", {static_cast<uint64_t>(phase)});
  const bool down = phase == Phase::kDown || phase == Phase::kKnownDown;
  parts_.remotes.SetFirstServer(down                     ? ServerState::kDown
                                : phase == Phase::kEmpty ? ServerState::kEmpty
                                                         : ServerState::kNormal);
}

void MailHosted::AdvancePrimary(MailNode& node) {
  if (parts_.shared.loop.now() < phase_until_) return;
  switch (phase_) {
    case Phase::kUnhosted:
      return Enter(Phase::kUp, 5, 10);
    case Phase::kUp:
      return skips_outage_ ? Enter(Phase::kEmpty, 20, 30) : Enter(Phase::kDown, 0, 0);
    case Phase::kDown:
      // A returning primary still counts as down, but that is an earlier outage.
      if (const auto state = node.state().outages.StateOf(kSimPrimary);
          !state->down() || state->phase == node::PrimaryPhase::kReturning)
        return;
      ++counts_.outages;
      // Longer than a node may trust its tables without a confirmation.
      return Enter(Phase::kKnownDown, 5, 12);
    case Phase::kKnownDown:
      return Enter(Phase::kEmpty, 5, 20);
    case Phase::kEmpty:
      // In some runs it is repaired before the guard has decided.
      if (node.state().outages.StateOf(kSimPrimary)->PauseFor(kSimHostedDomain) == nullptr &&
          !rng_.OneIn(400))
        return;
      return Enter(Phase::kRepaired, 0, 0);
    case Phase::kRepaired:
      return;
  }
}

void MailHosted::AskRecipient(MailNode& node) {
  const std::string address = RecipientOf(rng_.Between(1, kAskedAddresses), 0, 0);
  const auto judge = [this, address](const node::RecipientDecision& decision) {
    if (!decision.refusal) {
      ++counts_.accepted;
    } else if (!decision.refusal->permanent()) {
      ++counts_.deferred;
    } else if (MailRemotes::IsBad(address)) {
      ++counts_.refused;
    } else {
      parts_.shared.checker.Fail(
          format("{} exists, but is refused by the {}", address, decision.decided_by));
    }
  };
  node.recipients().Decide({*smtp::ParseMailbox(address, {}).path}, judge);
}

void MailHosted::LiftPauses(MailNode& node) {
  const std::shared_ptr<const node::Pauses> pauses = node.state().policy.Current()->pauses();
  if (pauses == nullptr) return;
  const absl::Time now = node.clock().Now();
  const auto pause = std::find_if(pauses->all().begin(), pauses->all().end(),
                                  [now](const node::Pause& one) { return one.Holds(now); });
  if (pause == pauses->all().end()) return;
  record::Value ended;
  ended.set_open(node::NewPause(&*pause, now, absl::ZeroDuration(), "repaired"));
  command::Command command;
  command::SetRecords& set = *command.mutable_set_records();
  set.set_actor("operator");
  set.set_verb("destination resume");
  set.set_stamped_us(absl::ToUnixMicros(now));
  command::RecordChange& change = *set.add_changes();
  change.set_kind(std::string(node::kPauseKind));
  change.set_name(pause->mail.RecordName());
  change.set_expected_version(pause->version);
  change.set_value(ended.SerializeAsString());
  node.Decide(std::move(command),
              [this](const absl::Status& status) { counts_.pauses_lifted += status.ok(); });
}

void MailHosted::CheckEvent(const queue::Event& event) const {
  const auto* const ended = std::get_if<queue::RecipientFinal>(&event);
  if (ended == nullptr || ended->end != queue::RecipientEnd::kBounced) return;
  if (ended->reply.enhanced != "5.1.1" || MailRemotes::IsBad(ended->address)) return;
  parts_.shared.checker.Fail(format("{} exists, but bounces as unknown", ended->address));
}

void MailHosted::Heal() {
  healed_ = true;
  // An outage that the cluster has recorded takes its course.
  if (phase_ != Phase::kKnownDown && phase_ != Phase::kEmpty) Enter(Phase::kRepaired, 0, 0);
}

std::string MailHosted::Unsettled() const {
  std::string all = phase_ == Phase::kRepaired ? "" : "\n  the primary is not repaired";
  for (const auto& host : parts_.nodes) {
    MailNode* const node = WorkingNode(*host);
    if (node == nullptr) continue;
    const std::string_view word = node->state().outages.StateOf(kSimPrimary)->Word();
    if (node->state().outages.StateOf(kSimPrimary)->PauseFor(kSimHostedDomain) != nullptr) {
      all += format("\n  node {}: the hosted domain is paused", host->id().value());
    }
    if (word != "up") all += format("\n  node {}: the primary is {}", host->id().value(), word);
  }
  return all;
}

MailHosted::Counts MailHosted::counts() const {
  Counts counts = counts_;
  counts.empty_refusals = parts_.remotes.empty_refusals();
  return counts;
}

}  // namespace holdfast::raft_test
