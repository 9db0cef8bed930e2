// node/outbound/paths/stall_check.h
// StallCheck decides whether attempts stall or break because of the node that they leave from. The
// rule is the same for every cause: the address fails repeatedly at a stage that another node's
// address, the *witness*, passes at the same host. Finished work of the address refutes that.
//
// Up to the final dot, probes from both take turns, and the suspect gets more time than the witness
// needed. After the dot only real mail can be compared, which the caller does.
//
//   check.OnFailure(key, failure, now);   // or OnWork(), for each attempt
//   for (const StallOrder& order : check.Next(now, ...)) ... check.OnProbe(order, result, now);
//   for (const StallFinding& finding : check.TakeFindings()) ...
//
// Threads: thread-compatible. Pure; all times are Clock::SinceBoot().
// Limits:  the constants below.
#pragma once

#include <absl/time/time.h>

#include <compare>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/outbound/delivery/stage_probe.h"

namespace holdfast::node {

struct StallSample;  // What the caller needs for a probe.

struct PathKey {
  std::string address;
  std::string hop;
  friend auto operator<=>(const PathKey&, const PathKey&) = default;
};

// How far an attempt got. Later stages, and within a stage more content, ask more of a path.
struct PathReach {
  smtp::Phase phase = smtp::Phase::kConnect;
  uint64_t bytes = 0;
  bool Includes(const PathReach& other) const {
    return phase >= other.phase && bytes >= other.bytes;
  }
};

struct StallFailure {
  PathReach reach;
  std::string queue_id;
  // Sources are numbered: 0 is the suspect, and the witnesses follow. After the final dot, witness
  // 1 has delivered other mail meanwhile.
  size_t witnesses = 0;
  std::shared_ptr<const StallSample> sample = nullptr;
};

struct StallOrder {
  PathKey key;
  uint64_t round = 0;
  size_t source = 0;
  absl::Duration timeout;
  std::shared_ptr<const StallSample> sample;
  absl::Duration started;  // A caller that delays the probe updates this.
};

struct StallFinding {
  PathKey key;  // The hop is "*" if the address fails at kHopsToWiden next hops and works at none.
  StallFailure failure;
  size_t witness = 0;
};

class StallCheck {
 public:
  static constexpr size_t kPathsMax = 2000;
  static constexpr size_t kRoundsMax = 16;
  static constexpr size_t kHopsToWiden = 3;
  static constexpr absl::Duration kWitnessTimeout = absl::Seconds(30);

  bool empty() const { return paths_.empty(); }
  void OnFailure(const PathKey& key, StallFailure failure, absl::Duration now);
  // `prompt`: the attempt has not stalled, so the next failure is examined soon.
  void OnWork(const PathKey& key, const PathReach& reach, bool prompt, absl::Duration now);

  // The probes to start; each must be followed by one OnProbe(). Call about once a second.
  std::vector<StallOrder> Next(absl::Duration now,
                               const std::function<bool(const StallFailure&)>& may_probe);
  // False: its result would be ignored, so the probe need not start.
  bool Awaits(const StallOrder& order) const;
  void OnProbe(const StallOrder& order, StageResult result, absl::Duration now);
  std::vector<StallFinding> TakeFindings() { return std::exchange(findings_, {}); }

 private:
  struct Round {
    uint64_t number = 0;  // Changes with each turn, so that late results are ignored.
    size_t running = 0;
    size_t witness = 0;                          // 0: none has passed yet.
    std::optional<absl::Duration> witness_took;  // Set during the suspect's turn.
    uint32_t failures = 0;
    absl::Duration failed_for;
  };
  struct Path {
    std::optional<StallFailure> failure;  // Neither refuted nor examined yet.
    absl::Duration last_failed;
    absl::Duration due;
    absl::Duration backoff;
    std::optional<Round> round;
    bool is_faulty = false;  // A finding that counts towards widening.
    PathReach reach;
    bool works_elsewhere = false;  // Since its failure.
  };

  void Order(const PathKey& key, Path& path, absl::Duration now, std::vector<StallOrder>* orders);
  void Confirm(const PathKey& key, Path& path, size_t witness, absl::Duration now);
  static void Close(Path& path, absl::Duration now);

  std::map<PathKey, Path> paths_;
  std::map<std::string, PathReach> worked_;  // By address: the most since the last Next().
  std::vector<StallFinding> findings_;
  uint64_t turns_ = 0;
};

}  // namespace holdfast::node
