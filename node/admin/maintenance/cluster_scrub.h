// node/admin/maintenance/cluster_scrub.h
// Starts or queries the scrubs of all nodes through the node that the operator has called.
// Threads: any that may block.
#pragma once

#include "node/admin/maintenance/scrubber.h"
#include "node/replication/env/node_env.h"
#include "node/replication/peers/peer_gate.h"
#include "node/replication/peers/peers.h"

namespace holdfast::node {

// Answers the calls of other nodes. `scrubber` outlives the transport's Stop().
void ServeScrubCalls(PeerGate& gate, Scrubber& scrubber);

// A member that does not answer is listed with an error. kNotFound: the request names no member.
absl::Status AskScrubbers(const NodeEnv& env, Scrubber& local, const admin::ScrubRequest& request,
                          bool start, admin::ScrubResponse* response);

}  // namespace holdfast::node
