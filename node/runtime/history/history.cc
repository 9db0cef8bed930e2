#include "node/runtime/history/history.h"

#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <limits>
#include <system_error>

#include "base/log.h"
#include "base/text.h"
#include "node/runtime/history/covers.h"
#include "node/runtime/history/mail_events.h"
#include "node/runtime/store/free_space.h"

namespace holdfast::node {
namespace {

// Events of this interval are written together, and share index rows.
constexpr std::chrono::milliseconds kGatherFor(200);
// The pause between two parts fetched from peers, so that other work has priority.
constexpr std::chrono::milliseconds kPauseBetweenParts(50);
constexpr std::chrono::seconds kIdleFor(1);
constexpr absl::Duration kMaintenanceInterval = absl::Seconds(10);
constexpr absl::Duration kRetryInterval = absl::Minutes(10);
constexpr uint64_t kBytesMin = 64 << 20;
// With less free space, history would be suspended again at once.
constexpr uint64_t kResumeFreeBytesMin = 1 << 20;
// Stands for the infinite past, which has no value in microseconds.
constexpr int64_t kAllIsKept = std::numeric_limits<int64_t>::min();
// Readers stop waiting for a peer that has not responded for this long.
constexpr absl::Duration kSilentFor = absl::Seconds(30);

}  // namespace

History::History(const Parts& parts, const Options& options)
    : parts_(parts),
      options_(options),
      kept_since_us_(kAllIsKept),
      next_retry_(parts.clock.SinceBoot() + kRetryInterval),
      applied_(options.applied) {}

std::unique_ptr<History> History::Start(const Parts& parts, const Options& options) {
  std::unique_ptr<History> history(new History(parts, options));
  absl::StatusOr<std::unique_ptr<HistoryStore>> opened = history->OpenStore(/*resuming=*/false);
  if (opened.ok()) {
    history->UseStore(*std::move(opened));
    history->NoteStart();
  } else {
    history->Fail(opened.status());
  }
  history->thread_ = std::thread([history = history.get()] { history->Run(); });
  pthread_setname_np(history->thread_.native_handle(), "hf-history");
  return history;
}

History::~History() { Stop(); }

absl::StatusOr<std::unique_ptr<HistoryStore>> History::OpenStore(bool resuming) const {
  absl::StatusOr<std::unique_ptr<HistoryStore>> opened = HistoryStore::Open(options_.store);
  if (opened.ok() || absl::IsResourceExhausted(opened.status())) return opened;
  // The fault that suspended history may last, and says nothing about the files.
  if (resuming && !absl::IsDataLoss(opened.status())) return opened;
  Log(LogLevel::kWarn, "history_begun_anew",
      {{"reason", Message(opened.status())}, {"directory", options_.store.directory}});
  std::error_code error;
  std::filesystem::remove_all(options_.store.directory, error);
  return HistoryStore::Open(options_.store);
}

void History::UseStore(std::unique_ptr<HistoryStore> store) {
  store_ = std::move(store);
  covers_ = store_->covers();
  MutexLock lock(mutex_);
  published_store_ = store_;
}

void History::TryResume() {
  const absl::Duration now = parts_.clock.SinceBoot();
  if (now < next_maintenance_) return;
  next_maintenance_ = now + kMaintenanceInterval;
  const absl::StatusOr<FreeSpace> free = FreeSpaceOf(options_.store.directory);
  if (free.ok() && free->bytes < kResumeFreeBytesMin) return;
  absl::StatusOr<std::unique_ptr<HistoryStore>> opened = OpenStore(/*resuming=*/true);
  if (!opened.ok()) return;
  HistoryStore& store = **opened;
  if (!store.Write({}, HistoryStore::Covers(store.covers())).ok()) return;
  UseStore(*std::move(opened));
  Log(LogLevel::kInfo, "history_resumed");
  MutexLock lock(mutex_);
  published_ = covers_;
  for (const auto& [group, last] : applied_) {
    if (published_[group].reached() < last) work_.lost[group] = last;
  }
  written_number_ = work_.number;
  if (!work_.lost.empty()) ++work_.number;
  status_ = absl::OkStatus();
}

void History::NoteStart() {
  const absl::Time now = parts_.clock.Now();
  for (const auto& [group, applied] : options_.applied) {
    history::GroupCover& cover = covers_[group];
    if (cover.reached() >= applied) continue;
    AddGap(cover.reached() + 1, applied, now, &cover);
    cover.set_last_event(0);
    Reach(applied, now, &cover);
  }
  if (const absl::Status written = store_->Write({}, covers_); !written.ok()) return Fail(written);
  Publish(covers_, 0);
}

void History::Stop() {
  {
    MutexLock lock(mutex_);
    stopping_ = true;
    changed_.NotifyAll();
  }
  if (thread_.joinable()) thread_.join();
}

void History::Fail(const absl::Status& why) {
  Log(LogLevel::kError, "history_stopped",
      {{"reason", Message(why)},
       {"advice",
        "history resumes when it can be written; use another node for `holdfast trace`"}});
  if (store_ != nullptr) store_->Close();
  next_maintenance_ = parts_.clock.SinceBoot() + kMaintenanceInterval;
  MutexLock lock(mutex_);
  status_ = MakeStatus(absl::StatusCode::kUnavailable, "history is suspended on this node: {}",
                       Message(why));
  work_.taken.clear();
  work_.lost.clear();
  queued_events_ = 0;
  written_.NotifyAll();
}

void History::OnApplied(GroupId group, AppliedBatch batch) {
  MutexLock lock(mutex_);
  applied_[group] = batch.last;
  if (!status_.ok() || stopping_) return;
  ++work_.number;
  const size_t events = batch.events.size();
  const auto lost = work_.lost.find(group);
  if (lost != work_.lost.end() || queued_events_ + events > kQueuedEventsMax) {
    work_.lost[group] = batch.last;
    return;
  }
  const bool first = work_.taken.empty();
  work_.taken.push_back({group, std::move(batch)});
  queued_events_ += events;
  const bool half_full = queued_events_ > kQueuedEventsMax / 2 && !write_now_;
  if (half_full) write_now_ = true;
  if (first || half_full) changed_.NotifyOne();
}

void History::OnReplaced(GroupId group, raft::LogIndex last) {
  MutexLock lock(mutex_);
  applied_[group] = last;
  if (!status_.ok() || stopping_) return;
  ++work_.number;
  work_.lost[group] = last;
  changed_.NotifyOne();
}

History::Work History::Await() {
  MutexLock lock(mutex_);
  const auto idle = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return work_.taken.empty() && work_.lost.empty() && work_.questions.empty() && !work_.answer;
  };
  if (idle() && !stopping_) changed_.WaitFor(mutex_, kIdleFor);
  const auto until =
      std::chrono::steady_clock::now() + (work_.taken.empty() ? kPauseBetweenParts : kGatherFor);
  while (!idle() && !write_now_ && !stopping_ && std::chrono::steady_clock::now() < until) {
    changed_.WaitFor(mutex_, until - std::chrono::steady_clock::now());
  }
  write_now_ = false;
  queued_events_ = 0;
  const uint64_t number = work_.number;
  Work work = std::exchange(work_, {});
  work_.number = number;
  return work;
}

