#include "node/outbound/bounce/withheld_refusals.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/text.h"
#include "proto/queue_rows.pb.h"
#include "queue/state/keys.h"
#include "queue/state/rows.h"

namespace holdfast::node {
namespace {

constexpr size_t kWithheldReplyBytesMax = 400;

}  // namespace

void WithheldRefusals::OnDeferred(WithheldRefusal first, const queue::Reply& reply, bool of_mailing,
                                  smtp::ReplyRules rules) {
  const std::pair key(first.queue_id, first.address);
  auto found = all_.find(key);
  if (reply.code < 500) {
    // The entry stays, or replies that alternate would be reported again and again.
    if (found != all_.end()) found->second.reply.clear();
    return;
  }
  if (found == all_.end()) {
    if (all_.size() >= kRecipientsMax / (of_mailing ? 2 : 1)) return;
    found = all_.emplace(key, std::move(first)).first;
  }
  found->second.reply = format("{} {}", reply.code, reply.text.substr(0, kWithheldReplyBytesMax));
  found->second.meaning = smtp::ClassifyReply(
      smtp::RecordedReply(reply.code, reply.enhanced, reply.text, reply.remote), rules);
}

void WithheldRefusals::OnEvents(GroupId group, const std::vector<queue::Event>& events,
                                smtp::ReplyRules rules) {
  for (const queue::Event& event : events) {
    if (const auto* one = std::get_if<queue::RecipientDeferred>(&event)) {
      if (one->reply.code < 500 && all_.empty()) continue;
      OnDeferred({one->message.queue_id, group, one->address, one->destination, "", {}, one->at},
                 one->reply, one->message.labels && !one->message.labels->mailing.empty(), rules);
    } else if (const auto* ended = std::get_if<queue::RecipientFinal>(&event)) {
      if (!all_.empty()) all_.erase({ended->message.queue_id, ended->address});
    }
  }
}

void WithheldRefusals::Load(GroupId group, const queue::TablesReader& rows,
                            smtp::ReplyRules rules) {
  std::erase_if(all_, [group](const auto& one) { return one.second.group == group; });
  std::vector<queue::UnitKey> units;
  const queue::KeyRange ready = queue::ListRange(queue::UnitList::kReady);
  rows.Scan(ready.from, ready.to, kLoadedUnitsMax, [&](std::string_view key, std::string_view) {
    if (const auto listed = queue::DecodeListKey(key)) units.push_back(listed->unit);
    return true;
  });
  const auto is_refused = [](const queue::rows::RecipientRow& row) {
    return row.end() == queue::rows::RecipientRow::OPEN && row.code() >= 500;
  };
  for (const queue::UnitKey& key : units) {
    const auto unit = queue::ReadUnit(rows, key);
    if (!unit.ok() || std::ranges::none_of(unit->recipients(), is_refused)) continue;
    const auto message = queue::ReadMessage(rows, key.queue_id);
    if (!message.ok()) continue;
    const command::Envelope& envelope = message->envelope();
    const absl::Time since =
        absl::FromUnixMicros(std::max(message->accepted_us(), envelope.release_us()));
    for (const queue::rows::RecipientRow& row : unit->recipients()) {
      if (!is_refused(row)) continue;
      const std::string& address = envelope.recipients(static_cast<int>(row.recipient())).address();
      OnDeferred({key.queue_id, group, address, unit->destination(), "", {}, since},
                 {row.code(), row.enhanced(), row.text(), unit->last_remote(), ""},
                 !envelope.mailing().empty(), rules);
    }
  }
}

std::vector<std::vector<WithheldRefusal>> WithheldRefusals::Due(
    absl::Time now, const std::function<bool(GroupId)>& leads, size_t messages_max) const {
  std::vector<std::vector<WithheldRefusal>> due;
  for (const auto& [key, one] : all_) {
    if (one.is_reported || one.reply.empty() || now < one.since + kReportAfter ||
        now >= one.since + kReportUntil || !leads(one.group))
      continue;
    if (due.empty() || due.back().front().queue_id != one.queue_id) {
      if (due.size() == messages_max) break;
      due.emplace_back();
    }
    due.back().push_back(one);
  }
  return due;
}

void WithheldRefusals::SetReported(const std::vector<WithheldRefusal>& refusals) {
  for (const WithheldRefusal& one : refusals) {
    const auto found = all_.find({one.queue_id, one.address});
    if (found != all_.end()) found->second.is_reported = true;
  }
}

std::vector<RefusalCause> WithheldRefusals::ByCause() const {
  std::map<smtp::ReplyCause, RefusalCause> causes;
  for (const auto& [key, one] : all_) {
    if (one.reply.empty()) continue;
    RefusalCause& cause = causes[one.meaning.cause];
    if (cause.recipients++ == 0 || one.since < cause.oldest.since) cause.oldest = one;
  }
  std::vector<RefusalCause> list;
  list.reserve(causes.size());
  for (auto& [name, cause] : causes) list.push_back(std::move(cause));
  return list;
}

}  // namespace holdfast::node
