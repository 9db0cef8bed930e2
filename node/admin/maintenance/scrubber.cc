#include "node/admin/maintenance/scrubber.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "node/admin/maintenance/scrub_file.h"
#include "node/config/small_file.h"
#include "node/replication/groups/group_tables.h"
#include "node/runtime/store/amnesia.h"
#include "queue/state/row_bodies.h"

namespace holdfast::node {
namespace {

// These two keep the file below kSmallFileBytesMax.
constexpr int kListedBodiesMax = 32;
constexpr int kListedFilesMax = 8;
// Bodies are read in the order of their rows, so the rate must also limit the number of reads.
constexpr uint64_t kChargedBodyBytesMin = 16 << 10;
constexpr uint64_t kScrubBurstBytes = 256 << 10;
constexpr absl::Duration kScrubIdlePoll = absl::Seconds(1);
constexpr absl::Duration kListedCheckInterval = absl::Seconds(6);  // Over the mender's pause.
constexpr absl::Duration kFetchPauseMax = absl::Minutes(10);
constexpr absl::Duration kScrubRepeatAfter = absl::Hours(1);
// Longer than the interval of status heartbeats plus the lifetime of a cached overview.
constexpr absl::Duration kFindingsSpreadTime = absl::Milliseconds(2500);

// Earlier findings stay, so that their alert does not end while the scrub runs.
void ResetForNewScrub(absl::Time now, admin::NodeScrub& scrub) {
  scrub.set_running(true);
  scrub.mutable_started()->set_seconds(absl::ToUnixSeconds(now));
  scrub.clear_error();
  scrub.clear_steps_done();
  scrub.clear_bodies();
  scrub.clear_bytes();
  scrub.clear_repaired();
  scrub.set_unrepaired(scrub.damage_size());
}

uint64_t DamagedItemsOf(const admin::NodeScrub& scrub) {
  return scrub.unrepaired() + scrub.damaged_files_size();
}

}  // namespace

Scrubber::Scrubber(const Parts& parts)
    : parts_(parts),
      path_(parts.settings.data_dir + "/scrub"),
      groups_(parts.store.groups()),
      bytes_total_(parts.registry.AddCounter("holdfast_scrub_bytes_total",
                                             "Bytes that scrubs have verified.")),
      repaired_total_(parts.registry.AddCounter(
          "holdfast_scrub_repaired_total", "Damaged bodies and files that scrubs have repaired.")),
      repair_({parts, parts.store, parts.host, [this] { return !Wait(absl::ZeroDuration()); }}),
      rate_(parts.settings.storage.scrub_bytes_per_second, kScrubBurstBytes) {
  const std::optional<std::string> file = ReadSmallFile(path_).value_or(std::string());
  saved_ = file.value_or("");
  scrub_ = ScrubAtStartup(file, parts.settings.node_id, parts.clock.Now(),
                          parts.settings.storage.scrub_interval);
  scrub_.set_steps(groups_.size());
  Publish();
  AddGauges();
  thread_.Post([this] { Run(); });
}

void Scrubber::AddGauges() {
  parts_.registry.AddGaugeFunction("holdfast_scrub_running", "1 while a scrub runs.",
                                   [this] { return Report().running() ? 1.0 : 0.0; });
  parts_.registry.AddGaugeFunction(
      "holdfast_scrub_unrepaired", "Damaged bodies and files that are not repaired.",
      [this] { return static_cast<double>(DamagedItemsOf(Report())); });
  parts_.registry.AddGaugeFunction(
      "holdfast_scrub_finished_timestamp_seconds", "The end of the last complete scrub; 0: none.",
      [this] { return static_cast<double>(Report().finished().seconds()); });
  parts_.registry.AddGaugeFunction(
      "holdfast_scrub_behind",
      "1 if the last scrub failed, or the running one takes longer than its interval.", [this] {
        const admin::NodeScrub scrub = Report();
        const absl::Duration age =
            parts_.clock.Now() - absl::FromUnixSeconds(scrub.started().seconds());
        const bool is_slow = scrub.running() && age > parts_.settings.storage.scrub_interval;
        return is_slow || !scrub.error().empty() ? 1.0 : 0.0;
      });
}

void Scrubber::Start() {
  MutexLock lock(mutex_);
  requested_ = true;
  ResetForNewScrub(parts_.clock.Now(), published_);
  changed_.NotifyAll();
}

admin::NodeScrub Scrubber::Report() const {
  MutexLock lock(mutex_);
  admin::NodeScrub scrub = published_;
  if (!scrub.damaged_files().empty()) scrub.set_advice(DamageAdvice(parts_.settings.data_dir));
  return scrub;
}

void Scrubber::Stop() {
  {
    MutexLock lock(mutex_);
    stopping_ = true;
    changed_.NotifyAll();
  }
  thread_.Stop();
}

void Scrubber::Run() {
  while (!stopping_) {
    BeginIfDue();
    Save();
    RetryListed();
    if (scrub_.running()) {
      Step();
    } else {
      (void)Wait(kScrubIdlePoll);
    }
  }
}

void Scrubber::BeginIfDue() {
  const absl::Time now = parts_.clock.Now();
  const raft::StoreCounters counters = parts_.store.Counters();
  const absl::Duration left = absl::FromUnixSeconds(scrub_.next().seconds()) - now;
  const bool clock_went_back = left > parts_.settings.storage.scrub_interval + kScrubRepeatAfter;
  const bool is_due = left <= absl::ZeroDuration() || clock_went_back ||
                      counters.damage_found != seen_.damage_found;
  {
    MutexLock lock(mutex_);
    if (!std::exchange(requested_, false) && (scrub_.running() || !is_due)) return;
  }
  seen_ = counters;
  check_at_ = fetch_at_ = fetch_pause_ = absl::ZeroDuration();
  ResetForNewScrub(now, scrub_);
  Log(LogLevel::kInfo, "scrub_started");
}

void Scrubber::Step() {
  const uint32_t step = scrub_.steps_done();
  if (step >= groups_.size()) return Finish(absl::OkStatus());
  admin::NodeScrub before = scrub_;
  const absl::Status status = step == 0 ? VerifyFiles() : VerifyBodies(groups_[step]);
  const uint64_t rewritten = parts_.store.Counters().bodies_rewritten;
  CountRepaired(rewritten - std::exchange(seen_.bodies_rewritten, rewritten));
  if (!Wait(absl::ZeroDuration())) {
    if (!stopping_) return;
    // The next start repeats this step, and counts everything again except its repairs.
    before.set_repaired(scrub_.repaired());
    scrub_ = std::move(before);
    return Save();
  }
  if (!status.ok()) return Finish(status);
  scrub_.set_steps_done(step + 1);
}

absl::Status Scrubber::VerifyFiles() {
  HOLDFAST_ASSIGN_OR_RETURN(
      const raft::FileCheck check,
      parts_.store.VerifyFiles([this](uint64_t bytes) { return Pace(bytes, bytes); }));
  CountRepaired(check.repaired);
  scrub_.clear_damaged_files();
  for (const std::string& damage : check.damaged) {
    Log(LogLevel::kError, "store_unrepairable",
        {{"reason", damage}, {"advice", DamageAdvice(parts_.settings.data_dir)}});
    if (scrub_.damaged_files_size() < kListedFilesMax) scrub_.add_damaged_files(ScrubText(damage));
  }
  const auto is_table = [](const std::string& text) { return text.find(".sst: ") != text.npos; };
  if (std::ranges::none_of(check.damaged, is_table)) return absl::OkStatus();
  // Reading a damaged row would stop the node. The operator should choose when it stops.
  return absl::DataLossError("the bodies were not verified, because a table is damaged");
}

absl::Status Scrubber::VerifyBodies(GroupId group) {
  const auto verify = [&](const std::string& row_key, const queue::BodyRef& ref) {
    if (!parts_.store.ReadBody({group, ref.index, ref.term, ref.ordinal}).ok()) {
      Repair(repair_.Describe(group, row_key, ref));
    }
    scrub_.set_bodies(scrub_.bodies() + 1);
    return Pace(ref.bytes, std::max<uint64_t>(ref.bytes, kChargedBodyBytesMin));
  };
  return queue::VisitOwnedBodies(GroupReader(*parts_.store.Reader(group)), verify);
}

void Scrubber::Repair(admin::DamagedBody body) {
  if (std::ranges::contains(scrub_.damage(), KeyOfDamaged(body), KeyOfDamaged)) return;
  const BodyRepair::Result result = repair_.Try(body, /*fetch=*/true);
  if (result == BodyRepair::Result::kIntact) CountRepaired(1);
  if (result != BodyRepair::Result::kPending) return;
  scrub_.set_unrepaired(scrub_.unrepaired() + 1);
  if (scrub_.damage_size() < kListedBodiesMax) *scrub_.add_damage() = std::move(body);
  fetch_at_ = fetch_pause_ = absl::ZeroDuration();
}

void Scrubber::RetryListed() {
  const absl::Duration now = parts_.clock.SinceBoot();
  if (now < check_at_) return;
  const bool fetch = now >= fetch_at_;
  for (int i = scrub_.damage_size() - 1; i >= 0 && !stopping_; --i) {
    const BodyRepair::Result result = repair_.Try(*scrub_.mutable_damage(i), fetch);
    if (result == BodyRepair::Result::kPending) continue;
    if (result == BodyRepair::Result::kIntact) CountRepaired(1);
    scrub_.mutable_damage()->DeleteSubrange(i, 1);
    scrub_.set_unrepaired(scrub_.unrepaired() - 1);
  }
  check_at_ = parts_.clock.SinceBoot() + kListedCheckInterval;
  if (!fetch) return;
  fetch_pause_ = std::clamp(2 * fetch_pause_, kListedCheckInterval, kFetchPauseMax);
  fetch_at_ = now + fetch_pause_;
}

void Scrubber::Finish(const absl::Status& status) {
  if (parts_.settings.cluster && DamagedItemsOf(scrub_) > 0) {
    // The operator's next command may go to another node, which must know of the damage by then.
    Save();
    if (!Wait(kFindingsSpreadTime)) return;
  }
  const absl::Time now = parts_.clock.Now();
  absl::Time next =
      absl::FromUnixSeconds(scrub_.started().seconds()) + parts_.settings.storage.scrub_interval;
  if (!status.ok() || std::cmp_greater(scrub_.unrepaired(), scrub_.damage_size())) {
    next = std::min(next, now + kScrubRepeatAfter);
  }
  scrub_.set_running(false);
  scrub_.set_error(ScrubText(Message(status)));
  scrub_.mutable_next()->set_seconds(absl::ToUnixSeconds(std::max(next, now + kScrubIdlePoll)));
  if (status.ok()) scrub_.mutable_finished()->set_seconds(absl::ToUnixSeconds(now));
  Log(status.ok() && scrub_.unrepaired() == 0 ? LogLevel::kInfo : LogLevel::kError, "scrub_ended",
      {{"bodies", scrub_.bodies()},
       {"bytes", scrub_.bytes()},
       {"repaired", scrub_.repaired()},
       {"unrepaired", DamagedItemsOf(scrub_)},
       {"reason", status.ok() ? "complete" : scrub_.error()}});
  Save();
}

void Scrubber::CountRepaired(uint64_t count) {
  scrub_.set_repaired(scrub_.repaired() + count);
  repaired_total_.Increment(count);
}

bool Scrubber::Pace(uint64_t bytes, uint64_t charged_bytes) {
  if (!Wait(absl::ZeroDuration())) return false;
  scrub_.set_bytes(scrub_.bytes() + bytes);
  bytes_total_.Increment(bytes);
  Publish();
  return Wait(rate_.Take(charged_bytes, parts_.clock.SinceBoot()));
}

bool Scrubber::Wait(absl::Duration duration) {
  MutexLock lock(mutex_);
  // After an early wakeup, the rate limit makes the next wait longer.
  if (!stopping_ && !requested_) changed_.WaitFor(mutex_, absl::ToChronoNanoseconds(duration));
  return !stopping_ && !requested_;
}

void Scrubber::Publish() {
  parts_.health.SetFileDamaged(!scrub_.damaged_files().empty());
  parts_.health.Report(
      {Problem::kStoreDamage,
       "",
       DamagedItemsOf(scrub_) == 0 ? "" : "the store has damage that is not repaired",
       {"cluster scrub", {}, {{"watch"}}}});
  MutexLock lock(mutex_);
  if (!requested_) published_ = scrub_;
}

void Scrubber::Save() {
  const std::string text = EncodeScrubFile(scrub_);
  // If it fails, as on a full disk, the next call tries again.
  if (text != saved_ && WriteDurably(path_, text).ok()) saved_ = text;
  Publish();
}

}  // namespace holdfast::node
