#include "node/backup_mx/outage/outage_service.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/ascii.h"
#include "base/check.h"
#include "base/text.h"
#include "node/backup_mx/hosted/hosted_tables.h"
#include "node/backup_mx/hosted/recipient_resolver.h"
#include "node/backup_mx/outage/etrn.h"
#include "node/backup_mx/outage/refusal_guard.h"
#include "node/outbound/delivery/connect_probe.h"
#include "node/outbound/limits/route_selector.h"
#include "node/replication/groups/group_tables.h"
#include "proto/command.pb.h"
#include "queue/state/rows.h"
#include "smtp/protocol/esmtp_params.h"

namespace holdfast::node {
namespace {

constexpr size_t kUnhostedEtrnPerStepMax = 500;
constexpr absl::Duration kOutageStep = absl::Milliseconds(500);
// Finds the changes that have no event, such as a message that arrives held.
constexpr absl::Duration kTotalsRescan = absl::Minutes(10);

void SetTimeRow(const TableUpdate::Row& row, std::map<std::string, absl::Time>* times) {
  int64_t us = 0;
  if (row.value) std::from_chars(row.value->data(), row.value->data() + row.value->size(), us);
  if (us == 0) {
    times->erase(row.key);
  } else {
    (*times)[row.key] = absl::FromUnixMicros(us);
  }
}

bool MayBeRetried(const PrimaryState& state) {
  return state.retry_at != kNotYet && state.phase != PrimaryPhase::kFailing && !state.paused();
}

}  // namespace

OutageService::OutageService(OutageParts parts, queue::AttemptPermits& permits, NextHops& next_hops)
    : parts_(std::move(parts)),
      permits_(permits),
      next_hops_(next_hops),
      coordinator_(parts_, rows_),
      domain_totals_([this](const std::string& domain, const QueuedMail& total) {
        parts_.status.SetWaiting(domain, total);
      }),
      totals_(parts_.queue_groups, [this](const std::string& name, const QueuedMail& total) {
        const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
        const HostedDomain* const domain = policy->Hosted(name);
        domain_totals_.Set(name, domain == nullptr ? name : domain->name, total);
      }) {
  for (uint32_t group = 1; group <= parts_.queue_groups; ++group) {
    groups_.push_back({parts_.groups.Rows(GroupId{group})});
  }
  parts_.status.SetClock(parts_.clock);
  watch_ = parts_.tables.Watch(kOutageTable, [this](const TableUpdate& update) { OnRows(update); });
}

// --- the replicated state ---

void OutageService::OnRows(const TableUpdate& update) {
  rows_changed_ = true;
  const auto cleared = [&update](std::string_view list) {
    return update.reset || std::ranges::contains(update.cleared_lists, list);
  };
  std::map<std::string, OutageRows::Primary> former;
  if (cleared(kPrimariesList)) former.swap(rows_.primaries);
  if (cleared(kRampsList)) rows_.ramps.clear();
  if (cleared(kEtrnList)) rows_.etrn.clear();
  for (const TableUpdate::Row& row : update.rows) OnRow(row);
  // Last, so that other threads never see a primary as up in between.
  for (const auto& [name, row] : former) {
    if (!rows_.primaries.contains(name)) parts_.status.SetState(name, nullptr);
  }
  // Mail may be queued and granted before the next tick.
  LimitConnections(*parts_.status.Index());
}

void OutageService::OnRow(const TableUpdate::Row& row) {
  if (row.list == kRampsList) return SetTimeRow(row, &rows_.ramps);
  if (row.list == kEtrnList) {
    SetTimeRow(row, &rows_.etrn);
    const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
    const HostedDomain* const domain = policy->Hosted(row.key);
    if (row.value && domain != nullptr) coordinator_.OnEtrn(*domain);
    if (row.value && domain == nullptr) RetryDestination(*policy, row.key);
    return;
  }
  if (row.list != kPrimariesList) return;
  if (!row.value) {
    rows_.primaries.erase(row.key);
    retried_.erase(row.key);
    return parts_.status.SetState(row.key, nullptr);
  }
  // A row that cannot be decoded arms the guard, and the leader then replaces it.
  PrimaryState failing;
  failing.phase = PrimaryPhase::kFailing;
  auto state =
      std::make_shared<const PrimaryState>(DecodePrimaryState(*row.value).value_or(failing));
  rows_.primaries[row.key] = {state, row.version};
  parts_.status.SetState(row.key, std::move(state));
}

// --- outcomes ---

void OutageService::OnEvents(GroupId id, std::span<const queue::Event> events) {
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  if (policy->hosted_domains()->empty()) return;
  // The first domain's first outcome may come before the next tick.
  coordinator_.SetLeading(parts_.tables.leads() && parts_.policy.known());
  const size_t number = id.value() - 1;
  absl::Time started = kNotYet;  // Of the attempt whose recipients follow.
  for (const queue::Event& event : events) {
    if (const auto* attempt = std::get_if<queue::AttemptRecorded>(&event)) {
      started = attempt->started;
    } else if (const auto* due = std::get_if<queue::UnitDue>(&event)) {
      if (policy->Hosted(due->destination) == nullptr) continue;
      totals_.Touch(number, due->destination, due->key.queue_id.time());
    } else if (const auto* gone = std::get_if<queue::UnitGone>(&event)) {
      if (policy->Hosted(gone->destination) != nullptr) totals_.Touch(number, gone->destination);
    } else if (const auto* deferred = std::get_if<queue::RecipientDeferred>(&event)) {
      const HostedDomain* const domain = policy->Hosted(deferred->destination);
      if (domain != nullptr) OnDeferred(groups_[number], *domain, *deferred, started);
    } else if (const auto* ended = std::get_if<queue::RecipientFinal>(&event)) {
      const bool delivered = ended->end == queue::RecipientEnd::kDelivered;
      const queue::MessageFacts& message = ended->message;
      // A warning to the postmaster may have stayed in the local network.
      if (delivered && !message.is_notice) parts_.status.NoteDelivery(started);
      const HostedDomain* const domain = policy->Hosted(ended->destination);
      if (domain == nullptr) continue;
      totals_.OnEnded(number, *ended);
      parts_.status.bounces().OnEnded(*ended);
      if (delivered) {
        parts_.status.NoteSuccess(domain->primary, started);
        coordinator_.OnOutcome(*domain, {std::nullopt, domain->name, ended->address, started,
                                         message.accepted, "", true, message.sender});
      } else if (ended->end == queue::RecipientEnd::kBounced && ended->reply.code == 0) {
        coordinator_.OnOffersMissed(*domain);
      }
    }
  }
}

void OutageService::OnDeferred(QueueGroup& group, const HostedDomain& domain,
                               const queue::RecipientDeferred& deferred, absl::Time started) {
  const queue::Reply& reply = deferred.reply;
  const PrimaryDeferral found =
      ClassifyDeferral(smtp::RecordedReply(reply.code, reply.enhanced, reply.text, reply.remote),
                       parts_.policy.Current()->settings().reply_rules, deferred.rule);
  DeferralKind deferral = found.kind;
  // During an outage, a client can make up a subdomain. The primary is right not to relay for it.
  if (deferral == DeferralKind::kRelay && deferred.destination != domain.name &&
      !IsKnown(domain, deferred.address)) {
    deferral = DeferralKind::kMailbox;
  }
  if (deferral == DeferralKind::kUnreachable) parts_.status.NoteFailure(domain.primary, started);
  // The sweep has missed an attempt that was in progress at the return.
  const std::shared_ptr<const PrimaryState> state = parts_.status.StateOf(domain.primary);
  if (group.leads && MayBeRetried(*state) && started < state->retry_at) {
    group.sweep.Add(deferred.destination, state->retry_at);
  }
  if (const auto moved = moved_.find(domain.name);
      group.leads && moved != moved_.end() && started < moved->second) {
    group.sweep.Add(deferred.destination, moved->second);
  }
  if (!coordinator_.leading()) return;
  const std::string text = reply.code == 0 ? reply.text : format("{} {}", reply.code, reply.text);
  const bool known =
      deferral == DeferralKind::kDoubted ||
      (deferral == DeferralKind::kRefused && reply.code != 0 &&
       found.cause != smtp::ReplyCause::kMailboxDisabled && IsKnown(domain, deferred.address));
  coordinator_.OnOutcome(
      domain, {deferral, domain.name, deferred.address, started, deferred.message.accepted, text,
               known, deferred.message.sender, found.cause == smtp::ReplyCause::kNoSuchRecipient,
               domain.profile->recipient_delimiter});
}

bool OutageService::IsKnown(const HostedDomain& domain, std::string_view address) const {
  const absl::StatusOr<bool> listed =
      IsListedRecipient(parts_.tables.reader(), ListDomainOf(domain, address),
                        address.substr(0, address.rfind('@')), domain.profile->recipient_delimiter);
  return listed.value_or(true) || parts_.status.WasVerified(domain, address);
}

bool OutageService::WasKnown(const HostedDomain& domain,
                             const command::Recipient& recipient) const {
  if (IsKnown(domain, recipient.address())) return true;
  // Where the list decides, it had the address on arrival, or that is a return path of the primary.
  const TableReader& reader = parts_.tables.reader();
  if (domain.profile->verify != RecipientVerification::kAskPrimary &&
      !recipient.address().contains('=') &&
      reader.FindList(kRecipientsTable, ListDomainOf(domain, recipient.address()))
          .value_or(std::nullopt)) {
    return true;
  }
  // A client may send any ORCPT, so it counts only if it leads to this recipient.
  const auto original = smtp::ParseOriginalRecipient(recipient.orcpt(), /*smtputf8=*/true);
  smtp::PathRules rules;
  rules.allow_utf8 = true;
  const std::optional<smtp::Path> written =
      smtp::ParseMailbox(original ? original->address : recipient.address(), rules).path;
  if (!written) return false;
  const absl::StatusOr<Resolution> found =
      ResolveRecipient(*written, *parts_.policy.Current(), StoredLists(reader));
  return found.ok() && !found->unlisted &&
         std::ranges::any_of(found->targets, [&recipient](const smtp::Path& target) {
           return smtp::EqualsIgnoreCase(target.mailbox(), recipient.address());
         });
}

void OutageService::AddDoubts(const AttemptTask& task, const queue::MessageView& message,
                              AttemptFacts* facts) {
  const AttemptReport& report = facts->report;
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  const HostedDomain* const domain = policy->Hosted(task.destination);
  if (domain == nullptr) return;
  // Another attempt may be refused before this outcome is applied.
  if (ReachedNoHost(report)) {
    parts_.status.NoteFailure(domain->primary,
                              absl::FromUnixMicros(absl::ToUnixMicros(report.started)));
  }
  if (!report.HasOutcome(smtp::OutcomeClass::kPermanent)) return;
  const std::shared_ptr<const PrimaryIndex> index = parts_.status.Index();
  const PrimaryDomains* const primary = index->Find(domain->primary);
  const std::shared_ptr<const PrimaryState> state = parts_.status.StateOf(domain->primary);
  GuardView view{*state, primary == nullptr ? OutageTimes() : primary->times,
                 parts_.status.FailedAt(domain->primary), parts_.tables.CheckCurrent().ok(),
                 policy->settings().reply_rules};
  if (task.destination != domain->name) view.parent = domain->name;
  view.is_known = [&](std::string_view address) { return IsKnown(*domain, address); };
  GuardRefusals(view, message.units[task.unit].row, task.recipients, facts);
}

void OutageService::OnVerdict(const AttemptVerdict& verdict) {
  const auto is_guarded = [](const RecipientRuling& one) {
    return one.rule && std::ranges::contains(kPrimaryRules, *one.rule);
  };
  if (std::ranges::any_of(verdict.recipients, is_guarded))
    parts_.status.deferred_refusals().Increment();
}

// --- ticks ---

void OutageService::Tick() {
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  if (index_ == nullptr && policy->hosted_domains()->empty() && rows_.etrn.empty()) {
    return WriteEtrnRequests();
  }
  const absl::Duration now = parts_.clock.SinceBoot();
  const bool step = index_ == nullptr || now >= next_step_;
  coordinator_.SetLeading(parts_.tables.leads() && parts_.policy.known());
  if (step) {
    next_step_ = now + kOutageStep;
    const std::shared_ptr<const PrimaryIndex> former = std::exchange(index_, parts_.status.Index());
    if (former != nullptr && former != index_) FollowMoves(*former, *index_);
    if (former != index_ || now >= next_rescan_) {
      next_rescan_ = now + kTotalsRescan;
      for (size_t number = 0; number < groups_.size(); ++number) totals_.Rescan(number);
    }
  }
  for (uint32_t number = 0; number < groups_.size(); ++number) {
    const GroupReader reader(*groups_[number].rows);
    totals_.Step(number, reader, *policy->hosted_domains());
    HOLDFAST_CHECK(reader.status().ok()) << "queue rows: " << reader.status();
  }
  if (step) LimitConnections(*index_);
  if (std::exchange(rows_changed_, false) || step) FollowReturns(*index_);
  if (!totals_.complete()) return;
  for (uint32_t group = 1; group <= groups_.size(); ++group) FollowGroup(GroupId{group}, *index_);
  if (step) {
    WriteEtrnRequests();
    coordinator_.Step();
  }
  coordinator_.SendNotices();
}

void OutageService::LimitConnections(const PrimaryIndex& index) {
  const absl::Time now = parts_.clock.Now();
  NextHops::Ramps ramps;
  const auto limit = [&ramps](const PrimaryDomains& primary, std::optional<uint32_t> connections) {
    if (!connections) return;
    uint32_t& least = ramps.try_emplace(primary.next_hop, *connections).first->second;
    least = std::min(least, *connections);
  };
  for (const auto& [name, from] : rows_.ramps) {
    const PrimaryDomains* const primary = index.Find(name);
    if (primary == nullptr) continue;
    limit(*primary, RampConnections(from, now, primary->times.ramp_interval));
  }
  for (const auto& [name, row] : rows_.primaries) {
    const PrimaryDomains* const primary = index.Find(name);
    if (primary == nullptr) continue;
    const PrimaryState& state = *row.state;
    // An attempt may find the primary before a probe does, or directly after a resumption.
    const bool away = state.phase == PrimaryPhase::kFailing || state.paused();
    limit(*primary,
          RampConnections(away ? now : state.ramp_from, now, primary->times.ramp_interval));
  }
  next_hops_.SetRamps(std::move(ramps));
}

void OutageService::FollowReturns(const PrimaryIndex& index) {
  for (const auto& [name, row] : rows_.primaries) {
    const PrimaryDomains* const primary = index.Find(name);
    const PrimaryState& state = *row.state;
    if (primary == nullptr || !MayBeRetried(state) || !totals_.complete()) continue;
    absl::Time& retried = retried_.try_emplace(name, kNotYet).first->second;
    if (std::exchange(retried, state.retry_at) == state.retry_at) continue;
    EndBackoffs(*primary);
    for (QueueGroup& group : groups_) {
      if (group.leads) AddToSweep(*primary, state.retry_at, &group.sweep);
    }
  }
}

void OutageService::FollowMoves(const PrimaryIndex& former, const PrimaryIndex& index) {
  std::erase_if(moved_, [&](const auto& one) { return index.hosted->Find(one.first) == nullptr; });
  const absl::Time now = parts_.clock.Now();
  for (const auto& [name, primary] : index.primaries) {
    bool has_moved = false;
    for (const HostedDomain* domain : primary.domains) {
      const HostedDomain* const before = former.hosted->Find(domain->name);
      if (before == nullptr || before->primary == name) continue;
      has_moved = true;
      moved_[domain->name] = now;
      for (QueueGroup& group : groups_) {
        if (!group.leads) continue;
        for (const std::string& one : domain_totals_.DestinationsOf(domain->name))
          group.sweep.Add(one, now);
      }
    }
    if (has_moved) EndBackoffs(primary);
  }
}

void OutageService::EndBackoffs(const PrimaryDomains& primary) {
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  for (const HostedDomain* domain : primary.domains) {
    for (const std::string& one : domain_totals_.DestinationsOf(domain->name))
      permits_.WakeUp(queue::LimitKey::Destination(one));
  }
  const HostedDomain& first = *primary.domains.front();
  permits_.route_backoffs().WakeUp(BackoffKey(*first.route, first.name));
  if (const auto next_hop = next_hops_.For(*policy, first.name)) permits_.WakeUp(next_hop->key);
  permits_.WakeUp(queue::LimitKey::NextHop(primary.next_hop));
}

void OutageService::AddToSweep(const std::string& domain, absl::Time before,
                               ReturnSweep* sweep) const {
  if (parts_.status.WaitingOf(domain).messages == 0) return;
  for (const std::string& one : domain_totals_.DestinationsOf(domain)) sweep->Add(one, before);
}

void OutageService::AddToSweep(const PrimaryDomains& primary, absl::Time before,
                               ReturnSweep* sweep) const {
  for (const HostedDomain* domain : primary.domains) AddToSweep(domain->name, before, sweep);
}

void OutageService::RetryDestination(const PolicySnapshot& policy, const std::string& destination) {
  const auto asked = rows_.etrn.find(destination);
  if (asked == rows_.etrn.end()) return;
  permits_.WakeUp(queue::LimitKey::Destination(destination));
  permits_.route_backoffs().WakeUp(BackoffKey(policy.RouteFor(destination), destination));
  if (const auto next_hop = next_hops_.For(policy, destination)) permits_.WakeUp(next_hop->key);
  for (QueueGroup& group : groups_) {
    if (group.leads) group.sweep.Add(destination, asked->second);
  }
}

bool OutageService::HasMail(const std::string& destination) const {
  return std::ranges::any_of(groups_, [&](const QueueGroup& group) {
    const auto row = queue::ReadDestination(GroupReader(*group.rows), destination);
    return row.ok() && row->ready_units() > 0;
  });
}

void OutageService::FollowGroup(GroupId id, const PrimaryIndex& index) {
  QueueGroup& group = groups_[id.value() - 1];
  const bool leads = parts_.groups.LeaderOf(id).here;
  if (std::exchange(group.leads, leads) != leads) {
    group.sweep.Clear();
    // The former leader may not have finished. What it made due is not found again.
    for (const auto& [name, row] : rows_.primaries) {
      const PrimaryDomains* const primary = index.Find(name);
      if (!leads || primary == nullptr || !MayBeRetried(*row.state)) continue;
      AddToSweep(*primary, row.state->retry_at, &group.sweep);
    }
    for (const auto& [name, at] : rows_.etrn) {
      if (leads && index.hosted->Find(name) == nullptr) group.sweep.Add(name, at);
    }
    for (const auto& [domain, at] : moved_) {
      if (leads) AddToSweep(domain, at, &group.sweep);
    }
  }
  if (group.sweep.empty() || group.retrying) return;
  ReturnSweep::Batch batch = group.sweep.Step(GroupReader(*group.rows), parts_.clock.Now());
  if (!batch.messages.empty()) ProposeRetry(id, std::move(batch));
}

void OutageService::ProposeRetry(GroupId id, ReturnSweep::Batch batch) {
  command::Command command;
  command::Retry& retry = *command.mutable_retry();
  for (const queue::QueueId& message : batch.messages) retry.add_queue_ids(message.ToString());
  retry.set_actor(std::string(queue::kQueueActor));
  // The stamp becomes the due time. That of the oldest message puts them before younger mail.
  retry.set_stamped_us(
      absl::ToUnixMicros(std::min(batch.messages.begin()->time(), parts_.clock.Now())));
  groups_[id.value() - 1].retrying = true;
  parts_.groups.ProposeHere(
      id, std::move(command), {},
      [this, id, domains = std::move(batch.domains)](const raft::ProposeResult& result) {
        parts_.apply.Post([this, id, domains, applied = result.index != 0] {
          QueueGroup& group = groups_[id.value() - 1];
          group.retrying = false;
          if (applied || !group.leads) return;
          for (const auto& [domain, before] : domains) group.sweep.Add(domain, before);
        });
      });
}

void OutageService::WriteEtrnRequests() {
  const std::set<std::string> names = parts_.status.TakeProbeRequests();
  if (names.empty()) return;
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  const absl::Time now = parts_.clock.Now();
  TableBatch batch;
  size_t unhosted = 0;
  for (const std::string& name : names) {
    const HostedDomain* const domain = policy->hosted_domains()->Find(name);
    // Under a wildcard there is no end of names, and each costs a read in every group.
    if (domain == nullptr && ++unhosted > kUnhostedEtrnPerStepMax) continue;
    // Anyone may send ETRN, so it must not cost a log entry unless it can have an effect.
    const bool has_effect =
        domain == nullptr ? HasMail(name)
                          : parts_.status.WaitingOf(name).messages > 0 &&
                                parts_.status.StateOf(domain->primary)->PauseFor(name) == nullptr;
    if (!has_effect) continue;
    const auto last = rows_.etrn.find(name);
    if (last != rows_.etrn.end() && now < last->second + EtrnInterval(domain)) continue;
    if (batch.full()) {
      parts_.status.RequestProbe(name);
      continue;
    }
    rows_.etrn[name] = now;
    batch.Put(kOutageTable, kEtrnList, name, std::to_string(absl::ToUnixMicros(now)));
  }
  // If the write fails, the regular probe follows within the same interval.
  if (!batch.empty()) parts_.tables.Write(std::move(batch), [](const absl::StatusOr<uint64_t>&) {});
}

}  // namespace holdfast::node
