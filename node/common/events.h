// node/common/events.h
// Log events about mail. Event and field names are an interface for programs: they are added to,
// and never renamed.
//
//   ts=... level=info event=delivered node=1 group=3 queue_id=01J9... from=a@example.com
//   to=b@example.net destination=example.net mx=mx1.example.net tls="TLSv1.3 ..." status=2.0.0
//   reply="250 2.0.0 Ok" attempt=1 delay_ms=812
//
// Fields appear in the order below, and are omitted if they do not apply. base/log.h writes ts,
// level, event and node. For an accepted message, `to` is the first recipient and `recipients`
// lists all of them, continued in further lines if necessary:
//
//   ts=... event=more_recipients node=1 queue_id=01J9... recipients="c@example.net, d@example.net"
// Threads: thread-safe.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/log.h"
#include "base/strong_id.h"

namespace holdfast::node {

enum class MailEventKind {
  kAccepted,    // A submission became a message: 250 was answered.
  kRejected,    // A command or a submission was refused.
  kAttempt,     // An attempt ended, whatever its outcome; the outcomes follow, one per recipient.
  kDelivered,   // The remote accepted the mail for a recipient.
  kDeferred,    // A temporary failure; another attempt follows.
  kBounced,     // A permanent failure; the sender gets a DSN unless it opted out.
  kExpired,     // Deferred for too long; treated as a bounce.
  kHeld,        // Waits for an operator.
  kRemoved,     // Ended by an operator.
  kSuppressed,  // Ended by the policy's list of suppressions, without an attempt.
};

struct MailEvent {
  MailEventKind kind = MailEventKind::kAccepted;
  std::optional<GroupId> group;
  std::string queue_id;
  std::string message_id;
  std::string client;               // "192.0.2.1:4711".
  std::optional<std::string> from;  // Empty but present for the null sender.
  std::string to;
  std::optional<uint64_t> bytes;
  std::string destination;
  std::string mx;      // "mx1.example.net [192.0.2.1]:25".
  std::string tls;     // "TLSv1.3 TLS_AES_256_GCM_SHA384".
  std::string status;  // Enhanced status code (RFC 3463), "2.0.0".
  // The remote's or our reply. For held, removed and suppressed mail: the reason given by the
  // operator or the policy.
  std::string reply;
  std::optional<uint32_t> attempt;      // 1 for the first.
  std::optional<absl::Duration> delay;  // Since the message was accepted.
  std::string actor;                    // The operator who ended it.
  std::string user;                     // The SMTP AUTH user.
  // For an accepted message: details needed in abuse investigations.
  std::vector<std::string> recipients;  // All of them.
  std::string client_name;              // Forward-confirmed reverse DNS name.
  std::string ehlo;
  std::string policy_client;  // The matching entry of the policy's `clients`.
  std::string from_address;   // The first one in From.
  std::string subject;        // Only if the policy enables logging subjects.
  std::string verdict;        // The filters' verdict.
  std::string listener;       // The local end of the client's connection.
  // For an attempt: the source address, and the DNS name of the signing key.
  std::string local;
  std::string dkim;
  // For an accepted message: the policy's rules that applied, and the sender before a rewrite.
  std::string rules;
  std::string original_from;
};

std::string_view MailEventName(MailEventKind kind);
// The fields present, in their order.
std::vector<LogField> MailEventFields(const MailEvent& event);
// Values longer than kEventFieldBytesMax are cut, with "..." at the end. Lists of recipients are
// divided instead.
inline constexpr size_t kEventFieldBytesMax = 1024;
inline constexpr size_t kRecipientListBytesMax = 8192;

// "a@example.com, b@example.com", split into as many lists as needed.
std::vector<std::string> RecipientLists(const std::vector<std::string>& recipients);

// Logs at info level, including rejections, which are the client's errors.
void LogMailEvent(const MailEvent& event);

}  // namespace holdfast::node
