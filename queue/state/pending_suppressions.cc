#include "queue/state/pending_suppressions.h"

#include <string>

#include "proto/command.pb.h"
#include "queue/state/keys.h"
#include "queue/state/rows.h"

namespace holdfast::queue {

void AddPendingSuppression(const command::PendingSuppression& pending, Tables& tables) {
  std::string key = FamilyPrefix(KeyFamily::kPendingSuppression);
  key.append(pending.queue_id()).append(1, static_cast<char>(pending.cause()));
  key.append(pending.address_hash());
  if (!tables.Get(key)) tables.PutNew(key, EncodeRow(pending));
}

void AddPendingSuppression(const command::Feedback& feedback, Tables& tables) {
  using Pending = command::PendingSuppression;
  const bool is_bounce = feedback.kind() == command::Feedback::BOUNCE;
  Pending pending;
  if (is_bounce && feedback.bounce_class() == "full") {
    pending.set_cause(Pending::MAILBOX_FULL);
  } else if (is_bounce && feedback.doubtful()) {
    pending.set_cause(Pending::DOUBTFUL_RECIPIENT);
  } else if (!feedback.suppress()) {
    return;
  } else if (is_bounce) {
    pending.set_cause(Pending::UNKNOWN_RECIPIENT);
  } else if (feedback.kind() == command::Feedback::COMPLAINT) {
    pending.set_cause(Pending::COMPLAINT);
  } else if (feedback.kind() == command::Feedback::UNSUBSCRIBE) {
    pending.set_cause(Pending::UNSUBSCRIBE);
  } else {
    return;
  }
  pending.set_queue_id(feedback.queue_id());
  pending.set_address_hash(feedback.address_hash());
  pending.set_address(feedback.address());
  pending.set_user(feedback.user());
  pending.set_stream(feedback.stream());
  pending.set_mailing(feedback.mailing());
  pending.set_stamped_us(feedback.stamped_us());
  pending.set_from_domain(feedback.from_domain());
  if (is_bounce) pending.set_note(feedback.text());
  AddPendingSuppression(pending, tables);
}

absl::Status AcknowledgeSuppressions(const command::AcknowledgeSuppressions& done, Tables& tables) {
  if (done.keys_size() > static_cast<int>(kSuppressionsPerAcknowledgementMax)) {
    return absl::InvalidArgumentError("too many suppressions in one acknowledgement");
  }
  for (const std::string& suffix : done.keys()) {
    const std::string key = FamilyPrefix(KeyFamily::kPendingSuppression).append(suffix);
    if (tables.Get(key)) tables.Delete(key);
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<command::PendingSuppression>> ReadPendingSuppressions(
    const TablesReader& reader, size_t rows_max, command::AcknowledgeSuppressions* done) {
  const KeyRange range = PrefixRange(FamilyPrefix(KeyFamily::kPendingSuppression));
  std::vector<command::PendingSuppression> rows;
  absl::Status decoded;
  reader.Scan(range.from, range.to, rows_max, [&](std::string_view key, std::string_view value) {
    decoded = DecodeRow(value, &rows.emplace_back());
    done->add_keys(std::string(key.substr(range.from.size())));
    return decoded.ok();
  });
  HOLDFAST_RETURN_IF_ERROR(reader.status());
  HOLDFAST_RETURN_IF_ERROR(decoded);
  return rows;
}

}  // namespace holdfast::queue
