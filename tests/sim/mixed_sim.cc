#include "tests/sim/mixed_sim.h"

#include <unistd.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/text.h"
#include "node/backup_mx/hosted/hosted_tables.h"
#include "node/outbound/suppression/suppressions.h"
#include "node/replication/control/pauses.h"
#include "queue/state/invariants.h"
#include "smtp/stream/timer.h"
#include "tests/sim/host_network.h"
#include "tests/sim/mail_clients.h"

namespace holdfast::raft_test {
namespace {

constexpr uint32_t kMixedGroups = kMixedNodes;
constexpr int kMixedMessages = 120;
// Only bounds a wait for something that MixedChecker has a deadline for.
constexpr absl::Duration kMixedWaitMax = absl::Hours(2);

// Long timers make simulated time cheap. With short logs, a node that was down needs snapshots.
raft::GroupHostOptions MixedHostOptions() {
  raft::GroupHostOptions options;
  options.tick = absl::Seconds(1);
  options.heartbeat_ticks = 3;
  options.election_ticks = 8;
  options.log_entries_kept = 4;
  options.snapshots.bytes_per_second = 0;
  options.snapshots.log_kept_times = 8;
  return options;
}

std::string MixedPolicy() {
  std::string policy = format(
      "mail_name: \"relay.test\"\npostmaster_address: \"{}\"\noutbound {{ tls: TLS_NONE }}\n",
      kMixedPostmaster);
  for (size_t domain = kDomainsPerServer; domain < 2 * kDomainsPerServer; ++domain) {
    policy +=
        format("routes {{ destination: \"d{}.test\" next_hop: \"[198.51.100.2]\" }}\n", domain);
  }
  return policy;
}

node::TableBatch MixedHostedRows() {
  node::TableBatch batch;
  for (size_t number = 0; number < kDomainsPerServer; ++number) {
    const std::string domain = format("d{}.test", number);
    batch.Put(node::kHostedDomainsTable, "", domain,
              node::EncodeHostedSettings({"[198.51.100.1]", "default", "contact@relay.test"}));
    for (size_t mailbox = 0; mailbox < kMailboxesPerDomain; ++mailbox) {
      batch.Put(node::kRecipientsTable, domain, format("box{}", mailbox), "");
    }
  }
  return batch;
}

class MixedSim {
 public:
  explicit MixedSim(const MixedSimOptions& options)
      : options_(options),
        rng_(options.seed),
        mail_rng_(options.seed ^ 0x6D61696C),
        trace_(loop_, options.trace),
        checker_(
            voters_, [this](NodeId id) -> const raft::SimImage& { return NodeOf(id).durable(); },
            [this](NodeId id) -> const raft::SimImage& { return NodeOf(id).disk().now(); },
            [this](NodeId id) -> raft::Store& { return NodeOf(id).store(); }),
        mail_(
            {[this](const std::string& what) { checker_.Fail(what); },
             [this](const raft::BodyKey& body, raft::LogIndex by) { checker_.OnEnded(body, by); }}),
        hosts_(options.seed),
        mixed_({shared_, hosts_, mail_, counts_, kMixedGroups,
                [this](size_t domain) { return WasPaused(domain); }},
               {options.checks.reported, options.checks.delay && !has_crashes(),
                options.checks.repair}) {
    smtp::TimerClock::Simulate(&timers_);
    for (size_t server = 0; server <= kMixedServers; ++server) remotes_.Add({});
    remotes_.Follow(mixed_);
    mail_.Watch([this](const queue::Event& event) { OnEvent(event); });
    MakeNodes();
  }
  ~MixedSim() {
    StopAll();
    nodes_.clear();
    rmdir(cluster_.notes_directory.c_str());
    smtp::TimerClock::Simulate(nullptr);
  }

  MixedSimResult Run() {
    for (const auto step : {&MixedSim::Configure, &MixedSim::SendMail, &MixedSim::Repair,
                            &MixedSim::Expire, &MixedSim::CheckRows}) {
      if (!failed()) (this->*step)();
    }
    counts_["events"] = loop_.events();
    return {failed() ? format("{}\n  {}", checker_.error(), hosts_.Describe()) : "", trace_.hash(),
            counts_, absl::ToDoubleSeconds(loop_.now() - skipped_)};
  }

