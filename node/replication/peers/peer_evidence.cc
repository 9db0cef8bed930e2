#include "node/replication/peers/peer_evidence.h"

#include "node/replication/peers/formation_check.h"
#include "node/replication/peers/peer_calls.h"

namespace holdfast::node {

void PeerEvidence::OnHello(NodeId peer, const peer_call::Hello& said, const peer_call::Hello& own,
                           absl::Duration now) {
  const Formation formation = CompareFormations(said, own);
  other_formations_.erase(peer);
  if (formation == Formation::kSame || other_formations_.size() >= kKnownNodesMax) return;
  // A recovery by an earlier release shows only by its removal of all other nodes.
  other_formations_[peer] = {
      now, formation != Formation::kUnrelated || said.receiver_removed() || own.receiver_removed()};
}

void PeerEvidence::OnRefusal(NodeId peer, const peer_call::Hello& said, const peer_call::Hello& own,
                             absl::Duration now) {
  OnHello(peer, said, own, now);
  const Formation formation = CompareFormations(said, own);
  if (formation == Formation::kSuccessor) {
    if (exclusion_.recovered.size() < kKnownNodesMax) exclusion_.recovered.insert(peer);
  } else if (formation != Formation::kPredecessor) {
    exclusion_.removed |= said.receiver_removed();
  }
}

PeerEvidence::Findings PeerEvidence::At(absl::Duration now) const {
  Findings findings{exclusion_, {}, {}};
  for (const auto& [peer, met] : other_formations_) {
    if (now - met.at < kLifetime) (met.is_split ? findings.split : findings.unrelated).insert(peer);
  }
  return findings;
}

}  // namespace holdfast::node
