#include "node/outbound/outcomes/pause_store.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/log.h"
#include "base/mutex.h"
#include "node/common/error_detail.h"
#include "node/replication/control/control_state.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/node_health.h"
#include "node/replication/groups/groups.h"
#include "proto/command.pb.h"
#include "proto/record.pb.h"

namespace holdfast::node {
namespace {

constexpr size_t kPausesMax = 1000;
constexpr size_t kPauseProposalsMax = 50;
constexpr size_t kPauseDeletionsPerPass = 100;

bool IsAtPauseLimit(const Pauses* pauses, bool automatic, absl::Time now) {
  const auto counts = [&](const Pause& one) {
    return one.Holds(now) && (one.actor == kPausedByNode) == automatic;
  };
  return pauses != nullptr &&
         std::cmp_greater_equal(std::ranges::count_if(pauses->records(), counts), kPausesMax);
}

// An empty `record` deletes `former`.
RecordEdit PauseEdit(const PausedMail& mail, const Pause* former, const std::string& record) {
  return {std::string(kPauseKind),
          mail.RecordName(),
          former == nullptr ? 0 : former->version,
          record.empty(),
          record,
          ""};
}

void ProposePauseEdits(const NodeEnv& env, std::span<const RecordEdit> edits, std::string_view verb,
                       const std::string& reason, raft::ProposeCallback done) {
  command::Command command;
  command::SetRecords& set = *command.mutable_set_records();
  for (const RecordEdit& edit : edits) {
    command::RecordChange& change = *set.add_changes();
    change.set_kind(edit.kind);
    change.set_name(edit.name);
    change.set_expected_version(edit.expected_version);
    if (edit.remove) continue;
    record::Value value;
    value.set_open(edit.open);
    change.set_value(value.SerializeAsString());
  }
  set.set_actor(std::string(kPausedByNode));
  set.set_verb(std::string(verb));
  set.set_reason(reason);
  set.set_detail(edits.front().name);
  set.set_stamped_us(absl::ToUnixMicros(env.clock.Now()));
  env.groups.Propose(kControlGroup, std::move(command), {}, std::move(done));
}

// An ended pause extends the expiry of queued mail, and voids the evidence from before its end.
std::vector<RecordEdit> PausesToDelete(const Pauses& pauses, absl::Time now) {
  std::vector<const Pause*> ended;
  for (const Pause& pause : pauses.records()) {
    if (!pause.Holds(now)) ended.push_back(&pause);
  }
  std::ranges::stable_sort(
      ended, {}, [](const Pause* one) { return std::pair(one->mail.stops_mail(), one->until); });
  std::vector<RecordEdit> edits;
  for (const Pause* pause : ended) {
    const bool has_effect = pause->mail.stops_mail() ? PauseCounts(pause->until, now)
                                                     : now < pause->until + absl::Hours(2);
    if (has_effect && ended.size() - edits.size() <= kPausesMax) continue;
    edits.push_back(PauseEdit(pause->mail, pause, ""));
    if (edits.size() == kPauseDeletionsPerPass) break;
  }
  return edits;
}

}  // namespace

struct PauseStore::Proposals {
  Mutex mutex;
  std::set<std::string> names ABSL_GUARDED_BY(mutex);
  absl::Duration limit_logged ABSL_GUARDED_BY(mutex) = -absl::InfiniteDuration();
};

PauseStore::PauseStore(const NodeEnv& env) : env_(env), proposals_(std::make_shared<Proposals>()) {}

bool PauseStore::Write(const RecordEdit& edit, std::string_view verb, const std::string& reason,
                       std::function<void(bool)> done) {
  {
    MutexLock lock(proposals_->mutex);
    std::set<std::string>& names = proposals_->names;
    if (names.size() >= kPauseProposalsMax || !names.insert(edit.name).second) return false;
  }
  const auto finish = [proposals = proposals_, name = edit.name,
                       done = std::move(done)](bool written) {
    {
      MutexLock lock(proposals->mutex);
      proposals->names.erase(name);
    }
    if (done) done(written);
  };
  ProposePauseEdits(env_, {&edit, 1}, verb, reason,
                    [&apply = env_.apply, finish](const raft::ProposeResult& result) {
                      apply.Post([finish, written = result.status.ok()] { finish(written); });
                    });
  return true;
}

bool PauseStore::IsFull(const Pauses* pauses, absl::Time now) {
  return IsAtPauseLimit(pauses, /*automatic=*/true, now);
}

bool PauseStore::Begin(const PausedMail& mail, absl::Duration duration, const std::string& reason,
                       const std::optional<PauseTest>& test, std::optional<absl::Time> from) {
  const absl::Time now = env_.clock.Now();
  const std::shared_ptr<const Pauses> pauses = env_.policy.Current()->pauses();
  const Pause* const former = pauses == nullptr ? nullptr : pauses->Find(mail);
  if (former != nullptr && former->Holds(now)) return false;
  if (IsFull(pauses.get(), now)) {
    MutexLock lock(proposals_->mutex);
    if (env_.clock.SinceBoot() - proposals_->limit_logged < absl::Minutes(1)) return false;
    proposals_->limit_logged = env_.clock.SinceBoot();
    Log(LogLevel::kError, "pause_limit_reached", {{"destination", mail.place}, {"reason", reason}});
    return false;
  }
  const std::string record =
      test ? NewTestedPause(former, from.value_or(now), duration, reason, *test)
           : NewPause(former, from.value_or(now), duration, reason);
  const std::string_view verb = mail.diverted_for.empty() ? "destination pause" : "route fallback";
  return Write(PauseEdit(mail, former, record), mail.is_fault ? kUpkeepVerb : verb, reason);
}

bool PauseStore::Update(const Pause& changed, std::function<void(bool)> done) {
  return Write(PauseEdit(changed.mail, &changed, EncodePause(changed)), kUpkeepVerb, "",
               std::move(done));
}

bool PauseStore::End(Pause pause, const std::string& why) {
  const std::string_view verb = pause.mail.is_fault ? kUpkeepVerb : "destination resume";
  return Write(OperatorEnds(std::move(pause), env_.clock.Now()), verb, why);
}

absl::StatusOr<RecordEdit> PauseStore::OperatorBegins(const Pauses* pauses, const PausedMail& mail,
                                                      absl::Time now, absl::Duration duration,
                                                      const std::string& reason) {
  const Pause* const former = pauses == nullptr ? nullptr : pauses->Find(mail);
  const bool is_exempt =
      (mail.place == "*" && mail.is_everybodys()) || (former != nullptr && former->Holds(now));
  if (!is_exempt && IsAtPauseLimit(pauses, /*automatic=*/false, now)) {
    return WithCliHint(
        MakeStatus(absl::StatusCode::kResourceExhausted,
                   "the limit of {} pauses is reached; resume one, or pause all mail", kPausesMax),
        " with --all");
  }
  return PauseEdit(mail, former, NewPause(former, now, duration, reason));
}

RecordEdit PauseStore::OperatorEnds(Pause pause, absl::Time now) {
  pause.until = now;
  return PauseEdit(pause.mail, &pause, EncodePause(pause));
}

void PauseStore::AddCollector(const NodeEnv& env) {
  const auto collect = [env](const DutyPass& pass) {
    const std::shared_ptr<const Pauses> pauses = env.policy.Current()->pauses();
    if (pauses == nullptr || !env.health.MayExpire()) return;
    const std::vector<RecordEdit> edits = PausesToDelete(*pauses, env.clock.Now());
    if (!edits.empty()) ProposePauseEdits(env, edits, kUpkeepVerb, "", pass.UntilAnswered());
  };
  env.duties.Add({.name = "ended_pauses",
                  .context = env.background,
                  .interval = absl::Seconds(1),
                  .leader_of = kControlGroup,
                  .pass = collect});
}

}  // namespace holdfast::node
