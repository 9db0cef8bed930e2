// queue/state/feedback.h
// Late feedback (command::Feedback) and the cursors of webhooks in a queue group, from state
// version 3 on. Feedback needs no row of its message, which has usually ended.
//
// Each kind of feedback counts once per message and recipient. A repeat within
// kFeedbackRememberedFor is refused with kAlreadyExists, and raises no event. A repeated
// unsubscribe request still suppresses the recipient again.
//
//   r s  queue id, kind, address hash          empty: this feedback was recorded
//   r t  time, queue id, kind, address hash    empty: the same by age
//   r w  name                                  command::WebhookCursor
//
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/status.h"
#include "queue/state/events.h"
#include "queue/state/tables.h"

namespace holdfast::command {
class Envelope;
class WebhookCursor;
}  // namespace holdfast::command

namespace holdfast::queue {

inline constexpr uint32_t kFeedbackStateVersion = 3;
inline constexpr uint32_t kTrackingStateVersion = 6;
// Longer than a return path is valid.
inline constexpr absl::Duration kFeedbackRememberedFor = absl::Hours(35 * 24);
inline constexpr size_t kFeedbackHashBytesMax = 32;
inline constexpr size_t kWebhookNameBytesMax = 64;

// "bounced", "deferred", "complained", "unsubscribed", "opened", "clicked" or "unclassified".
std::string_view FeedbackEventType(const command::Feedback& feedback);
bool IsOpenOrClick(const command::Feedback& feedback);

// Null if the envelope has no stream, mailing, tags or metadata.
std::shared_ptr<const MessageLabels> LabelsOf(const command::Envelope& envelope);

// An empty cursor with version 0 if the group has none of that name.
absl::StatusOr<command::WebhookCursor> ReadWebhookCursor(const TablesReader& reader,
                                                         std::string_view name);

std::string FeedbackKey(const command::Feedback& feedback);
std::string FeedbackAgeKey(int64_t stamped_us, std::string_view feedback_key);
// The inverse of FeedbackAgeKey().
std::string FeedbackKeyOf(std::string_view age_key);
std::string WebhookCursorKey(std::string_view name);

}  // namespace holdfast::queue
