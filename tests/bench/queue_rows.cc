// Passes mail through the queue's state machine as a replica does, from submission to delivery, and
// measures the CPU time of decoding, applying, the rows in memory and those that reach RocksDB.
// Nothing is sent or synced. Run manually:
//
//   build/bin/tests/bench/queue_rows DIRECTORY 100000
//
// On a shared machine, the instruction count is a more stable measure:
//
//   valgrind --tool=callgrind --toggle-collect='holdfast::node::Replay::Job*' build/bin/...
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/clock.h"
#include "base/text.h"
#include "node/replication/groups/group_tables.h"
#include "proto/command.pb.h"
#include "queue/state/command_codec.h"
#include "queue/state/queue_state.h"
#include "raft/storage/rocksdb_store.h"
#include "raft/storage/write_back_store.h"

namespace holdfast::node {

constexpr GroupId kGroup{1};
// The typical batch size of a busy group.
constexpr int kMessagesTogether = 8;
constexpr int64_t kMicrosecondsBetween = 8'000;

class Replay {
 public:
  explicit Replay(const std::string& directory) {
    raft::StoreOptions options;
    options.directory = directory;
    options.clock = &clock_;
    raft::GroupSeed seed{kGroup, 1, {}};
    seed.conf_state.voters = {NodeId(1)};
    auto below = raft::CreateStore(options, {"bench", NodeId(1)}, {seed});
    HOLDFAST_CHECK(below.ok()) << below.status();
    raft::WriteBackStoreOptions write_back;
    write_back.clock = &clock_;
    write_back.bytes_max = (uint64_t{32} << 20) / 12;  // One group's share.
    store_ = std::make_unique<raft::WriteBackStore>(*std::move(below), write_back);
  }

  // Adds new submissions, the attempts for the previous ones, and their outcomes.
  void Add(uint64_t number) {
    std::vector<std::string> job;
    std::vector<std::string> came;
    for (int i = 0; i < kMessagesTogether; ++i) {
      clock_.Advance(absl::Microseconds(kMicrosecondsBetween));
      came.push_back(queue::QueueId::FromParts(static_cast<uint64_t>(absl::ToUnixMillis(Now())), 1,
                                               static_cast<uint32_t>(number) + i)
                         .ToString());
      job.push_back(Enqueue(came.back()));
    }
    under_way_.push_back(std::move(came));
    if (under_way_.size() > 1) job.push_back(Intents(under_way_[under_way_.size() - 2]));
    if (under_way_.size() > 2) {
      job.push_back(Outcomes(under_way_.front()));
      job.push_back(Confirm(under_way_.front()));
      under_way_.pop_front();
    }
    if (number == 0) job.insert(job.begin(), RaiseStateVersion());
    WriteLog(job);
    Job(job);
  }

  double cpu_us() const { return cpu_us_; }

 private:
  static std::string FingerprintOf(const std::string& id) { return id + id; }

  static std::string Encode(command::Command command) {
    absl::StatusOr<std::string> bytes = queue::EncodeCommand(std::move(command));
    HOLDFAST_CHECK(bytes.ok()) << bytes.status();
    return *std::move(bytes);
  }
  int64_t now_us() const { return absl::ToUnixMicros(Now()); }
  absl::Time Now() const { return clock_.Now(); }

