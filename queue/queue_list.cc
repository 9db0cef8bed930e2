// Messages one by one: lists, one in full, and what leaders and snapshots ask for.
#include <absl/strings/ascii.h>

#include <algorithm>
#include <deque>
#include <set>

#include "base/text.h"
#include "queue/dsn/explain.h"
#include "queue/queue_match.h"
#include "queue/queue_view.h"
#include "queue/state/keys.h"
#include "queue/state/ledger.h"
#include "queue/state/queue_state.h"
#include "queue/state/rows.h"
#include "queue/view_token.h"

namespace holdfast::queue {
namespace {

constexpr size_t kUnitsMax = 20'000;  // More than a message can have.

// "example.com", or ".example.com" for every domain below it.
bool NamesOneDestination(const QueueFilter& filter) {
  return filter.destination.find_first_not_of(".@") == 0;
}

absl::Status ReadUnits(const TablesReader& reader, const KeyRange& range, bool ended,
                       std::vector<UnitView>* units) {
  absl::Status bad;
  reader.Scan(range.from, range.to, kUnitsMax, [&](std::string_view key, std::string_view value) {
    std::optional<UnitKey> unit_key = DecodeUnitKey(key);
    UnitView& unit = units->emplace_back();
    bad = unit_key ? DecodeRow(value, &unit.row) : absl::DataLossError("unreadable key");
    if (unit_key) unit.key = *unit_key;
    unit.ended = ended;
    return bad.ok();
  });
  HOLDFAST_RETURN_IF_ERROR(bad);
  return reader.status();
}

// The message ends with its only unit, so that is open. Most messages have one, and a point read
// costs much less than a scan.
absl::Status ReadOnlyUnit(const TablesReader& reader, const QueueId& id,
                          std::vector<UnitView>* units) {
  const UnitKey key{id, 0};
  const std::optional<std::string> value = reader.Get(OpenUnitKey(key));
  HOLDFAST_RETURN_IF_ERROR(reader.status());
  // Committed since the message was read.
  if (!value) return absl::NotFoundError("the message has left the queue");
  UnitView& unit = units->emplace_back();
  unit.key = key;
  return DecodeRow(*value, &unit.row);
}

std::string StatusText(const rows::RecipientRow& recipient) {
  if (recipient.code() == 0) return recipient.text();
  return RecordedReplyText(recipient.code(), recipient.enhanced(), recipient.text());
}

MessageState StateOf(const MessageView& view, absl::Time now) {
  bool running = false;
  bool all_held = true;
  for (const UnitView& unit : view.units) {
    if (unit.in_doubt) return MessageState::kInDoubt;
    if (unit.ended || unit.row.held()) continue;
    running = running || unit.row.has_intent();
    all_held = false;
  }
  if (all_held) return MessageState::kHeld;
  const bool due = view.next_attempt && *view.next_attempt <= now;
  return running || due ? MessageState::kActive : MessageState::kDeferred;
}

// Of the first that is open: what others were told is not why these wait.
std::string OpenStatus(const rows::UnitRow& unit) {
  for (const rows::RecipientRow& recipient : unit.recipients()) {
    if (recipient.end() != rows::RecipientRow::OPEN) continue;
    if (std::string text = StatusText(recipient); !text.empty()) return text;
  }
  return "";
}

void Summarise(absl::Time now, const AttemptRuns& runs, MessageView* view) {
  for (UnitView& unit : view->units) {
    unit.in_doubt =
        !unit.ended && ListOf(unit.row) == UnitList::kIntent && !(runs && runs(unit.row.intent()));
    view->recipients_open += unit.row.recipients_open();
    if (!unit.ended && view->first_open_destination.empty()) {
      view->first_open_destination = unit.row.destination();
    }
    if (!unit.ended && unit.row.destination() == view->first_open_destination &&
        view->last_status.empty()) {
      view->last_status = OpenStatus(unit.row);
    }
    if (!unit.ended && ListOf(unit.row) == UnitList::kReady) {
      const absl::Time due = absl::FromUnixMicros(unit.row.due_us());
      if (!view->next_attempt || due < *view->next_attempt) view->next_attempt = due;
    }
  }
  view->state = StateOf(*view, now);
}

absl::StatusOr<MessageView> Load(const TablesReader& reader, const QueueId& id, absl::Time now,
                                 const AttemptRuns& runs) {
  MessageView view;
  view.queue_id = id;
  HOLDFAST_ASSIGN_OR_RETURN(view.row, ReadMessage(reader, id));
  if (view.row.unit_count() == 1) {
    HOLDFAST_RETURN_IF_ERROR(ReadOnlyUnit(reader, id, &view.units));
  } else {
    HOLDFAST_RETURN_IF_ERROR(ReadUnits(reader, OpenUnitsOf(id), false, &view.units));
  }
  if (view.units.empty()) return absl::NotFoundError("the message has left the queue");
  if (view.row.unit_count() > view.units.size()) {
    HOLDFAST_RETURN_IF_ERROR(ReadUnits(reader, EndedUnitsOf(id), true, &view.units));
  }
  std::sort(view.units.begin(), view.units.end(),
            [](const UnitView& a, const UnitView& b) { return a.key < b.key; });
  Summarise(now, runs, &view);
  view.mailing_pauses = ReadMailingGate(reader, view.row.envelope().mailing()).pauses;
  return view;
}

// A message stands in a list once for each of its units there; the first of them speaks for it.
bool SpeaksForMessage(const MessageView& view, const ListKey& place, bool at_destination) {
  for (const UnitView& unit : view.units) {
    if (unit.ended || ListOf(unit.row) != place.list) continue;
    if (at_destination && unit.row.destination() != place.destination) continue;
    return unit.key == place.unit;
  }
  return false;
}

// The ranges of keys that a filter makes it sufficient to read, in the order of keys.
std::vector<KeyRange> RangesFor(const QueueFilter& filter) {
  std::vector<UnitList> lists = {UnitList::kReady, UnitList::kIntent, UnitList::kHeld};
  if (filter.state == MessageState::kHeld) lists = {UnitList::kHeld};
  if (filter.state == MessageState::kInDoubt) lists = {UnitList::kIntent};
  const bool exact = NamesOneDestination(filter);
  std::vector<KeyRange> ranges;
  if (exact) {
    const std::string destination = absl::AsciiStrToLower(filter.destination);
    for (UnitList list : lists) ranges.push_back(ListRange(list, destination));
  } else if (lists.size() == 1) {
    ranges.push_back(ListRange(lists[0]));
  } else {
    ranges.push_back(PrefixRange(FamilyPrefix(KeyFamily::kMessage)));
  }
  return ranges;
}

// Serves the reads of a listing in the order of ids: the message row that its scan is at, and open
// units from a scan that runs ahead.
class ReadAhead final : public TablesReader {
 public:
  explicit ReadAhead(const TablesReader& reader) : reader_(reader) {}

