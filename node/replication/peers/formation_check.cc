#include "node/replication/peers/formation_check.h"

#include <absl/time/time.h>

#include <algorithm>
#include <string>
#include <string_view>

#include "base/text.h"

namespace holdfast::node {
namespace {

// A peer has sent it, so it may be anything.
std::string IncarnationText(std::string_view incarnation) {
  if (incarnation.empty()) return "0";
  return incarnation.size() == 32 &&
                 incarnation.find_first_not_of("0123456789abcdef") == std::string_view::npos
             ? std::string(incarnation.substr(0, 8))
             : "(unreadable)";
}

std::string StoreOriginText(const peer_call::StoreOrigin& store) {
  const absl::Time created = absl::FromUnixMicros(store.created_us());
  return format("{}, {}",
                store.created_us() == 0
                    ? "age unknown"
                    : absl::FormatTime("since %Y-%m-%d %H:%M:%S UTC", created, absl::UTCTimeZone()),
                store.has_messages() ? format("messages: {}", store.messages()) : "mail unknown");
}

// Distinguishes formations without an incarnation. One common token is enough, because a node may
// have drawn a second token while the others formed.
bool HaveOtherFirstTokens(const peer_call::StoreOrigin& a, const peer_call::StoreOrigin& b) {
  const auto& tokens = a.first_tokens();
  return tokens.size() > 1 && b.first_tokens_size() > 1 &&
         std::find_first_of(tokens.begin(), tokens.end(), b.first_tokens().begin(),
                            b.first_tokens().end()) == tokens.end();
}

}  // namespace

Formation CompareFormations(const peer_call::Hello& said, const peer_call::Hello& own) {
  const auto has_store = [](const peer_call::Hello& one) { return one.begun() || one.has_store(); };
  const auto follows = [](const peer_call::Hello& later, const peer_call::Hello& earlier) {
    return std::ranges::contains(later.store().recovered_from(), earlier.incarnation());
  };
  if (!has_store(said) || !has_store(own)) return Formation::kSame;
  if (HaveOtherFirstTokens(said.store(), own.store())) return Formation::kUnrelated;
  if (said.incarnation() == own.incarnation()) return Formation::kSame;
  if (follows(said, own)) return Formation::kSuccessor;
  return follows(own, said) ? Formation::kPredecessor : Formation::kUnrelated;
}

absl::Status CheckSameFormation(NodeId peer, const peer_call::Hello& said,
                                const peer_call::Hello& own) {
  const Formation formation = CompareFormations(said, own);
  if (formation == Formation::kSame) return absl::OkStatus();
  if (formation == Formation::kSuccessor) {
    return MakeStatus(absl::StatusCode::kFailedPrecondition,
                      "the cluster was recovered on node {} without this node. Keep both data "
                      "directories, and follow docs/runbooks/lost-majority.md",
                      peer.value());
  }
  return MakeStatus(absl::StatusCode::kFailedPrecondition,
                    "node {} belongs to incarnation {} of this cluster ({}), this node to {} ({}): "
                    "the cluster was formed twice, or recovered. Check the mounts, and keep both "
                    "data directories. `holdfastd salvage` exports the mail of either "
                    "(docs/runbooks/two-clusters.md)",
                    peer.value(), IncarnationText(said.incarnation()),
                    StoreOriginText(said.store()), IncarnationText(own.incarnation()),
                    StoreOriginText(own.store()));
}

}  // namespace holdfast::node
