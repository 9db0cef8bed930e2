// Late feedback and the cursors of webhooks; feedback.h has the rules.
#include "queue/state/apply_step.h"
#include "queue/state/feedback.h"
#include "queue/state/keys.h"
#include "queue/state/pending_suppressions.h"

namespace holdfast::queue {
namespace {

// More than one command adds, so that old rows disappear.
constexpr size_t kFeedbackForgottenPerCommand = 4;

void ForgetOldFeedback(Tables& tables, int64_t now_us) {
  const int64_t before_us = now_us - absl::ToInt64Microseconds(kFeedbackRememberedFor);
  std::vector<std::string> old;
  tables.Scan(FeedbackAgeKey(0, ""), FeedbackAgeKey(before_us, ""), kFeedbackForgottenPerCommand,
              [&old](std::string_view key, std::string_view) {
                old.emplace_back(key);
                return true;
              });
  for (const std::string& key : old) {
    tables.Delete(FeedbackKeyOf(key));
    tables.Delete(key);
  }
}

// False: it was recorded before.
bool RememberFeedback(Tables& tables, const command::Feedback& feedback) {
  ForgetOldFeedback(tables, feedback.stamped_us());
  const std::string key = FeedbackKey(feedback);
  if (tables.Get(key)) return false;
  tables.Put(key, "");
  tables.Put(FeedbackAgeKey(feedback.stamped_us(), key), "");
  return true;
}

}  // namespace

absl::Status ApplyStep::RecordFeedback(const command::Feedback& feedback) {
  if (StateVersion() < kFeedbackStateVersion) {
    return absl::FailedPreconditionError("feedback needs feature level 3");
  }
  if (IsOpenOrClick(feedback) && StateVersion() < kTrackingStateVersion) {
    return absl::FailedPreconditionError("opens and clicks need feature level 6");
  }
  if (!QueueId::Parse(feedback.queue_id()) || feedback.stamped_us() < 0 ||
      feedback.address_hash().size() > kFeedbackHashBytesMax) {
    return absl::InvalidArgumentError("feedback has an invalid queue id, time or address hash");
  }
  // A report without a token names no recipient, and is only an event.
  if (!feedback.address_hash().empty()) {
    const bool is_new = RememberFeedback(tables_, feedback);
    // Someone who has subscribed again may use the same link to unsubscribe once more.
    if (is_new || feedback.kind() == command::Feedback::UNSUBSCRIBE) {
      AddPendingSuppression(feedback, tables_);
    }
    if (!is_new) return absl::AlreadyExistsError("this feedback is already recorded");
    mailings_.OnFeedback(feedback);
  }
  result_.events.push_back(FeedbackRecorded{std::make_shared<const command::Feedback>(feedback)});
  return absl::OkStatus();
}

absl::Status ApplyStep::SetWebhookCursor(const command::WebhookCursor& cursor) {
  if (StateVersion() < kFeedbackStateVersion) {
    return absl::FailedPreconditionError("webhooks need feature level 3");
  }
  if (cursor.name().empty() || cursor.name().size() > kWebhookNameBytesMax) {
    return absl::InvalidArgumentError("invalid webhook name");
  }
  const std::string key = WebhookCursorKey(cursor.name());
  const auto stored = Load<command::WebhookCursor>(tables_, key);
  if (cursor.version() != (stored ? stored->version() : 0) + 1) {
    return absl::FailedPreconditionError("the webhook's cursor was changed by another leader");
  }
  if (cursor.remove()) {
    tables_.Delete(key);
  } else {
    tables_.Put(key, EncodeRow(cursor));
  }
  return absl::OkStatus();
}

}  // namespace holdfast::queue