  // The views are valid until the next call.
  void SetCurrent(std::string_view key, std::string_view value) { current_ = {key, value}; }

  std::optional<std::string> Get(std::string_view key) const override {
    if (key == current_.first) return std::string(current_.second);
    if (key.front() != static_cast<char>(KeyFamily::kOpenUnit)) return reader_.Get(key);
    while (!units_.empty() && units_.front().first < key) units_.pop_front();
    if (units_.empty()) {
      reader_.Scan(key, PrefixRange(FamilyPrefix(KeyFamily::kOpenUnit)).to, kUnitsAhead,
                   [this](std::string_view found, std::string_view value) {
                     units_.emplace_back(found, value);
                     return true;
                   });
    }
    if (units_.empty() || units_.front().first != key) return reader_.Get(key);
    return units_.front().second;
  }
  ScanEnd Scan(std::string_view from, std::string_view to, size_t rows_max,
               const Visitor& visitor) const override {
    return reader_.Scan(from, to, rows_max, visitor);
  }
  absl::Status status() const override { return reader_.status(); }

 private:
  static constexpr size_t kUnitsAhead = 64;

  const TablesReader& reader_;
  std::pair<std::string_view, std::string_view> current_;
  mutable std::deque<std::pair<std::string, std::string>> units_;
};

class Lister {
 public:
  Lister(const TablesReader& reader, const QueueFilter& filter, absl::Time now, size_t page_size,
         size_t rows_scan_max, const AttemptRuns& runs)
      : reader_(reader),
        filter_(filter),
        runs_(runs),
        now_(now),
        page_size_(page_size),
        rows_left_(rows_scan_max) {}