void History::Run() {
  while (true) {
    Work work = Await();
    if (!work.taken.empty() || !work.lost.empty()) {
      WriteTaken(work);
    } else {
      MutexLock lock(mutex_);
      if (stopping_) return;
    }
    if (const absl::Status suspended = status(); !suspended.ok()) {
      for (const Question& question : work.questions) question.reply(suspended);
      if (work.answer) asking_ = false;
      TryResume();
      continue;
    }
    for (const Question& question : work.questions) Answer(question);
    if (work.answer) TakePart(work.answer->first, work.answer->second);
    if (!status().ok()) continue;
    AskForGap();
    RunMaintenance();
  }
}

void History::WriteTaken(Work& work) {
  const absl::Time now = parts_.clock.Now();
  std::map<GroupId, std::vector<AppliedBatch*>> batches;
  for (Taken& taken : work.taken) batches[taken.group].push_back(&taken.batch);
  MailEventMaker maker;
  EventFrame frame;
  const MailEventMaker::Visitor add = [&frame](const auto& logged) { frame.Add(logged); };
  HistoryStore::Covers changed;
  for (const auto& [group, of_group] : batches) {
    history::GroupCover& cover = covers_[group];
    uint64_t previous = cover.last_event();
    frame.Begin(group);
    for (AppliedBatch* const waiting : of_group) {
      // Freed while it is still in the processor's cache.
      const AppliedBatch batch = std::move(*waiting);
      if (parts_.onlooker != nullptr) parts_.onlooker->Look(group, batch);
      maker.Make(batch, cover.reached(), &previous, add);
      Reach(batch.last, now, &cover);
    }
    cover.set_last_event(previous);
    changed[group] = cover;
  }
  for (const auto& [group, last] : work.lost) {
    history::GroupCover& cover = covers_[group];
    if (parts_.onlooker != nullptr) parts_.onlooker->Miss(group, last);
    // These are another replica's rows, possibly of another log if the cluster had lost its quorum.
    if (last < cover.reached()) cover.set_reached(last);
    Log(LogLevel::kWarn, "history_gap",
        {{"group", group.value()}, {"first", cover.reached() + 1}, {"last", last}});
    AddGap(cover.reached() + 1, last, now, &cover);
    cover.set_last_event(0);
    Reach(last, now, &cover);
    changed[group] = cover;
  }
  if (const absl::Status written = store_->WriteFrame(frame, changed); !written.ok()) {
    return Fail(written);
  }
  Publish(changed, work.number);
}

