// node/replication/peers/peer_locator.h
// PeerLocator decides which process is one peer, and when its address changes
// (docs/design/membership.md). The peer is the process that answers at its current address. Each
// new process that connects causes a probe of that address, and is refused from then on if another
// one answers. After a probe without an answer, the other known addresses are probed as well.
//
//   addresses = locator.StartRound(view, now);   // Probe all of them, then:
//   verdict = locator.EndRound(answers, now);
//
// Threads: thread-compatible. Pure.
// Limits:  kProcessesMax processes; the one that was silent for longest is forgotten first.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace holdfast::node {

class PeerLocator {
 public:
  static constexpr size_t kProcessesMax = 16;
  static constexpr absl::Duration kRoundInterval = absl::Seconds(2);

  struct View {
    std::string current;
    std::vector<std::string> configured;  // PeerBook::Configured().
    bool connected = false;               // This node's stream to `current` is open.
  };
  struct Answer {
    std::optional<uint64_t> process;  // nullopt: the peer does not answer there.
    bool verified = false;            // It accepts this node, and has passed the amnesia check.
  };
  struct Verdict {
    std::vector<uint64_t> refused;  // Processes whose streams must be ended.
    std::string moved_to;           // Empty: the address stays.
  };
  // A process that ran at the same time as the peer's.
  struct Duplicate {
    uint64_t process = 0;
    std::string address;  // Empty: unknown.
    absl::Duration seen;
  };

  // False: the process is refused. `announced`: as in raft::PeerProcess.
  bool Admit(uint64_t process, const std::optional<std::string>& announced, absl::Duration now);

  // The addresses to probe, the current one first; empty if no round is due. Abandons a round that
  // has not ended.
  std::vector<std::string> StartRound(const View& view, absl::Duration now);
  // One answer for each of those addresses.
  Verdict EndRound(const std::vector<Answer>& answers, absl::Duration now);

  // The most recent one.
  const std::optional<Duplicate>& duplicate() const { return duplicate_; }

 private:
  struct Caller {
    absl::Duration first_seen;
    absl::Duration last_seen;
    std::string announced = {};
    bool refused = false;
  };

  Caller& See(uint64_t process, absl::Duration now);
  std::vector<std::string> Alternatives(const View& view) const;
  // Makes `process` the peer, and returns those that are refused because of it.
  std::vector<uint64_t> Confirm(uint64_t process, absl::Duration now);
  // The index of the answer whose address is to be adopted.
  std::optional<size_t> Successor(const std::vector<Answer>& answers) const;

  std::map<uint64_t, Caller> callers_;
  std::optional<uint64_t> confirmed_;
  std::optional<Duplicate> duplicate_;
  std::vector<std::string> probed_;
  std::string silent_address_;  // The current address, if its last probe got no answer.
  bool round_wanted_ = false;
  absl::Duration round_started_;
  absl::Duration next_round_ = -absl::InfiniteDuration();
};

}  // namespace holdfast::node
