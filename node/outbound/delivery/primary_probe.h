// node/outbound/delivery/primary_probe.h
// Asks the primary of a hosted domain whether it is ready for mail, and optionally whether it would
// accept some recipients: connection, greeting, EHLO or LHLO, the route's TLS, MAIL, RCPT, QUIT. It
// never sends DATA. It takes no permit and ignores backoff and pauses; those are up to the caller.
// Start it with AttemptRunner::ProbePrimary().
// Threads: those of ProbeTarget's executor; the rest are values.
// Limits:  one connection at a time, to at most three hosts, all within the task's timeout.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "node/outbound/delivery/route_probe.h"
#include "node/replication/control/policy.h"
#include "smtp/client/capabilities.h"
#include "smtp/client/transaction.h"

namespace holdfast::node {

// The asker by which probes take permits (queue::AttemptPermits). No queue group has this number.
inline constexpr uint32_t kProbeAsker = 0;

struct PrimaryProbeTask {
  std::string domain;  // Selects the route.
  std::shared_ptr<const PolicySnapshot> policy;
  std::string sender = {};                   // For MAIL; empty is the null sender.
  std::vector<std::string> recipients = {};  // Empty: QUIT follows the session setup.
  absl::Duration timeout = absl::Seconds(10);
  bool may_use_null_sender = false;  // If `sender` is refused.
  // Each recipient has its own transaction. If this returns true, the remaining ones are left out.
  std::function<bool(size_t index, const smtp::RecipientOutcome&)> is_enough = nullptr;
};

struct PrimaryProbeReport {
  // A host completed the session setup, so a delivery attempt would get as far as MAIL.
  bool ready = false;
  std::string failure;  // Why it is not ready, for operators.
  // For the first of the task's recipients, as far as they were asked for in time. See
  // smtp::Connection::Verify().
  std::vector<smtp::RecipientOutcome> recipients;
  // Absent if the session fell back to HELO or plain text, where a host may offer less.
  std::optional<smtp::Capabilities> offers = std::nullopt;
  bool by_backup = false;    // A less preferred MX host has answered, or the route's fallback.
  bool has_no_host = false;  // DNS says so of a domain whose own MX hosts were to be asked.
};

bool RefusesProbeSender(const smtp::RecipientOutcome& outcome);

// `done` is called once, on the executor of `target`, unless that stops first.
void StartPrimaryProbe(ProbeTarget target, PrimaryProbeTask task,
                       std::function<void(PrimaryProbeReport)> done);

}  // namespace holdfast::node