  absl::StatusOr<QueuePage> Run(std::string_view page_token) {
    std::vector<KeyRange> ranges = RangesFor(filter_);
    if (!page_token.empty()) {
      while (!ranges.empty() && !StartAtToken(page_token, &ranges.front()).ok()) {
        ranges.erase(ranges.begin());
      }
      if (ranges.empty())
        return absl::InvalidArgumentError("the page token does not belong to this list");
    }
    for (const KeyRange& range : ranges) {
      const ScanEnd end = reader_.Scan(
          range.from, range.to, rows_left_,
          [this](std::string_view key, std::string_view value) { return Take(key, value); });
      HOLDFAST_RETURN_IF_ERROR(bad_);
      HOLDFAST_RETURN_IF_ERROR(reader_.status());
      if (!end.complete) {
        page_.next_page_token = last_.empty() ? TokenFor(range.from) : TokenAfter(last_);
        break;
      }
      rows_left_ -= std::min(rows_left_, end.rows);
    }
    return std::move(page_);
  }

 private:
  bool Take(std::string_view key, std::string_view value) {
    std::optional<ListKey> place = DecodeListKey(key);
    std::optional<QueueId> id = place ? place->unit.queue_id : DecodeQueueIdKey(key);
    if (!id) {
      bad_ = absl::DataLossError("unreadable key");
      return false;
    }
    ahead_.SetCurrent(key, value);
    absl::StatusOr<MessageView> view = Load(place ? reader_ : ahead_, *id, now_, runs_);
    if (!view.ok()) {
      // A reader that sees batches as they come may have lost the message since the scan began.
      if (view.status().code() != absl::StatusCode::kNotFound) bad_ = view.status();
      last_ = key;
      return bad_.ok();
    }
    last_ = key;
    const bool exact = NamesOneDestination(filter_);
    if (place && !IsFirstPlace(*view, *place, exact)) return true;
    if (MatchesFilter(*view, filter_, now_)) page_.messages.push_back(*std::move(view));
    return page_.messages.size() < page_size_;
  }

  // With one destination and all states a message may stand in several lists.
  bool IsFirstPlace(const MessageView& view, const ListKey& place, bool exact) const {
    if (!SpeaksForMessage(view, place, exact)) return false;
    const bool all_lists =
        filter_.state != MessageState::kHeld && filter_.state != MessageState::kInDoubt;
    if (!all_lists) return true;
    for (const UnitView& unit : view.units) {
      const bool here = !unit.ended && unit.row.destination() == place.destination;
      if (here && ListOf(unit.row) < place.list) return false;
    }
    return true;
  }

  const TablesReader& reader_;
  ReadAhead ahead_{reader_};
  const QueueFilter& filter_;
  const AttemptRuns& runs_;
  const absl::Time now_;
  const size_t page_size_;
  size_t rows_left_;
  QueuePage page_;
  std::string last_;
  absl::Status bad_;
};

// The ids of a group's messages that may match a filter, in ascending order. The unit lists are
// ordered by due time, so they help only if they are short enough to be sorted.
class AscendingIds {
 public:
  AscendingIds(const TablesReader& reader, const QueueFilter& filter, const QueueId& after,
               size_t sorted_max)
      : reader_(reader), after_(after) {
    for (const KeyRange& range : RangesFor(filter)) {
      complete_ = range.from != FamilyPrefix(KeyFamily::kMessage) && Read(range, sorted_max);
      if (!complete_) break;
    }
    if (!complete_) ids_.clear();
  }

  std::optional<QueueId> Peek() {
    constexpr size_t kBatch = 128;
    if (ids_.empty() && !complete_) {
      KeyRange range = PrefixRange(FamilyPrefix(KeyFamily::kMessage));
      range.from = MessageKey(after_);
      complete_ = Read(range, kBatch);
    }
    return ids_.empty() ? std::nullopt : std::optional(*ids_.begin());
  }
  QueueId Pop() { return after_ = ids_.extract(ids_.begin()).value(); }
  absl::Status status() const { return bad_.ok() ? reader_.status() : bad_; }

 private:
  bool Read(const KeyRange& range, size_t rows_max) {
    const auto take = [this](std::string_view key, std::string_view) {
      const std::optional<ListKey> place = DecodeListKey(key);
      const std::optional<QueueId> id = place ? place->unit.queue_id : DecodeQueueIdKey(key);
      if (!id) bad_ = absl::DataLossError("unreadable key");
      if (id && *id > after_) ids_.insert(*id);
      return bad_.ok();
    };
    return reader_.Scan(range.from, range.to, rows_max, take).complete;
  }

