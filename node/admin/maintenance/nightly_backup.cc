#include "node/admin/maintenance/nightly_backup.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "node/common/backup_file.h"

namespace holdfast::node {
namespace {

constexpr int kBackupHour = 3;
// holdfast-backup.timer, where it still runs, has had its turn by then.
constexpr absl::Duration kBackupDelay = absl::Minutes(30);
constexpr absl::Duration kFirstBackupAfter = absl::Hours(1);
constexpr absl::Duration kBackupPoll = absl::Minutes(1);
constexpr absl::Duration kBackupRetryMin = absl::Seconds(1);
constexpr absl::Duration kBackupRetryMax = absl::Minutes(10);

// The condition of holdfast-backup.timer. What an operator has made of those units stays in effect.
bool HasCustomBackupUnits() {
  return std::ranges::any_of(FileNamesIn("/etc/systemd/system"), [](const std::string& name) {
    return name.starts_with("holdfast-backup.");
  });
}

std::string BackupDirectoryOf(const NodeSettings& settings) {
  return settings.backup.directory.empty() ? settings.data_dir + "/backups"
                                           : settings.backup.directory;
}

}  // namespace

bool IsBackupDue(std::optional<absl::Time> newest, absl::Time now, absl::Duration uptime,
                 absl::TimeZone zone) {
  if (!newest) return uptime >= kFirstBackupAfter;
  const absl::CivilDay night(absl::ToCivilHour(now - kBackupDelay, zone) - kBackupHour);
  return *newest < absl::FromCivil(absl::CivilHour(night) + kBackupHour, zone);
}

NightlyBackup::NightlyBackup(Parts parts)
    : parts_(std::move(parts)), directory_(BackupDirectoryOf(parts_.settings)) {
  parts_.metrics.AddGaugeFunction(
      "holdfast_backup_timestamp_seconds",
      "The time of the newest nightly backup; 0: none, or they are off.", [this] {
        return static_cast<double>(
            absl::ToUnixSeconds(parts_.health.backup().newest.value_or(absl::UnixEpoch())));
      });
  parts_.metrics.AddGaugeFunction(
      "holdfast_backup_failing", "1 while the nightly backup fails.",
      [this] { return parts_.health.backup().warning.empty() ? 0.0 : 1.0; });
  const BackupSettings& settings = parts_.settings.backup;
  if (!settings.enabled || (!settings.is_explicit && HasCustomBackupUnits())) {
    Log(LogLevel::kInfo, "backup_off",
        {{"reason", settings.enabled ? "/etc/systemd/system has holdfast-backup units"
                                     : "backup.enabled is false"}});
    return;
  }
  parts_.health.SetBackup({.enabled = true});
  thread_.Post([this] { Run(); });
}

void NightlyBackup::Stop() {
  {
    MutexLock lock(mutex_);
    stopping_ = true;
    stopped_.NotifyAll();
  }
  thread_.Stop();
}

bool NightlyBackup::Wait(absl::Duration duration) {
  MutexLock lock(mutex_);
  if (!stopping_) stopped_.WaitFor(mutex_, absl::ToChronoMilliseconds(duration));
  return !stopping_;
}

void NightlyBackup::Run() {
  while (!parts_.has_cluster()) {
    if (!Wait(kBackupRetryMin)) return;
  }
  const absl::Duration started = parts_.clock.SinceBoot();
  absl::Duration backoff = kBackupRetryMin;
  while (true) {
    const absl::Time now = parts_.clock.Now();
    BackupHealth state{.enabled = true, .newest = NewestBackup(FileNamesIn(directory_), now)};
    absl::Status status;
    if (IsBackupDue(state.newest, now, parts_.clock.SinceBoot() - started, absl::LocalTimeZone())) {
      status = Write(now);
      if (status.ok()) state.newest = now;
    } else if (!parts_.settings.backup.directory.empty()) {
      status = MakeDirectory(directory_);  // A wrong setting shows at once.
    }
    if (!Wait(absl::ZeroDuration())) return;
    if (!status.ok()) {
      Log(LogLevel::kWarn, "backup_failed", {{"reason", Message(status)}});
      state.warning = format("the nightly backup fails: {}; see `backup` in `man holdfast-node`",
                             Message(status));
    }
    parts_.health.SetBackup(std::move(state));
    if (!Wait(status.ok() ? kBackupPoll : backoff)) return;
    backoff = status.ok() ? kBackupRetryMin : std::min(2 * backoff, kBackupRetryMax);
  }
}

absl::Status NightlyBackup::Write(absl::Time now) {
  const std::string path = format("{}/{}", directory_, BackupName(now));
  const auto produce = [this](const AppendToFile& append) {
    return parts_.produce([&](std::string_view bytes) {
      return Wait(absl::ZeroDuration()) ? append(bytes) : absl::CancelledError();
    });
  };
  HOLDFAST_RETURN_IF_ERROR(MakeDirectory(directory_));
  HOLDFAST_RETURN_IF_ERROR(StreamNewFile(path, produce, {.secret = true}));
  Log(LogLevel::kInfo, "backup_written", {{"file", path}});
  return PruneBackups(directory_, parts_.settings.backup.keep, now);
}

}  // namespace holdfast::node
