#include "queue/state/dead_letters.h"

#include "base/text.h"
#include "queue/state/queue_state.h"
#include "queue/state/rows.h"

namespace holdfast::queue {
namespace {

std::string ListedPrefix(std::string_view destination) {
  return LetterKey(LetterKeyKind::kListed, destination) + '\0';
}

bool HasQueuedRedelivery(const TablesReader& reader, const rows::CopyRow& copy) {
  const std::optional<QueueId> id = QueueId::Parse(copy.redelivered_as());
  return id && reader.Get(MessageKey(*id));
}

}  // namespace

bool IsUnreported(const rows::DeadLetter& letter) {
  if (!letter.redirected_to().empty()) return false;
  return letter.dsn() == rows::DeadLetter::WITHHELD ||
         letter.dsn() == rows::DeadLetter::IMPOSSIBLE || letter.dsn() == rows::DeadLetter::FAILED;
}

bool IsSenderTold(const rows::DeadLetter& letter) {
  return letter.dsn() == rows::DeadLetter::DELIVERED || letter.dsn() == rows::DeadLetter::PENDING;
}

rows::CopyCategory CategoryOf(const rows::CopyRow& copy) {
  if (!copy.has_letter()) return rows::COPY_ORDINARY;
  const rows::DeadLetter& letter = copy.letter();
  if (letter.end() == rows::DeadLetter::REMOVED) return rows::COPY_REMOVED;
  if (letter.end() == rows::DeadLetter::QUARANTINED) return rows::COPY_QUARANTINED;
  if (IsUnreported(letter)) {
    if (letter.cause().spam()) return rows::COPY_SPAM;
    return letter.cause().never_known() ? rows::COPY_NEVER_KNOWN : rows::COPY_UNREPORTED;
  }
  if (letter.cause().spam() || letter.cause().never_known()) return rows::COPY_REPORTED_JUNK;
  return letter.dsn() == rows::DeadLetter::PENDING ? rows::COPY_DSN_PENDING : rows::COPY_REPORTED;
}

bool IsJunk(rows::CopyCategory category) {
  return category == rows::COPY_SPAM || category == rows::COPY_NEVER_KNOWN ||
         category == rows::COPY_REPORTED_JUNK;
}

bool IsQuarantineActor(std::string_view held_by) {
  return held_by.empty() || held_by == "quarantine";
}

bool IsQuarantined(const rows::MessageRow& message) {
  return message.held() && IsQuarantineActor(message.held_by());
}

std::string WaitingRedelivery(const TablesReader& reader, CopyKey key, const rows::CopyRow& copy) {
  if (HasQueuedRedelivery(reader, copy)) return copy.redelivered_as();
  if (copy.linked_us() == 0) return "";
  key.ended_us = copy.linked_us();
  const absl::StatusOr<rows::CopyRow> linked = ReadCopy(reader, key);
  return linked.ok() && HasQueuedRedelivery(reader, *linked) ? linked->redelivered_as() : "";
}

std::vector<CopyKey> ListDeadLetters(const TablesReader& reader, const QueueId& message) {
  std::vector<CopyKey> letters;
  const KeyRange range = PrefixRange(LetterKey(LetterKeyKind::kId, message.text()));
  reader.Scan(range.from, range.to, kRecipientsPerMessageMax,
              [&](std::string_view key, std::string_view) {
                std::optional<CopyKey> letter = DecodeCopyKey(key.substr(range.from.size()));
                if (letter) letters.push_back(*std::move(letter));
                return true;
              });
  return letters;
}

std::vector<CopyKey> ListUnreported(const TablesReader& reader, std::string_view destination,
                                    size_t max) {
  std::vector<CopyKey> letters;
  const KeyRange range = PrefixRange(ListedPrefix(destination));
  reader.Scan(range.from, range.to, max, [&letters](std::string_view, std::string_view value) {
    if (std::optional<CopyKey> letter = DecodeCopyKey(value)) letters.push_back(*std::move(letter));
    return true;
  });
  return letters;
}

std::vector<std::pair<std::string, rows::UnreportedRow>> ListUnreportedDestinations(
    const TablesReader& reader, std::string_view after, size_t max) {
  std::vector<std::pair<std::string, rows::UnreportedRow>> found;
  const KeyRange range = PrefixRange(LetterKey(LetterKeyKind::kUnreported));
  reader.Scan(LetterKey(LetterKeyKind::kUnreported, after) + '\0', range.to, max,
              [&](std::string_view key, std::string_view value) {
                auto& one =
                    found.emplace_back(key.substr(range.from.size()), rows::UnreportedRow());
                DecodeRow(value, &one.second).IgnoreError();  // Apply reports unreadable rows.
                return true;
              });
  return found;
}

std::string LetterKey(LetterKeyKind kind, std::string_view rest) {
  std::string key = FamilyPrefix(KeyFamily::kDeadLetter);
  key.push_back(static_cast<char>(kind));
  key.append(rest);
  return key;
}

std::string AgeIndexPrefix(rows::CopyCategory category) {
  if (category == rows::COPY_ORDINARY) return "";
  return LetterKey(LetterKeyKind::kAge) + static_cast<char>(category);
}

std::vector<std::pair<std::string, std::string>> IndexRowsOf(const CopyKey& key,
                                                             const rows::CopyRow& copy) {
  const rows::CopyCategory category = CategoryOf(copy);
  std::vector<std::pair<std::string, std::string>> index;
  index.emplace_back(AgeIndexPrefix(category) + CopyAgeKey(copy.keep_seconds(), key), "");
  if (!copy.has_letter()) return index;
  index.emplace_back(LetterKey(LetterKeyKind::kId, key.queue_id.text()) + EncodeCopyKey(key), "");
  if (category == rows::COPY_UNREPORTED || category == rows::COPY_NEVER_KNOWN) {
    index.emplace_back(format("{}{:d}{:016x}", ListedPrefix(key.destination),
                              category == rows::COPY_NEVER_KNOWN, ~copy.letter().sequence()),
                       EncodeCopyKey(key));
  }
  return index;
}

void CountUnreported(rows::CopyCategory category, int64_t change, rows::UnreportedRow* row) {
  const auto added = static_cast<uint64_t>(change);
  if (category == rows::COPY_SPAM) return row->set_spam(row->spam() + added);
  if (category == rows::COPY_QUARANTINED) return row->set_quarantined(row->quarantined() + added);
  if (category == rows::COPY_NEVER_KNOWN) row->set_never_known(row->never_known() + added);
  row->set_failed(row->failed() + added);
}

}  // namespace holdfast::queue
