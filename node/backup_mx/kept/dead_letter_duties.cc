#include "node/backup_mx/kept/dead_letter_duties.h"

#include <algorithm>
#include <deque>

#include "node/outbound/bounce/own_mail.h"
#include "node/replication/groups/group_tables.h"
#include "proto/command.pb.h"
#include "queue/state/rows.h"

namespace holdfast::node {
namespace {

constexpr GroupId kDigestGroup{1};
constexpr absl::Duration kSurveyPauseMin = absl::Seconds(2);
constexpr absl::Duration kSurveyPauseMax = absl::Minutes(10);
constexpr absl::Duration kSurveyPausePerStep = absl::Milliseconds(250);
constexpr absl::Duration kSurveyPausePerDomain = absl::Milliseconds(1);
constexpr int kAudiencesPerStep = 16;
constexpr uint64_t kBacklogRecipientsMin = 100;

// A reader keeps its first error, so each step has new ones.
struct SurveyReaders {
  explicit SurveyReaders(const std::vector<std::unique_ptr<raft::StateReader>>& rows) {
    for (const auto& one : rows) groups.push_back(&readers.emplace_back(*one));
  }
  std::deque<GroupReader> readers;
  SurveyedGroups groups;
};

// Leaves out the streaks whose mail was erased or has expired.
std::vector<BounceStreak> RecoverableStreaks(const BounceStreaks& streaks,
                                             const SurveyedGroups& groups) {
  std::vector<BounceStreak> recoverable;
  for (BounceStreak& streak : streaks.List()) {
    const queue::KeyRange range =
        queue::CopiesOf(streak.domain, absl::ToUnixMicros(streak.since), INT64_MAX);
    std::vector<int64_t> ended_us;
    for (const queue::TablesReader* rows : groups) {
      rows->Scan(range.from, range.to, BounceStreaks::kMessagesMin,
                 [&](std::string_view key, std::string_view) {
                   if (const auto copy = queue::DecodeCopyKey(key))
                     ended_us.push_back(copy->ended_us);
                   return true;
                 });
    }
    if (ended_us.size() < BounceStreaks::kMessagesMin) continue;
    streak.since = absl::FromUnixMicros(std::ranges::min(ended_us));
    recoverable.push_back(std::move(streak));
  }
  return recoverable;
}

}  // namespace

DeadLetterDuties::DeadLetterDuties(Parts parts) : parts_(std::move(parts)) {
  parts_.duties.Add({.name = "dead_letters",
                     .context = parts_.apply,
                     .pass = [this](const DutyPass& pass) { Pass(pass); }});
}

void DeadLetterDuties::Pass(const DutyPass& pass) {
  if (!survey_) {
    Begin();
    Advance(pass);
  }
  if (survey_) Step(pass);
}

void DeadLetterDuties::Begin() {
  while (rows_.size() < parts_.queue_groups) {
    rows_.push_back(parts_.groups.Rows(GroupId(static_cast<uint32_t>(rows_.size() + 1))));
  }
  MailSurvey::Options options{parts_.policy.Current(), parts_.clock.Now()};
  options.for_digests = options.policy->settings().dead_letters.digest && MayPropose(kDigestGroup);
  pause_ = kSurveyPauseMin + kSurveyPausePerDomain * options.policy->hosted_domains()->size();
  const std::shared_ptr<const PrimaryIndex> index = parts_.outages.Index();
  for (const auto& [name, primary] : index->primaries) {
    const std::shared_ptr<const PrimaryState> state = parts_.outages.StateOf(name);
    for (const HostedDomain* domain : primary.domains) {
      const QueuedMail waiting = parts_.outages.WaitingOf(domain->name);
      if (waiting.recipients == 0) continue;
      // The backlog of an outage or pause may be large, and does not wait for single mailboxes.
      const bool is_backlog =
          parts_.outages.IsUnreachable(*domain) || state->PauseFor(domain->name) != nullptr ||
          (state->phase == PrimaryPhase::kReturning && waiting.recipients > kBacklogRecipientsMin);
      const absl::Duration age = options.now - waiting.oldest;
      if (!is_backlog || age >= domain->profile->expiry - ExpiryWarningOf(*domain))
        options.hosted.push_back(domain->name);
    }
  }
  survey_.emplace(SurveyReaders(rows_).groups, std::move(options));
}

void DeadLetterDuties::Step(const DutyPass& pass) {
  const SurveyReaders readers(rows_);
  pause_ += kSurveyPausePerStep;
  if (audiences_) {
    WriteDigests(pass, readers.groups);
  } else {
    EndQuarantines(pass, survey_->Step(readers.groups));
  }
  Advance(pass);
}

void DeadLetterDuties::Advance(const DutyPass& pass) {
  if (!survey_->done()) return;
  if (!audiences_) {
    UndeliveredTotals totals = survey_->totals();
    totals.refusing = RecoverableStreaks(parts_.outages.bounces(), SurveyReaders(rows_).groups);
    parts_.status.Set(std::move(totals));
    audiences_.emplace();
    if (survey_->options().for_digests) audiences_ = DigestAudiences(*survey_);
  }
  if (!audiences_->empty()) return;
  audiences_.reset();
  survey_.reset();
  pass.RunAgainIn(std::min(pause_, kSurveyPauseMax));
}

void DeadLetterDuties::EndQuarantines(const DutyPass& pass, const MailSurvey::Lapsed& lapsed) {
  for (const auto& [position, ids] : lapsed) {
    const GroupId group(static_cast<uint32_t>(position + 1));
    // The clock may have been ahead when the survey began.
    if (!MayPropose(group) || parts_.clock.Now() < survey_->options().now) continue;
    command::Command command;
    command::Remove& remove = *command.mutable_remove();
    for (const queue::QueueId& id : ids) remove.add_queue_ids(id.ToString());
    remove.set_actor("policy");
    remove.set_reason("the quarantine has expired");
    remove.set_stamped_us(absl::ToUnixMicros(parts_.clock.Now()));
    remove.set_keep_seconds(parts_.policy.Current()->settings().dead_letters.failed_seconds());
    remove.set_quarantine_expired(true);
    parts_.groups.Propose(group, std::move(command), {}, pass.UntilAnswered());
  }
}

void DeadLetterDuties::WriteDigests(const DutyPass& pass, const SurveyedGroups& groups) {
  if (!MayPropose(kDigestGroup)) return audiences_->clear();
  const DigestInput input{
      groups,
      *survey_,
      parts_.clock.Now(),
      parts_.hostname,
      parts_.next_queue_id,
      [this](const HostedDomain& domain) { return parts_.outages.IsUnreachable(domain); }};
  for (int i = 0; i < kAudiencesPerStep && !audiences_->empty(); ++i) {
    std::optional<DigestProposal> next = NextDigest(input, audiences_->back());
    audiences_->pop_back();
    if (!next) continue;
    for (auto& notice : *next->command.mutable_kept_copies()->mutable_digest()->mutable_notices())
      AddressOwnMail(parts_, notice.mutable_enqueue(), &next->body);
    parts_.groups.Propose(kDigestGroup, std::move(next->command), BodiesOf(std::move(next->body)),
                          pass.UntilAnswered());
  }
}

bool DeadLetterDuties::MayPropose(GroupId group) const {
  return parts_.groups.LeaderOf(group).here && parts_.health.MayExpire() && parts_.policy.known();
}

}  // namespace holdfast::node
