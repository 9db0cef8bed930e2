// Makes unreported dead letters for 1,000 domains in one queue group on RocksDB, and measures the
// memory of the process and the time of the first page of `holdfast kept list`. It writes the rows
// as a replica does, but no content. Each message has five recipients. Run manually, with a new
// directory:
//
//   build/bin/tests/bench/dead_letters DIRECTORY 1000000
#include <absl/time/clock.h>
#include <sys/resource.h>

#include <cstdlib>
#include <memory>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/clock.h"
#include "base/text.h"
#include "node/backup_mx/kept/copy_listing.h"
#include "node/backup_mx/kept/mail_survey.h"
#include "node/replication/groups/group_tables.h"
#include "queue/state/queue_state.h"
#include "raft/storage/rocksdb_store.h"
#include "raft/storage/write_back_store.h"

namespace holdfast::node {
namespace {

constexpr GroupId kLetterGroup{1};
constexpr uint32_t kLettersPerEntry = 500;
constexpr uint32_t kLettersPerMessage = 5;
// Far below the defaults and the size of the rows, so that any growth shows.
constexpr uint64_t kCacheMiB = 64;
constexpr uint64_t kMemtableMiB = 16;
constexpr uint64_t kRecentRowsMiB = 4;

queue::QueueId LetterId(uint32_t number) {
  return queue::QueueId::FromParts(uint64_t{1'800'000'000'000} + number, 1, 0);
}

std::unique_ptr<raft::Store> NewLetterStore(const std::string& directory, const Clock& clock) {
  raft::StoreOptions options;
  options.directory = directory;
  options.block_cache_bytes = kCacheMiB << 20;
  options.state_memtable_bytes = kMemtableMiB << 20;
  raft::GroupSeed seed{kLetterGroup, 1, {}};
  seed.conf_state.voters = {NodeId(1)};
  auto store = raft::CreateStore(options, {"bench", NodeId(1)}, {seed});
  HOLDFAST_CHECK(store.ok()) << store.status();
  raft::WriteBackStoreOptions write_back;
  write_back.clock = &clock;
  write_back.bytes_max = kRecentRowsMiB << 20;
  return std::make_unique<raft::WriteBackStore>(*std::move(store), write_back);
}

void AddLetters(uint64_t index, uint32_t number, queue::Tables& tables) {
  const int64_t now_us = (int64_t{1'800'000'000'000} + number) * 1000;
  command::Command command;
  command::Enqueue& enqueue = *command.mutable_enqueue();
  enqueue.set_queue_id(LetterId(number).ToString());
  enqueue.set_accepted_us(now_us);
  enqueue.set_body_count(1);
  enqueue.mutable_envelope()->set_sender(format("sender{}@outside.example", number));
  for (uint32_t i = 0; i < kLettersPerMessage; ++i) {
    command::Recipient& recipient = *enqueue.mutable_envelope()->add_recipients();
    recipient.set_destination(format("d{}.example", number / 10 % 1000));
    recipient.set_address(format("user{}@{}", number + i, recipient.destination()));
  }
  const queue::BodyRef bodies[] = {{index, 1, number % kLettersPerEntry, 1300, 0}};
  HOLDFAST_CHECK(queue::QueueState().Apply(index, 1, command, bodies, tables).verdict.ok());
  command::AttemptOutcome& outcome = *command.mutable_outcomes()->add_attempts();
  outcome.set_queue_id(LetterId(number).ToString());
  outcome.set_ended_us(now_us);
  for (uint32_t i = 0; i < kLettersPerMessage; ++i) {
    command::RecipientOutcome& said = *outcome.add_recipients();
    said.set_recipient(i);
    said.set_result(command::RESULT_BOUNCED);
    said.set_code(550);
    said.set_text("5.1.1 Recipient address rejected: User unknown in virtual mailbox table");
    said.set_dsn_withheld(true);
    said.set_keep_seconds(7 * 86400);
  }
  HOLDFAST_CHECK(queue::QueueState().Apply(index, 1, command, {}, tables).verdict.ok());
}

void AddLetterEntry(raft::Store& store, uint32_t first) {
  const uint64_t index = first / kLettersPerEntry + 1;
  raft::LogWrite write;  // The state machine may not run ahead of the log.
  write.group = kLetterGroup;
  write.must_sync = false;
  if (first == 0) write.hard_state = raft::HardState{1, NodeId(1), 0};
  write.entries.emplace_back().index = index;
  write.entries.back().term = 1;
  HOLDFAST_CHECK(store.Write({std::move(write)}).ok());
  std::unique_ptr<raft::StateBatch> batch = store.NewStateBatch(kLetterGroup);
  GroupTables tables(*batch);
  command::Command raise;
  raise.mutable_raise_state_version()->set_version(queue::kDeadLetterStateVersion);
  if (first == 0) queue::QueueState().Apply(index, 1, raise, {}, tables);
  for (uint32_t i = 0; i < kLettersPerEntry; i += kLettersPerMessage) {
    AddLetters(index, first + i, tables);
  }
  HOLDFAST_CHECK(store.CommitState(std::move(batch), {index, 1, std::nullopt}).ok());
}

int64_t PeakMiB() {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  return usage.ru_maxrss / 1024;
}

void TimeFirstPage(const queue::TablesReader& rows, const admin::KeptSelection& asked) {
  const MailSelection selection = *ResolveSelection(asked, *PolicyHolder().Current());
  const absl::Time begin = absl::Now();
  admin::KeptListResponse response;
  const queue::TablesReader* const groups[] = {&rows};
  do {
    response = *ListCopies(groups, selection, 100, response.next_page_token());
  } while (response.copies().empty() && !response.next_page_token().empty());
  fmt::print("first page of {}: {} copies in {:.1f} ms\n", SelectionText(asked),
             response.copies_size(), absl::ToDoubleMilliseconds(absl::Now() - begin));
}

void MeasureDeadLetters(const std::string& directory, uint32_t count) {
  const ManualClock clock(absl::Now());
  const std::unique_ptr<raft::Store> store = NewLetterStore(directory, clock);
  fmt::print(
      "block cache {} MiB, memtables of {} MiB, recent rows {} MiB; empty: {} MiB resident\n",
      kCacheMiB, kMemtableMiB, kRecentRowsMiB, PeakMiB());
  for (uint32_t made = 0, part = 1; part <= 5; ++part) {
    for (; made < count / 5 * part; made += kLettersPerEntry) AddLetterEntry(*store, made);
    fmt::print("{} dead letters: peak {} MiB\n", made, PeakMiB());
  }
  const std::unique_ptr<raft::StateReader> state = store->Reader(kLetterGroup);
  const GroupReader rows(*state);
  admin::KeptSelection asked;
  asked.set_unreported(true);
  TimeFirstPage(rows, asked);
  asked.add_domains("d7.example");
  TimeFirstPage(rows, asked);
  asked.clear_domains();
  asked.add_queue_ids(LetterId(count / 10 * kLettersPerMessage).ToString());
  TimeFirstPage(rows, asked);
  const absl::Time begin = absl::Now();
  MailSurvey survey({&rows}, {PolicyHolder().Current(), begin});
  while (!survey.done()) survey.Step({&rows});
  fmt::print("survey for the digest: {} in {:.1f} ms; peak {} MiB\n", survey.totals().ToString(),
             absl::ToDoubleMilliseconds(absl::Now() - begin), PeakMiB());
}

}  // namespace
}  // namespace holdfast::node

int main(int argc, char** argv) {
  if (argc != 3) {
    fmt::print(stderr, "usage: dead_letters DIRECTORY COUNT\n");
    return 2;
  }
  holdfast::node::MeasureDeadLetters(argv[1],
                                     static_cast<uint32_t>(std::strtoul(argv[2], nullptr, 10)));
  return 0;
}
