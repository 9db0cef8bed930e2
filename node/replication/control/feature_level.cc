#include "node/replication/control/feature_level.h"

#include "base/text.h"
#include "node/common/error_detail.h"

namespace holdfast::node {

absl::Status FeatureLevel::Check(uint32_t level, std::string_view what) const {
  if (build_.Has(level)) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kUnimplemented,
                    "{} is at feature level {}, and this build supports {} to {}: install a build "
                    "that supports it on this node",
                    what, level, build_.min, build_.max);
}

absl::Status FeatureLevel::CheckOrEnd(uint32_t level, std::string_view what) const {
  absl::Status status = Check(level, what);
  if (!status.ok()) on_foreign_(status);
  return status;
}

absl::Status FeatureLevel::Needs(uint32_t level) const {
  if (agreed() >= level) return absl::OkStatus();
  Remedy raise{"cluster raise-level"};
  if (level > build_.released_max) raise.options.push_back({"unreleased"});
  return WithRemedy(
      MakeStatus(absl::StatusCode::kFailedPrecondition, "needs feature level {}", level), raise,
      ": " + raise.Command());
}

absl::Status FeatureLevel::CheckPeer(NodeId peer, LevelRange speaks) const {
  const uint32_t level = agreed();
  if (speaks.max >= level) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kUnimplemented,
                    "node {} supports feature levels {} to {}, and this cluster is at level {}: "
                    "install a build on it that supports {}",
                    peer.value(), speaks.min, speaks.max, level, level);
}

}  // namespace holdfast::node
