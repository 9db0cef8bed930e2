#include "node/replication/tables/table_load.h"

#include <utility>

#include "base/check.h"
#include "proto/command.pb.h"

namespace holdfast::node {
namespace {

command::ChangeTables LoadStep(command::ChangeTables::Step step, uint64_t generation,
                               uint64_t batches = 0) {
  command::ChangeTables change;
  change.set_step(step);
  change.set_generation(generation);
  change.set_batches(batches);
  return change;
}

}  // namespace

TableLoad::~TableLoad() {
  if (generation_ == 0 || committed_) return;
  // If this is lost, the leader abandons the load when it has been idle for long enough.
  store_.Propose(LoadStep(command::ChangeTables::ABANDON, generation_), std::nullopt,
                 [](const raft::ProposeResult&) {});
}

absl::Status TableLoad::Put(std::string_view table, std::string_view list, std::string_view key,
                            std::string_view value) {
  HOLDFAST_RETURN_IF_ERROR(status_);
  batch_.Put(table, list, key, value);
  return batch_.full() ? Flush() : absl::OkStatus();
}

absl::Status TableLoad::AddList(std::string_view table, std::string_view list) {
  HOLDFAST_RETURN_IF_ERROR(status_);
  // A staged list starts empty, and a STAGE never clears it again.
  batch_.Clear(table, list);
  return batch_.full() ? Flush() : absl::OkStatus();
}

absl::Status TableLoad::Flush() {
  HOLDFAST_CHECK(!committed_) << "the load is already committed";
  status_ = Stage();
  // Whatever became of the command, no reader sees its rows.
  if (absl::IsDeadlineExceeded(status_)) {
    status_ = absl::UnavailableError(
        "the control group did not answer in time; nothing was changed, so repeat the load");
  }
  return status_;
}

absl::Status TableLoad::Stage() {
  if (generation_ == 0) {
    const raft::ProposeResult begun = store_.ProposeWithRetries(
        LoadStep(command::ChangeTables::BEGIN, 0), std::nullopt, patience_);
    HOLDFAST_RETURN_IF_ERROR(begun.status);
    generation_ = begun.index;
  }
  if (batch_.empty()) return absl::OkStatus();
  command::ChangeTables change = LoadStep(command::ChangeTables::STAGE, generation_, ++batches_);
  batch_.MoveTo(change);
  return store_.ProposeWithRetries(std::move(change), std::nullopt, patience_).status;
}

absl::Status TableLoad::Commit(const std::optional<TableAudit>& audit) {
  HOLDFAST_RETURN_IF_ERROR(status_);
  HOLDFAST_RETURN_IF_ERROR(Flush());
  const command::ChangeTables commit =
      LoadStep(command::ChangeTables::COMMIT, generation_, batches_);
  status_ = store_.ProposeWithRetries(commit, audit, patience_).status;
  HOLDFAST_RETURN_IF_ERROR(status_);
  committed_ = true;
  status_ = Switch();
  return status_;
}

absl::Status TableLoad::Switch() {
  const command::ChangeTables change = LoadStep(command::ChangeTables::SWITCH, generation_);
  absl::Status switched;
  do {
    switched = store_.ProposeWithRetries(change, std::nullopt, patience_).status;
  } while (absl::IsOutOfRange(switched));
  if (switched.ok()) return switched;
  return MakeStatus(absl::StatusCode::kDeadlineExceeded,
                    "the load is committed, but may not be in effect for all lists until the "
                    "control group has a leader again: {}",
                    Message(switched));
}

}  // namespace holdfast::node
