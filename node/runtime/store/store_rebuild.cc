#include "node/runtime/store/store_rebuild.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/utf8.h"
#include "node/runtime/cluster/full_disks.h"
#include "node/runtime/store/disk_probe.h"
#include "node/runtime/store/free_space.h"
#include "node/runtime/store/rebuild_files.h"
#include "node/runtime/store/store_proof.h"
#include "proto/maintenance.pb.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kRebuildCallTimeout = absl::Seconds(3);
constexpr absl::Duration kComparisonInterval = absl::Seconds(30);
constexpr size_t kReplacedStoresMax = 3;

// Members may lag, so the answer that is furthest ahead counts.
int RankOfAnswer(const absl::StatusOr<peer_call::Rebuild>& answer) {
  if (absl::IsAlreadyExists(answer.status())) return 7;
  if (answer.ok() && answer->state() != peer_call::Rebuild::POSSIBLE) return 4 + answer->state();
  if (absl::IsFailedPrecondition(answer.status()) || absl::IsPermissionDenied(answer.status()) ||
      absl::IsUnimplemented(answer.status()))
    return 3;
  if (absl::IsAborted(answer.status())) return 2;
  return answer.ok() ? 1 : 0;
}

}  // namespace

uint64_t RebuildMargin(const NodeSettings& settings) {
  return kSpaceToOpen.bytes + BodyFloor(settings.storage.disk_reserve_bytes);
}

StoreRebuild::StoreRebuild(const NodeSettings& settings, const Clock& clock, PeerRoom& room,
                           const peer_call::Rebuild& request)
    : data_dir_(settings.data_dir),
      clock_(clock),
      room_(room),
      margin_bytes_(RebuildMargin(settings)) {
  Merge(request);
  request_.set_token(RebuildToken(data_dir_));
  room_.Withdraw();
}

void StoreRebuild::Merge(const peer_call::Rebuild& request) {
  request_.clear_discard();
  request_.MergeFrom(request);
  request_.set_reason(MendUtf8(CutUtf8(request_.reason(), kBeatTextBytesMax)));
}

absl::StatusOr<peer_call::Rebuild> StoreRebuild::Ask(bool dry_run) {
  peer_call::Request request;
  *request.mutable_rebuild() = request_;
  request.mutable_rebuild()->set_dry_run(dry_run);
  absl::StatusOr<peer_call::Rebuild> best = absl::UnavailableError(
      "no member of the cluster answers; if most stores are lost, see "
      "docs/runbooks/lost-majority.md, and if all are, docs/runbooks/salvage.md");
  for (const auto& [peer, absence] : room_.gate().Absences()) {
    if (absence.kind() == "node_refused") best = absl::UnavailableError(absence.text());
  }
  for (const auto& [peer, answer] : room_.AskAll(request, kRebuildCallTimeout)) {
    const auto one =
        answer.ok() ? absl::StatusOr<peer_call::Rebuild>(answer->rebuild()) : answer.status();
    if (RankOfAnswer(one) > RankOfAnswer(best)) best = one;
  }
  has_begun_ |= best.ok() && best->state() != peer_call::Rebuild::POSSIBLE;
  return best;
}

StoreRebuild::Progress StoreRebuild::RefusedWith(const absl::Status& refusal) {
  const std::string text(Message(refusal));
  if (absl::IsAlreadyExists(refusal)) request_.set_token(RebuildToken(data_dir_, request_.token()));
  if (has_begun_) return {Progress::kBegun, text};
  if (absl::IsFailedPrecondition(refusal)) return {Progress::kRefused, text};
  if (absl::IsPermissionDenied(refusal))
    return {Progress::kRefused, text, {"node rebuild", {}, {{"again"}}}};
  return {Progress::kDelayed, text, {"cluster status"}};
}

bool StoreRebuild::HasVerifiedCopy() {
  peer_call::Request request;
  request.mutable_scrub()->set_start(scrubbing_.empty());
  for (const auto& [peer, answer] : room_.AskAll(request, kRebuildCallTimeout)) {
    admin::NodeScrub scrub;
    if (!answer.ok() || !scrub.ParseFromString(answer->scrub().report())) continue;
    if (request.scrub().start()) scrubbing_.insert(peer);
    if (scrubbing_.contains(peer) && !scrub.running() && scrub.error().empty() &&
        scrub.unrepaired() == 0 && scrub.damaged_files().empty())
      return true;
  }
  return false;
}

