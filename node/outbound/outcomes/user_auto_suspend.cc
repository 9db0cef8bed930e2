#include "node/outbound/outcomes/user_auto_suspend.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/text.h"
#include "node/replication/control/pauses.h"
#include "node/security/auth/users.h"
#include "proto/command.pb.h"
#include "proto/record.pb.h"

namespace holdfast::node {
namespace {

bool IsUnknown(const smtp::RecipientOutcome& one) {
  return one.outcome == smtp::OutcomeClass::kPermanent &&
         one.answer.meaning.cause == smtp::ReplyCause::kNoSuchRecipient;
}

}  // namespace

void UserAutoSuspend::Hear(const AttemptTask& task, const AttemptReport& report) {
  const std::string& user = task.mailer.user;
  const uint32_t percent_max = env_.policy.Current()->settings().unknown_recipients_percent_max;
  if (percent_max == 0 || user.empty()) return;
  if (!users_.contains(user) && users_.size() >= kUsersWatched) return;
  Answers& answers = users_[user];
  // Replies from before `user resume`, or about a former user's mail, do not count on any node.
  const std::shared_ptr<const RecordSnapshot> records = env_.records.Current();
  const RecordRow* const row = records->Find(kUserKind, user);
  if (row != nullptr && row->version != answers.version) answers = {{}, 0, row->version};
  const size_t nodes = std::max<size_t>(env_.peers.nodes().size(), 1);
  const size_t watched = kAnswersWatched / nodes;
  for (size_t i = 0; i < report.outcomes.size(); ++i) {
    if (task.recipients[i].is_copy) continue;
    const smtp::RecipientOutcome& one = report.outcomes[i];
    const bool unknown = IsUnknown(one);
    if (!unknown && one.outcome != smtp::OutcomeClass::kDelivered) continue;
    answers.unknown.push_back(unknown);
    answers.count += unknown ? 1 : 0;
    while (answers.unknown.size() > watched) {
      answers.count -= answers.unknown.front() ? 1 : 0;
      answers.unknown.pop_front();
    }
  }
  if (answers.unknown.size() == watched && answers.count * 100 > watched * percent_max) {
    Stop(user, answers);
  }
}

void UserAutoSuspend::Stop(const std::string& user, const Answers& answers) {
  const std::shared_ptr<const RecordSnapshot> records = env_.records.Current();
  const RecordRow* const row = records->Find(kUserKind, user);
  std::optional<record::User> stored = FindUser(*records, user);
  // The user was removed, or is already suspended.
  if (!stored || stored->stopped() || !asked_.insert(user).second) return;
  const std::string reason =
      format("{} of its last {} recipients do not exist", answers.count, answers.unknown.size());
  Log(LogLevel::kError, "user_stopped",
      {{"user", user},
       {"reason", reason},
       {"advice",
        "check the origin of the recipient list and whether the password was stolen, then run: "
        "holdfast user start"}});
  const int64_t now_us = absl::ToUnixMicros(env_.clock.Now());
  stored->set_stopped(true);
  stored->set_stopped_by_itself(true);
  stored->set_stopped_reason(reason);
  stored->set_stopped_us(now_us);
  record::Value value;
  (void)value.ParseFromString(row->value);  // FindUser() has parsed it.
  value.set_open(stored->SerializeAsString());
  value.clear_actor();
  value.clear_changed_us();
  command::Command command;
  command::SetRecords& set = *command.mutable_set_records();
  command::RecordChange& change = *set.add_changes();
  change.set_kind(std::string(kUserKind));
  change.set_name(user);
  change.set_expected_version(row->version);
  change.set_value(value.SerializeAsString());
  set.set_actor(std::string(kPausedByNode));
  set.set_verb("user stop");
  set.set_reason(reason);
  set.set_detail(user);
  set.set_stamped_us(now_us);
  // A resumed user starts with an empty window. If the proposal fails, the threshold triggers
  // again.
  users_.erase(user);
  env_.groups.Propose(kControlGroup, std::move(command), {},
                      [this, user](const raft::ProposeResult&) {
                        env_.apply.Post([this, user] { asked_.erase(user); });
                      });
}

}  // namespace holdfast::node
