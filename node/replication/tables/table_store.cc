#include "node/replication/tables/table_store.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <string>
#include <thread>
#include <utility>

#include "base/awaited.h"
#include "base/mutex.h"
#include "base/random.h"
#include "node/replication/groups/propose_and_wait.h"
#include "node/replication/tables/control_freshness.h"
#include "node/replication/tables/list_head_cache.h"
#include "node/replication/tables/table_rows.h"
#include "node/replication/tables/table_state.h"
#include "node/replication/tables/table_sweeper.h"
#include "proto/command.pb.h"

namespace holdfast::node {
namespace {

constexpr std::chrono::milliseconds kRetryPause(50);

// The state machine has not answered, and another try may succeed.
bool IsWorthRetrying(const raft::ProposeResult& result) {
  return result.index == raft::LogIndex{} &&
         (absl::IsUnavailable(result.status) || absl::IsDeadlineExceeded(result.status) ||
          absl::IsResourceExhausted(result.status));
}

}  // namespace

struct TableStore::Impl {
  Impl(Parts given, const Options& chosen)
      : parts(std::move(given)),
        options(chosen),
        reader(parts.groups.Rows(kControlGroup), heads),
        watchers(reader),
        freshness({parts.groups, parts.peers, parts.clock, parts.self},
                  {options.reads_max, options.confirm_timeout, options.staleness_max}),
        sweeper(std::make_shared<TableSweeper>(options.load_idle_max)),
        request_ids(parts.seed) {}

  absl::StatusOr<command::Command> CommandOf(command::ChangeTables change,
                                             const std::optional<TableAudit>& audit) const {
    if (change.step() == command::ChangeTables::STAGE) HOLDFAST_RETURN_IF_ERROR(parts.may_grow());
    if (audit) {
      HOLDFAST_RETURN_IF_ERROR(parts.may_stamp());
      command::Audit& line = *change.mutable_audit();
      line.set_actor(audit->actor);
      line.set_verb(audit->verb);
      line.set_reason(audit->reason);
      line.set_detail(audit->detail);
      line.set_objects(EncodeAuditObjects(audit->objects));
      line.set_stamped_us(absl::ToUnixMicros(parts.clock.Now()));
    }
    command::Command command;
    *command.mutable_change_tables() = std::move(change);
    return command;
  }

  // Null after Stop().
  Context* Reads() {
    MutexLock lock(mutex);
    if (stopped) return nullptr;
    if (parts.reads != nullptr) return parts.reads;
    if (thread == nullptr) thread = std::make_unique<ThreadContext>("hf-tables", options.reads_max);
    return thread.get();
  }

  uint64_t NewRequestId() {
    MutexLock lock(mutex);
    return request_ids.Next() | 1;
  }

