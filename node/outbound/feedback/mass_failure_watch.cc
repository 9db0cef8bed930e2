#include "node/outbound/feedback/mass_failure_watch.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/log.h"
#include "base/text.h"
#include "node/outbound/limits/destination_limits.h"
#include "node/outbound/limits/route_selector.h"
#include "node/outbound/outcomes/mail_path.h"
#include "node/outbound/outcomes/pause_evidence.h"
#include "node/outbound/outcomes/pause_store.h"
#include "node/outbound/suppression/mass_failure.h"
#include "node/outbound/suppression/recent_outcomes.h"
#include "node/outbound/suppression/suppression_table.h"
#include "node/replication/control/pauses.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/node_health.h"
#include "node/replication/groups/queue_readers.h"
#include "node/replication/tables/table_store.h"
#include "queue/state/mailing_status.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kMassFailurePassInterval = absl::Milliseconds(500);
// Leaves the reading thread to others while very many domains have evidence.
constexpr absl::Duration kPassDelayPerDomain = absl::Microseconds(100);
constexpr absl::Duration kMassFailurePause = absl::Hours(4);
// A domain with less evidence costs no further reads or writes.
constexpr uint64_t kEvidenceRowsMin = 5;
constexpr size_t kEpisodeRefusalsMax = 20'000;
constexpr size_t kWithdrawalsPerBatch = 500;
constexpr size_t kPausedSendersMax = 20;  // For one episode.

// The bulk mail of an EvidenceUser().
PausedMail BulkMailOf(const std::string& user, const std::string& domain) {
  PausedMail mail{.place = domain, .stream = std::string(kBulkStreams)};
  if (!user.starts_with(kNoUserMark)) {
    mail.user = user;
  } else {
    mail.sender = user.size() == 1 ? "<>" : format("@{}", user.substr(1));
  }
  return mail;
}

std::string OwnerOfRefusal(const RefusedRecipient& refusal) {
  return refusal.user.starts_with(kNoUserMark) ? "" : refusal.user;
}

PausedMail AvoidedHost(const std::string& host, const std::string& domain) {
  return {
      .kind = PausedKind::kNextHop, .place = host, .avoided_for = domain.empty() ? "*" : domain};
}

// What is paused or avoided if the receiver in `scope` is broken. Nothing, if another scope has the
// same refusals and fits them better.
std::vector<PausedMail> MailAtBrokenReceiver(const EvidenceScope& scope,
                                             std::span<const RefusedRecipient> refusals) {
  if (scope.is_domain()) {
    std::set<std::string> users;
    std::vector<PausedMail> mail;
    for (const RefusedRecipient& one : refusals) {
      if (mail.size() == kPausedSendersMax) break;
      if (users.insert(one.user).second) mail.push_back(BulkMailOf(one.user, scope.domain));
    }
    return mail;
  }
  if (scope.domain.empty() && !SpansSeveral(refusals, &Receiver::domain)) return {};
  if (scope.host.empty()) return {PausedMail{PausedKind::kNextHop, scope.next_hop}};
  // Each domain of a hoster may have its own name for the same host.
  if (refusals.back().receiver.has_other_hosts || SpansSeveral(refusals, &Receiver::next_hop)) {
    return {AvoidedHost(scope.host, scope.domain)};
  }
  return {};
}

std::string MassFailureReason(const PausedMail& mail, const RefusalEpisode& episode) {
  const std::string receiver = mail.kind == PausedKind::kNextHop ? "next hop" : "domain";
  if (!mail.avoided_for.empty()) {
    return format(
        "the host {} refused {} recipients in a row; it accepts nobody, so none of them stays "
        "suppressed",
        episode.refusals.back().host_name, episode.refusals.size());
  }
  return format("the {} called {} of {} recipients unknown; {}", receiver, episode.refusals.size(),
                episode.refusals.size() + episode.delivered,
                episode.accepts_others ? "it has accepted others so far, so check the list"
                                       : "it accepts nobody, so their suppressions are withdrawn");
}

class MassFailureWatch : public std::enable_shared_from_this<MassFailureWatch> {
 public:
  MassFailureWatch(NodeEnv env, TableStore& tables, std::shared_ptr<const RecentOutcomes> outcomes)
      : env_(std::move(env)), tables_(tables), outcomes_(std::move(outcomes)) {}