  const TablesReader& reader_;
  QueueId after_;
  std::set<QueueId> ids_;
  bool complete_ = false;
  absl::Status bad_;
};

}  // namespace

absl::StatusOr<MergedPage> ListOldestMessages(const std::vector<ListedGroup>& groups,
                                              const QueueFilter& filter, absl::Time now,
                                              size_t page_size, std::string_view page_token,
                                              size_t rows_scan_max) {
  std::optional<QueueId> last = page_token.empty() ? QueueId() : QueueId::Parse(page_token);
  if (!last) return absl::InvalidArgumentError("invalid page token");
  std::vector<AscendingIds> ids;
  for (const ListedGroup& one : groups) ids.emplace_back(*one.reader, filter, *last, rows_scan_max);
  MergedPage page;
  page.messages.resize(groups.size());
  for (size_t read = 0, found = 0;; ++read) {
    size_t lowest = ids.size();
    for (size_t i = 0; i < ids.size(); ++i) {
      if (ids[i].Peek() && (lowest == ids.size() || ids[i].Peek() < ids[lowest].Peek())) lowest = i;
      HOLDFAST_RETURN_IF_ERROR(ids[i].status());
    }
    if (lowest == ids.size()) return page;
    if (read > 0 && (read >= rows_scan_max || found >= page_size)) break;
    last = ids[lowest].Pop();
    absl::StatusOr<MessageView> view =
        Load(*groups[lowest].reader, *last, now, groups[lowest].runs);
    if (view.status().code() == absl::StatusCode::kNotFound) continue;  // It has just ended.
    HOLDFAST_RETURN_IF_ERROR(view.status());
    if (!MatchesFilter(*view, filter, now)) continue;
    page.messages[lowest].push_back(*std::move(view));
    ++found;
  }
  page.next_page_token = last->ToString();
  return page;
}

absl::StatusOr<QueuePage> ListMessages(const TablesReader& reader, const QueueFilter& filter,
                                       absl::Time now, size_t page_size,
                                       std::string_view page_token, size_t rows_scan_max,
                                       const AttemptRuns& runs) {
  return Lister(reader, filter, now, std::max<size_t>(page_size, 1),
                std::max<size_t>(rows_scan_max, 1), runs)
      .Run(page_token);
}

absl::StatusOr<MessageView> ShowMessage(const TablesReader& reader, const QueueId& id,
                                        absl::Time now, const AttemptRuns& runs) {
  return Load(reader, id, now, runs);
}

absl::StatusOr<rows::RememberedRow> Remembered(const TablesReader& reader, const QueueId& id) {
  std::optional<std::string> value = reader.Get(RememberedKey(id));
  HOLDFAST_RETURN_IF_ERROR(reader.status());
  if (!value) return absl::NotFoundError("unknown queue id");
  rows::RememberedRow row;
  HOLDFAST_RETURN_IF_ERROR(DecodeRow(*value, &row));
  return row;
}

std::optional<AttemptKey> IntentOf(const rows::UnitRow& unit) {
  if (!unit.has_intent()) return std::nullopt;
  const rows::AttemptRow& intent = unit.intent();
  return AttemptKey{intent.attempt_id(), intent.node_id(), intent.boot_id()};
}

absl::StatusOr<InDoubtPage> ListInDoubt(const TablesReader& reader, size_t max,
                                        std::string_view page_token) {
  KeyRange range = ListRange(UnitList::kIntent);
  HOLDFAST_RETURN_IF_ERROR(StartAtToken(page_token, &range));
  InDoubtPage page;
  std::string last;
  absl::Status bad;
  const ScanEnd end = reader.Scan(
      range.from, range.to, std::max<size_t>(max, 1), [&](std::string_view key, std::string_view) {
        std::optional<ListKey> place = DecodeListKey(key);
        if (!place) bad = absl::DataLossError("unreadable key");
        if (!bad.ok()) return false;
        last = key;
        absl::StatusOr<rows::UnitRow> unit = ReadUnit(reader, place->unit);
        if (!unit.ok()) return true;  // Settled since the scan began.
        const std::optional<AttemptKey> attempt = IntentOf(*unit);
        if (!attempt) return true;  // So was this one.
        page.units.push_back({place->unit, place->destination, *attempt,
                              absl::FromUnixMicros(unit->intent().stamped_us()),
                              unit->in_doubt_count(), unit->recipients_open()});
        return true;
      });
  HOLDFAST_RETURN_IF_ERROR(bad);
  HOLDFAST_RETURN_IF_ERROR(reader.status());
  if (!end.complete) page.next_page_token = TokenAfter(last);
  return page;
}

absl::StatusOr<DoubtCounts> CountInDoubt(const TablesReader& reader, const AttemptRuns& runs) {
  DoubtCounts counts;
  absl::Status bad;
  // Attempts under way are bounded, and so are these rows.
  const KeyRange range = ListRange(UnitList::kIntent);
  reader.Scan(range.from, range.to, kUnitsMax, [&](std::string_view key, std::string_view) {
    const std::optional<ListKey> place = DecodeListKey(key);
    if (!place) bad = absl::DataLossError("unreadable key");
    if (!bad.ok()) return false;
    const absl::StatusOr<rows::UnitRow> unit = ReadUnit(reader, place->unit);
    if (!unit.ok() || !unit->has_intent() || (runs && runs(unit->intent()))) return true;
    ++counts.units;
    counts.recipients += unit->recipients_open();
    return true;
  });
  HOLDFAST_RETURN_IF_ERROR(bad);
  HOLDFAST_RETURN_IF_ERROR(reader.status());
  return counts;
}

absl::StatusOr<std::vector<QueueId>> ListStaleSubmissions(const TablesReader& reader,
                                                          absl::Time older_than, size_t max) {
  // Ids ascend with time, so the stale ones stand first.
  KeyRange range = PrefixRange(FamilyPrefix(KeyFamily::kChunk));
  range.to = ChunksOf(QueueId::FirstAt(older_than)).from;
  std::vector<QueueId> ids;
  while (ids.size() < max) {
    std::optional<ChunkParts> parts;
    reader.Scan(range.from, range.to, 1, [&parts](std::string_view key, std::string_view) {
      parts = DecodeChunkKey(key);
      return false;
    });
    HOLDFAST_RETURN_IF_ERROR(reader.status());
    if (!parts) break;
    ids.push_back(parts->queue_id);
    range.from = ChunksOf(parts->queue_id).to;
  }
  return ids;
}

absl::StatusOr<std::vector<rows::AuditRow>> ListAudit(const TablesReader& reader, size_t max) {
  HOLDFAST_ASSIGN_OR_RETURN(rows::TotalsRow totals, ReadTotals(reader));
  std::vector<rows::AuditRow> audit;
  for (uint64_t at = totals.audit_next(); at > totals.audit_first() && audit.size() < max; --at) {
    std::optional<std::string> value = reader.Get(AuditKey(at - 1));
    HOLDFAST_RETURN_IF_ERROR(reader.status());
    if (!value) break;  // Replaced since the totals were read.
    HOLDFAST_RETURN_IF_ERROR(DecodeRow(*value, &audit.emplace_back()));
  }
  return audit;
}

absl::StatusOr<std::optional<rows::AuditRow>> EndInAudit(const TablesReader& reader,
                                                         const QueueId& id) {
  std::optional<rows::AuditRow> last;
  const KeyRange range = PrefixRange(FamilyPrefix(KeyFamily::kAudit));
  reader.Scan(range.from, range.to, kAuditRowsMax, [&](std::string_view, std::string_view value) {
    // Most lines are about others: their bytes tell.
    if (value.find(id.text()) == std::string_view::npos) return true;
    rows::AuditRow row;
    if (!DecodeRow(value, &row).ok() || row.queue_id() != id.text()) return true;
    const std::string& verb = row.verb();
    if (verb == "suppressed" || verb == "remove" || verb == "bounce") last = std::move(row);
    return true;
  });
  HOLDFAST_RETURN_IF_ERROR(reader.status());
  return last;
}

std::string_view MessageStateName(MessageState state) {
  switch (state) {
    case MessageState::kAny:
      return "any";
    case MessageState::kActive:
      return "active";
    case MessageState::kDeferred:
      return "deferred";
    case MessageState::kHeld:
      return "held";
    case MessageState::kInDoubt:
      return "in doubt";
  }
  return "any";
}

}  // namespace holdfast::queue