 private:
  bool is_idle() const { return options_.seed % 4 == 0; }
  bool has_crashes() const { return options_.seed % 4 == 2; }
  bool failed() const { return !checker_.error().empty(); }
  bool is_reported() const { return mixed_.Unreported().empty(); }
  HostNode& NodeOf(NodeId id) { return *nodes_[id.value() - 1]; }
  static MailNode& Inside(HostNode& node) { return static_cast<MailNode&>(node.inside()); }
  bool All(const std::function<bool(MailNode&)>& holds) {
    return std::ranges::all_of(
        nodes_, [&](const auto& node) { return node->running() && holds(Inside(*node)); });
  }

  void MakeNodes() {
    raft::GroupHostOptions host = MixedHostOptions();
    cluster_.queue_groups = kMixedGroups;
    cluster_.timing.tick = host.tick;
    cluster_.timing.election_min = host.tick * host.election_ticks;
    cluster_.policy_text = MixedPolicy();
    cluster_.raised_level = options_.level;
    cluster_.pools = true;
    cluster_.notes_directory = MakeNotesDirectory();
    cluster_.tls = *smtp::TlsContext::LoadClient({.verify = false, .roots_file = {}});
    cluster_.on_snapshot = [this](GroupId group) {
      ++counts_[group == kControlGroup ? "snapshots of the control group"
                                       : "snapshots of a queue group"];
    };
    const auto make = [this](HostNode& node) {
      return std::make_unique<MailNode>(node, cluster_, voters_, rng_.Next() | 1);
    };
    for (const NodeId id : voters_) {
      host.self = id;
      nodes_.push_back(std::make_unique<HostNode>(shared_, host, voters_, kMixedGroups,
                                                  MailLinks(network_, remotes_), make,
                                                  absl::FromUnixSeconds(1'800'000'000)));
      network_.Join(*nodes_.back());
    }
  }

  void RunFor(absl::Duration time) {
    const absl::Duration end = loop_.now() + time;
    while (!failed() && loop_.RunOne(end)) checker_.SetNow(loop_.now());
  }

  // Returns whether `done` has become true within `limit`.
  bool Await(absl::Duration limit, const std::function<bool()>& done) {
    for (const absl::Duration end = loop_.now() + limit; !failed() && loop_.now() < end;) {
      CountPauses();
      if (done()) return true;
      RunFor(absl::Seconds(5));
    }
    return false;
  }

  void Configure() {
    for (const auto& node : nodes_) node->Start();
    MailNode& first = Inside(*nodes_.front());
    const bool configured = Await(absl::Minutes(5), [&] {
      if (!first.ready()) return false;
      if (first.level().agreed() < options_.level) {
        first.RaiseLevel();
      } else if (first.policy_version() < 2) {
        first.ApplyPolicy(MixedPolicy() + options_.more_policy);
      } else if (first.state().policy.Current()->hosted_domains()->empty()) {
        first.tables().Write(MixedHostedRows(), [](const absl::StatusOr<uint64_t>&) {});
      } else {
        uint32_t group = 0;
        return All([&group](MailNode& node) { return node.leads(GroupId(++group)); });
      }
      return false;
    });
    if (!configured)
      checker_.Fail("the cluster cannot be configured, or its leaders are not spread");
  }

  MixedMessage DrawMessage(size_t domain) {
    MixedMessage message;
    message.to.push_back({domain, mail_rng_.Below(kMailboxesPerDomain)});
    if (mail_rng_.OneIn(5))
      message.to.push_back({domain, (message.to[0].number + 1) % kMailboxesPerDomain});
    message.is_spam = mail_rng_.OneIn(6);
    message.has_other_sender = hosts_.has_other_sender() && mail_rng_.OneIn(2);
    if (mail_rng_.OneIn(3)) {
      message.dsn = mail_rng_.OneIn(3) ? MixedMessage::Dsn::kDeclined : MixedMessage::Dsn::kRefused;
    } else if (message.to[0].is_hosted() && !mail_rng_.OneIn(3)) {
      message.dsn = MixedMessage::Dsn::kWithheld;
    }
    return message;
  }

  void Submit(MixedMessage message) {
    HostNode& node = *nodes_[mail_rng_.Below(kMixedNodes)];
    if (failed() || !node.running()) return;
    const uint64_t token = message.token =
        ++counts_["messages"] + (message.has_other_sender ? kOtherSenderToken : 0);
    std::vector<std::string> addresses;
    for (const MixedMailbox& mailbox : message.to) addresses.push_back(mailbox.Address());
    const auto envelope = MakeEnvelope(token, addresses, Inside(node).clock().Now());
    envelope->trusted = !message.to[0].is_hosted();
    if (!envelope->trusted)
      envelope->sender_spf = message.dsn == MixedMessage::Dsn::kWithheld ? "none" : "pass";
    for (smtp::EnvelopeRecipient& recipient : envelope->recipients) {
      if (message.dsn == MixedMessage::Dsn::kDeclined) recipient.notify = {.never = true};
    }
    smtp::FinalFacts facts;
    facts.message_id = format("<t{}@client.test>", token);
    const std::string content = format("Message-ID: {}\r\n\r\nText\r\n", facts.message_id);
    facts.bytes = facts.content.bytes = content.size();
    facts.content.ends_with_crlf = true;
    if (message.is_bulk) envelope->stream = "bulk";
    if (message.is_quarantined) {
      facts.filtered.emplace().envelope = envelope;
      facts.filtered->hold_reason = kMilterHoldReason;
    }
    mixed_.OnSubmit(message);
    mail_.OnSubmit(token, addresses, content);
    if (message.dsn != MixedMessage::Dsn::kDelivered) mail_.ExpectNoDsn(token);
    Inside(node).Submit(
        envelope, {std::make_shared<const std::string>(content)}, facts,
        [this, &node, token](const absl::StatusOr<std::string>& queue_id) {
          mail_.OnAnswer(token, queue_id);
          if (queue_id.ok()) return Inside(node).GoesOn(*queue_id);
          if (!has_crashes())
            checker_.Fail(format("mail is refused: {}", Message(queue_id.status())));
        });
  }

  void SendMail() {
    if (is_idle()) return SendLittleMail();
    if (has_crashes()) Disturb();
    if (hosts_.has_mass_failure()) return SendBulkMail();
    for (int sent = 0; sent < kMixedMessages; ++sent) {
      if (has_crashes() && sent % 20 == 0) {
        Submit({.to = {{mail_rng_.Below(kMixedDomains), 0}}, .is_quarantined = true});
      }
      // The blocking server gets more than its share, because a pause needs several refusals.
      const size_t server =
          mail_rng_.OneIn(4) ? hosts_.blocking_server() : mail_rng_.Below(kMixedServers);
      Submit(DrawMessage(server * kDomainsPerServer + mail_rng_.Below(kDomainsPerServer)));
      RunFor(absl::Seconds(3) * mail_rng_.Unit());
    }
  }

  static bool PausesBulkMail(MailNode& node) {
    const auto pauses = node.state().policy.Current()->pauses();
    return pauses != nullptr && std::ranges::any_of(pauses->all(), [&node](const node::Pause& one) {
             return one.mail.stream == node::kBulkStreams && one.Holds(node.clock().Now());
           });
  }

  static bool SuppressesNobody(MailNode& node) {
    const auto page =
        node::ListSuppressions(node.tables().reader(), {}, "", SIZE_MAX, node.clock().Now());
    return page.ok() && page->rows.empty();
  }

  // A list for the domain that knows nobody. During the pause, its first addresses get mail again.
  void SendBulkMail() {
    constexpr size_t kBouncesMax = 40;
    const auto send = [this](size_t domain, size_t number, bool is_paused) {
      Submit({.to = {{domain, kMailboxesPerDomain + number}},
              .dsn = MixedMessage::Dsn::kDeclined,
              .is_bulk = true,
              .is_paused = is_paused});
      RunFor(absl::Seconds(3));
    };
    const size_t broken = hosts_.misconfigured_domain();
    for (size_t number = 0; number < kMixedMessages / 2; ++number) send(broken, number, false);
    if (counts_["bounced"] > kBouncesMax ||
        !Await(absl::Minutes(30), [this] { return All(PausesBulkMail); })) {
      return checker_.Fail(
          format("bulk mail is not paused in time: {} bounces", counts_["bounced"]));
    }
    if (!Await(absl::Minutes(30), [this] { return All(SuppressesNobody); })) {
      return checker_.Fail("the suppressions of a mass failure are not withdrawn");
    }
    for (size_t number = 0; number < 10; ++number) {
      send(broken, number, true);
      send(broken + 1, number, false);
    }
  }

  // One message that is refused, and mostly a second one for the same server.
  void SendLittleMail() {
    const bool restarts = options_.seed % 8 == 4;
    const size_t domain = mail_rng_.OneIn(2)
                              ? hosts_.misconfigured_domain()
                              : mail_rng_.Below(restarts ? kDomainsPerServer : kMixedDomains);
    MixedMessage message = DrawMessage(domain);
    while (hosts_.Expected(message, message.to[0]) == MixedHosts::Delivery::kAtOnce) {
      message = DrawMessage(domain);
    }
    message.to.resize(1);
    if (restarts) remotes_.SetFirstServer(ServerState::kDown);
    Submit(message);
    RunFor(absl::Seconds(5));
    remotes_.SetFirstServer(ServerState::kNormal);
    // An unreachable primary is probed once a minute.
    RunFor(absl::Seconds(restarts ? 70 : 0) + absl::Minutes(1) * mail_rng_.Unit());
    if (options_.seed % 16 == 0) return;
    const size_t other =
        message.to[0].server() * kDomainsPerServer + mail_rng_.Below(kDomainsPerServer);
    Submit({.to = {{other, kMailboxesPerDomain - 1}}});
  }

  void Repair() {
    RunFor(absl::Minutes(1) + absl::Minutes(3) * mail_rng_.Unit());
    trace_.Note("repairs", {});
    hosts_.Repair();
    repaired_ = true;
    mixed_.OnRepair();
    Await(kMixedWaitMax,
          [this] { return !mixed_.AwaitsDelivery() && !mixed_.AwaitsFirstDigest(); });
  }

  // All nodes are stopped meanwhile. Afterwards they have an hour for a digest.
  void SkipDays(int days) {
    // The time that is skipped would also expire DSNs and digests, and use up the hour for the
    // first digest. Mail may still fail during this wait.
    Await(kMixedWaitMax, [this] { return notices_.empty() && !mixed_.AwaitsFirstDigest(); });
    StopAll();
    skipped_ += absl::Hours(24 * days);
    RunFor(absl::Hours(24 * days));
    for (const auto& node : nodes_) node->Start();
    RunFor(absl::Minutes(1));
    Await(absl::Hours(1), [this] { return is_reported(); });
  }

  // Reaches the next digest, the expiry of the remaining mail, and the digest about that.
  void Expire() {
    const auto failures = [this] {
      return counts_["bounced"] + counts_["expired"] + counts_["removed"];
    };
    for (const int days : {1, 35, 1}) {
      if (failed() || (is_reported() && mail_.Unsettled().empty())) return;
      uint64_t before = 0;
      // Mail that fails just after the day's digest belongs in the next one.
      do {
        before = failures();
        SkipDays(days);
      } while (days == 1 && !is_reported() && failures() > before);
      if (days == 1 && !is_reported()) break;
    }
    const std::string open = mixed_.Unreported() + mail_.Unsettled();
    if (!open.empty()) checker_.Fail(open);
  }

  void CheckRows() {
    const auto has_applied_all = [this](const auto& node) {
      return node->running() &&
             std::ranges::all_of(node->host().Statuses(), [this](const auto& status) {
               return status.applied == checker_.committed(status.group);
             });
    };
    if (!Await(absl::Minutes(5), [&] { return std::ranges::all_of(nodes_, has_applied_all); })) {
      return checker_.Fail("a node does not catch up");
    }
    mail_.OnSettled();
    for (const GroupId group : nodes_.front()->groups()) {
      const auto rows = [group](HostNode& node) {
        (void)node.store().WriteRows(group);  // A failure shows as different rows.
        return node.disk().now().groups.at(group).current_rows();
      };
      for (const auto& node : nodes_) {
        if (rows(*node) != rows(*nodes_.front())) checker_.Fail("the rows of two nodes differ");
      }
      if (group == kControlGroup) continue;
      mail_.OnSettled(group, voters_.front(), rows(*nodes_.front()));
      for (const std::string& finding : queue::CheckInvariants(mail_.rows(group)))
        checker_.Fail(finding);
    }
  }

  void Disturb() {
    loop_.After(absl::Seconds(30) * rng_.Unit(), [this] {
      if (repaired_) return;
      const GroupId group(static_cast<uint32_t>(rng_.Below(kMixedGroups + 1)));
      if (rng_.OneIn(2)) CrashLeader(group);
      const NodeId target(rng_.Between(1, kMixedNodes));
      for (const auto& node : nodes_) {
        if (node->running()) node->host().TransferLeadership(group, target);
      }
      Disturb();
    });
  }

  void CrashLeader(GroupId group) {
    if (!All([](MailNode&) { return true; })) return;
    for (const auto& node : nodes_) {
      if (!node->host().LeadershipOf(group).leading) continue;
      ++counts_["crashes"];
      mixed_.OnCrash();
      node->Crash();
      return loop_.After(absl::Seconds(90) * rng_.Unit(),
                         [this, node = node.get(), skipped = skipped_] {
                           if (skipped == skipped_) node->Start();
                         });
    }
  }

  void StopAll() {
    for (const auto& node : nodes_) {
      if (node->running()) node->Crash();
    }
  }

  void OnEvent(const queue::Event& event) {
    mixed_.OnEvent(event);
    if (const auto* ended = std::get_if<queue::MessageEnded>(&event))
      notices_.erase(ended->queue_id);
    const auto* accepted = std::get_if<queue::MessageAccepted>(&event);
    if (accepted == nullptr || !accepted->message.is_notice) return;
    notices_.insert(accepted->message.queue_id);
    // Group 1 holds the digests. Its leader fails just as one, or other such mail, is committed.
    if (has_crashes() && repaired_)
      loop_.After(absl::ZeroDuration(), [this] { CrashLeader(GroupId(1)); });
  }

  bool WasPaused(size_t domain) {
    if (!nodes_.front()->running()) return false;
    MailNode& first = Inside(*nodes_.front());
    const auto pauses = first.state().policy.Current()->pauses();
    const node::Pause* const pause =
        pauses == nullptr ? nullptr : pauses->Find({.place = format("d{}.test", domain)});
    return pause != nullptr && pause->until > first.clock().Now() - absl::Minutes(1);
  }

  void CountPauses() {
    if (!nodes_.front()->running()) return;
    const auto pauses = Inside(*nodes_.front()).state().policy.Current()->pauses();
    if (pauses == nullptr) return;
    for (const node::Pause& pause : pauses->records()) {
      if (pause.test && pause.test->passed) passed_.insert(pause.mail.RecordName());
    }
    counts_["pauses ended by a trial"] = passed_.size();
  }

  const MixedSimOptions options_;
  const std::vector<NodeId> voters_ = {NodeId(1), NodeId(2), NodeId(3)};
  Random rng_;
  Random mail_rng_;  // Separate, so that a change of the product leaves a seed's mail as it is.
  SimLoop loop_;
  SimTrace trace_;
  SimClock timers_{loop_, absl::Seconds(1'000'000)};
  HostChecker checker_;
  const SimShared shared_{loop_, trace_, rng_, checker_};
  MailChecker mail_;
  MixedCounts counts_;
  MixedHosts hosts_;
  MixedChecker mixed_;
  MailRemotes remotes_{loop_, trace_, rng_, mail_};
  MailCluster cluster_{mail_, remotes_};
  HostNetwork network_{shared_};
  std::vector<std::unique_ptr<HostNode>> nodes_;
  bool repaired_ = false;
  absl::Duration skipped_;            // While all nodes were stopped.
  std::set<queue::QueueId> notices_;  // Queued mail that the relay wrote.
  std::set<std::string> passed_;      // Pauses, by record name.
};

}  // namespace

MixedSimResult RunMixedSim(const MixedSimOptions& options) { return MixedSim(options).Run(); }

}  // namespace holdfast::raft_test