  void Begin(const DutyPass& pass) {
    pass.RunAgainIn(std::min(kMassFailurePassInterval + kPassDelayPerDomain * domains_,
                             kEvidenceSettleTime * 2 / 3));
    EndAvoidance();
    // A cluster without evidence needs no reading thread.
    const auto stop = [](const TableList&) { return absl::CancelledError(); };
    if (tables_.reader().ForEachList(kEvidenceTable, stop).ok()) return;
    tables_.Read(pass.Until([self = shared_from_this()](const absl::Status& status) {
      if (status.ok()) self->Pass();
    }));
  }

 private:
  // A version of a domain's evidence, which the leader judges after kEvidenceSettleTime.
  struct Seen {
    uint64_t version = 0;
    absl::Duration since;
    bool is_judged = false;
  };

  void Write(TableBatch batch) {
    if (batch.empty()) return;
    tables_.Write(std::move(batch), [](const absl::StatusOr<uint64_t>&) {});
  }

  // For the avoided hosts that have accepted mail from this node.
  void EndAvoidance() {
    const std::shared_ptr<const Pauses> pauses = env_.policy.Current()->pauses();
    if (pauses == nullptr || !env_.health.MayStamp().ok()) return;
    const absl::Time now = env_.clock.Now();
    for (const Pause& pause : pauses->records()) {
      const std::string& domain = pause.mail.avoided_for;
      if (domain.empty() || !pause.Holds(now)) continue;
      const EvidenceScope scope{.domain = domain == "*" ? "" : domain, .host = pause.mail.place};
      const std::vector<int64_t> times = outcomes_->DeliveriesTo(scope.ListName())[""];
      if (times.empty() || absl::FromUnixMicros(times.back()) <= pause.from) continue;
      pause_store_.End(pause, "a message was delivered");
    }
  }

  void Pass() {
    const TableReader& tables = tables_.reader();
    const bool judges = tables_.leads() && env_.health.MayStamp().ok();
    std::map<std::string, Seen> before = std::exchange(seen_, {});
    TableBatch deliveries;
    TableBatch cleanup;
    domains_ = 0;
    // The next pass reads again, and the table store reports damaged rows.
    (void)tables.ForEachList(kEvidenceTable, [&](const TableList& list) -> absl::Status {
      ++domains_;
      if (judges) Follow(list, seen_[list.name] = before[list.name], cleanup);
      if (list.rows < kEvidenceRowsMin) return absl::OkStatus();
      for (const auto& [user, times] : outcomes_->DeliveriesTo(list.name)) {
        HOLDFAST_RETURN_IF_ERROR(
            PutDeliveries(tables, list.name, user, env_.self, times, deliveries));
        if (deliveries.full()) Write(std::exchange(deliveries, {}));
      }
      return absl::OkStatus();
    });
    Write(std::move(deliveries));
    Write(std::move(cleanup));
  }

  void Follow(const TableList& list, Seen& seen, TableBatch& cleanup) {
    const absl::Duration now = env_.clock.SinceBoot();
    if (seen.version != 0 && !seen.is_judged) {
      if (now - seen.since < kEvidenceSettleTime) return;
      seen.is_judged = list.rows < kEvidenceRowsMin || Judge(list, seen.version, cleanup);
    }
    if (!seen.is_judged || seen.version != list.version) {
      seen = {list.version, now};
    } else if (now - seen.since > kEpisodeIdleMax && !cleanup.full()) {
      cleanup.Drop(kEvidenceTable, list.name);
    }
  }

  // Includes the refusals that have not settled yet. Empty unless the receiver is broken.
  std::vector<RefusedRecipient> ReadBrokenEpisode(const EvidenceScope& scope) const {
    const auto evidence = ReadEvidence(tables_.reader(), scope.ListName(), UINT64_MAX);
    if (!evidence.ok()) return {};
    const auto refusals = BrokenEpisode(evidence->all, env_.clock.Now());
    return {refusals.begin(), refusals.end()};
  }

