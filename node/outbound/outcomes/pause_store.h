// node/outbound/outcomes/pause_store.h
// PauseStore writes and deletes the records of pauses. Each change expects the version that it
// replaces, so of several nodes that decide at once, one succeeds.
//
// Threads:  thread-safe.
// Lifetime: everything in NodeEnv outlives it and its proposals.
// Limits:   1,000 automatic pauses and 1,000 of operators may be in force; an operator's pause of
//           all mail is exempt. The last 1,000 that have ended are kept.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "node/replication/control/pauses.h"
#include "node/replication/env/node_env.h"
#include "node/replication/records/record_store.h"

namespace holdfast::node {

// An automatic pause lapses this long after its start or its last trial.
inline constexpr absl::Duration kAutoPauseDuration = absl::Hours(4);

class PauseStore {
 public:
  explicit PauseStore(const NodeEnv& env);

  // For automatic pauses. Each returns false, and does nothing, while another change of that record
  // is being proposed. Begin() also does so if such a pause is in force, or at the limit.
  bool Begin(const PausedMail& mail, absl::Duration duration, const std::string& reason,
             const std::optional<PauseTest>& test, std::optional<absl::Time> from = std::nullopt);
  // Without a line in the audit log. `done` learns in the apply context whether it was written.
  bool Update(const Pause& changed, std::function<void(bool)> done = nullptr);
  bool End(Pause pause, const std::string& why);
  // Whether no further automatic pause can begin. `pauses` may be null, here and below.
  static bool IsFull(const Pauses* pauses, absl::Time now);

  // An operator's changes, for RecordStore::Change(). kResourceExhausted at the limit.
  static absl::StatusOr<RecordEdit> OperatorBegins(const Pauses* pauses, const PausedMail& mail,
                                                   absl::Time now, absl::Duration duration,
                                                   const std::string& reason);
  static RecordEdit OperatorEnds(Pause pause, absl::Time now);

  // Adds the duty of the control group's leader that deletes ended pauses.
  static void AddCollector(const NodeEnv& env);

 private:
  struct Proposals;
  bool Write(const RecordEdit& edit, std::string_view verb, const std::string& reason,
             std::function<void(bool)> done = nullptr);

  const NodeEnv env_;
  const std::shared_ptr<Proposals> proposals_;
};

}  // namespace holdfast::node
