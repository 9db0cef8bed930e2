// node/bulk/expansion/user_mailings.h
// Extends an operator's action on a user's queued mail to the user's mailings whose recipients are
// not all messages yet: drafts, scheduled mailings and those that are being expanded.
//
// Threads: any. It reads this node's replicas; ActOnUserMailings() blocks.
// Errors:  those of reading rows and of proposals. An action can be repeated.
#pragma once

#include <absl/time/time.h>

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/status.h"
#include "queue/state/mailing_status.h"

namespace holdfast::node {

class Groups;

// The user's mailings that are neither finished nor cancelled, without campaigns.
absl::StatusOr<std::vector<queue::MailingStatus>> OpenMailingsOf(const Groups& groups,
                                                                 uint32_t queue_groups,
                                                                 std::string_view user);
// Whether an open mailing may create further messages.
bool HasUnexpandedMail(const queue::MailingStatus& mailing);

struct UserMailingAction {
  // PAUSE holds, RESUME releases only what was held in this way, and CANCEL removes.
  command::ChangeMailing::Verb verb = command::ChangeMailing::UNSET;
  std::string user;
  bool only_held = false;
  absl::Duration age_min;
  std::string actor;
  std::string reason;
  bool dry_run = false;
  std::optional<std::set<std::string>> ids = std::nullopt;  // If set, it changes no others.
};

// Whether the action changes this open mailing of its user.
bool IsAffectedBy(const UserMailingAction& action, const queue::MailingStatus& mailing,
                  absl::Time now);

// Returns the mailings that it has changed, as they were before.
absl::StatusOr<std::vector<queue::MailingStatus>> ActOnUserMailings(Groups& groups,
                                                                    uint32_t queue_groups,
                                                                    const Clock& clock,
                                                                    const UserMailingAction& action,
                                                                    absl::Time deadline);

}  // namespace holdfast::node