  // Whether the domain works, and the list looks bad only because some of its hosts are broken.
  bool IsDueToHosts(const std::string& domain, RefusalEpisode episode) const {
    if (!episode.accepts_others) return false;
    std::map<std::string, size_t> by_host;
    for (const RefusedRecipient& one : episode.refusals) {
      if (one.receiver.has_other_hosts) ++by_host[one.receiver.host];
    }
    for (const auto& [host, count] : by_host) {
      if (ReadBrokenEpisode({.domain = domain, .host = host}).empty()) continue;
      episode.refusals = episode.refusals.subspan(count);  // Only their number matters.
    }
    return !episode.is_mass_failure();
  }

  // These return true if nothing was left to do. Otherwise they are called again.

  bool Judge(const TableList& list, uint64_t version, TableBatch& cleanup) {
    const absl::StatusOr<ScopeEvidence> evidence =
        ReadEvidence(tables_.reader(), list.name, version);
    if (!evidence.ok()) return false;
    const absl::Time now = env_.clock.Now();
    const EvidenceScope scope = EvidenceScope::OfList(list.name);
    const bool is_broken = !BrokenEpisode(evidence->all, now).empty();
    bool is_done = !is_broken || ActOnBrokenReceiver(scope);
    bool has_refusals = false;
    // Newer refusals may yet join a recent one to their episode.
    const absl::Time recent = now - absl::Minutes(1);
    const absl::Time needed = EvidenceNeededFrom(evidence->all, now);
    const auto keep_last = [&](std::span<const RefusedRecipient> refusals, size_t count) {
      has_refusals |= !refusals.empty();
      for (; !refusals.empty() && !cleanup.full(); refusals = refusals.subspan(1)) {
        const absl::Time at = refusals.front().at;
        const bool is_needed = refusals.size() <= count || at >= needed;
        if (at > recent || (is_needed && refusals.size() <= kEpisodeRefusalsMax)) break;
        DeleteRefusal(list.name, refusals.front(), cleanup);
      }
    };
    for (const auto& [user, own] : evidence->by_user) {
      const RefusalEpisode episode =
          scope.is_domain() ? LastEpisode(own, evidence->all.deliveries, now) : RefusalEpisode();
      if (!is_broken && episode.is_mass_failure() && !IsDueToHosts(list.name, episode)) {
        is_done &= Act(BulkMailOf(user, list.name), episode);
      }
      keep_last(own.refusals, episode.refusals.size());
      for (const auto& [mailing, refusals] : own.late_refusals) {
        is_done &= JudgeReports(list.name, mailing, refusals);
        keep_last(refusals, now - refusals.back().at > kEpisodeIdleMax ? 0 : refusals.size());
      }
    }
    if (!has_refusals && !evidence->has_newer_refusals) {
      TableBatch drop;
      drop.ExpectList(kEvidenceTable, list.name, list.version);
      drop.Drop(kEvidenceTable, list.name);
      Write(std::move(drop));
    }
    return is_done;
  }

  // A gateway accepts every recipient first, so those without a DSN count as accepted. Up to one
  // DSN in fifty may be lost or unreadable.
  bool JudgeReports(const std::string& domain, const std::string& mailing,
                    std::span<const RefusedRecipient> refusals) {
    const std::optional<queue::QueueId> id = queue::QueueId::Parse(mailing);
    if (!id || refusals.size() < kMassFailureRecipientsMin) return true;
    const auto status =
        queue::ReadMailingStatus(QueueReaders(env_.groups, env_.queue_groups).all(), *id);
    if (!status.ok()) return true;
    for (const queue::rows::ReceiverCounts& receiver : status->stats.receivers()) {
      if (receiver.domain() != domain || receiver.counts().delivered() < refusals.size()) continue;
      const size_t accepted = receiver.counts().delivered() - refusals.size();
      const command::Envelope& envelope = status->definition.envelope();
      return Act(BulkMailOf(EvidenceUser(envelope.auth_user(), envelope.sender()), domain),
                 {refusals, accepted, accepted > refusals.size() / 50});
    }
    return true;
  }

  bool ActOnBrokenReceiver(const EvidenceScope& scope) {
    const std::vector<RefusedRecipient> refusals = ReadBrokenEpisode(scope);
    if (refusals.empty()) return false;
    bool is_done =
        Withdraw(scope.is_domain() ? scope.domain : scope.next_hop + scope.host, refusals);
    for (const PausedMail& mail : MailAtBrokenReceiver(scope, refusals)) {
      is_done &= BeginPause(mail, {refusals});
    }
    return is_done;
  }

