#include "node/inbound/health/log_watch.h"

#include "base/log.h"
#include "base/text.h"
#include "node/common/metrics.h"
#include "node/replication/env/node_health.h"

namespace holdfast::node {

void AddLogWatch(const NodeEnv& env, const LogWriter& writer) {
  env.registry.AddCounterFunction(
      "holdfast_log_lines_dropped_total",
      "Log lines that were dropped, because the log was not read or could not be written.",
      [&writer] { return static_cast<double>(writer.dropped_lines()); });
  const auto check = [&health = env.health, &writer,
                      logged = uint64_t{0}](const DutyPass&) mutable {
    const uint64_t dropped = writer.dropped_lines();
    const bool is_blocked = writer.backlog_age() > std::chrono::seconds(5);
    Problem problem{Problem::kLogBlocked, "", ""};
    if (is_blocked || dropped > logged)
      problem.text =
          format("its log cannot be written; {} lines were dropped since its start", dropped);
    health.Report(problem);
    if (is_blocked || dropped == logged) return;
    Log(LogLevel::kWarn, "log_lines_dropped", {{"lines", dropped - logged}, {"total", dropped}});
    logged = dropped;
  };
  env.duties.Add(
      {.name = "log", .context = env.timers, .interval = absl::Seconds(1), .pass = check});
}

}  // namespace holdfast::node