void History::Publish(const HistoryStore::Covers& covers, uint64_t number) {
  MutexLock lock(mutex_);
  for (const auto& [group, cover] : covers) published_[group] = cover;
  written_number_ = std::max(written_number_, number);
  written_.NotifyAll();
}

absl::Time History::kept_since() const {
  const int64_t us = kept_since_us_.load();
  return us == kAllIsKept ? absl::InfinitePast() : absl::FromUnixMicros(us);
}

absl::Status History::status() const {
  MutexLock lock(mutex_);
  return status_;
}

std::string History::Warning() const {
  const absl::Status suspended = status();
  if (suspended.ok()) return "";
  return format("{}. It resumes when {} can be written again; mail is not affected",
                Message(suspended), options_.store.directory);
}

std::shared_ptr<const HistoryStore> History::store() const {
  MutexLock lock(mutex_);
  return published_store_;
}

HistoryStore::Covers History::covers() const {
  MutexLock lock(mutex_);
  return published_;
}

void History::CatchUp(absl::Duration timeout) {
  const auto until = std::chrono::steady_clock::now() + absl::ToChronoMilliseconds(timeout);
  MutexLock lock(mutex_);
  const uint64_t wanted = work_.number;
  while (written_number_ < wanted && status_.ok() && !stopping_ &&
         std::chrono::steady_clock::now() < until) {
    write_now_ = true;
    changed_.NotifyOne();
    written_.WaitFor(mutex_, until - std::chrono::steady_clock::now());
  }
}

uint64_t History::WaitForMore(uint64_t seen, absl::Duration timeout) {
  MutexLock lock(mutex_);
  if (written_number_ <= seen && status_.ok() && !stopping_) {
    written_.WaitFor(mutex_, absl::ToChronoMilliseconds(timeout));
  }
  return written_number_;
}

void History::RunMaintenance() {
  const absl::Duration now = parts_.clock.SinceBoot();
  if (now < next_maintenance_) return;
  next_maintenance_ = now + kMaintenanceInterval;
  FollowDisk();
  const absl::Time kept = store_->KeptSince();
  kept_since_us_.store(kept == absl::InfinitePast() ? kAllIsKept : absl::ToUnixMicros(kept));
  const absl::Time oldest = parts_.clock.Now() - options_.store.keep_for;
  if (options_.store.clock == nullptr || options_.store.clock->confirmed()) {
    for (auto& [group, cover] : covers_) ForgetGaps(oldest, &cover);
  }
  if (now >= next_retry_) {
    next_retry_ = now + kRetryInterval;
    MutexLock lock(mutex_);
    tried_.clear();
  }
  if (const absl::Status tidied = store_->Tidy(); !tidied.ok()) Fail(tidied);
}

void History::FollowDisk() {
  bytes_.store(store_->bytes());
  const absl::StatusOr<FreeSpace> free = FreeSpaceOf(options_.store.directory);
  if (!free.ok()) return;
  const uint64_t room = bytes_.load() + free->bytes;
  const uint64_t others = 2 * options_.disk_reserve_bytes;
  const uint64_t ours = std::clamp(room > others ? room - others : 0, kBytesMin,
                                   std::max(kBytesMin, options_.store.bytes_max));
  // Round to steps, because the free space changes constantly.
  store_->Limit(ours == options_.store.bytes_max ? ours : ours / kBytesMin * kBytesMin);
}

bool History::IsLasting(GroupId group, const history::Gap& gap) const {
  if (parts_.peers.alone()) return true;
  const std::vector<NodeId> peers = parts_.peers.peers();
  const absl::Duration silent_before = parts_.clock.SinceBoot() - kSilentFor;
  MutexLock lock(mutex_);
  const auto tried = tried_.find({group, gap.first()});
  const auto has_nothing = [&](const NodeId& peer) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    const auto silence = silent_.find(peer);
    return (tried != tried_.end() && tried->second.contains(peer)) ||
           (silence != silent_.end() && silence->second.since < silent_before);
  };
  return std::all_of(peers.begin(), peers.end(), has_nothing);
}

}  // namespace holdfast::node