std::optional<StoreRebuild::Progress> StoreRebuild::DiscardObstacle(uint64_t lacking_bytes) {
  // After the beginning there is no way back, and the new store can wait for room.
  if (!has_begun_ && DiscardableBytes(data_dir_) < lacking_bytes)
    return Progress{
        Progress::kDelayed, "the disk has no room for a copy of the queue", {"queue summary"}};
  if (!request_.discard())
    return Progress{Progress::kRefused,
                    "the disk has no room for both stores",
                    {"node rebuild", {}, {{"discard"}}}};
  if (!HasVerifiedCopy())
    return Progress{Progress::kVerifying,
                    "no other node has verified its store yet",
                    {"cluster scrub", {}, {{"watch"}}}};
  if (is_commanded()) return std::nullopt;
  // Only a doubt is remembered: the deletion needs a current proof.
  if (doubt_.empty() || clock_.SinceBoot() >= next_comparison_) {
    doubt_ = DoubtAboutStores();
    next_comparison_ = clock_.SinceBoot() + kComparisonInterval;
  }
  if (doubt_.empty()) return std::nullopt;
  return Progress{Progress::kRefused,
                  format("the disk has no room for both stores, and the old one may have the only "
                         "copy of some mail ({}); free space, or salvage it first",
                         doubt_),
                  {"node rebuild", {}, {{"discard"}}}};
}

std::string StoreRebuild::DoubtAboutStores() {
  const auto ask = [this](const peer_call::Request& request) {
    return room_.AskAll(request, kRebuildCallTimeout);
  };
  std::vector<std::string> directories = OldStores(data_dir_);
  directories.push_back(data_dir_);
  for (const std::string& directory : directories) {
    const auto result = CompareStore(directory, ProcessesOfPeers(room_, clock_.SinceBoot()), ask);
    if (!result.ok()) return std::string(Message(result.status()));
    if (!result->doubt.empty()) return result->doubt;
  }
  return "";
}

std::optional<StoreRebuild::Progress> StoreRebuild::OwnObstacle(bool discard) {
  // After the beginning the old store is useless, so a new one must be possible.
  if (!discard) {
    const absl::StatusOr<FreeSpace> free = FreeSpaceOf(data_dir_);
    absl::Status works = free.ok() ? CheckSpaceToOpen(data_dir_, *free) : free.status();
    if (works.ok()) works = CheckWritable(data_dir_);
    if (!works.ok()) return Progress{Progress::kDelayed, std::string(Message(works))};
  }
  if (is_commanded()) return std::nullopt;
  if (!room_.loaded().ok() && !absl::IsFailedPrecondition(room_.loaded()) &&
      StoreContentBytes(data_dir_) > 0)
    return Progress{Progress::kRefused,
                    "without the file `forming`, the store may be of another formation",
                    {"node rebuild"}};
  if (const size_t count = KeptStores(data_dir_).size() + OldStores(data_dir_).size();
      count >= kReplacedStoresMax)
    return Progress{Progress::kRefused,
                    format("the node already has {} old stores that may have mail", count),
                    {"node rebuild"}};
  // Members send heartbeats only to the address that they know for this node.
  const auto is_recent = [this](const auto& one) {
    return clock_.SinceBoot() - one.second.heard < Peers::kSilentAfter;
  };
  if (std::ranges::none_of(room_.beats().All(), is_recent))
    return Progress{Progress::kDelayed,
                    "the members do not reach this process at the node's address. Stop it if it is "
                    "a clone, and rebuild it if the node has moved",
                    {"node rebuild"}};
  return std::nullopt;
}

StoreRebuild::Progress StoreRebuild::Step() {
  if (const absl::Status mounted = CheckMounted(data_dir_); !mounted.ok() && !is_commanded())
    return {Progress::kRefused, std::string(Message(mounted)), {"node rebuild"}};
  const absl::StatusOr<peer_call::Rebuild> answer = Ask(/*dry_run=*/true);
  if (!answer.ok()) return RefusedWith(answer.status());
  if (answer->state() == peer_call::Rebuild::BEGUN) return {Progress::kBegun};
  const uint64_t needed = answer->store_bytes() + margin_bytes_;
  const absl::StatusOr<FreeSpace> space = FreeSpaceOf(data_dir_);
  if (!space.ok()) return RefusedWith(space.status());
  const uint64_t free = space->bytes;
  const bool discard = free < needed && (!has_begun_ || DiscardableBytes(data_dir_) > 0);
  if (std::optional<Progress> obstacle = discard ? DiscardObstacle(needed - free) : std::nullopt) {
    if (has_begun_) obstacle->state = Progress::kBegun;
    return *obstacle;
  }
  if (answer->state() == peer_call::Rebuild::POSSIBLE) {
    if (const auto obstacle = has_begun_ ? std::nullopt : OwnObstacle(discard)) return *obstacle;
    if (const absl::Status begun = Ask(/*dry_run=*/false).status(); !begun.ok())
      return RefusedWith(begun);
    Log(LogLevel::kWarn, "rebuild_began", {{"reason", request_.reason()}});
    return {Progress::kBegun};
  }
  const absl::Status replaced = ReplaceStore(data_dir_, request_.token(), answer->count(), discard);
  if (!replaced.ok()) return RefusedWith(replaced);
  Log(LogLevel::kWarn, "store_replaced",
      {{"rebuild", answer->count()}, {"old_store", discard ? "deleted" : "kept"}});
  return {Progress::kReplaced};
}

}  // namespace holdfast::node
