#include "node/backup_mx/outage/outage_coordinator.h"
#include "node/backup_mx/outage/etrn.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/log.h"
#include "node/backup_mx/outage/outage_notice.h"
#include "node/outbound/limits/pause_lookup.h"
#include "node/replication/control/pauses.h"
#include "proto/command.pb.h"

namespace holdfast::node {
namespace {

// Exchange delays each refusal by five seconds.
constexpr absl::Duration kMailboxProbeTimeout = absl::Minutes(1);
constexpr size_t kOffersProbesPerStep = 5;

// Stored times have microseconds, and a state must equal its stored form.
absl::Time StorableNow(const Clock& clock) {
  return absl::FromUnixMicros(absl::ToUnixMicros(clock.Now()));
}

// The reason quotes the primary's reply after its first colon.
smtp::ReplyCause CauseOfGuardPause(const GuardPause& pause, const PolicySnapshot& policy) {
  const size_t colon = pause.reason.find(": ");
  if (colon == std::string::npos) return smtp::ReplyCause::kNoSuchRecipient;
  smtp::ReplyFacts reply = smtp::RecordedReply(std::string_view(pause.reason).substr(colon + 2));
  reply.stage = smtp::ReplyStage::kRcpt;
  return ClassifyDeferral(reply, policy.settings().reply_rules).cause;
}

void LogPrimaryChanges(const std::string& primary, const PrimaryState& before,
                       const PrimaryState& after) {
  if (after.down() && !before.down() && !after.paused()) {
    Log(LogLevel::kWarn, "primary_down",
        {{"primary", primary},
         {"since", OutageTimeText(after.down_since)},
         {"reason", after.last_error}});
  }
  if (after.phase == PrimaryPhase::kReturning && before.phase != PrimaryPhase::kReturning) {
    Log(LogLevel::kInfo, "primary_returned", {{"primary", primary}});
  }
  if (before.down() && !after.down()) {
    Log(LogLevel::kInfo, "primary_recovered", {{"primary", primary}});
  }
  for (const auto& [domain, pause] : after.pauses) {
    if (before.pauses.contains(domain)) continue;
    Log(LogLevel::kError, "primary_paused",
        {{"primary", primary},
         {"domain", domain.empty() ? "*" : domain},
         {"reason", pause.reason},
         {"advice",
          "the mail stays queued; repair the primary, then run: holdfast destination "
          "resume"}});
  }
  for (const auto& [domain, fault] : after.faults) {
    if (before.faults.contains(domain)) continue;
    Log(LogLevel::kError, "primary_refuses_mail",
        {{"primary", primary},
         {"domain", domain.empty() ? "*" : domain},
         {"reason", fault.reason},
         {"advice", "the mail stays queued; correct the primary's configuration"}});
  }
}

}  // namespace

OutageCoordinator::OutageCoordinator(const OutageParts& parts, const OutageRows& rows)
    : parts_(parts), rows_(rows), notices_({parts, parts.status}) {}

void OutageCoordinator::SetLeading(bool leading) {
  if (std::exchange(leading_, leading) == leading) return;
  ++leadership_;
  watched_.clear();
  notices_.Cancel();
  writing_ = false;
  suspected_ = false;
}

OutageCoordinator::Watched& OutageCoordinator::WatchedOf(const std::string& name,
                                                         const PrimaryDomains& primary) {
  const auto row = rows_.primaries.find(name);
  const uint64_t version = row == rows_.primaries.end() ? 0 : row->second.version;
  const auto found = watched_.find(name);
  // A newer row is a former leader's, or that of a write whose outcome was unknown.
  if (found != watched_.end() && (found->second.writing || found->second.version >= version)) {
    return found->second;
  }
  const PrimaryState stored = version == 0 ? PrimaryState() : *row->second.state;
  PrimaryMonitor monitor(stored, primary.times, StorableNow(parts_.clock));
  return watched_.insert_or_assign(name, Watched{monitor, stored, version}).first->second;
}

void OutageCoordinator::OnOutcome(const HostedDomain& domain, const PrimaryOutcome& outcome) {
  if (!leading_) return;
  // Deliveries to a primary without any history change nothing.
  if (!outcome.deferral && !watched_.contains(domain.primary) &&
      !rows_.primaries.contains(domain.primary)) {
    return;
  }
  const std::shared_ptr<const PrimaryIndex> index = parts_.status.Index();
  // The first outcomes after a resumption are new evidence.
  if (pauses_ != parts_.policy.Current()->pauses()) FollowPauses(*index);
  if (const PrimaryDomains* const primary = index->Find(domain.primary)) {
    WatchedOf(domain.primary, *primary).monitor.OnOutcome(outcome, StorableNow(parts_.clock));
  }
}

void OutageCoordinator::OnEtrn(const HostedDomain& domain) {
  if (!leading_) return;
  const std::shared_ptr<const PrimaryIndex> index = parts_.status.Index();
  if (const PrimaryDomains* const primary = index->Find(domain.primary)) {
    WatchedOf(domain.primary, *primary).monitor.RequestProbe();
  }
}

void OutageCoordinator::OnOffersMissed(const HostedDomain& domain) {
  const auto found = watched_.find(domain.primary);
  if (found != watched_.end()) found->second.monitor.RequestOffersProbe();
}

void OutageCoordinator::Step() {
  if (!leading_) return;
  const std::shared_ptr<const PrimaryIndex> index = parts_.status.Index();
  std::erase_if(watched_, [&index](const auto& one) { return index->Find(one.first) == nullptr; });
  for (const auto& [name, row] : rows_.primaries) {
    if (const PrimaryDomains* const primary = index->Find(name)) WatchedOf(name, *primary);
  }
  FollowPauses(*index);
  // A failure that no leader saw, as during an election, would leave the primary distrusted for
  // ever: only a recorded failure is followed by a return.
  for (const auto& [name, primary] : index->primaries) {
    const absl::Time failed = parts_.status.FailedAt(name);
    if (failed == kNotYet) continue;
    PrimaryMonitor& monitor = WatchedOf(name, primary).monitor;
    const PrimaryState& state = monitor.state();
    if (state.phase == PrimaryPhase::kFailing || failed <= state.returned_at) continue;
    monitor.OnOutcome({DeferralKind::kUnreachable, primary.domains.front()->name, "", failed,
                       failed, "a delivery attempt did not reach it"},
                      StorableNow(parts_.clock));
  }
  const bool suspects = parts_.status.SuspectsNetwork();
  if (!std::exchange(suspected_, suspects) && suspects) {
    Log(LogLevel::kError, "primaries_failing_together",
        {{"advice",
          "check this cluster's network and DNS; the domains' contacts are not notified"}});
  }
  for (auto& [name, watched] : watched_) {
    const PrimaryDomains& primary = *index->Find(name);
    Advance(primary, suspects, watched.monitor);
    if (probes_ >= kProbesMax) continue;
    if (const auto question = watched.monitor.TakeMailboxProbe(parts_.clock.Now())) {
      ProbeMailboxes(primary, watched.monitor.state(), *question);
    } else if (watched.monitor.TakeProbe(parts_.clock.Now())) {
      Probe(primary, {},
            [](PrimaryMonitor& monitor, const PrimaryProbeReport& report, absl::Time now) {
              monitor.OnProbe(report.ready, now);
            });
    }
  }
  ProbeOffers(*index);
  if (!writing_) Write(*index);
}

void OutageCoordinator::Advance(const PrimaryDomains& primary, bool suspects_network,
                                PrimaryMonitor& monitor) {
  monitor.SetTimes(primary.times);
  if (monitor.idle()) return;
  const PrimaryState& state = monitor.state();
  const absl::Time now = StorableNow(parts_.clock);
  const OutageStatus& status = parts_.status;
  PrimaryContext context;
  context.suspects_network = suspects_network;
  context.waiting_at = [&status, &primary](const std::string& name) -> uint64_t {
    const bool is_here = std::ranges::binary_search(primary.domains, name, {}, &HostedDomain::name);
    return is_here ? status.WaitingOf(name).recipients : 0;
  };
  for (const HostedDomain* domain : primary.domains) {
    if (state.pauses.contains(domain->name)) continue;
    const QueuedMail waiting = status.WaitingOf(domain->name);
    context.waiting += waiting.recipients;
    // Pauses only postpone the expiry, so they need not be looked up for younger mail.
    const absl::Time horizon = now + domain->profile->expiry_warning;
    if (!domain->contact.empty() && waiting.oldest + domain->profile->expiry <= horizon &&
        status.FirstExpiry(*domain).value_or(absl::InfiniteFuture()) <= horizon) {
      context.expiring.insert(NameHash(domain->contact));
    }
  }
  monitor.Advance(context, now);
}

void OutageCoordinator::Probe(const PrimaryDomains& primary, PrimaryProbeTask task,
                              ProbeDone done) {
  ++probes_;
  if (task.domain.empty()) task.domain = primary.domains.front()->name;
  task.policy = parts_.policy.Current();
  parts_.probe(std::move(task), [this, name = primary.domains.front()->primary,
                                 done = std::move(done)](PrimaryProbeReport report) {
    parts_.apply.Post([this, name, done, report = std::move(report)] {
      --probes_;
      const auto found = watched_.find(name);
      if (found != watched_.end()) done(found->second.monitor, report, StorableNow(parts_.clock));
    });
  });
}

void OutageCoordinator::ProbeMailboxes(const PrimaryDomains& primary, const PrimaryState& state,
                                       const MailboxQuestion& question) {
  const MailboxProbe plan =
      PlanMailboxProbe(parts_.tables.reader(), *parts_.policy.Current(), primary, state, question);
  PrimaryProbeTask task;
  // The domain may have been removed or moved since its mail failed.
  const auto found = std::ranges::find(primary.domains, question.domain, &HostedDomain::name);
  const HostedDomain& domain = found == primary.domains.end() ? *primary.domains.front() : **found;
  task.domain = domain.name;
  if (domain.profile->verify_sender != "<>") task.sender = domain.profile->verify_sender;
  task.timeout = kMailboxProbeTimeout;
  for (const ProbedMailbox& one : plan.mailboxes) task.recipients.push_back(one.address);
  task.is_enough = [plan](size_t index, const smtp::RecipientOutcome& outcome) {
    return JudgeMailbox(plan.mailboxes[index], outcome) == ProbedMailbox::Verdict::kAccepted;
  };
  Probe(primary, std::move(task),
        [plan](PrimaryMonitor& monitor, const PrimaryProbeReport& report, absl::Time now) {
          MailboxProbe probe = plan;
          probe.reached = !report.recipients.empty();
          for (size_t i = 0; i < report.recipients.size(); ++i) {
            probe.mailboxes[i].verdict = JudgeMailbox(probe.mailboxes[i], report.recipients[i]);
          }
          monitor.OnMailboxProbe(probe, now);
        });
}

// A backup MX may see no mail before an outage, so it cannot learn the limits from deliveries.
void OutageCoordinator::ProbeOffers(const PrimaryIndex& index) {
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  const absl::Time now = parts_.clock.Now();
  for (size_t i = 0; i < std::min(index.primaries.size(), kOffersProbesPerStep); ++i) {
    if (probes_ >= kProbesMax / 2) return;
    const auto next = index.primaries.upper_bound(offers_after_);
    const auto& [name, primary] = next == index.primaries.end() ? *index.primaries.begin() : *next;
    offers_after_ = name;
    if (!WatchedOf(name, primary).monitor.TakeOffersProbe(now)) continue;
    const auto is_paused = [&](const HostedDomain* domain) {
      return PauseOf(*policy, NextHops(), domain->name, nullptr, now) != nullptr;
    };
    if (std::ranges::all_of(primary.domains, is_paused)) continue;
    Probe(primary, {},
          [](PrimaryMonitor& monitor, const PrimaryProbeReport& report, absl::Time at) {
            // A primary without ESMTP or working TLS shows no limits, but it has been reached.
            if (!report.offers && report.ready && !WasEverReached(monitor.state()))
              return monitor.OnOffers({}, at);
            if (!report.offers) return monitor.OnOffersUnavailable(at);
            monitor.OnOffers({report.offers->size_bytes_max.value_or(0), report.offers->smtputf8},
                             at);
          });
  }
}

bool OutageCoordinator::IsLifted(const PrimaryDomains& primary, const std::string& domain,
                                 const GuardPause& pause) {
  const absl::Time now = parts_.clock.Now();
  const PausedMail mail = domain.empty() ? PausedMail{PausedKind::kNextHop, primary.next_hop}
                                         : PausedMail{PausedKind::kDestination, domain};
  const Pause* const former = pauses_ == nullptr ? nullptr : pauses_->Find(mail);
  // It is ours, or an operator's that was in force already.
  if (former != nullptr && (former->from >= pause.since || former->Holds(pause.since))) {
    return !former->Holds(now);
  }
  const PauseTest test{.cause = CauseOfGuardPause(pause, *parts_.policy.Current()),
                       .interval = primary.times.probe_interval};
  // If the proposal fails, the next step repeats it.
  pause_store_.Begin(mail, pause.until - pause.since, pause.reason, test, pause.since);
  // Without a record the attempts go on, but their refusals stay temporary.
  return PauseStore::IsFull(pauses_.get(), now) && now >= pause.since + kGuardPauseOnFewRefusals;
}

void OutageCoordinator::FollowPauses(const PrimaryIndex& index) {
  pauses_ = parts_.policy.Current()->pauses();
  for (const auto& [name, row] : rows_.primaries) {
    const PrimaryDomains* const primary = row.state->pauses.empty() ? nullptr : index.Find(name);
    if (primary == nullptr) continue;
    PrimaryMonitor& monitor = WatchedOf(name, *primary).monitor;
    for (const auto& [domain, pause] : row.state->pauses) {
      const auto current = monitor.state().pauses.find(domain);
      if (current == monitor.state().pauses.end() || current->second != pause) continue;
      if (IsLifted(*primary, domain, pause)) {
        const Pause* const ended =
            pauses_ == nullptr ? nullptr : pauses_->Find({PausedKind::kDestination, domain});
        monitor.OnResumed(domain, StorableNow(parts_.clock),
                          ended != nullptr && ended->test && ended->test->passed);
      }
    }
  }
}

void OutageCoordinator::DeleteOldRows(const PrimaryIndex& index, TableBatch* batch) const {
  const absl::Time now = parts_.clock.Now();
  for (const auto& [name, row] : rows_.primaries) {
    if (!batch->full() && index.Find(name) == nullptr) {
      batch->Delete(kOutageTable, kPrimariesList, name);
    }
  }
  for (const auto& [name, from] : rows_.ramps) {
    if (!batch->full() && index.Find(name) == nullptr)
      batch->Delete(kOutageTable, kRampsList, name);
  }
  for (const auto& [name, at] : rows_.etrn) {
    if (!batch->full() && now > at + 2 * EtrnInterval(index.hosted->Find(name))) {
      batch->Delete(kOutageTable, kEtrnList, name);
    }
  }
}

void OutageCoordinator::Write(const PrimaryIndex& index) {
  TableBatch batch;
  auto written = std::make_shared<std::map<std::string, PrimaryState>>();
  for (auto& [name, watched] : watched_) {
    if (batch.full()) break;
    if (watched.monitor.state() == watched.stored) continue;
    batch.Expect(kOutageTable, kPrimariesList, name, watched.version);
    batch.Put(kOutageTable, kPrimariesList, name, EncodePrimaryState(watched.monitor.state()));
    written->emplace(name, watched.monitor.state());
    watched.writing = true;
  }
  DeleteOldRows(index, &batch);
  if (batch.empty()) return;
  writing_ = true;
  const auto finish = [this, written](const absl::StatusOr<uint64_t>& version) {
    writing_ = false;
    for (auto& [name, state] : *written) {
      const auto found = watched_.find(name);
      if (found == watched_.end()) continue;
      Watched& watched = found->second;
      watched.writing = false;
      // Otherwise the next step writes it again, or continues from a newer row.
      if (version.ok()) {
        LogPrimaryChanges(name, watched.stored, state);
        watched.stored = std::move(state);
        watched.version = *version;
      } else if (watched.version != 0 && !rows_.primaries.contains(name)) {
        watched_.erase(found);  // The row was deleted meanwhile.
      }
    }
  };
  parts_.tables.Write(std::move(batch), [this, finish, leadership = leadership_](
                                            const absl::StatusOr<uint64_t>& version) {
    parts_.apply.Post([this, finish, leadership, version] {
      if (leadership == leadership_) finish(version);
    });
  });
}

void OutageCoordinator::SendNotices() {
  if (!leading_) return;
  if (const std::optional<NoticeSender::Job> done = notices_.Tick()) {
    const auto found = watched_.find(done->primary);
    if (found != watched_.end()) found->second.monitor.OnNoticeQueued(done->notice);
  }
  if (!notices_.idle()) return;
  for (const auto& [name, watched] : watched_) {
    // The oldest that is not queued yet, as soon as it is replicated.
    const std::vector<OutageNotice>& pending = watched.monitor.state().notices;
    if (pending.empty() || !std::ranges::contains(watched.stored.notices, pending.front()))
      continue;
    return notices_.Begin({name, pending.front()});
  }
}

}  // namespace holdfast::node
