#include "node/common/events.h"

#include <algorithm>

#include "base/text.h"

namespace holdfast::node {
namespace {

// Cut between UTF-8 characters, so that what was valid stays valid.
std::string Bounded(std::string_view text) {
  if (text.size() <= kEventFieldBytesMax) return std::string(text);
  size_t end = kEventFieldBytesMax - 3;
  while (end > 0 && (static_cast<unsigned char>(text[end]) & 0xc0) == 0x80) --end;
  return format("{}...", text.substr(0, end));
}

void AddText(std::vector<LogField>& fields, std::string_view key, const std::string& value) {
  if (value.size() > kEventFieldBytesMax) {
    fields.emplace_back(key, Bounded(value));
  } else if (!value.empty()) {
    fields.emplace_back(key, value);
  }
}

}  // namespace

std::string_view MailEventName(MailEventKind kind) {
  switch (kind) {
    case MailEventKind::kAccepted:
      return "accepted";
    case MailEventKind::kRejected:
      return "rejected";
    case MailEventKind::kAttempt:
      return "attempt";
    case MailEventKind::kDelivered:
      return "delivered";
    case MailEventKind::kDeferred:
      return "deferred";
    case MailEventKind::kBounced:
      return "bounced";
    case MailEventKind::kExpired:
      return "expired";
    case MailEventKind::kHeld:
      return "held";
    case MailEventKind::kRemoved:
      return "removed";
    case MailEventKind::kSuppressed:
      return "suppressed";
  }
  return "attempt";
}

std::vector<LogField> MailEventFields(const MailEvent& event) {
  std::vector<LogField> fields;
  fields.reserve(27);
  if (event.group) fields.emplace_back("group", event.group->value());
  AddText(fields, "queue_id", event.queue_id);
  AddText(fields, "message_id", event.message_id);
  AddText(fields, "client", event.client);
  if (event.from) fields.emplace_back("from", Bounded(*event.from));
  AddText(fields, "to", event.to);
  if (event.bytes) fields.emplace_back("bytes", *event.bytes);
  AddText(fields, "destination", event.destination);
  AddText(fields, "mx", event.mx);
  AddText(fields, "tls", event.tls);
  AddText(fields, "status", event.status);
  AddText(fields, "reply", event.reply);
  if (event.attempt) fields.emplace_back("attempt", *event.attempt);
  if (event.delay) {
    // A clock that was set back must not make a negative delay.
    fields.emplace_back("delay_ms", std::max<int64_t>(0, absl::ToInt64Milliseconds(*event.delay)));
  }
  AddText(fields, "actor", event.actor);
  AddText(fields, "user", event.user);
  if (event.recipients.size() > 1) {
    fields.emplace_back("recipients", RecipientLists(event.recipients).front());
  }
  AddText(fields, "client_name", event.client_name);
  AddText(fields, "ehlo", event.ehlo);
  AddText(fields, "policy_client", event.policy_client);
  AddText(fields, "from_address", event.from_address);
  AddText(fields, "subject", event.subject);
  AddText(fields, "verdict", event.verdict);
  AddText(fields, "listener", event.listener);
  AddText(fields, "local", event.local);
  AddText(fields, "dkim", event.dkim);
  AddText(fields, "rules", event.rules);
  AddText(fields, "original_from", event.original_from);
  return fields;
}

void LogMailEvent(const MailEvent& event) {
  if (!LogEnabled(LogLevel::kInfo)) return;
  const std::vector<LogField> fields = MailEventFields(event);
  LogSpan(LogLevel::kInfo, MailEventName(event.kind), fields.data(), fields.size());
  if (event.recipients.size() <= 1) return;
  const std::vector<std::string> lists = RecipientLists(event.recipients);
  for (size_t i = 1; i < lists.size(); ++i) {
    Log(LogLevel::kInfo, "more_recipients",
        {{"queue_id", event.queue_id}, {"recipients", lists[i]}});
  }
}

std::vector<std::string> RecipientLists(const std::vector<std::string>& recipients) {
  std::vector<std::string> lists(1);
  for (const std::string& recipient : recipients) {
    const bool full = lists.back().size() + recipient.size() + 2 > kRecipientListBytesMax;
    if (full && !lists.back().empty()) lists.emplace_back();
    if (!lists.back().empty()) lists.back() += ", ";
    lists.back() += recipient;
  }
  return lists;
}

}  // namespace holdfast::node
