#include "node/outbound/reputation/pause_writer.h"

#include <memory>
#include <utility>

#include "proto/command.pb.h"
#include "proto/record.pb.h"

namespace holdfast::node {

void ProposePause(Groups& groups, const PausedMail& mail, const Pause* former,
                  const std::string& record, std::string_view verb, const std::string& reason,
                  absl::Time now, raft::ProposeCallback done) {
  command::Command command;
  command::SetRecords& set = *command.mutable_set_records();
  command::RecordChange& change = *set.add_changes();
  change.set_kind(std::string(kPauseKind));
  change.set_name(mail.RecordName());
  change.set_expected_version(former == nullptr ? 0 : former->version);
  if (!record.empty()) {
    record::Value value;
    value.set_open(record);
    change.set_value(value.SerializeAsString());
  }
  set.set_actor(std::string(kPausedByNode));
  set.set_verb(std::string(verb));
  set.set_reason(reason);
  set.set_detail(change.name());
  set.set_stamped_us(absl::ToUnixMicros(now));
  groups.Propose(kControlGroup, std::move(command), {}, std::move(done));
}

bool PauseWriter::Write(const PausedMail& mail, const Pause* former, const std::string& record,
                        std::string_view verb, const std::string& reason,
                        std::function<void(bool)> done) {
  const std::string name = mail.RecordName();
  if (!proposed_.insert(name).second) return false;
  ProposePause(env_.groups, mail, former, record, verb, reason, env_.clock.Now(),
               [this, name, done = std::move(done)](const raft::ProposeResult& result) {
                 env_.apply.Post([this, name, done, written = result.status.ok()] {
                   proposed_.erase(name);
                   if (done) done(written);
                 });
               });
  return true;
}

bool PauseWriter::Begin(const PausedMail& mail, absl::Duration duration, const std::string& reason,
                        const PauseTest& test) {
  const absl::Time now = env_.clock.Now();
  const std::shared_ptr<const Pauses> pauses = env_.policy.Current()->pauses();
  const Pause* const former = pauses == nullptr ? nullptr : pauses->Find(mail);
  const size_t records = proposed_.size() + (pauses == nullptr ? 0 : pauses->records().size());
  if (former != nullptr ? former->Holds(now) : records >= kPausesMax / 10 * 9) return false;
  return Write(mail, former, NewTestedPause(former, now, duration, reason, test),
               mail.is_fault ? kUpkeepVerb : "destination pause", reason, nullptr);
}

bool PauseWriter::Update(const Pause& changed, std::function<void(bool)> done) {
  return Write(changed.mail, &changed, EncodePause(changed), kUpkeepVerb, "", std::move(done));
}

bool PauseWriter::End(Pause pause, const std::string& why) {
  pause.until = env_.clock.Now();
  return Write(pause.mail, &pause, EncodePause(pause),
               pause.mail.is_fault ? kUpkeepVerb : "destination resume", why, nullptr);
}

bool PauseWriter::Delete(const Pause& pause) {
  return Write(pause.mail, &pause, "", kUpkeepVerb, "", nullptr);
}

}  // namespace holdfast::node
