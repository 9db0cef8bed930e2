#include "node/runtime/store/salvage_replay.h"

#include <utility>
#include <variant>

#include "base/text.h"
#include "queue/state/command_codec.h"
#include "queue/state/mailings.h"
#include "queue/state/queue_state.h"

namespace holdfast::node {
namespace {

// Replaces a lost counter, which must not reach zero during the replay.
constexpr uint64_t kUnknownCount = uint64_t{1} << 40;

}  // namespace

queue::QueueId FirstIdOf(std::string_view key) {
  return queue::QueueId::Parse(key.substr(2, queue::QueueId::kSize)).value_or(queue::QueueId());
}

ReplayedQueue::ReplayedQueue(Rows rows, bool is_partial, const Log& log, raft::LogIndex applied)
    : rows_(std::move(rows)) {
  if (is_partial) CompensateForLostRows();
  ForEach<queue::rows::RememberedRow>(queue::KeyFamily::kRemembered, [&](auto key, auto& row) {
    if (row.why() == queue::rows::RememberedRow::ENDED) ended_.insert(FirstIdOf(key));
  });
  for (auto entry = log.upper_bound(applied); entry != log.end(); ++entry) {
    if (entry->first != applied + 1) {
      problems_.push_back(format("entries {} to {} are missing", applied + 1, entry->first - 1));
    }
    applied = entry->first;
    Apply(entry->second);
  }
}

void ReplayedQueue::CompensateForLostRows() {
  queue::rows::StateVersionRow version;
  version.set_version(queue::kMailingStateVersion);
  rows_.try_emplace(queue::StateVersionKey(), queue::EncodeRow(version));
  // Apply looks for chunks only while it counts some.
  auto totals = queue::ReadTotals(*this).value_or(queue::rows::TotalsRow());
  totals.set_chunks(kUnknownCount);
  Put(queue::TotalsKey(), queue::EncodeRow(totals));
  // An empty unit in the place of a lost one keeps the message from ending with its other units.
  queue::rows::UnitRow empty;
  empty.set_destination("unknown");
  ForEach<queue::rows::MessageRow>(queue::KeyFamily::kMessage, [&](auto key, auto& row) {
    for (queue::UnitKey unit{FirstIdOf(key), 0}; unit.unit < row.unit_count(); ++unit.unit) {
      if (rows_.contains(queue::EndedUnitKey(unit))) continue;
      rows_.try_emplace(queue::OpenUnitKey(unit), queue::EncodeRow(empty));
    }
  });
}

void ReplayedQueue::Apply(const raft::LogHeader& entry) {
  if (entry.type != raft::EntryType::kNormal || entry.command.empty()) return;
  const absl::StatusOr<command::Command> command = queue::DecodeCommand(entry.command);
  if (!command.ok()) {
    return problems_.push_back(format("entry {}: {}", entry.index, Message(command.status())));
  }
  std::vector<queue::BodyRef> bodies;
  for (const raft::BodySum& body : entry.bodies) {
    const auto ordinal = static_cast<uint32_t>(bodies.size());
    bodies.push_back({entry.index, entry.term, ordinal, body.bytes, body.crc32c});
  }
  const queue::ApplyResult result =
      queue::QueueState().Apply(entry.index, entry.term, *command, bodies, *this);
  for (const queue::BodyRef& body : result.ended_bodies) {
    // The entry's own bodies end if it is refused, which may be the result of a lost row.
    if (body.index != entry.index) ended_bodies_.push_back(body);
  }
  for (const queue::Event& event : result.events) {
    if (const auto* end = std::get_if<queue::MessageEnded>(&event)) ended_.insert(end->queue_id);
  }
}

salvage::Mail ReplayedQueue::Describe(const queue::QueueId& id,
                                      const queue::rows::MessageRow& row) const {
  salvage::Mail mail;
  mail.set_queue_id(id.ToString());
  mail.set_accepted_us(row.accepted_us());
  if (row.held()) {
    mail.mutable_hold()->set_reason(row.held_reason());
    mail.mutable_hold()->set_actor(row.held_by());
  }
  struct Progress {
    bool ended = false;
    bool in_doubt = true;
    std::string destination;
  };
  std::map<uint32_t, Progress> recipients;
  const auto note = [&](std::string_view, const queue::rows::UnitRow& unit) {
    bool in_doubt = unit.has_intent();
    for (const queue::rows::AttemptRow& attempt : unit.closed()) in_doubt |= attempt.in_doubt();
    for (const queue::rows::RecipientRow& one : unit.recipients()) {
      const bool ended = one.end() != queue::rows::RecipientRow::OPEN;
      recipients[one.recipient()] = {ended, in_doubt, unit.destination()};
    }
    const bool is_first = mail.next_attempt_us() == 0 || unit.due_us() < mail.next_attempt_us();
    if (unit.recipients_open() > 0 && is_first) mail.set_next_attempt_us(unit.due_us());
  };
  ForEach<queue::rows::UnitRow>(queue::OpenUnitsOf(id), note);
  ForEach<queue::rows::UnitRow>(queue::EndedUnitsOf(id), note);
  command::Envelope& envelope = *mail.mutable_envelope() = row.envelope();
  envelope.clear_recipients();
  uint32_t number = 0;
  for (const command::Recipient& recipient : row.envelope().recipients()) {
    const Progress& progress = recipients[number++];
    if (progress.ended) continue;
    command::Recipient& remaining = *envelope.add_recipients() = recipient;
    if (!progress.destination.empty()) remaining.set_destination(progress.destination);
    if (progress.in_doubt) mail.add_in_doubt(recipient.address());
  }
  return mail;
}

std::optional<std::string> ReplayedQueue::Get(std::string_view key) const {
  const auto family = static_cast<queue::KeyFamily>(key.front());
  // Apply checks this ring against the fingerprints, and neither affects the mail.
  if (family == queue::KeyFamily::kUnconfirmedRing) return std::nullopt;
  if (const auto found = rows_.find(key); found != rows_.end()) return found->second;
  if (family != queue::KeyFamily::kSharedContent) return std::nullopt;
  // Apply requires this row. The substitute refers to a body that does not exist.
  queue::rows::SharedContentRow lost;
  lost.add_bodies();
  lost.set_references(kUnknownCount);
  return queue::EncodeRow(lost);
}

queue::ScanEnd ReplayedQueue::Scan(std::string_view from, std::string_view to, size_t rows_max,
                                   const Visitor& visitor) const {
  queue::ScanEnd end;
  for (auto row = rows_.lower_bound(from); row != rows_.end() && (to.empty() || row->first < to);
       ++row) {
    if (end.rows == rows_max) return end;
    ++end.rows;
    if (!visitor(row->first, row->second)) return end;
  }
  end.complete = true;
  return end;
}

void ReplayedQueue::Put(std::string_view key, std::string_view value) {
  rows_[std::string(key)] = value;
}

}  // namespace holdfast::node