  const Parts parts;
  const Options options;
  ListHeadCache heads;
  const TableReader reader;
  TableWatchers watchers;
  ControlFreshness freshness;
  const std::shared_ptr<TableSweeper> sweeper;  // Shared with the callback of its proposal.
  // Of the commands since the last commit. Used on the apply context.
  TouchedTables touched;
  bool applied_any = false;
  std::atomic<bool> stopped{false};
  Mutex mutex;
  Random request_ids ABSL_GUARDED_BY(mutex);
  std::unique_ptr<ThreadContext> thread ABSL_GUARDED_BY(mutex);
};

TableStore::TableStore(Parts parts, const Options& options)
    : impl_(std::make_unique<Impl>(std::move(parts), options)) {}

TableStore::~TableStore() = default;

const TableReader& TableStore::reader() const { return impl_->reader; }

void TableStore::Read(ReadJob job) {
  Context* const reads = impl_->Reads();
  const auto shared = std::make_shared<ReadJob>(std::move(job));
  if (reads != nullptr && reads->TryPost([shared] { (*shared)(absl::OkStatus()); })) return;
  (*shared)(impl_->stopped ? absl::UnavailableError("the node is stopping")
                           : absl::ResourceExhaustedError("too many table lookups are waiting"));
}

void TableStore::ReadCurrent(ReadJob job) {
  impl_->freshness.Confirm([this, job = std::move(job)](const absl::Status& current) {
    if (!current.ok()) return job(current);
    Read(job);
  });
}

ControlFreshness& TableStore::freshness() { return impl_->freshness; }

absl::Status TableStore::CheckCurrent() const { return impl_->freshness.Check(); }

TableWatch TableStore::Watch(std::string_view table, TableListener listener) {
  return impl_->watchers.Add(table, std::move(listener));
}

void TableStore::Write(TableBatch batch, WriteDone done) {
  command::ChangeTables change;
  batch.MoveTo(change);
  Propose(std::move(change), batch.audit(),
          [done = std::move(done)](const raft::ProposeResult& result) {
            if (!result.status.ok()) return done(result.status);
            done(uint64_t{result.index});
          });
}

absl::Status TableStore::WriteAndWait(TableBatch batch, absl::Time deadline) {
  command::ChangeTables change;
  batch.MoveTo(change);
  // A caller without a deadline must not wait for a quorum for ever.
  const absl::Duration patience = std::min(deadline - impl_->parts.clock.Now(), absl::Seconds(30));
  return ProposeWithRetries(std::move(change), batch.audit(), patience).status;
}

bool TableStore::leads() const { return impl_->parts.groups.LeadershipOf(kControlGroup).leading; }

void TableStore::Propose(command::ChangeTables change, const std::optional<TableAudit>& audit,
                         raft::ProposeCallback done) {
  absl::StatusOr<command::Command> command = impl_->CommandOf(std::move(change), audit);
  if (!command.ok()) return done({command.status()});
  impl_->parts.groups.Propose(kControlGroup, *std::move(command), {}, std::move(done));
}

raft::ProposeResult TableStore::ProposeWithRetries(command::ChangeTables change,
                                                   const std::optional<TableAudit>& audit,
                                                   absl::Duration patience) {
  const Parts& parts = impl_->parts;
  change.set_request_id(impl_->NewRequestId());
  // Nobody reads staged rows, and a follower may learn of a commit only with the next heartbeat.
  const bool is_visible = change.step() != command::ChangeTables::STAGE;
  const absl::StatusOr<command::Command> command = impl_->CommandOf(std::move(change), audit);
  if (!command.ok()) return {command.status()};
  const absl::Duration until = parts.clock.SinceBoot() + patience;
  absl::Status unknown;
  while (true) {
    const Awaited<raft::ProposeResult> proposed;
    parts.groups.Propose(kControlGroup, *command, {}, proposed.Callback(), until);
    raft::ProposeResult result = ResultWithin(proposed, until - parts.clock.SinceBoot());
    if (!IsWorthRetrying(result)) {
      if (is_visible) {
        result.status.Update(WaitApplied(parts.groups, parts.clock, kControlGroup, result.index,
                                         absl::InfiniteFuture()));
      }
      return result;
    }
    if (absl::IsDeadlineExceeded(result.status)) unknown = result.status;
    std::this_thread::sleep_for(kRetryPause);
    if (impl_->stopped || parts.clock.SinceBoot() >= until) {
      return {unknown.ok() ? result.status : unknown};
    }
  }
}

void TableStore::Tick() {
  Impl& impl = *impl_;
  impl.freshness.Tick();
  if (!leads()) return;
  std::optional<command::ChangeTables> change = impl.sweeper->Next(impl.parts.clock.SinceBoot());
  if (!change) return;
  absl::StatusOr<command::Command> command = impl.CommandOf(*std::move(change), std::nullopt);
  if (!command.ok()) return impl.sweeper->OnAnswered();
  // The result is not needed: the rows show what remains to be done.
  impl.parts.groups.ProposeHere(
      kControlGroup, *std::move(command), {},
      [sweeper = impl.sweeper](const raft::ProposeResult&) { sweeper->OnAnswered(); });
}

void TableStore::Stop() {
  ThreadContext* thread = nullptr;
  {
    MutexLock lock(impl_->mutex);
    impl_->stopped = true;
    thread = impl_->thread.get();
  }
  impl_->freshness.Stop();
  if (thread != nullptr) thread->Stop();
}

absl::StatusOr<bool> TableStore::Apply(const command::ChangeTables& change, uint64_t index,
                                       ControlTables& rows) {
  impl_->applied_any = true;
  impl_->heads.Suspend();
  return TableState(rows, impl_->touched).Apply(change, index);
}

void TableStore::OnCommitted(raft::LogIndex last, const ControlTables& rows) {
  Impl& impl = *impl_;
  if (std::exchange(impl.applied_any, false)) {
    impl.heads.OnChanged(impl.touched);
    impl.watchers.OnChanged(std::exchange(impl.touched, {}));
    impl.sweeper->SetWork(ReadTableWork(rows), impl.parts.clock.SinceBoot());
    if (impl.freshness.StartPolling()) impl.freshness.Confirm(nullptr);
  }
  // Last, so that whoever waits finds the watchers' caches current.
  impl.freshness.OnApplied(last);
}

void TableStore::OnAllRows(raft::LogIndex last, const ControlTables& rows) {
  Impl& impl = *impl_;
  impl.touched.clear();
  impl.heads.OnReset();
  impl.watchers.OnReset();
  impl.sweeper->SetWork(ReadTableWork(rows), impl.parts.clock.SinceBoot());
  rows.Scan(table_rows::kHeadPrefix, {}, [&impl](std::string_view, std::string_view) {
    impl.freshness.StartPolling();
    return false;
  });
  impl.freshness.OnApplied(last);
}

}  // namespace holdfast::node
