// node/admin/core/queue_choice.h
// Decides what an action does to one message: which recipients it changes, or why it changes none.
// A dry run and the action itself both count by this decision.
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <string>
#include <vector>

#include "node/admin/core/admin_requests.h"
#include "node/replication/control/policy.h"
#include "proto/admin.pb.h"
#include "queue/queue_view.h"

namespace holdfast::node {

// From this state version on, a command may name recipients.
inline constexpr uint32_t kNamedRecipientsStateVersion = 8;

struct QueueChoice {
  enum class Kind {
    kChange,
    kUnneeded,     // No selected recipient is in a state to which the action applies.
    kRefused,      // The action applies, but cannot be carried out.
    kScheduled,    // A retry by filter spares it.
    kQuarantined,  // A release by filter spares it, unless it asks for quarantined mail.
  };
  Kind kind = Kind::kChange;
  std::string reason = {};  // For kUnneeded and kRefused.
  // Indexes into the message's recipients.
  std::vector<uint32_t> recipients = {};
  // How many of them change. A retry does not change those whose attempt is under way.
  uint32_t changed = 0;
  // The selection does not mean the message's other recipients, including those that have ended.
  bool spares_others = false;
  // The command must list `recipients`.
  bool names_recipients = false;
  // They wait for the time that the sender asked for.
  bool is_scheduled = false;
};

// A checked request, and what it is judged by.
struct QueueQuestion {
  QueueAction action;
  const admin::QueueActionRequest& request;
  const queue::QueueFilter& filter;  // FilterOf() the request's.
  const PolicySnapshot& policy;
  absl::Time now;
};

// The request lists `message`, or its filter matches it. `state_version`: of its group.
QueueChoice ChooseRecipients(const QueueQuestion& question, const queue::MessageView& message,
                             uint32_t state_version);

}  // namespace holdfast::node
