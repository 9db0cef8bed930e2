// node/admin/services/route_explainer.h
// RouteExplainer describes the route that mail for a destination takes from this node, and what
// delays it. It queries the components that decide: the policy's routes, the host plan of an
// attempt, the schedulers' permits, the pauses and the signing keys.
// Threads:  thread-safe; its callers wait. Lifetime: everything in Parts outlives it.
// Errors:   anything that cannot be determined is noted in the response.
#pragma once

#include <absl/time/time.h>

#include <optional>
#include <string>

#include "base/clock.h"
#include "base/context.h"
#include "base/status.h"
#include "node/admin/core/admin_call.h"
#include "node/admin/explain/wait_text.h"
#include "node/outbound/delivery/attempt.h"
#include "node/outbound/delivery/route_probe.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/node_env.h"
#include "node/runtime/dispatch/queue_groups.h"
#include "node/security/dkim/dkim_keys.h"
#include "proto/explain.pb.h"
#include "queue/state/subqueue.h"

namespace holdfast::node {

struct ExplainQuestion {
  std::string destination;            // A domain's routing key, or an address literal.
  std::string recipient;              // Empty: all of the destination.
  std::optional<std::string> sender;  // As RouteProbeTask::sender.
  std::string user;                   // The SMTP AUTH user; empty for none.
  std::string from_domain;            // The From domain, for DKIM; empty: unknown.
  MailTrust vouched = MailTrust::kUs;
  bool connect = false;
  bool on_any_node = false;  // Also report the limits that hold such mail back on other nodes.
  queue::Subqueue subqueue;
};

class RouteExplainer {
 public:
  struct Parts : NodeEnv {
    QueueGroups& queues;
    DkimKeys& dkim;
  };
  explicit RouteExplainer(const Parts& parts) : parts_(parts) {}

  // Everything except earlier replies. `wait` receives the current delay; its text is empty if
  // there is none.
  absl::Status Explain(const ExplainQuestion& question, absl::Time deadline,
                       admin::ExplainResponse* response, WaitText* wait) const;
  // Adds the last reply, with its explanation if there is one. `remote` may be empty.
  void AddLastAnswer(const std::string& answer, const std::string& remote,
                     admin::ExplainResponse* response) const;
  // See DescribeReply().
  absl::Status ExplainReply(const admin::ExplainReplyRequest& request,
                            admin::ExplainReplyResponse* response) const;

 private:
  absl::StatusOr<RouteProbeReport> Probe(RouteProbeTask task, absl::Time deadline) const;
  void AddSignatureLine(const ExplainQuestion& question, admin::ExplainResponse* response) const;
  // Adds the limits, their usage, and the current delay.
  absl::Status AddLimitLines(const PolicySnapshot& policy, const ExplainQuestion& question,
                             absl::Time deadline, admin::ExplainResponse* response,
                             WaitText* wait) const;

  const Parts parts_;
};

// Adds one line to an explanation, unless `text` is empty.
void AddLine(std::string topic, std::string text, std::string advice,
             admin::ExplainResponse* response, std::optional<absl::Time> until = std::nullopt);

}  // namespace holdfast::node
