#include "node/runtime/actions/automatic_actions.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/text.h"
#include "node/backup_mx/outage/outage_status.h"
#include "node/replication/env/node_health.h"
#include "node/replication/groups/group_tables.h"
#include "node/replication/peers/peers.h"
#include "node/security/auth/users.h"
#include "proto/problems.pb.h"
#include "queue/state/mailings.h"
#include "queue/state/queue_state.h"
#include "smtp/protocol/reply.h"

namespace holdfast::node {
namespace {

constexpr size_t kActionEvidenceBytesMax = 700;
constexpr size_t kActionMailingsPerRead = 100;
// So that a quick rebuild is announced too.
constexpr absl::Duration kRebuildListedMin = absl::Seconds(15);

ActionInForce NewAction(const char* kind, const std::string& subject, int64_t since_us,
                        const std::string& evidence, const Remedy& remedy) {
  AutomaticAction action;
  action.set_kind(kind);
  action.set_subject(subject);
  action.set_since_us(since_us);
  action.set_evidence(smtp::Printable(evidence, kActionEvidenceBytesMax));
  action.set_command(remedy.Command());
  return {action, remedy};
}

const char* ActionKindOf(const PausedMail& mail) {
  if (mail.is_fault) return "route_fault";
  if (!mail.avoided_for.empty()) return "avoided_host";
  if (!mail.diverted_for.empty()) return "fallback";
  if (!mail.source.empty()) return "address_pause";
  if (!mail.is_everybodys()) return "sender_pause";
  return mail.kind == PausedKind::kNextHop ? "next_hop_pause" : "destination_pause";
}

// The text of the node's problem `old_store`; empty if it has none.
std::string OldStoreText(const NodeEnv& env, NodeId node) {
  if (node == env.self) {
    const std::optional<Problem> own = env.health.Find(Problem::kOldStore);
    return own ? own->text : "";
  }
  const HeardBeat last = env.peers.beats().Of(node).value_or(HeardBeat());
  for (const std::string& bytes : last.beat.problems()) {
    admin::NodeProblem problem;
    if (problem.ParseFromString(bytes) && problem.kind() == "old_store") return problem.text();
  }
  return "";
}

}  // namespace

ActionInForce ActionOfPause(const Pause& pause) {
  const PausedMail& mail = pause.mail;
  ActionInForce one = NewAction(ActionKindOf(mail), mail.Text(), absl::ToUnixMicros(pause.from),
                                pause.reason, mail.Resume());
  one.action.set_user(mail.user);
  if (pause.is_tested()) one.action.set_next_trial_us(absl::ToUnixMicros(pause.Opens()));
  return one;
}

void AutomaticActions::ReadUsers() {
  const std::shared_ptr<const RecordSnapshot> records = parts_.records.Current();
  if (std::exchange(records_, records) == records) return;
  users_.clear();
  for (const RecordRow& row : records->All(kUserKind)) {
    const std::optional<record::User> user = FindUser(*records, row.name);
    if (!user || !user->stopped() || !user->stopped_by_itself()) continue;
    users_.push_back(NewAction("user_suspension", format("user {}", row.name), user->stopped_us(),
                               user->stopped_reason(), {"user resume", {row.name}}));
    users_.back().action.set_user(row.name);
  }
}

// After a read error, the next call tries again.
void AutomaticActions::ReadMailings(GroupId group, GroupMailings* known) const {
  const std::unique_ptr<raft::StateReader> rows = parts_.groups.Rows(group);
  const GroupReader reader(*rows);
  const auto changes = queue::ReadMailingChanges(reader);
  if (!changes.ok()) return;
  const auto read = [&](const std::optional<queue::QueueId>& id) {
    if (!id || queue::HomeGroup(*id, parts_.queue_groups) != group) return;
    known->paused.erase(*id);
    const auto state = queue::ReadMailingState(reader, *id);
    if (!state.ok() || state->phase() != command::MailingState::PAUSED ||
        state->actor() != queue::kQueueActor || state->finished_us() != 0) {
      return;
    }
    const auto mailing = queue::ReadMailing(reader, *id);
    known->paused[*id] =
        NewAction("mailing_pause", format("mailing {}", id->text()), state->changed_us(),
                  state->reason(), {"mailing resume", {id->ToString()}});
    AutomaticAction& action = known->paused[*id].action;
    action.set_mailing(id->ToString());
    if (!mailing.ok()) return;
    const std::string& owner = mailing->definition().envelope().auth_user();
    const std::optional<record::User> user = FindUser(*parts_.records.Current(), owner);
    // A later user of the same name must not see it.
    if (user && user->added_us() <= mailing->definition().created_us()) action.set_user(owner);
  };
  // The removal of an old mailing is not among the changes.
  std::erase_if(known->paused, [&reader](const auto& one) {
    return absl::IsNotFound(queue::ReadMailingState(reader, one.first).status());
  });
  if (known->changes == changes->count()) return;
  for (const std::string& id : changes->mailings()) read(queue::QueueId::Parse(id));
  const auto listed = static_cast<uint64_t>(changes->mailings_size());
  std::optional<queue::QueueId> after;
  for (bool more = changes->count() - known->changes.value_or(0) > listed; more;) {
    const auto page = queue::ListMailings(reader, after, kActionMailingsPerRead);
    if (!page.ok()) return;
    for (const queue::rows::MailingRow& row : *page) {
      after = queue::QueueId::Parse(row.definition().id());
      read(after);
    }
    more = after && !page->empty();
  }
  known->changes = changes->count();
}

std::vector<AutomaticAction> AutomaticActions::List() {
  std::vector<AutomaticAction> actions;
  for (ActionInForce& one : ListWithRemedies()) actions.push_back(std::move(one.action));
  return actions;
}

std::vector<ActionInForce> AutomaticActions::ListWithRemedies() {
  MutexLock lock(mutex_);
  ReadUsers();
  std::vector<ActionInForce> actions = users_;
  for (const auto& [problem, since] : parts_.health.senders_at_limit()) {
    const bool is_user = problem.kind == Problem::kUserAtLimit;
    actions.push_back(NewAction("rate_limit",
                                format("{} {}", is_user ? "user" : "client", problem.target),
                                absl::ToUnixMicros(since), problem.text, {"overview"}));
    if (is_user) actions.back().action.set_user(problem.target);
  }
  for (uint32_t i = 0; i < parts_.queue_groups; ++i) {
    ReadMailings(GroupId{i + 1}, &mailings_[i]);
    for (const auto& [id, action] : mailings_[i].paused) actions.push_back(action);
  }
  if (const std::shared_ptr<const Pauses> pauses = parts_.policy.Current()->pauses()) {
    const absl::Time now = parts_.clock.Now();
    for (const Pause& pause : pauses->records()) {
      if (pause.actor == kPausedByNode && pause.Holds(now)) actions.push_back(ActionOfPause(pause));
    }
  }
  for (const PrimaryProblem& one : parts_.outages.Problems()) {
    // These end with a delivery, so the command is the one that causes attempts.
    const bool is_whole = one.domain.empty();
    const Remedy::Option mail{is_whole ? "next-hop" : "destination",
                              is_whole ? one.next_hop : one.domain};
    actions.push_back(
        NewAction(one.is_outage ? "outage" : "route_fault",
                  format("primary {}{}{}", one.primary, is_whole ? "" : " of ", one.domain),
                  absl::ToUnixMicros(one.since), one.reason, {"queue retry", {}, {mail}}));
  }
  for (const NodeRow& row : parts_.nodes()) {
    if (const std::string kept = row.removed ? "" : OldStoreText(parts_, row.node); !kept.empty())
      actions.push_back(NewAction("old_store", format("node {}", row.node.value()),
                                  row.rebuild.began_us, kept, {"overview"}));
    const absl::Duration age = parts_.clock.Now() - absl::FromUnixMicros(row.rebuild.began_us);
    if (row.rebuild.phase == RebuildRow::Phase::kNone && absl::AbsDuration(age) > kRebuildListedMin)
      continue;
    actions.push_back(NewAction(
        "node_rebuild", format("node {}", row.node.value()), row.rebuild.began_us,
        format("its disk may be failing; it gets a new store from the other nodes. Cause: {}",
               row.rebuild.reason),
        {"overview"}));
  }
  std::stable_sort(actions.begin(), actions.end(), [](const auto& a, const auto& b) {
    return a.action.since_us() < b.action.since_us();
  });
  return actions;
}

}  // namespace holdfast::node
