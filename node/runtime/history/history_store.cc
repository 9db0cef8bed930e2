#include "node/runtime/history/history_store.h"

#include <pthread.h>
#include <rocksdb/cache.h>

#include <algorithm>
#include <charconv>
#include <filesystem>
#include <map>
#include <optional>
#include <system_error>
#include <tuple>
#include <utility>

#include "base/log.h"
#include "base/text.h"
#include "node/runtime/history/event_run.h"
#include "node/runtime/history/index_entry.h"
#include "queue/state/queue_types.h"

namespace holdfast::node {
namespace {

constexpr std::string_view kJournal = ".journal";
constexpr std::string_view kSealed = ".sst";
constexpr std::string_view kOtherFormat = "CURRENT";  // Marks a RocksDB database.
constexpr uint64_t kJournalBytesMin = 1 << 20;
constexpr uint64_t kJournalsPerStore = 16;
constexpr absl::Duration kJournalLife = absl::Hours(24);
// Node clocks differ, and an entry reaches other nodes a moment after its timestamp.
constexpr absl::Duration kClockSlack = absl::Minutes(2);
constexpr size_t kFoundAtOnce = 1'000;

absl::Time TimeOf(std::string_view queue_id) {
  const std::optional<queue::QueueId> id = queue::QueueId::Parse(queue_id);
  return id ? id->time() : absl::InfinitePast();
}

// Tracks whether all recipients of a message are final. Later segments then have no events for it,
// except for feedback.
class Ends {
 public:
  void Note(const std::string& queue_id, const admin::MailEvent& event) {
    if (event.queue_id() != queue_id) return;
    if (IsArrival(event.type())) recipients_ = event.recipients_size();
    if (IsFinal(event.type()) && !event.late()) ++ended_;
    if (IsRejection(event.type())) ended_ = recipients_;
  }
  bool all() const { return recipients_ >= 0 && ended_ >= recipients_; }

