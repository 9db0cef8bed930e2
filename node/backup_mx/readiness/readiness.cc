#include "node/backup_mx/readiness/readiness.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/log.h"
#include "base/text.h"
#include "node/backup_mx/hosted/hosted_tables.h"
#include "node/backup_mx/readiness/recipient_probes.h"
#include "node/common/metrics.h"
#include "node/outbound/delivery/attempt_runner.h"
#include "node/outbound/delivery/port_probe.h"
#include "node/replication/env/node_health.h"
#include "node/replication/peers/member_ports.h"
#include "node/replication/peers/peer_gate.h"

namespace holdfast::node {
namespace {

constexpr std::string_view kReadinessKind = "readiness";
constexpr std::string_view kReadinessName = "last";
constexpr std::string_view kRoundActor = "the node that leads the control group";
constexpr size_t kWaitingQuestionsMax = 16;
constexpr int kQuestionItemsMax = 100;
const absl::Duration kAnswerTimeout = kRecipientProbesTime + absl::Seconds(10);
constexpr absl::Duration kStoreTimeout = absl::Seconds(5);

const HostedDomain* FindExactly(const PolicySnapshot& policy, const std::string& name) {
  return policy.hosted_domains()->Find(name);
}

std::vector<MxListener> MxListenersOf(const peer_call::Ports& ports) {
  std::vector<MxListener> all;
  for (const peer_call::Port& port : ports.all()) {
    if (port.use() != peer_call::Port::MX) continue;
    all.push_back({smtp::IpAddress::Parse(port.ip()).value_or(smtp::IpAddress()),
                   static_cast<uint16_t>(port.port()), port.proxied()});
  }
  return all;
}

absl::StatusOr<readiness::Answer> ReadAnswer(const absl::StatusOr<peer_call::Answer>& answer) {
  if (!answer.ok()) return answer.status();
  readiness::Answer read;
  if (!read.ParseFromString(answer->readiness().answer()))
    return absl::DataLossError("its answer is invalid");
  return read;
}

// The next node that is running, because a node's connections to itself pass no firewall.
uint64_t TesterOf(const MxCluster& cluster, size_t index) {
  for (size_t step = 1; step < cluster.nodes.size(); ++step) {
    const MxNode& other = cluster.nodes[(index + step) % cluster.nodes.size()];
    if (other.listeners) return other.id;
  }
  return cluster.nodes[index].id;
}

// Senders may not find the MX hosts either, and a failure is checked again in an hour.
void FailUnresolved(std::vector<ReadinessFinding>* mx_findings) {
  for (ReadinessFinding& one : *mx_findings) {
    if (one.verdict != Verdict::kUnknown) continue;
    one.verdict = Verdict::kFail;
    one.cause = "DNS lookup failed";
  }
}

}  // namespace

Readiness::Readiness(Parts parts)
    : parts_(std::move(parts)),
      next_round_at_(parts_.clock.Now() + DomainWatch::kFirstAfter),
      rounds_("hf-ready-round", 1),
      periodic_answers_("hf-ready-daily", kWaitingQuestionsMax),
      answers_("hf-ready", kWaitingQuestionsMax) {
  parts_.gate.Serve(peer_call::Request::kReadiness,
                    [this](NodeId, const peer_call::Request& request, const PeerAnswer& reply) {
                      OnQuestion(request.readiness().question(), reply);
                    });
  parts_.registry.AddGaugeFunction(
      "holdfast_readiness_problems",
      "Causes for which hosted domains failed the last readiness check, in the whole cluster.",
      [this] { return static_cast<double>(Problems().size()); });
  parts_.duties.Add({.name = "hosted_readiness",
                     .context = rounds_,
                     .interval = absl::Seconds(1),
                     .leader_of = kControlGroup,
                     .pass = [this](const DutyPass& pass) { ContinueRound(pass); }});
}

void Readiness::Stop() {
  stopping_ = true;
  rounds_.Stop();
  periodic_answers_.Stop();
  answers_.Stop();
}

std::vector<std::string> Readiness::HostedNames() const {
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  std::vector<std::string> names;
  for (const HostedDomain* domain : policy->hosted_domains()->Sorted())
    names.push_back(domain->name);
  return names;
}

MxCluster Readiness::Cluster() const {
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  MxCluster cluster{{}, policy->settings().own_names};
  for (const std::string& text : policy->settings().own_addresses) {
    if (const auto address = smtp::IpAddress::Parse(text)) cluster.own_addresses.insert(*address);
  }
  const ClusterIdentity identity = parts_.domains.Identity();
  for (const RelayNode& one : identity.nodes) {
    MxNode node{one.id, one.name, one.addresses, std::nullopt};
    const std::optional<HeardBeat> last = parts_.peers.beats().Of(NodeId(one.id));
    if (one.id == parts_.self.value()) {
      node.listeners = MxListenersOf(PortsOf(parts_.settings));
    } else if (last && last->beat.has_ports() &&
               parts_.clock.SinceBoot() - last->heard <= Peers::kSilentAfter) {
      node.listeners = MxListenersOf(last->beat.ports());
    }
    cluster.nodes.push_back(std::move(node));
  }
  return cluster;
}

NodeCalls Readiness::AskNodes(const std::vector<NodeId>& nodes,
                              const readiness::Question& question) {
  peer_call::Request request;
  request.mutable_readiness()->set_question(question.SerializeAsString());
  return parts_.peers.CallAll(
      nodes, request, kAnswerTimeout, parts_.clock, parts_.self,
      [&](const PeerAnswer& reply) { OnQuestion(request.readiness().question(), reply); });
}

void Readiness::OnQuestion(const std::string& bytes, const PeerAnswer& reply) {
  readiness::Question question;
  const auto is_address = [](const auto& one) { return smtp::IpAddress::Parse(one).has_value(); };
  if (!question.ParseFromString(bytes) || question.domains_size() > kQuestionItemsMax ||
      question.addresses_size() > kQuestionItemsMax ||
      !std::ranges::all_of(question.addresses(), is_address))
    return reply(absl::InvalidArgumentError("invalid question"));
  const absl::Duration until = parts_.clock.SinceBoot() + kAnswerTimeout;
  const auto answer = [this, question, reply, until] {
    if (parts_.clock.SinceBoot() > until) return reply(absl::ResourceExhaustedError("it is busy"));
    peer_call::Answer made;
    if (!stopping_)
      made.mutable_readiness()->set_answer(AnswerQuestion(question).SerializeAsString());
    if (stopping_) return reply(absl::UnavailableError("it is stopping"));
    reply(std::move(made));
  };
  if (!(question.periodic() ? periodic_answers_ : answers_).TryPost(answer))
    reply(absl::ResourceExhaustedError("it is busy or stopping"));
}

readiness::Answer Readiness::AnswerQuestion(const readiness::Question& question) {
  readiness::Answer answer;
  std::vector<PortProbe> ports;
  for (const std::string& address : question.addresses()) ports.push_back({{address, kMxPort}, ""});
  if (!ports.empty()) ConnectTo(&ports);
  for (const PortProbe& one : ports) answer.add_connect_errors(one.error);

  const auto is_current = [this](const readiness::Domain& one) {
    const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
    const HostedDomain* const own = FindExactly(*policy, one.name());
    return own != nullptr && own->primary == one.primary() && own->profile_name == one.profile();
  };
  // Without a quorum, this node's own copy is what it would deliver by.
  if (!std::ranges::all_of(question.domains(), is_current))
    (void)WaitForCurrentTables(parts_.tables);
  answer.set_not_ready_reason(std::string(Message(parts_.health.Ready())));
  const auto probe = [this](PrimaryProbeTask task, std::function<void(PrimaryProbeReport)> done) {
    parts_.runner.ProbePrimary(std::move(task), std::move(done));
  };
  for (readiness::Probe& one : ProbeRecipients(
           {parts_.policy.Current(), parts_.tables.reader(), parts_.clock, probe, IsStopping()},
           question))
    *answer.add_probes() = std::move(one);
  return answer;
}

void Readiness::TestPorts(const MxCluster& cluster, const std::vector<MxCheck>& checks,
                          bool periodic, ConnectErrors* ports) {
  std::map<uint64_t, std::set<smtp::IpAddress>> by_tester;
  for (size_t i = 0; i < cluster.nodes.size(); ++i) {
    const MxNode& node = cluster.nodes[i];
    if (!HasPublicMxPort(node)) continue;
    for (const MxCheck& check : checks) {
      for (const smtp::IpAddress& address : check.access.at(node.id).addresses) {
        if (!ports->contains(address)) by_tester[TesterOf(cluster, i)].insert(address);
      }
    }
  }
  std::map<uint64_t, NodeCalls> calls;
  for (const auto& [tester, addresses] : by_tester) {
    readiness::Question question;
    question.set_periodic(periodic);
    for (const smtp::IpAddress& one : addresses) question.add_addresses(one.ToString());
    calls[tester] = AskNodes({NodeId(tester)}, question);
  }
  for (const auto& [tester, addresses] : by_tester) {
    const auto answer = ReadAnswer(calls[tester].Wait(IsStopping()).at(NodeId(tester)));
    if (!answer.ok() || static_cast<size_t>(answer->connect_errors_size()) != addresses.size())
      continue;
    int index = 0;
    for (const smtp::IpAddress& one : addresses) (*ports)[one] = answer->connect_errors(index++);
  }
}

bool Readiness::IsInOutage(const std::string& primary) const {
  const std::shared_ptr<const PrimaryState> state = parts_.outages.StateOf(primary);
  return state->phase == PrimaryPhase::kFailing && WasEverReached(*state);
}

absl::StatusOr<std::vector<ReadinessReport>> Readiness::Look(
    const std::vector<std::string>& domains, bool periodic, ConnectErrors* ports) {
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  std::vector<ReadinessReport> reports;
  readiness::Question question;
  question.set_periodic(periodic);
  for (const std::string& name : domains) {
    const HostedDomain* const domain = FindExactly(*policy, name);
    if (domain == nullptr) {
      reports.push_back({name, {}});
      continue;
    }
    readiness::Domain& one = *question.add_domains();
    one.set_name(name);
    one.set_primary(domain->primary);
    one.set_profile(domain->profile_name);
  }
  if (question.domains().empty()) return reports;
  const MxCluster cluster = Cluster();
  std::vector<NodeId> nodes;
  for (const MxNode& node : cluster.nodes) nodes.emplace_back(node.id);
  std::vector<MxCheck> checks;
  const bool resolved = parts_.domains.Resolve([&](smtp::DnsNotes& dns) {
    checks.clear();
    for (readiness::Domain& one : *question.mutable_domains()) {
      const bool is_by_mx = one.primary() == one.name();
      checks.push_back(CheckMxRecords(one.name(), cluster, dns, is_by_mx));
      if (is_by_mx) one.set_mx_hosts(checks.back().preferred_hosts);
    }
  });
  if (!resolved) return absl::CancelledError("the node is stopping");
  std::map<uint64_t, absl::StatusOr<readiness::Answer>> answers;
  std::map<uint64_t, std::string> refusals;
  for (const auto& [node, one] : AskNodes(nodes, question).Wait(IsStopping())) {
    const auto& answer = answers[node.value()] = ReadAnswer(one);
    if (answer.ok()) refusals[node.value()] = answer->not_ready_reason();
  }
  TestPorts(cluster, checks, periodic, ports);
  if (stopping_) return absl::CancelledError("the node is stopping");
  for (int i = 0; i < question.domains_size(); ++i) {
    std::map<uint64_t, readiness::Probe> probes;
    bool in_outage = false;
    for (const auto& [node, answer] : answers) {
      probes[node].set_text(std::string(Message(answer.status())));
      if (answer.ok() && i < answer->probes_size()) probes[node] = answer->probes(i);
      in_outage |= IsInOutage(probes[node].primary());
    }
    const MxCheck& mx = checks[static_cast<size_t>(i)];
    ReadinessReport& report =
        reports.emplace_back(ReadinessReport{question.domains(i).name(), mx.findings});
    if (periodic) FailUnresolved(&report.findings);
    if (question.domains(i).primary() == kNoPrimary) probes.clear();
    for (const auto& some :
         {CheckMxPorts(cluster, mx, *ports), CheckAdmission(cluster, refusals),
          CheckPrimary(report.domain, cluster, probes, in_outage, question.domains(i).mx_hosts())})
      report.findings.insert(report.findings.end(), some.begin(), some.end());
  }
  return reports;
}

absl::StatusOr<std::vector<ReadinessReport>> Readiness::Check(
    const std::vector<std::string>& domains, const std::string& actor, bool after_change) {
  // The change may have been made through another node.
  const auto is_hosted = [this](const std::string& name) {
    return FindExactly(*parts_.policy.Current(), name) != nullptr;
  };
  if (after_change && !std::ranges::all_of(domains, is_hosted))
    (void)WaitForCurrentTables(parts_.tables);
  ConnectErrors ports;
  HOLDFAST_ASSIGN_OR_RETURN(std::vector<ReadinessReport> reports,
                            Look(domains, /*periodic=*/false, &ports));
  std::erase_if(reports, [](const ReadinessReport& one) { return one.findings.empty(); });
  Remember(reports, after_change ? CheckOccasion::kAfterChange : CheckOccasion::kSomeDomains,
           actor);
  return reports;
}

readiness::Failures Readiness::Stored() const {
  readiness::Failures failures;
  const std::shared_ptr<const RecordSnapshot> records = parts_.records.Current();
  const RecordRow* const row = records->Find(kReadinessKind, kReadinessName);
  // An unparsable record counts as absent; the next check rewrites it.
  if (row != nullptr && !failures.ParseFromString(RecordStore::OpenPart(*row))) failures.Clear();
  return failures;
}

readiness::Failures Readiness::Current() const {
  const readiness::Failures stored = Stored();
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  std::vector<ReadinessReport> removed;
  for (const std::string& name : NamedDomains(stored)) {
    if (FindExactly(*policy, name) == nullptr) removed.push_back({name, {}});
  }
  readiness::Failures current = stored;
  NoteReadiness(stored, removed, CheckOccasion::kSomeDomains, &current);
  return current;
}

std::vector<Problem> Readiness::Problems() const {
  readiness::Failures failures = Current();
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  // An outage has its own description.
  for (readiness::Cause& cause : *failures.mutable_causes()) {
    if (!cause.is_unreachable() || cause.domains().empty()) continue;
    const HostedDomain* const domain = FindExactly(*policy, cause.domains(0));
    if (domain != nullptr && IsInOutage(domain->primary)) cause.clear_domains();
  }
  return ReadinessProblems(failures);
}

void Readiness::Remember(const std::vector<ReadinessReport>& reports, CheckOccasion occasion,
                         const std::string& actor) {
  if (reports.empty()) return;
  RecordEdit edit = parts_.record_store.EditOf(kReadinessKind, kReadinessName);
  const readiness::Failures before = Current();
  readiness::Failures failures = before;
  NoteReadiness(before, reports, occasion, &failures);
  // The result is valid even if it cannot be committed, and a later round corrects the record.
  if (failures.SerializeAsString() != Stored().SerializeAsString())
    (void)Store(std::move(edit), failures, actor);
}

absl::Status Readiness::Store(RecordEdit edit, const readiness::Failures& failures,
                              const std::string& actor) {
  edit.open = failures.SerializeAsString();
  return parts_.record_store.Change(
      {edit},
      {actor, "domain check", "", format("problems of hosted domains: {}", failures.causes_size())},
      parts_.clock.Now() + kStoreTimeout);
}

bool Readiness::HasNewerDelivery(const readiness::Failures& failures, absl::Time now) {
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  std::string keys;
  bool is_newer = false;
  for (const readiness::Cause& cause : failures.causes()) {
    if (cause.node_ids().empty()) continue;  // A delivery says nothing about DNS.
    keys += cause.key();
    for (const std::string& name : cause.domains()) {
      const HostedDomain* const domain = FindExactly(*policy, name);
      is_newer |= domain != nullptr && parts_.outages.SucceededAt(domain->primary) > last_round_at_;
    }
  }
  if (std::exchange(rechecked_keys_, keys) != keys) recheck_after_ = kFirstRecheckAfter;
  if (!is_newer || now < last_round_at_ + recheck_after_) return false;
  // The finding may be true of one node, while others deliver.
  recheck_after_ = std::min(2 * recheck_after_, kIntervalWhileFailing);
  return true;
}

void Readiness::BeginRoundIfDue() {
  if (parts_.policy.Current()->hosted_domains()->empty()) return;
  const absl::Time now = parts_.clock.Now();
  // The clock may have been set back.
  next_round_at_ = std::min(next_round_at_, now + kIntervalWhileFailing);
  last_round_at_ = std::min(last_round_at_, now);
  const bool is_due = now >= next_round_at_;
  if (!is_due && !HasNewerDelivery(Stored(), now)) return;
  const readiness::Failures last = Current();
  const bool has_all =
      is_due && absl::AbsDuration(now - absl::FromUnixMicros(last.checked_us())) >= kInterval;
  const std::vector<std::string> names = has_all ? HostedNames() : NamedDomains(last);
  if (is_due) next_round_at_ = now + kIntervalWhileFailing;
  last_round_at_ = now;
  if (names.empty()) return;
  round_ = Round{{names.begin(), names.end()}, has_all};
  round_->failures.set_checked_us(absl::ToUnixMicros(now));
}

void Readiness::ContinueRound(const DutyPass& pass) {
  // After such a gap another node has led, and has had a round of its own.
  if (round_ && parts_.clock.SinceBoot() - round_->last_batch > kIntervalWhileFailing)
    round_.reset();
  if (!round_) BeginRoundIfDue();
  if (!round_) return;
  round_->last_batch = parts_.clock.SinceBoot();
  const auto end =
      round_->left.begin() + static_cast<ptrdiff_t>(std::min(round_->left.size(), kBatchSize));
  const auto reports = Look({round_->left.begin(), end}, /*periodic=*/true, &round_->ports);
  if (!reports.ok()) return;  // The node is stopping.
  round_->left.erase(round_->left.begin(), end);
  if (round_->has_all) {
    NoteReadiness(Stored(), *reports, CheckOccasion::kAllDomains, &round_->failures);
  } else {
    Remember(*reports, CheckOccasion::kSomeDomains, std::string(kRoundActor));
  }
  if (!round_->left.empty()) return pass.RunAgainIn(kBatchInterval);
  if (round_->has_all) {
    const absl::Status stored = Store(parts_.record_store.EditOf(kReadinessKind, kReadinessName),
                                      round_->failures, std::string(kRoundActor));
    if (!stored.ok() && !stopping_)
      Log(LogLevel::kWarn, "domains_not_noted", {{"reason", Message(stored)}});
  }
  round_.reset();
}

}  // namespace holdfast::node
