// node/outbound/reputation/pause_writer.h
// Proposes the records of automatic pauses. Each change expects the version that it replaces, so of
// several nodes that decide at once, one succeeds.
// Threads:  PauseWriter is owned by the apply context.
// Lifetime: everything in NodeEnv outlives it. Stop the apply context before destroying it.
// Limits:   automatic pauses leave a tenth of kPausesMax to operators.
#pragma once

#include <absl/time/time.h>

#include <functional>
#include <set>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/context.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/control/pauses.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/node_env.h"
#include "node/replication/groups/groups.h"

namespace holdfast::node {

// An automatic pause lapses this long after its start or its last trial.
inline constexpr absl::Duration kAutoPauseDuration = absl::Hours(4);

// An empty `record` deletes `former`. `done` is called on any thread.
void ProposePause(Groups& groups, const PausedMail& mail, const Pause* former,
                  const std::string& record, std::string_view verb, const std::string& reason,
                  absl::Time now, raft::ProposeCallback done);

class PauseWriter {
 public:
  explicit PauseWriter(const NodeEnv& env) : env_(env) {}

  // Each returns false, and does nothing, while another change of that record is being proposed.
  // Begin() also does so if such a pause is in force, or if there is no room for it.
  bool Begin(const PausedMail& mail, absl::Duration duration, const std::string& reason,
             const PauseTest& test);
  // Without a line in the audit log. `done` learns in the apply context whether it was written.
  bool Update(const Pause& changed, std::function<void(bool)> done = nullptr);
  bool End(Pause pause, const std::string& why);
  bool Delete(const Pause& pause);

 private:
  bool Write(const PausedMail& mail, const Pause* former, const std::string& record,
             std::string_view verb, const std::string& reason, std::function<void(bool)> done);

  const NodeEnv env_;
  std::set<std::string> proposed_;  // Record names.
};

}  // namespace holdfast::node
