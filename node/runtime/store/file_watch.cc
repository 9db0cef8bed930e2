#include "node/runtime/store/file_watch.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "base/text.h"
#include "node/config/small_file.h"
#include "node/replication/env/node_health.h"

namespace holdfast::node {
namespace {

// Not `diverged`, which a runbook has the operator delete on running nodes.
constexpr const char* kWatchedSmallFiles[] = {"forming",        "store/forming",  "store/in-sync",
                                              "member",         "peer_addresses", "peer_ips",
                                              "recovered_from", "superseded"};
constexpr off_t kWatchedFileBytesMax = 1 << 20;
// Longer than the interval of a nightly job, so that the problem does not end between its runs.
constexpr absl::Duration kLossReportedFor = absl::Hours(25);

}  // namespace

void WatchedSmallFile::Remember() {
  FILE* const opened = std::fopen(format("{}/{}", directory_, name_).c_str(), "re");
  if (opened == nullptr) return;  // The next call tries again, also after the errors below.
  std::shared_ptr<FILE> file(opened, [](FILE* one) { (void)std::fclose(one); });
  struct stat found{};
  if (fstat(fileno(opened), &found) != 0 || found.st_size > kWatchedFileBytesMax) return;
  std::string content(static_cast<size_t>(found.st_size), '\0');
  if (std::fread(content.data(), 1, content.size(), opened) != content.size()) return;
  open_ = std::move(file);
  seen_ = found;
  content_ = std::move(content);
  has_failed_ = false;
}

absl::Status WatchedSmallFile::WriteAgain(bool exists) const {
  if (struct stat parent{}; stat(directory_.c_str(), &parent) == 0 && parent.st_dev != seen_.st_dev)
    return absl::FailedPreconditionError("its disk is not mounted there any more");
  // The owner may be writing a newer version, which must win.
  const std::string path = format("{}/{}", directory_, name_);
  const std::string copy = path + ".restored";
  HOLDFAST_RETURN_IF_ERROR(WriteDurably(copy, content_));
  if (struct stat now{}; exists && stat(path.c_str(), &now) == 0 && now.st_ino == seen_.st_ino)
    (void)unlink(path.c_str());  // If this fails, the next check finds the file short again.
  const int error = link(copy.c_str(), path.c_str()) == 0 || errno == EEXIST ? 0 : errno;
  // Replacing the copy syncs the directory, and so the link.
  absl::Status status =
      error == 0 ? WriteDurably(copy, "") : absl::UnavailableError(std::strerror(error));
  (void)unlink(copy.c_str());
  return status;
}

std::optional<raft::LostFile> WatchedSmallFile::Check() {
  struct stat found{};
  const bool exists = stat(format("{}/{}", directory_, name_).c_str(), &found) == 0;
  if (!exists && (errno != ENOENT || open_ == nullptr)) return std::nullopt;
  const bool is_same = exists && open_ != nullptr && found.st_ino == seen_.st_ino;
  if (exists && (!is_same || found.st_size >= seen_.st_size)) {
    if (!is_same || found.st_size > seen_.st_size) Remember();
    return std::nullopt;
  }
  const absl::Status written = WriteAgain(exists);
  if (written.ok()) Remember();
  if (!written.ok() && std::exchange(has_failed_, true)) return std::nullopt;
  raft::LostFile lost{name_, std::string(Message(written))};
  raft::LogLostFile(directory_, lost);
  return lost;
}

FileWatch::FileWatch(Parts parts) : parts_(std::move(parts)) {
  for (const char* name : kWatchedSmallFiles)
    (void)small_files_.emplace_back(parts_.data_dir, name).Check();  // Nothing can be lost yet.
  const auto pass = [this](const DutyPass& running) {
    const absl::Duration began = parts_.clock.SinceBoot();
    Check();
    // A thousandth of the time, unless the store has several thousand files. A pass that has copied
    // files says nothing about that, and the other program may still be deleting.
    const absl::Duration took =
        last_loss_ >= began ? absl::ZeroDuration() : parts_.clock.SinceBoot() - began;
    running.RunAgainIn(std::clamp(1000 * took, absl::Seconds(1), absl::Seconds(5)));
  };
  parts_.duties.Add(
      {.name = "lost_files", .context = context_, .interval = absl::Seconds(1), .pass = pass});
}

void FileWatch::Stop() {
  context_.Stop();
  Check();
}

void FileWatch::Check() {
  // The store first: it also creates the directories again.
  std::vector<raft::LostFile> lost = parts_.save_store_files();
  for (raft::LostFile& file : lost) file.name.insert(0, "store/");
  for (WatchedSmallFile& file : small_files_) {
    if (std::optional<raft::LostFile> one = file.Check()) lost.push_back(*std::move(one));
  }
  for (const raft::LostFile& file : lost) {
    if (failures_.erase(file.name) == 0) ++losses_;
    if (!file.failure.empty()) failures_[file.name] = file.failure;
    last_name_ = file.name;
    last_loss_ = parts_.clock.SinceBoot();
  }
  if (failures_.empty() && parts_.clock.SinceBoot() - last_loss_ > kLossReportedFor) losses_ = 0;
  parts_.health.Report(CurrentProblem());
}

Problem FileWatch::CurrentProblem() const {
  if (losses_ == 0) return {Problem::kStoreFileLost, "", ""};
  const std::string what =
      format("another program has deleted, renamed or truncated files in {} ({}, such as {})",
             parts_.data_dir, losses_, failures_.empty() ? last_name_ : failures_.begin()->first);
  if (failures_.empty())
    return {Problem::kStoreFileLost, "", format("{}; the node has restored them", what)};
  return {Problem::kStoreFileLost,
          "",
          format("{}; the node could not restore {}: {}", what, failures_.size(),
                 failures_.begin()->second),
          {"cluster scrub", {}, {{"watch"}}}};
}

}  // namespace holdfast::node