  bool Act(const PausedMail& mail, const RefusalEpisode& episode) {
    if (!episode.is_mass_failure()) return true;
    const bool is_paused = BeginPause(mail, episode);
    return (episode.accepts_others || Withdraw(mail.place, episode.refusals)) && is_paused;
  }

  bool BeginPause(const PausedMail& mail, RefusalEpisode episode) {
    const std::shared_ptr<const PolicySnapshot> policy = env_.policy.Current();
    const auto& pauses = policy->pauses();
    const Pause* const former = pauses == nullptr ? nullptr : pauses->Find(mail);
    const absl::Time now = env_.clock.Now();
    if (!policy->settings().pause_when_refused) return true;
    if (former != nullptr) {
      // Refusals from before the end of a pause do not begin another.
      const auto is_new = [former](const RefusedRecipient& one) { return one.at > former->until; };
      const auto count = std::count_if(episode.refusals.begin(), episode.refusals.end(), is_new);
      if (former->Holds(now) || std::cmp_less(count, kMassFailureRecipientsMin)) return true;
    }
    PauseTest test{.cause = smtp::ReplyCause::kNoSuchRecipient};
    if (mail.kind == PausedKind::kNextHop) {
      test.destination = episode.refusals.back().receiver.domain;
      test.sender = episode.refusals.back().sender;
      const RouteSettings& route = policy->RouteFor(test.destination, test.sender);
      test.route = BackoffKey(route, test.destination);
      if (mail.stops_mail()) {
        for (const RefusedRecipient& one : episode.refusals.last(kMassFailureRecipientsMin))
          AddToEvidence({"", one.receiver.domain, SenderDomainOf(one.sender)}, &test);
        test.quick_trials = 1;  // The list may be bad, and the next hop healthy.
      }
      // Each node tests an avoided host by itself.
      test.interval =
          mail.stops_mail()
              ? std::min(test.interval, LimitsOf(*policy, test.destination).backoff.first)
              : absl::ZeroDuration();
    }
    pause_store_.Begin(mail, kMassFailurePause, MassFailureReason(mail, episode), test);
    return PauseStore::IsFull(pauses.get(), now);
  }

  bool Withdraw(const std::string& receiver, std::span<const RefusedRecipient> refusals) {
    // A working host may have refused one of them since.
    const absl::Time until = refusals.back().at + kEvidenceSettleTime;
    bool is_done = true;
    for (std::span<const RefusedRecipient> rest = refusals; !rest.empty();) {
      const size_t count = std::min(rest.size(), kWithdrawalsPerBatch);
      SuppressionPlan plan(tables_.reader(), env_.clock.Now());
      for (const RefusedRecipient& one : rest.first(count)) {
        if (!plan.Withdraw(one.address_hash, OwnerOfRefusal(one), until).ok()) return false;
      }
      rest = rest.subspan(count);
      TableBatch batch = plan.MakeBatch();
      is_done &= batch.empty();
      Write(std::move(batch));
    }
    if (is_done) return true;
    Log(LogLevel::kWarn, "suppressions_withdrawn",
        {{"destination", receiver},
         {"user", OwnerOfRefusal(refusals.back())},
         {"recipients", refusals.size()}});
    return false;
  }

  const NodeEnv env_;
  PauseStore pause_store_{env_};
  TableStore& tables_;
  const std::shared_ptr<const RecentOutcomes> outcomes_;
  int64_t domains_ = 0;               // In the last pass.
  std::map<std::string, Seen> seen_;  // By domain.
};

}  // namespace

void AddMassFailureWatch(const NodeEnv& env, TableStore& tables,
                         std::shared_ptr<const RecentOutcomes> outcomes) {
  const auto watch = std::make_shared<MassFailureWatch>(env, tables, std::move(outcomes));
  env.duties.Add({.name = "mass_failures",
                  .context = env.background,
                  .pass = [watch](const DutyPass& pass) { watch->Begin(pass); }});
}

}  // namespace holdfast::node
