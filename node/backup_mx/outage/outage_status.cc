#include "node/backup_mx/outage/outage_status.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/text.h"
#include "node/backup_mx/hosted/hosted_note.h"
#include "node/backup_mx/outage/outage_notice.h"
#include "node/outbound/limits/destination_limits.h"
#include "node/outbound/limits/pause_lookup.h"
#include "node/replication/control/pauses.h"
#include "node/replication/tables/table_store.h"
#include "proto/hosted.pb.h"

namespace holdfast::node {
namespace {

// With fewer, a failure says nothing about the network.
constexpr size_t kFailingPrimariesMin = 2;
constexpr size_t kPrimaryWarningsMax = 5;

// Empty until the record of the guard's pause exists, because only that can be resumed.
Remedy ResumeOf(const PrimaryState& state, const HostedDomain& domain,
                const PolicySnapshot& policy) {
  const PausedMail mail =
      state.paused()
          ? PausedMail{PausedKind::kNextHop, HostPortName(domain.route->host, domain.route->port)}
          : PausedMail{.place = domain.name};
  const Pause* const record = policy.pauses() == nullptr ? nullptr : policy.pauses()->Find(mail);
  const bool is_recorded = record != nullptr && record->Holds(state.PauseFor(domain.name)->since);
  return is_recorded ? mail.Resume() : Remedy();
}

void SetOutageTimestamp(absl::Time time, google::protobuf::Timestamp* stamp) {
  stamp->set_seconds(absl::ToUnixSeconds(time));
}

bool IsOverQuota(const HostedDomain& domain, const QueuedMail& waiting) {
  return waiting.bytes > domain.profile->queue_bytes_max;
}

// A refused connection or an SMTP reply has come through the network.
bool IsSilent(const PrimaryState& state) {
  return state.phase == PrimaryPhase::kFailing && smtp::RecordedReply(state.last_error).code == 0 &&
         !state.last_error.contains("Connection refused");
}

}  // namespace

QueuedMail& QueuedMail::operator+=(const QueuedMail& other) {
  messages += other.messages;
  bytes += other.bytes;
  recipients += other.recipients;
  oldest = std::min(oldest, other.oldest);
  return *this;
}

PrimaryIndex::PrimaryIndex(std::shared_ptr<const HostedDomains> domains)
    : hosted(std::move(domains)) {
  for (const HostedDomain* domain : hosted->Sorted()) {
    if (!domain->has_primary()) continue;
    const DomainProfile& profile = *domain->profile;
    PrimaryDomains& primary = primaries[domain->primary];
    OutageTimes& times = primary.times;
    if (primary.domains.empty()) {
      primary.next_hop = HostPortName(domain->route->host, domain->route->port);
      times = {profile.down_after, profile.probe_interval, profile.return_guard,
               profile.ramp_interval};
    }
    primary.domains.push_back(domain);
    times.down_after = std::min(times.down_after, profile.down_after);
    times.probe_interval = std::min(times.probe_interval, profile.probe_interval);
    times.guard = std::max(times.guard, profile.return_guard);
    times.ramp_interval = std::min(times.ramp_interval, profile.ramp_interval);
  }
}

const PrimaryDomains* PrimaryIndex::Find(std::string_view primary) const {
  const auto found = primaries.find(primary);
  return found == primaries.end() ? nullptr : &found->second;
}

OutageStatus::OutageStatus(const PolicyHolder& policy, MetricRegistry& registry)
    : policy_(policy),
      deferred_refusals_(
          registry.AddCounter("holdfast_primary_refusals_deferred_total",
                              "Attempts whose permanent refusals were made temporary, after a "
                              "primary's return or for a known recipient.")),
      notices_queued_(registry.AddCounter(
          "holdfast_outage_notices_total",
          "Messages that this node queued to tell a domain's contact about an outage.")),
      quota_deferrals_(registry.AddCounter(
          "holdfast_hosted_quota_deferrals_total",
          "Recipients that got 452 because their hosted domain was over its quota.")) {
  AddGauges(registry);
}

std::shared_ptr<const PrimaryIndex> OutageStatus::Index() const {
  std::shared_ptr<const HostedDomains> hosted = policy_.Current()->hosted_domains();
  {
    MutexLock lock(mutex_);
    if (index_ != nullptr && index_->hosted == hosted) return index_;
  }
  auto index = std::make_shared<const PrimaryIndex>(std::move(hosted));
  MutexLock lock(mutex_);
  if (index_ != nullptr) CarryFailuresOver(*index_, *index->hosted);
  index_ = index;
  return index;
}

void OutageStatus::CarryFailuresOver(const PrimaryIndex& former, const HostedDomains& now) const {
  for (const auto& [name, primary] : former.primaries) {
    const auto row = states_.find(name);
    const PrimaryState up;
    const PrimaryState& state = row == states_.end() ? up : *row->second;
    const auto noted = failed_at_.find(name);
    const absl::Time failed = noted == failed_at_.end() ? kNotYet : noted->second;
    if (state.phase == PrimaryPhase::kUp && failed <= state.returned_at) continue;
    for (const HostedDomain* before : primary.domains) {
      const HostedDomain* const domain = now.Find(before->name);
      if (domain == nullptr || domain->primary == name) continue;
      absl::Time& latest = failed_at_.try_emplace(domain->primary, kNotYet).first->second;
      latest = std::max({latest, failed, state.stalled_since, state.returned_at});
    }
  }
}

std::shared_ptr<const PrimaryState> OutageStatus::StateOf(const std::string& primary) const {
  static const auto* const kUp = new std::shared_ptr<const PrimaryState>(new PrimaryState());
  MutexLock lock(mutex_);
  const auto found = states_.find(primary);
  return found == states_.end() ? *kUp : found->second;
}

QueuedMail OutageStatus::WaitingOf(const std::string& domain) const {
  MutexLock lock(mutex_);
  const auto found = waiting_.find(domain);
  return found == waiting_.end() ? QueuedMail() : found->second;
}

absl::Time OutageStatus::FailedAt(const std::string& primary) const {
  MutexLock lock(mutex_);
  const auto found = failed_at_.find(primary);
  return found == failed_at_.end() ? kNotYet : found->second;
}

std::optional<absl::Time> OutageStatus::FirstExpiry(const HostedDomain& domain) const {
  const QueuedMail waiting = WaitingOf(domain.name);
  if (waiting.oldest == absl::InfiniteFuture()) return std::nullopt;
  return queue::After(PausedTimesOf(*policy_.Current(), NextHops(), domain.name, {}),
                      waiting.oldest, domain.profile->expiry);
}

bool OutageStatus::IsUnreachable(const HostedDomain& domain) const {
  return StateOf(domain.primary)->phase == PrimaryPhase::kFailing;
}

bool OutageStatus::IsDistrusted(const HostedDomain& domain) const {
  return !IsPrimaryTrusted(*StateOf(domain.primary), domain.name, FailedAt(domain.primary));
}

std::optional<PrimaryOutage> OutageStatus::OutageOf(const std::string& primary) const {
  const std::shared_ptr<const PrimaryState> state = StateOf(primary);
  if (state->phase != PrimaryPhase::kFailing || state->paused()) return std::nullopt;
  PrimaryOutage outage{.primary = primary, .is_down = state->down(), .reason = state->last_error};
  const absl::Time since = state->down() ? state->down_since : state->stalled_since;
  if (since != kNotYet) outage.since = since;
  const std::shared_ptr<const PrimaryIndex> index = Index();
  if (const PrimaryDomains* const found = index->Find(primary)) {
    for (const HostedDomain* one : found->domains) outage.messages += WaitingOf(one->name).messages;
  }
  return outage;
}

std::string OutageStatus::OutageText(const HostedDomain& domain) const {
  const std::optional<PrimaryOutage> outage = OutageOf(domain.primary);
  return outage ? outage->TextWithReason() : "";
}

bool WasEverReached(const PrimaryState& state) {
  return state.offers_at != kNotYet || state.returned_at != kNotYet;
}

std::vector<PrimarySummary> OutageStatus::Primaries() const {
  const std::shared_ptr<const PrimaryIndex> index = Index();
  std::vector<PrimarySummary> summaries;
  for (const auto& [name, primary] : index->primaries) {
    const std::shared_ptr<const PrimaryState> state = StateOf(name);
    PrimarySummary& summary = summaries.emplace_back();
    summary.primary = name;
    summary.state = state->Word();
    summary.outage = OutageOf(name);
    summary.was_reached = WasEverReached(*state);
    if (state->down()) summary.down_since = state->down_since;
    if (state->stalled_since != kNotYet) summary.last_error = state->last_error;
    if (summary.last_error.empty() && !state->faults.empty()) {
      const auto& [domain, fault] = *state->faults.begin();
      summary.last_error =
          domain.empty() ? fault.reason : format("for {}, {}", domain, fault.reason);
    }
    if (state->paused()) {
      summary.paused_reason = state->PauseFor("")->reason;
      summary.resume = ResumeOf(*state, *primary.domains.front(), *policy_.Current());
    }
    for (const HostedDomain* domain : primary.domains) {
      ++summary.domains;
      if (state->pauses.contains(domain->name)) ++summary.domains_paused;
      if (state->FaultFor(domain->name) != nullptr) ++summary.domains_refused;
      const QueuedMail waiting = WaitingOf(domain->name);
      if (waiting.messages == 0) continue;
      summary.waiting += waiting;
      if (IsOverQuota(*domain, waiting)) ++summary.domains_over_quota;
      const std::optional<absl::Time> expiry = FirstExpiry(*domain);
      if (expiry) summary.first_expiry = std::min(summary.first_expiry.value_or(*expiry), *expiry);
    }
  }
  const auto urgency = [](const PrimarySummary& one) {
    return std::tuple(!one.paused_reason.empty() || one.domains_paused > 0,
                      one.down_since || one.domains_refused > 0, one.waiting.messages);
  };
  std::ranges::stable_sort(summaries, std::greater<>(), urgency);
  return summaries;
}

std::vector<PrimaryProblem> OutageStatus::Problems() const {
  const std::shared_ptr<const PrimaryIndex> index = Index();
  std::vector<PrimaryProblem> problems;
  for (const auto& [name, primary] : index->primaries) {
    const std::shared_ptr<const PrimaryState> state = StateOf(name);
    // A primary that was paused while it answered has had no outage.
    if (state->down() && state->stalled_since != kNotYet) {
      problems.push_back({name, "", true, state->down_since, state->last_error, primary.next_hop});
    }
    for (const auto& [domain, fault] : state->faults) {
      problems.push_back({name, domain, false, fault.since, fault.reason, primary.next_hop});
    }
  }
  return problems;
}

std::vector<Problem> OutageStatus::FirstProblems() const {
  std::vector<Problem> problems;
  for (const PrimaryProblem& one : Problems()) {
    if (StateOf(one.primary)->paused()) continue;  // The pause has its own warning.
    if (one.is_outage && OutageOf(one.primary)) continue;
    problems.push_back({Problem::kPrimaryDown,
                        one.primary,
                        format("the primary {} {}{} since {}: {}", one.primary,
                               one.is_outage ? "is down" : "refuses mail",
                               one.domain.empty() ? "" : format(" for {}", one.domain),
                               OutageTimeText(one.since), one.reason),
                        {"hosted list", {}, {{"down"}}}});
  }
  const std::shared_ptr<const PrimaryIndex> index = Index();
  ptrdiff_t down = 0;
  for (const auto& [name, primary] : index->primaries) {
    const std::optional<PrimaryOutage> outage = OutageOf(name);
    if (!outage) continue;
    const Remedy remedy = outage->is_down ? Remedy{"hosted list", {}, {{"down"}}}
                                          : Remedy{"hosted show", {primary.domains.front()->name}};
    problems.insert(outage->is_down ? problems.begin() + down++ : problems.end(),
                    {Problem::kPrimaryDown, name, outage->TextWithReason(), remedy});
  }
  if (const size_t total = problems.size(); total > kPrimaryWarningsMax + 1) {
    problems.resize(kPrimaryWarningsMax);
    problems.push_back({Problem::kPrimaryDown, "",
                        format("{} more primaries or hosted domains accept no mail",
                               total - kPrimaryWarningsMax)});
  }
  return problems;
}

PrimaryLimits OutageStatus::LearnedLimits(const HostedDomain& domain) const {
  const Clock* const clock = clock_;
  const std::shared_ptr<const PrimaryState> state = StateOf(domain.primary);
  if (clock == nullptr || clock->Now() >= state->offers_at + kOffersLifetime) return {};
  return state->offers;
}

void OutageStatus::NoteDelivery(absl::Time started) {
  MutexLock lock(mutex_);
  delivered_at_ = std::max(delivered_at_, started);
}

void OutageStatus::NoteSuccess(const std::string& primary, absl::Time started) {
  MutexLock lock(mutex_);
  succeeded_at_[primary] = started;
}

absl::Time OutageStatus::SucceededAt(const std::string& primary) const {
  MutexLock lock(mutex_);
  const auto found = succeeded_at_.find(primary);
  return found == succeeded_at_.end() ? absl::InfinitePast() : found->second;
}

bool OutageStatus::SuspectsNetwork() const {
  const std::shared_ptr<const PrimaryIndex> index = Index();
  MutexLock lock(mutex_);
  // One whose contacts were told failed earlier, on its own.
  size_t failing = 0;
  size_t never_reached = 0;  // Its name may be misspelt.
  absl::Time latest = kNotYet;
  for (const auto& [name, state] : states_) {
    if (state->phase == PrimaryPhase::kFailing && !WasEverReached(*state)) ++never_reached;
    if (!IsSilent(*state) || !WasEverReached(*state) || state->told_down) continue;
    ++failing;
    latest = std::max(latest, state->stalled_since);
  }
  if (delivered_at_ > latest) return false;
  return failing >= kFailingPrimariesMin && 2 * failing + never_reached > index->primaries.size();
}

std::optional<smtp::Reply> OutageStatus::CheckQuota(const HostedDomain& domain) const {
  if (!IsOverQuota(domain, WaitingOf(domain.name))) return std::nullopt;
  quota_deferrals_.Increment();
  return smtp::Reply(452, {4, 2, 2}, smtp::RefusalReason::kQuota,
                     "Too much mail is queued for this domain; try again later");
}

void OutageStatus::Summarize(const HostedDomain& domain, admin::HostedDomainState* out) {
  if (!domain.has_primary()) return out->set_primary_state(domain.primary);
  const std::shared_ptr<const PrimaryState> state = StateOf(domain.primary);
  const GuardPause* const pause = state->PauseFor(domain.name);
  out->set_primary_state(std::string(pause != nullptr ? "paused" : state->Word()));
  if (pause != nullptr) out->set_paused_reason(pause->reason);
  if (state->down() || pause != nullptr) {
    SetOutageTimestamp(state->down() ? state->down_since : pause->since, out->mutable_down_since());
  } else if (const PrimaryFault* const fault = state->FaultFor(domain.name)) {
    if (state->phase != PrimaryPhase::kFailing) out->set_primary_state("refusing");
    SetOutageTimestamp(fault->since, out->mutable_down_since());
  }
  if (out->primary_state() == "unreachable" && state->stalled_since != kNotYet)
    SetOutageTimestamp(state->stalled_since, out->mutable_unreachable_since());
  out->set_primary_not_reached(out->primary_state() == "up" && !WasEverReached(*state));
  const QueuedMail waiting = WaitingOf(domain.name);
  out->set_waiting_messages(waiting.messages);
  out->set_waiting_bytes(waiting.bytes);
  out->set_over_quota(IsOverQuota(domain, waiting));
  if (const std::optional<absl::Time> expiry = FirstExpiry(domain)) {
    SetOutageTimestamp(*expiry, out->mutable_first_expiry());
  }
}

void OutageStatus::Describe(const HostedDomain& domain, absl::Time /*deadline*/,
                            admin::HostedDomainState* out, std::vector<std::string>* notes) {
  if (!domain.has_primary()) {
    notes->emplace_back(
        "Its mail is queued, and counted, under the domains of the aliases' targets.");
    return;
  }
  const std::shared_ptr<const PrimaryState> state = StateOf(domain.primary);
  if (const GuardPause* const pause = state->PauseFor(domain.name)) {
    const Remedy resume = ResumeOf(*state, domain, *policy_.Current());
    const std::string text =
        format("Delivery is paused since {}. Repair the primary.", OutageTimeText(pause->since));
    if (resume.verb.empty()) {
      notes->push_back(text);
    } else {
      AddHostedNote(text, resume, " To resume at once, run: " + resume.Command(), out, notes);
    }
    out->set_problem(notes->back());
  } else if (const std::optional<PrimaryOutage> outage = OutageOf(domain.primary)) {
    out->set_problem(notes->emplace_back("T" + outage->TextWithReason().substr(1)));
  } else if (const PrimaryFault* const fault = state->FaultFor(domain.name)) {
    out->set_problem(notes->emplace_back(format("Mail waits because {}", fault->reason)));
  } else if (IsDistrusted(domain)) {
    notes->push_back(
        "The primary has returned. Its refusals count as temporary until it accepts recipients of "
        "this domain.");
  } else if (state->phase == PrimaryPhase::kReturning) {
    notes->push_back(
        format("The primary has returned. Until {}, a refused recipient gets a second "
               "attempt before it bounces.",
               OutageTimeText(state->guard_until)));
  }
  if (const PrimaryLimits limits = EffectiveLimits(*domain.profile, LearnedLimits(domain));
      limits != PrimaryLimits()) {
    notes->push_back(limits.Text());
  }
  if (state->down() && !state->told_down && SuspectsNetwork()) {
    notes->push_back(
        "The contacts were not notified, because most primaries fail at once. Check the network of "
        "this cluster.");
  }
}

void OutageStatus::SetVerifiedLookup(IsVerified verified) {
  MutexLock lock(mutex_);
  verified_ = std::move(verified);
}

bool OutageStatus::WasVerified(const HostedDomain& domain, std::string_view address) const {
  IsVerified verified;
  {
    MutexLock lock(mutex_);
    verified = verified_;
  }
  return verified != nullptr && verified(domain, address);
}

void OutageStatus::RequestProbe(const std::string& domain) {
  MutexLock lock(mutex_);
  probe_requests_.insert(domain);
}

std::set<std::string> OutageStatus::TakeProbeRequests() {
  MutexLock lock(mutex_);
  return std::exchange(probe_requests_, {});
}

void OutageStatus::SetState(const std::string& primary, std::shared_ptr<const PrimaryState> state) {
  MutexLock lock(mutex_);
  if (state != nullptr) {
    states_[primary] = std::move(state);
  } else {
    states_.erase(primary);
    failed_at_.erase(primary);
  }
}

void OutageStatus::SetWaiting(const std::string& domain, const QueuedMail& waiting) {
  MutexLock lock(mutex_);
  if (waiting.messages > 0) {
    waiting_[domain] = waiting;
  } else {
    waiting_.erase(domain);
  }
}

void OutageStatus::NoteFailure(const std::string& primary, absl::Time started) {
  MutexLock lock(mutex_);
  absl::Time& latest = failed_at_.try_emplace(primary, started).first->second;
  latest = std::max(latest, started);
}

absl::Status RestartRamp(TableStore& tables, const HostedDomain& domain, absl::Time now,
                         absl::Time deadline) {
  TableBatch batch;
  batch.Put(kOutageTable, kRampsList, domain.primary, std::to_string(absl::ToUnixMicros(now)));
  return tables.WriteAndWait(std::move(batch), deadline);
}

}  // namespace holdfast::node
