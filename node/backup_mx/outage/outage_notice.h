// node/backup_mx/outage/outage_notice.h
// The messages that tell the contacts of hosted domains about an outage of their primary.
// Threads: pure functions.
// Limits:  a message lists at most kNoticeDomainsMax domains.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/backup_mx/outage/primary_state.h"
#include "queue/state/queue_types.h"

namespace holdfast::node {

inline constexpr size_t kNoticeDomainsMax = 100;

struct NoticeDomain {
  std::string name;
  uint64_t messages = 0;
  std::optional<absl::Time> first_expiry;
};

struct NoticeAddressing {
  std::string primary;
  std::string contact;
  std::string mail_name;
  std::string reply_to;  // Empty: none.
};

// The same on every node, so that a queue group refuses the message when a new leader repeats it.
queue::QueueId OutageNoticeId(const OutageNotice& notice, const NoticeAddressing& addressing);

struct OutageMessage {
  std::string bytes;  // With CRLF line ends.
  std::string message_id;
};

// `domains`: those of the contact that the notice concerns; at least one.
OutageMessage WriteOutageNotice(const OutageNotice& notice, const NoticeAddressing& addressing,
                                const std::vector<NoticeDomain>& domains);

// "2027-01-04 02:00 UTC".
std::string OutageTimeText(absl::Time time);

}  // namespace holdfast::node