 private:
  int recipients_ = -1;  // Until its arrival is seen.
  int ended_ = 0;
};

// Feedback may be in another group than its message, so it is sorted by time, after all else.
int64_t FeedbackOrder(const admin::MailEvent& event) {
  return IsFeedback(event) ? event.time().seconds() * 1'000'000 + event.time().nanos() / 1000 : 0;
}

// Visits the events of the entries that concern a message. They may include other messages' events.
absl::Status VisitMessage(const Segment& segment, const std::string& queue_id,
                          const std::function<void(GroupId, history::LoggedEvent)>& visit) {
  IndexEntry from = MessageEntry(queue_id, {});
  std::optional<Segment::Run> run;
  GroupId run_group;
  while (true) {
    HOLDFAST_ASSIGN_OR_RETURN(const std::vector<IndexEntry> entries,
                              segment.Find(from, kFoundAtOnce));
    for (const IndexEntry& entry : entries) {
      const auto [group, index] = PlaceOf(entry);
      if (!run || run_group != group || index > run->last) {
        HOLDFAST_ASSIGN_OR_RETURN(run, segment.ReadRun(group, index));
        run_group = group;
      }
      if (!run) continue;
      const auto take = [&visit, group = group](history::LoggedEvent logged) {
        visit(group, std::move(logged));
        return true;
      };
      HOLDFAST_RETURN_IF_ERROR(VisitEvents(run->events, index, index, take, queue_id));
    }
    if (entries.size() < kFoundAtOnce) return absl::OkStatus();
    from = entries.back().Next();
  }
}

}  // namespace

std::string EventId(GroupId group, uint64_t index, uint32_t ordinal) {
  return format("{}-{}-{}", group.value(), index, ordinal);
}

HistoryStore::HistoryStore(const HistoryStoreOptions& options)
    : options_(options),
      cache_(rocksdb::NewLRUCache(options.cache_bytes)),
      bytes_max_(options.bytes_max) {}

HistoryStore::~HistoryStore() { Close(); }

void HistoryStore::Close() {
  stopping_ = true;  // The next start seals the journal.
  if (sealing_.joinable()) sealing_.join();
  if (reindexer_.joinable()) reindexer_.join();
}

std::string HistoryStore::PathOf(uint64_t number, std::string_view kind) const {
  return format("{}/{:06}{}", options_.directory, number, kind);
}

absl::StatusOr<std::unique_ptr<HistoryStore>> HistoryStore::Open(
    const HistoryStoreOptions& options) {
  std::unique_ptr<HistoryStore> store(new HistoryStore(options));
  HOLDFAST_RETURN_IF_ERROR(store->Load());
  if (store->reindexing_) {
    store->reindexer_ = std::thread([store = store.get()] { store->Reindex(); });
    pthread_setname_np(store->reindexer_.native_handle(), "hf-history-idx");
  }
  return store;
}

void HistoryStore::Reindex() {
  std::vector<std::shared_ptr<const SealedSegment>> segments;
  {
    MutexLock lock(mutex_);
    segments = sealed_;
  }
  bool failed = false;
  for (; !segments.empty() && !stopping_; segments.pop_back()) {
    const SealedSegment& old = *segments.back();
    if (old.facts().index_version() >= kIndexVersion) continue;
    const auto facts = old.Reindex(options_.directory + "/reindex.part", stopping_);
    std::error_code error;
    const uint64_t bytes = std::filesystem::file_size(old.path(), error);
    MutexLock lock(mutex_);
    const auto kept = std::ranges::find(sealed_, segments.back());
    if (kept == sealed_.end()) {  // It was dropped meanwhile.
      std::filesystem::remove(old.path(), error);
    } else if (facts.ok()) {
      *kept =
          std::make_shared<SealedSegment>(old.path(), *facts, error ? old.bytes() : bytes, cache_);
    } else if (!stopping_) {
      failed = true;
      Log(LogLevel::kWarn, "history_not_reindexed",
          {{"path", old.path()}, {"reason", holdfast::Message(facts.status())}});
    }
  }
  reindexing_ = failed || stopping_;
}

absl::Status HistoryStore::Load() {
  std::error_code error;
  std::filesystem::create_directories(options_.directory, error);
  std::filesystem::directory_iterator file(options_.directory, error);
  if (error) {
    const bool full = error == std::errc::no_space_on_device;
    return MakeStatus(full ? absl::StatusCode::kResourceExhausted : absl::StatusCode::kUnavailable,
                      "{}: {}", options_.directory, error.message());
  }
  uint64_t sealed = 0;
  std::vector<uint64_t> journals;
  for (; file != std::filesystem::directory_iterator() && !error; file.increment(error)) {
    const std::string name = file->path().filename();
    if (name == kOtherFormat)
      return absl::DataLossError("the history directory has an unsupported format");
    uint64_t number = 0;
    const char* const end = name.data() + name.size();
    const char* const rest = std::from_chars(name.data(), end, number).ptr;
    if (std::string_view(rest, end) == kSealed) sealed = std::max(sealed, number);
    if (std::string_view(rest, end) == kJournal) journals.push_back(number);
  }
  std::sort(journals.begin(), journals.end());
  if (sealed != 0) HOLDFAST_RETURN_IF_ERROR(LoadSealed(sealed));
  return LoadJournals(journals, sealed);
}

absl::Status HistoryStore::LoadSealed(uint64_t newest) {
  HOLDFAST_ASSIGN_OR_RETURN(const history::StoreState state,
                            SealedSegment(PathOf(newest, kSealed), {}, 0, cache_).ReadState());
  for (const auto& [group, cover] : state.covers()) covers_[GroupId(group)] = cover;
  MutexLock lock(mutex_);
  if (state.dropped_us() != 0) dropped_ = absl::FromUnixMicros(state.dropped_us());
  for (const history::SegmentFacts& facts : state.segments()) {
    const std::string path = PathOf(facts.number(), kSealed);
    std::error_code gone;
    const uint64_t bytes = std::filesystem::file_size(path, gone);
    if (gone) {  // It was dropped after that state was written.
      dropped_ = std::max(dropped_, absl::FromUnixMicros(facts.ended_us()));
    } else {
      if (facts.index_version() < kIndexVersion) reindexing_ = true;
      sealed_.push_back(std::make_shared<SealedSegment>(path, facts, bytes, cache_));
    }
  }
  return absl::OkStatus();
}

absl::Status HistoryStore::LoadJournals(const std::vector<uint64_t>& numbers, uint64_t sealed) {
  for (const uint64_t number : numbers) {
    // A journal after lost data would hide the gap.
    if (number <= sealed || (journal_ != nullptr && journal_->was_torn())) {
      std::error_code error;
      std::filesystem::remove(PathOf(number, kJournal), error);
      continue;
    }
    if (journal_ != nullptr) StartSealing(std::exchange(journal_, nullptr));
    HOLDFAST_RETURN_IF_ERROR(OpenJournal(number));
    was_torn_ = journal_->was_torn();
  }
  return journal_ == nullptr ? OpenJournal(sealed + 1) : absl::OkStatus();
}

absl::Status HistoryStore::OpenJournal(uint64_t number) {
  HOLDFAST_ASSIGN_OR_RETURN(journal_, Journal::Open(PathOf(number, kJournal), number, &covers_));
  MutexLock lock(mutex_);
  journals_.push_back(journal_);
  return absl::OkStatus();
}

absl::Status HistoryStore::Write(const std::vector<GroupEvents>& parts, const Covers& covers) {
  EventFrame frame;
  for (const GroupEvents& part : parts) {
    frame.Begin(part.group);
    for (const history::LoggedEvent& logged : part.events) frame.Add(logged);
  }
  return WriteFrame(frame, covers);
}

absl::Status HistoryStore::WriteFrame(EventFrame& frame, const Covers& covers) {
  for (const auto& [group, cover] : covers) covers_[group] = cover;
  HOLDFAST_RETURN_IF_ERROR(journal_->Write(frame, covers, Now()));
  uint64_t full = 0;
  {
    MutexLock lock(mutex_);
    HOLDFAST_RETURN_IF_ERROR(sealing_status_);
    full = std::clamp(bytes_max_ / kJournalsPerStore, kJournalBytesMin,
                      std::max(kJournalBytesMin, options_.journal_bytes));
  }
  return journal_->bytes() < full ? absl::OkStatus() : Roll();
}

absl::Status HistoryStore::Roll() {
  HOLDFAST_RETURN_IF_ERROR(AwaitSealing());
  const std::shared_ptr<Journal> ended = journal_;
  HOLDFAST_RETURN_IF_ERROR(OpenJournal(ended->number() + 1));
  StartSealing(ended);
  return absl::OkStatus();
}

absl::Status HistoryStore::AwaitSealing() {
  if (sealing_.joinable()) sealing_.join();
  MutexLock lock(mutex_);
  return sealing_status_;
}

void HistoryStore::StartSealing(std::shared_ptr<Journal> journal) {
  (void)AwaitSealing();  // The next Write() says what went wrong.
  history::StoreState state;
  for (const auto& [group, cover] : covers_) (*state.mutable_covers())[group.value()] = cover;
  {
    MutexLock lock(mutex_);
    if (dropped_ != absl::InfinitePast()) state.set_dropped_us(absl::ToUnixMicros(dropped_));
    for (const auto& segment : sealed_) *state.add_segments() = segment->facts();
  }
  *state.add_segments() = journal->Facts(Now());
  sealing_ = std::thread([this, journal = std::move(journal), state = std::move(state)] {
    const absl::Status sealed = Seal(*journal, state);
    MutexLock lock(mutex_);
    if (!absl::IsCancelled(sealed)) sealing_status_ = sealed;
  });
  pthread_setname_np(sealing_.native_handle(), "hf-history-seal");
}

absl::Status HistoryStore::Seal(const Journal& journal, const history::StoreState& state) {
  const std::string path = PathOf(journal.number(), kSealed);
  HOLDFAST_RETURN_IF_ERROR(SealedSegment::Write(journal, state, path, stopping_));
  std::error_code error;
  const uint64_t bytes = std::filesystem::file_size(path, error);
  if (error) {
    return MakeStatus(absl::StatusCode::kUnavailable, "sealing history: {}: {}", path,
                      error.message());
  }
  const history::SegmentFacts& facts = *state.segments().rbegin();
  {
    MutexLock lock(mutex_);
    sealed_.push_back(std::make_shared<SealedSegment>(path, facts, bytes, cache_));
    std::erase_if(journals_, [&journal](const auto& one) { return one.get() == &journal; });
  }
  // Readers keep it open. If the removal fails, the next start deletes it.
  std::filesystem::remove(journal.path(), error);
  return absl::OkStatus();
}

Segments HistoryStore::SegmentsSince(absl::Time since) const {
  Segments segments;
  MutexLock lock(mutex_);
  for (const auto& segment : sealed_) {
    if (segment->ended() >= since - kClockSlack) segments.push_back(segment);
  }
  segments.insert(segments.end(), journals_.begin(), journals_.end());
  return segments;
}

absl::Status HistoryStore::Find(const Term& term, std::string_view below, absl::Time since,
                                const std::function<bool(const std::string&)>& visit) const {
  IdCursor cursor = Cursor({term}, since);
  for (std::string id(below);;) {
    HOLDFAST_ASSIGN_OR_RETURN(id, cursor.Below(id));
    if (id.empty() || TimeOf(id) < since || !visit(id)) return absl::OkStatus();
  }
}

IdCursor HistoryStore::Cursor(const std::vector<Term>& terms, absl::Time since,
                              Damage* damage) const {
  return {SegmentsSince(since), terms, damage};
}

absl::StatusOr<HistoryStore::Message> HistoryStore::ReadMessage(const std::string& queue_id,
                                                                size_t events_max) const {
  return ReadMessage(queue_id, Reading{.events_max = events_max});
}

absl::StatusOr<HistoryStore::Message> HistoryStore::ReadMessage(const std::string& queue_id,
                                                                const Reading& reading) const {
  using EventOrder = std::tuple<int64_t, uint32_t, uint64_t, uint32_t>;
  std::map<EventOrder, admin::MailEvent> events;
  Message message;
  Ends ends;
  const auto take = [&](GroupId group, history::LoggedEvent logged) {
    admin::MailEvent& event = *logged.mutable_event();
    if (event.redelivery_of() == queue_id && message.redeliveries.size() < reading.events_max)
      message.redeliveries.push_back(event);
    if (event.queue_id() != queue_id && event.about() != queue_id) return;
    ends.Note(queue_id, event);
    if (events.size() >= reading.events_max &&
        (!reading.all_outcomes || event.type() == "deferred")) {
      ++message.left_out;
      return;
    }
    event.set_id(EventId(group, logged.index(), logged.ordinal()));
    const EventOrder place{FeedbackOrder(event), group.value(), logged.index(), logged.ordinal()};
    events[place] = std::move(event);
  };
  for (const std::shared_ptr<const Segment>& segment : SegmentsSince(TimeOf(queue_id))) {
    // Segments that filled a gap were written long after their mail.
    if (!reading.feedback && segment->newest_id() < queue_id) continue;
    if (absl::Status read = VisitMessage(*segment, queue_id, take); !read.ok()) {
      if (reading.damage == nullptr) return read;
      reading.damage->emplace(segment->path(), std::move(read));
    }
    if (ends.all() && !reading.feedback) break;
  }
  // Events that filled a gap are in a later segment than their successors.
  message.events.reserve(events.size());
  for (auto& [place, event] : events) message.events.push_back(std::move(event));
  return message;
}

absl::Status HistoryStore::ReadLog(GroupId group, uint64_t first, absl::Time since,
                                   const std::function<bool(history::LoggedEvent)>& visit) const {
  const Segments segments = SegmentsSince(since);
  while (true) {
    std::optional<Segment::Run> next;
    for (const std::shared_ptr<const Segment>& segment : segments) {
      const history::GroupRange range = segment->RangeOf(group);
      if (range.first() == 0 || range.last() < first) continue;
      if (next && range.first() >= next->first) continue;
      HOLDFAST_ASSIGN_OR_RETURN(auto run, segment->ReadRun(group, first));
      if (run && (!next || run->first < next->first)) next = std::move(run);
    }
    if (!next) return absl::OkStatus();
    bool goes_on = true;
    const auto take = [&](history::LoggedEvent logged) {
      logged.mutable_event()->set_id(EventId(group, logged.index(), logged.ordinal()));
      goes_on = visit(std::move(logged));
      return goes_on;
    };
    HOLDFAST_RETURN_IF_ERROR(VisitEvents(next->events, first, next->last, take));
    if (!goes_on) return absl::OkStatus();
    first = next->last + 1;
  }
}

void HistoryStore::Drop(absl::Time now) {
  const uint64_t all = bytes();
  std::vector<std::shared_ptr<const SealedSegment>> dropped;
  {
    MutexLock lock(mutex_);
    uint64_t left = all;
    auto kept = sealed_.begin();
    for (; kept != sealed_.end(); ++kept) {
      const SealedSegment& segment = **kept;
      if (left <= bytes_max_ && segment.ended() >= now - options_.keep_for) break;
      left -= std::min(left, segment.bytes());
      dropped_ = std::max(dropped_, segment.ended());
    }
    dropped.assign(sealed_.begin(), kept);
    sealed_.erase(sealed_.begin(), kept);
  }
  std::error_code error;
  for (const auto& segment : dropped) std::filesystem::remove(segment->path(), error);
}

void HistoryStore::Limit(uint64_t bytes_max) {
  MutexLock lock(mutex_);
  bytes_max_ = bytes_max;
}

uint64_t HistoryStore::bytes() const {
  uint64_t bytes = 0;
  MutexLock lock(mutex_);
  for (const auto& segment : sealed_) bytes += segment->bytes();
  for (const auto& journal : journals_) bytes += journal->bytes();
  return bytes;
}

absl::Time HistoryStore::Now() const {
  return options_.clock != nullptr ? options_.clock->Now() : absl::Now();
}

absl::Status HistoryStore::Tidy() {
  const bool age_known = options_.clock == nullptr || options_.clock->confirmed();
  const absl::Time now = age_known ? Now() : absl::InfinitePast();
  Drop(now);
  journal_->SortIndex();
  return journal_->begun() < now - kJournalLife ? Roll() : absl::OkStatus();
}

absl::Status HistoryStore::Flush() {
  HOLDFAST_RETURN_IF_ERROR(Roll());
  return AwaitSealing();
}

absl::Time HistoryStore::KeptSince() const {
  MutexLock lock(mutex_);
  return dropped_;
}

}  // namespace holdfast::node
