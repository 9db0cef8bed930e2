// node/outbound/bounce/own_mail.h
// The envelope of mail that the cluster writes itself: DSNs, digests, summaries of mailings, and
// notifications. It has one recipient, and never causes a DSN.
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <optional>
#include <string>
#include <string_view>

#include "proto/command.pb.h"

namespace holdfast::node {

// Its address is in ASCII if there is such a form. nullopt: `address` is not valid.
std::optional<command::Recipient> OwnMailRecipient(const std::string& address);

struct OwnMail {
  std::string queue_id;
  std::string message_id;
  command::Recipient to;     // From OwnMailRecipient().
  std::string_view content;  // Header and body. The caller proposes it as the one body.
  absl::Time now;
  absl::Duration expiry;
};
command::Enqueue EnqueueOwnMail(const OwnMail& mail);

struct NodeEnv;
// The last step before such mail is proposed. It applies the policy's `rules`, `root_to_postmaster`
// and `report_sender`. A redirect leads to its first address only.
// `about`: the message of a DSN, which keeps the null sender unless it is for a local account.
void AddressOwnMail(const NodeEnv& env, command::Enqueue* enqueue, std::string* content,
                    const command::Envelope* about = nullptr);

// For an Enqueue that a new leader may repeat after a long downtime. A group
// forgets a queue id an hour after the delivery, but this key only after 90 days.
void UseQueueIdAsIdempotencyKey(command::Command* command);

}  // namespace holdfast::node
