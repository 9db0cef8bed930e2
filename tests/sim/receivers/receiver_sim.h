// tests/sim/receivers/receiver_sim.h
// Runs a node's real permits and adaptive limits against model receivers, on a simulated clock. A
// mailing never runs out of mail, and a transactional message comes every 20 seconds. Raft, the
// scheduler and SMTP are left out, so that hundreds of seeds take a minute.
// Threads: one.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tests/sim/receivers/model_receiver.h"

namespace holdfast::raft_test {

struct ReceiverRun {
  uint64_t seed = 0;
  ReceiverModel model;
  // Of the allowed rate, from minute 10 to 20; for a receiver that closes, 20 to 30 after it opens.
  double share = 0;
  // The time for as much mail as the limits allow in the first minute, divided by that minute.
  double time_ratio = 0;
  uint64_t delivered = 0;
  uint64_t throttling_replies = 0;
  double node_minutes = 0;                // The length of the run, times its nodes.
  double latency = 0;                     // The 95th percentile of transactional mail, in seconds.
  uint64_t connections_while_closed = 0;  // After the first minute.
};

// One receiver of each kind. `trace` prints each deferral.
std::vector<ReceiverRun> RunReceivers(uint64_t seed, bool trace = false);

struct ReceiverSummary {
  double share = 0;        // The mean of a seed's receivers that nine of ten seeds reach.
  double reply_ratio = 0;  // Replies divided by their target, which four of five receivers keep.
  uint64_t connections_while_closed = 0;  // The most.
  std::string text;
};
ReceiverSummary SummarizeReceivers(uint64_t first_seed, uint64_t seeds);

}  // namespace holdfast::raft_test