  std::string Enqueue(const std::string& id) const {
    command::Command command;
    command::Enqueue& enqueue = *command.mutable_enqueue();
    enqueue.set_queue_id(id);
    enqueue.set_accepted_us(now_us());
    enqueue.set_due_us(now_us());
    enqueue.set_expires_us(now_us() + absl::ToInt64Microseconds(absl::Hours(120)));
    enqueue.set_body_count(1);
    command::Envelope& envelope = *enqueue.mutable_envelope();
    envelope.set_sender("news@sender7.example");
    command::Recipient& recipient = *envelope.add_recipients();
    recipient.set_address("recipient17@mail.example");
    recipient.set_destination("mail.example");
    envelope.set_client("10.1.2.3:45678");
    envelope.set_ehlo("app.sender7.example");
    envelope.set_message_id("<0123456789abcdef.89abcdef@sender7.example>");
    envelope.set_content_bytes(1300);
    envelope.set_header_bytes(600);
    envelope.set_standing(command::STANDING_TRUSTED);
    envelope.set_node_id(1);
    envelope.set_listener("192.0.2.7:25");
    envelope.set_from_address("news@sender7.example");
    command::Fingerprint& fingerprint = *enqueue.mutable_fingerprint();
    fingerprint.set_sha256(FingerprintOf(id));
    fingerprint.set_forget_us(now_us() + absl::ToInt64Microseconds(absl::Minutes(15)));
    fingerprint.set_kept_max(100'000);
    return Encode(std::move(command));
  }

  std::string RaiseStateVersion() const {
    command::Command command;
    command.mutable_raise_state_version()->set_version(2);
    command.mutable_raise_state_version()->set_stamped_us(now_us());
    return Encode(std::move(command));
  }

  std::string Intents(const std::vector<std::string>& ids) {
    command::Command command;
    for (const std::string& id : ids) {
      command::Intent& intent = *command.mutable_intents()->add_intents();
      intent.set_queue_id(id);
      intent.set_attempt_id(++attempts_);
      intent.set_node_id(1);
      intent.set_boot_id(7);
      intent.set_stamped_us(now_us());
    }
    return Encode(std::move(command));
  }

  std::string Outcomes(const std::vector<std::string>& ids) {
    command::Command command;
    for (const std::string& id : ids) {
      command::AttemptOutcome& outcome = *command.mutable_outcomes()->add_attempts();
      outcome.set_queue_id(id);
      outcome.set_attempt_id(++ended_);
      outcome.set_node_id(1);
      outcome.set_boot_id(7);
      outcome.set_started_us(now_us() - 1000);
      outcome.set_ended_us(now_us());
      command::RecipientOutcome& recipient = *outcome.add_recipients();
      recipient.set_result(command::RESULT_DELIVERED);
      recipient.set_code(250);
      recipient.set_enhanced("2.0.0");
      recipient.set_text("2.0.0 Ok: queued as 0123456789AB");
      outcome.set_remote("mx1.mail.example [203.0.113.9]:25");
      outcome.set_local("192.0.2.7");
    }
    return Encode(std::move(command));
  }

  std::string Confirm(const std::vector<std::string>& ids) const {
    command::Command command;
    command.mutable_confirm()->set_stamped_us(now_us());
    for (const std::string& id : ids) {
      command::Confirmed& message = *command.mutable_confirm()->add_messages();
      message.set_queue_id(id);
      message.set_sha256(FingerprintOf(id));
    }
    return Encode(std::move(command));
  }

  // The state machine may not run ahead of the log.
  void WriteLog(const std::vector<std::string>& job) {
    raft::LogWrite write;
    write.group = kGroup;
    write.must_sync = false;
    if (index_ == 0) write.hard_state = raft::HardState{1, NodeId(1), 0};
    for (size_t i = 0; i < job.size(); ++i) {
      raft::Entry& entry = write.entries.emplace_back();
      entry.index = index_ + 1 + i;
      entry.term = 1;
      entry.command = job[i];
    }
    if (index_ > 1000) write.truncate_before = store_->RowsWritten(kGroup) + 1;
    const absl::Status written = store_->Write({std::move(write)});
    HOLDFAST_CHECK(written.ok()) << written;
  }

  __attribute__((noinline)) void Job(const std::vector<std::string>& job) {
    const double begin = CpuMicroseconds();
    std::unique_ptr<raft::StateBatch> batch = store_->NewStateBatch(kGroup);
    for (const std::string& bytes : job) {
      const absl::StatusOr<command::Command> command = queue::DecodeCommand(bytes);
      HOLDFAST_CHECK(command.ok()) << command.status();
      std::vector<queue::BodyRef> bodies;
      ++index_;
      if (command->has_enqueue()) bodies.push_back({index_, 1, 0, 1300, 4711});
      GroupTables tables(*batch);
      const queue::ApplyResult result = state_.Apply(index_, 1, *command, bodies, tables);
      HOLDFAST_CHECK(result.verdict.ok()) << result.verdict;
      for (const queue::BodyRef& body : result.ended_bodies) {
        batch->DeleteBody({kGroup, body.index, body.term, body.ordinal});
      }
    }
    const absl::Status written = store_->CommitState(std::move(batch), {index_, 1, std::nullopt});
    HOLDFAST_CHECK(written.ok()) << written;
    cpu_us_ += CpuMicroseconds() - begin;
  }

  static double CpuMicroseconds() {
    timespec spent{};
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &spent);
    return static_cast<double>(spent.tv_sec) * 1e6 + static_cast<double>(spent.tv_nsec) / 1e3;
  }

  ManualClock clock_{absl::FromUnixSeconds(1'800'000'000)};
  std::unique_ptr<raft::Store> store_;
  queue::QueueState state_;
  std::deque<std::vector<std::string>> under_way_;
  uint64_t attempts_ = 0;
  uint64_t ended_ = 0;
  uint64_t index_ = 0;
  double cpu_us_ = 0;
};

}  // namespace holdfast::node

int main(int argc, char** argv) {
  using holdfast::node::kMessagesTogether;
  if (argc != 3) {
    std::fprintf(stderr, "usage: queue_rows DIRECTORY MESSAGES\n");
    return 2;
  }
  holdfast::node::Replay replay(argv[1]);
  const uint64_t count = std::strtoull(argv[2], nullptr, 10);
  for (uint64_t i = 0; i < count; i += kMessagesTogether) replay.Add(i);
  std::printf("%.1f us of CPU time a message\n", replay.cpu_us() / static_cast<double>(count));
  return 0;
}
