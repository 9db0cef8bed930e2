#include "tests/sim/mixed_sim.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/text.h"
#include "node/backup_mx/hosted/hosted_tables.h"
#include "node/outbound/suppression/suppressions.h"
#include "node/replication/control/pauses.h"
#include "tests/sim/mail_clients.h"

namespace holdfast::raft_test {
namespace {

constexpr int kMixedMessages = 120;
// Only bounds a wait for something that MixedChecker has a deadline for.
constexpr absl::Duration kMixedWaitMax = absl::Hours(2);

std::string MixedPolicy(const MixedSimOptions& options) {
  std::string policy = format(
      "mail_name: \"relay.test\"\npostmaster_address: \"{}\"\noutbound {{ tls: TLS_NONE {} }}\n",
      kMixedPostmaster, options.pause_when_refused ? "" : "pause_when_refused: false");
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

class MixedSim final : DefaultCluster {
 public:
  explicit MixedSim(const MixedSimOptions& options)
      : DefaultCluster(options.seed, options.trace),
        options_(options),
        mail_rng_(options.seed ^ 0x6D61696C),
        hosts_(options.seed),
        mixed_({shared_, hosts_, mail_, counts_, kGroups,
                [this](size_t domain) { return WasPaused(domain); }},
               {options.checks.reported, options.checks.delay && !has_crashes(),
                options.checks.repair}) {
    for (size_t server = 0; server <= kMixedServers; ++server) remotes_.Add({});
    remotes_.Follow(mixed_);
    mail_.Watch([this](const queue::Event& event) { OnEvent(event); });
    cluster_.mutation = options.mutation;
    MakeNodes(MixedPolicy(options));
  }
  ~MixedSim() override { StopAll(); }

  ClusterSimResult Run() {
    for (const auto step :
         {&MixedSim::Configure, &MixedSim::SendMail, &MixedSim::Repair, &MixedSim::Expire}) {
      if (!failed()) (this->*step)();
    }
    if (!failed()) CheckRows();
    counts_["events"] = loop_.events();
    return {failed() ? format("{}\n  {}", checker_.error(), hosts_.Describe()) : "", trace_.hash(),
            counts_, absl::ToDoubleSeconds(loop_.now() - skipped_)};
  }

 private:
  bool is_idle() const { return options_.seed % 4 == 0; }
  bool has_crashes() const { return options_.seed % 4 == 2; }
  bool is_reported() const { return mixed_.Unreported().empty(); }

  void Configure() {
    Form(MixedPolicy(options_) + options_.more_policy, [](MailNode& first) {
      if (!first.state().policy.Current()->hosted_domains()->empty()) return true;
      first.tables().Write(MixedHostedRows(), [](const absl::StatusOr<uint64_t>&) {});
      return false;
    });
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
    // Spam for a hosted domain causes no DSN, so its sender counts as forged.
    if (message.is_spam && message.to[0].is_hosted() && message.dsn != MixedMessage::Dsn::kDeclined)
      message.dsn = MixedMessage::Dsn::kWithheld;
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
      envelope->sender_spf = message.dsn == MixedMessage::Dsn::kWithheld ? "fail" : "pass";
    for (smtp::EnvelopeRecipient& recipient : envelope->recipients) {
      if (message.dsn == MixedMessage::Dsn::kDeclined) recipient.notify = {.never = true};
    }
    smtp::FinalFacts facts;
    if (message.is_bulk) envelope->stream = "bulk";
    if (message.is_quarantined) {
      facts.filtered.emplace().envelope = envelope;
      facts.filtered->hold_reason = kMilterHoldReason;
    }
    mixed_.OnSubmit(message);
    if (message.dsn != MixedMessage::Dsn::kDelivered) mail_.ExpectNoDsn(token);
    SubmitTo(node, envelope, facts, /*must_accept=*/!has_crashes());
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

  void Disturb() {
    loop_.After(absl::Seconds(30) * rng_.Unit(), [this] {
      if (repaired_) return;
      const GroupId group(static_cast<uint32_t>(rng_.Below(kGroups + 1)));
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
      ChangePolicySoon();
      return loop_.After(absl::Seconds(90) * rng_.Unit(),
                         [this, node = node.get(), skipped = skipped_] {
                           if (skipped == skipped_) node->Start();
                         });
    }
  }

  // While a node is down. Only a comment changes, which MailNode's check of versions sees too.
  void ChangePolicySoon() {
    loop_.After(absl::Seconds(40) * rng_.Unit(), [this] {
      HostNode& node = *nodes_[rng_.Below(kMixedNodes)];
      if (!node.running()) return;
      Inside(node).ApplyPolicy(format("{}{}\n# {}\n", MixedPolicy(options_), options_.more_policy,
                                      ++counts_["policy changes"]));
    });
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

  void Observe() override {
    if (!nodes_.front()->running()) return;
    const auto pauses = Inside(*nodes_.front()).state().policy.Current()->pauses();
    if (pauses == nullptr) return;
    for (const node::Pause& pause : pauses->records()) {
      if (pause.test && pause.test->passed) passed_.insert(pause.mail.RecordName());
    }
    counts_["pauses ended by a trial"] = passed_.size();
  }

  const MixedSimOptions options_;
  Random mail_rng_;  // Separate, so that a change of the product leaves a seed's mail as it is.
  MixedHosts hosts_;
  MixedChecker mixed_;
  bool repaired_ = false;
  absl::Duration skipped_;            // While all nodes were stopped.
  std::set<queue::QueueId> notices_;  // Queued mail that the relay wrote.
  std::set<std::string> passed_;      // Pauses, by record name.
};

}  // namespace

ClusterSimResult RunMixedSim(const MixedSimOptions& options) { return MixedSim(options).Run(); }

}  // namespace holdfast::raft_test
