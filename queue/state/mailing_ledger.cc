#include "queue/state/mailing_ledger.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "queue/state/apply_step.h"
#include "queue/state/mailing_entry.h"
#include "queue/state/mailing_gate.h"
#include "queue/state/mailing_keys.h"

namespace holdfast::queue {
namespace {

constexpr std::string_view kUnknownUserReason = "unknown_user";
constexpr size_t kFailureTextBytesMax = 400;

// A domain keeps the entry that it got first, so the counts of each entry add up.
rows::ReceiverCounts& ReceiverOf(const std::string& domain, rows::MailingStatsRow& stats) {
  for (rows::ReceiverCounts& receiver : *stats.mutable_receivers()) {
    if (receiver.domain() == domain || receiver.domain().empty()) return receiver;
  }
  rows::ReceiverCounts& receiver = *stats.add_receivers();
  if (stats.receivers_size() <= kReceiversMax) receiver.set_domain(domain);
  return receiver;
}

// From this version on, a reply is stored without the status X.0.0 that stands for a missing one.
constexpr uint32_t kPlainExampleStateVersion = 6;

std::string ReplyExample(const Reply& reply, const TablesReader& tables) {
  std::string line = reply.code == 0 ? "" : format("{} ", reply.code);
  const bool is_placeholder = reply.code != 0 && reply.enhanced.ends_with(".0.0") &&
                              ReadStateVersion(tables).value_or(0) >= kPlainExampleStateVersion;
  if (!is_placeholder && !reply.text.starts_with(reply.enhanced))
    line.append(reply.enhanced).push_back(' ');
  return BoundedText(line.append(reply.text), kExampleBytesMax);
}

// One of a fixed set, whatever the command says.
std::string_view FailureReasonOf(RecipientEnd end, const command::RecipientOutcome* said) {
  if (end != RecipientEnd::kBounced) return RecipientEndName(end);
  if (said == nullptr) return "operator";
  for (const std::string_view known : {"unknown_user", "full", "blocked", "policy"}) {
    if (said->bounce_class() == known) return known;
  }
  return "other";
}

void CountReason(std::string_view reason, const Reply& reply, const TablesReader& tables,
                 rows::MailingStatsRow& stats) {
  auto& reasons = *stats.mutable_reasons();
  const auto find = [&reasons, reason](std::string_view enhanced) {
    return std::find_if(reasons.begin(), reasons.end(), [&](const rows::ReasonCount& one) {
      return one.reason() == reason && one.enhanced() == enhanced;
    });
  };
  const bool is_full = reasons.size() >= kReasonsMax;
  auto found = find(reply.enhanced);
  if (found == reasons.end() && is_full) found = find("");
  if (found != reasons.end()) return found->set_recipients(found->recipients() + 1);
  rows::ReasonCount& added = *reasons.Add();
  added.set_reason(std::string(reason));
  if (!is_full) added.set_enhanced(reply.enhanced);
  added.set_example(ReplyExample(reply, tables));
  added.set_recipients(1);
}

void PutFailure(const MailingEntry& entry, uint32_t recipient, const RecipientFinal& event,
                std::string_view reason, Tables& tables) {
  rows::FailureRow row;
  row.set_address(event.address);
  row.set_queue_id(event.message.queue_id.ToString());
  row.set_end(static_cast<rows::RecipientRow::End>(event.end));
  row.set_reason(std::string(reason));
  row.set_code(event.reply.code);
  row.set_enhanced(event.reply.enhanced);
  row.set_text(BoundedText(event.reply.text, kFailureTextBytesMax));
  row.set_remote(BoundedText(event.reply.remote, kFailureTextBytesMax));
  row.set_ended_us(absl::ToUnixMicros(event.at));
  const bool cancelled = event.end == RecipientEnd::kRemoved &&
                         entry.state.phase() == command::MailingState::CANCELLED;
  tables.Put(FailureKey(entry.id, cancelled ? kCancelledKeyTime : row.ended_us(),
                        event.message.queue_id, recipient),
             EncodeRow(row));
}

command::MailingDefinition CampaignOf(const command::Envelope& first, int64_t now_us) {
  command::MailingDefinition definition;
  definition.set_id(first.mailing());
  definition.set_name(first.campaign());
  definition.set_created_us(now_us);
  definition.set_subject(first.subject());
  command::Envelope& envelope = *definition.mutable_envelope();
  envelope.set_sender(first.sender());
  envelope.set_auth_user(first.auth_user());
  envelope.set_from_address(first.from_address());
  envelope.set_stream(first.stream());
  envelope.set_bulk(first.bulk());
  envelope.set_campaign(first.campaign());
  return definition;
}

void CountAccepted(rows::MailingCounts* counts, uint64_t recipients = 1) {
  counts->set_accepted(counts->accepted() + recipients);
  counts->set_waiting(counts->waiting() + recipients);
}

void NoteActivity(int64_t now_us, rows::MailingStatsRow& stats) {
  stats.set_active_us(std::max(stats.active_us(), now_us));
}

void NoteMailingChange(const QueueId& mailing, Tables& tables) {
  auto changes = Load<rows::MailingChangesRow>(tables, MailingChangesKey())
                     .value_or(rows::MailingChangesRow());
  changes.set_count(changes.count() + 1);
  if (changes.mailings_size() == kMailingChangesMax) {
    changes.mutable_mailings()->DeleteSubrange(0, 1);
  }
  changes.add_mailings(mailing.ToString());
  tables.Put(MailingChangesKey(), EncodeRow(changes));
}

}  // namespace

void CountEnded(RecipientEnd end, uint64_t recipients, rows::MailingCounts* counts) {
  counts->set_waiting(counts->waiting() - recipients);
  switch (end) {
    case RecipientEnd::kDelivered:
      return counts->set_delivered(counts->delivered() + recipients);
    case RecipientEnd::kBounced:
      return counts->set_bounced(counts->bounced() + recipients);
    case RecipientEnd::kExpired:
      return counts->set_expired(counts->expired() + recipients);
    case RecipientEnd::kSuppressed:
      return counts->set_suppressed(counts->suppressed() + recipients);
    case RecipientEnd::kRemoved:
    case RecipientEnd::kOpen:
      return counts->set_cancelled(counts->cancelled() + recipients);
  }
}

void AddProgress(int64_t seconds, uint64_t delivered, uint64_t undelivered,
                 rows::MailingStatsRow* stats) {
  const uint32_t bits = stats->progress_bits();
  const int64_t start = std::max<int64_t>(seconds, 0) >> bits << bits;
  auto& points = *stats->mutable_progress();
  int place = points.size();
  while (place > 0 && points[place - 1].start_seconds() >= start) --place;
  if (place == points.size() || points[place].start_seconds() != start) {
    points.Add()->set_start_seconds(start);
    for (int i = points.size() - 1; i > place; --i) points.SwapElements(i, i - 1);
  }
  points[place].set_delivered(points[place].delivered() + delivered);
  points[place].set_undelivered(points[place].undelivered() + undelivered);
  while (stats->progress_size() > kProgressPointsMax) {
    WidenProgress(stats->progress_bits() + 1, stats);
  }
}

void WidenProgress(uint32_t bits, rows::MailingStatsRow* stats) {
  if (bits <= stats->progress_bits()) return;
  google::protobuf::RepeatedPtrField<rows::ProgressPoint> narrow;
  narrow.Swap(stats->mutable_progress());
  stats->set_progress_bits(bits);
  for (const rows::ProgressPoint& point : narrow) {
    AddProgress(point.start_seconds(), point.delivered(), point.undelivered(), stats);
  }
}

MailingLedger::MailingLedger(Tables& tables, std::vector<BodyRef>& ended_bodies)
    : tables_(tables), ended_bodies_(ended_bodies) {}

MailingLedger::~MailingLedger() = default;

absl::Status MailingLedger::CheckSubmitted(const command::Envelope& envelope) const {
  if (envelope.has_variables()) {
    return absl::InvalidArgumentError("only the expansion of a mailing may set variables");
  }
  if (envelope.mailing().empty()) return absl::OkStatus();
  const std::optional<QueueId> id = QueueId::Parse(envelope.mailing());
  if (!id || !IsCampaign(*id) || envelope.campaign().empty() || envelope.stream().empty()) {
    return absl::InvalidArgumentError("the message has an invalid campaign, or no stream");
  }
  if (ReadStateVersion(tables_).value_or(0) >= kMailingStateVersion) return absl::OkStatus();
  return absl::FailedPreconditionError("the queue group is not at feature level 3 yet");
}

absl::Status MailingLedger::CheckIntent(const rows::UnitRow& unit, int64_t now_us) {
  if (unit.mailing().empty() ||
      !ReadMailingGate(tables_, unit.mailing()).IsClosed(absl::FromUnixMicros(now_us))) {
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError("the mailing is paused, cancelled or past its deadline");
}

MailingEntry* MailingLedger::Find(std::string_view mailing) {
  const std::optional<QueueId> id = QueueId::Parse(mailing);
  if (!id) return nullptr;
  if (const auto found = entries_.find(*id); found != entries_.end()) return found->second.get();
  auto state = Load<command::MailingState>(tables_, MailingKey(KeyFamily::kMailingState, *id));
  auto stats = Load<rows::MailingStatsRow>(tables_, MailingKey(KeyFamily::kMailingStats, *id));
  if (!state || !stats) return nullptr;
  auto entry = std::make_unique<MailingEntry>();
  entry->id = *id;
  entry->stored_version = state->version();
  entry->stored_waiting = stats->counts().waiting();
  entry->state = *std::move(state);
  entry->stats = *std::move(stats);
  return (entries_[*id] = std::move(entry)).get();
}

MailingEntry& MailingLedger::Create(const command::MailingDefinition& definition, int64_t now_us) {
  auto entry = std::make_unique<MailingEntry>();
  const QueueId id = *QueueId::Parse(definition.id());
  entry->id = id;
  entry->is_new = true;
  entry->stats.set_active_us(now_us);
  if (IsCampaign(id)) entry->state.set_phase(command::MailingState::RUNNING);
  const std::optional<QueueId> campaign = QueueId::Parse(definition.envelope().mailing());
  if (!IsCampaign(id) && campaign && IsCampaign(*campaign)) {
    entry->state.set_campaign(campaign->ToString());
    command::MailingDefinition whole = CampaignOf(definition.envelope(), now_us);
    whole.set_subject(definition.subject());
    MailingEntry* const known = Find(whole.id());
    NoteActivity(now_us, (known == nullptr ? Create(whole, now_us) : *known).stats);
  }
  rows::MailingRow row;
  *row.mutable_definition() = definition;
  tables_.Put(MailingKey(KeyFamily::kMailing, id), EncodeRow(row));
  tables_.Put(DueMailingKey(0, id), "");
  return *(entries_[id] = std::move(entry));
}

std::vector<MailingEntry*> MailingLedger::Counting(std::string_view mailing) {
  MailingEntry* const own = Find(mailing);
  if (own == nullptr) return {};
  MailingEntry* const campaign = Find(own->state.campaign());
  if (campaign == nullptr) return {own};
  return {own, campaign};
}

void MailingLedger::Erase(const QueueId& mailing) {
  const auto erased = entries_.extract(mailing);
  const MailingEntry& entry = *erased.mapped();
  tables_.Delete(DueMailingKey(entry.stats.due_us(), entry.id));
  for (const KeyFamily family :
       {KeyFamily::kMailing, KeyFamily::kMailingStats, KeyFamily::kMailingState}) {
    tables_.Delete(MailingKey(family, entry.id));
  }
}

void MailingLedger::OnAccepted(const QueueId& id, const rows::MessageRow& message) {
  const command::Envelope& envelope = message.envelope();
  if (envelope.mailing().empty()) return;
  MailingEntry* entry = Find(envelope.mailing());
  if (entry == nullptr)
    entry = &Create(CampaignOf(envelope, message.accepted_us()), message.accepted_us());
  tables_.PutNew(MailingMessageKey(entry->id, id), "");
  for (MailingEntry* const one : Counting(envelope.mailing())) {
    for (const command::Recipient& recipient : envelope.recipients()) {
      // A mailing's batch has counted one recipient for each message.
      if (!HasTemplate(message) || &recipient != &envelope.recipients(0))
        CountAccepted(one->stats.mutable_counts());
      CountAccepted(ReceiverOf(recipient.destination(), one->stats).mutable_counts());
    }
    NoteActivity(message.accepted_us(), one->stats);
  }
}

void MailingLedger::OnRecipient(const rows::MessageRow& message, uint32_t recipient,
                                const RecipientFinal& event, const command::RecipientOutcome* said,
                                bool in_doubt) {
  for (MailingEntry* const entry : Counting(message.envelope().mailing())) {
    if (in_doubt) entry->stats.set_in_doubt(entry->stats.in_doubt() + 1);
    CountRecipient(*entry, message, recipient, event, said);
  }
}

void MailingLedger::CountRecipient(MailingEntry& entry, const rows::MessageRow& message,
                                   uint32_t recipient, const RecipientFinal& event,
                                   const command::RecipientOutcome* said) {
  rows::MailingStatsRow& stats = entry.stats;
  const int64_t now_us = absl::ToUnixMicros(event.at);
  NoteActivity(now_us, stats);
  // By the envelope, because a reroute changes the unit's destination.
  rows::ReceiverCounts& receiver =
      ReceiverOf(message.envelope().recipients(static_cast<int>(recipient)).destination(), stats);
  if (event.end == RecipientEnd::kOpen) {
    receiver.set_deferrals(receiver.deferrals() + 1);
    receiver.set_last_deferral(ReplyExample(event.reply, tables_));
    receiver.set_last_deferral_us(now_us);
    return;
  }
  CountEnded(event.end, 1, stats.mutable_counts());
  CountEnded(event.end, 1, receiver.mutable_counts());
  const bool delivered = event.end == RecipientEnd::kDelivered;
  AddProgress(absl::ToUnixSeconds(event.at), delivered ? 1 : 0, delivered ? 0 : 1, &stats);
  if (delivered) return;
  const std::string_view reason = FailureReasonOf(event.end, said);
  if (reason == kUnknownUserReason) stats.set_unknown_users(stats.unknown_users() + 1);
  if (event.end != RecipientEnd::kRemoved) {
    CountReason(reason, event.reply, tables_, stats);
  } else if (ReadStateVersion(tables_).value_or(0) < kCampaignPartsStateVersion) {
    return;
  } else if (entry.state.phase() == command::MailingState::CANCELLED && !HasTemplate(message)) {
    return;  // It is a dead letter, and a cancelled campaign may receive mail without end.
  }
  PutFailure(entry, recipient, event, reason, tables_);
}

void MailingLedger::OnCancelled(MailingEntry& entry, const command::ExpandBatch& part,
                                int64_t now_us) {
  const auto count = static_cast<uint64_t>(part.recipients_size());
  CountEnded(RecipientEnd::kRemoved, count, entry.stats.mutable_counts());
  AddProgress(now_us / 1'000'000, 0, count, &entry.stats);
  RecipientFinal event;
  event.end = RecipientEnd::kRemoved;
  event.at = absl::FromUnixMicros(now_us);
  event.reply.text = kCancelledMailingText;
  for (const MailingEntry* const one : Counting(entry.id.text())) {
    for (int i = 0; i < part.recipients_size(); ++i) {
      event.message.queue_id = *QueueId::Parse(part.queue_ids(i));
      event.address = part.recipients(i).address();
      PutFailure(*one, 0, event, RecipientEndName(event.end), tables_);
    }
  }
}

void MailingLedger::OnBatchesChanged(const MailingEntry& part, int64_t added, bool cancelled,
                                     int64_t now_us) {
  MailingEntry* const campaign = Find(part.state.campaign());
  if (campaign == nullptr) return;
  rows::MailingStatsRow& stats = campaign->stats;
  const auto count = static_cast<uint64_t>(added > 0 ? added : -added);
  NoteActivity(now_us, stats);
  stats.set_unexpanded(added > 0 ? stats.unexpanded() + count : stats.unexpanded() - count);
  if (added > 0) {
    CountAccepted(stats.mutable_counts(), count);
  } else if (cancelled) {
    CountEnded(RecipientEnd::kRemoved, count, stats.mutable_counts());
    AddProgress(now_us / 1'000'000, 0, count, &stats);
  }
}

void MailingLedger::OnMessageEnded(const QueueId& id, const rows::MessageRow& message) {
  if (const std::optional<QueueId> mailing = QueueId::Parse(message.envelope().mailing())) {
    tables_.Delete(MailingMessageKey(*mailing, id));
  }
}

void MailingLedger::OnFeedback(const command::Feedback& feedback) {
  for (MailingEntry* const entry : Counting(feedback.mailing())) {
    rows::MailingStatsRow& stats = entry->stats;
    if (feedback.kind() == command::Feedback::COMPLAINT) {
      stats.set_complaints(stats.complaints() + 1);
    } else if (feedback.kind() == command::Feedback::UNSUBSCRIBE) {
      stats.set_unsubscribes(stats.unsubscribes() + 1);
    } else if (feedback.kind() == command::Feedback::OPEN) {
      stats.set_opens(stats.opens() + 1);
    } else if (feedback.kind() == command::Feedback::CLICK) {
      stats.set_clicks(stats.clicks() + 1);
    } else if (feedback.kind() == command::Feedback::BOUNCE) {
      stats.set_late_bounces(stats.late_bounces() + 1);
      if (feedback.bounce_class() == kUnknownUserReason) {
        stats.set_late_unknown_users(stats.late_unknown_users() + 1);
      }
    }
  }
}

void MailingLedger::FlushEntry(MailingEntry& entry) {
  const bool changed = entry.is_new || entry.state.version() != entry.stored_version;
  if (changed) tables_.Put(MailingKey(KeyFamily::kMailingState, entry.id), EncodeRow(entry.state));
  const bool is_done = !IsCampaign(entry.id) && entry.stats.counts().waiting() == 0 &&
                       entry.state.phase() != command::MailingState::DRAFT;
  if (changed || (is_done && entry.stored_waiting > 0)) {
    NoteMailingChange(entry.id, tables_);
    const std::string key = MailingKey(KeyFamily::kMailing, entry.id);
    auto row = is_done ? Load<rows::MailingRow>(tables_, key) : std::nullopt;
    if (row && !row->template_bodies().empty()) {
      for (const auto& body : row->template_bodies()) ended_bodies_.push_back(FromRow(body));
      row->clear_template_bodies();
      tables_.Put(key, EncodeRow(*row));
    }
  }
  if (is_done && entry.state.finished_us() != 0 && entry.stats.due_us() == 0) {
    tables_.Delete(DueMailingKey(0, entry.id));
    entry.stats.set_due_us(entry.state.finished_us() + absl::ToInt64Microseconds(kMailingKeptFor));
    tables_.Put(DueMailingKey(entry.stats.due_us(), entry.id), "");
  }
  tables_.Put(MailingKey(KeyFamily::kMailingStats, entry.id), EncodeRow(entry.stats));
}

void MailingLedger::Flush() {
  for (auto& [id, entry] : entries_) FlushEntry(*entry);
}

}  // namespace holdfast::queue
