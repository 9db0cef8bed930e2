// node/outbound/pools/source_selector.h
// SourceSelector chooses the source address of each attempt with mail in a stream, and decides
// what the attempt's result means for that address.
//
// Of the addresses that one node holds and that have allowance, it takes the first of:
//   1. the address that the unit prefers, because of greylisting;
//   2. for a stream without a pool, this node's own address;
//   3. an address that is warming up, so that its allowance is used and grows;
//   4. the address of the connection that is probably still open;
//   5. the one that this node has not used for the longest time.
// Addresses that the receiver has refused for this unit come last. Each address is also within its
// adaptive limit. Outside pools, mail that a limit holds back uses another node's address only
// while that node does not need it, and never to get past a receiver that has closed.
//
// Threads:  owned by the apply context.
// Lifetime: everything in Parts outlives it.
// Limits:   remembers kPairsMax pairs of address and receiver, besides those with attempts.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "node/config/pool_settings.h"
#include "node/outbound/pools/address_holders.h"
#include "node/outbound/pools/source.h"
#include "node/outbound/pools/source_allowance.h"
#include "node/outbound/pools/source_usage.h"
#include "proto/command.pb.h"
#include "queue/schedule/receiver_limits.h"

namespace holdfast::node {

class SourceSelector {
 public:
  static constexpr size_t kPairsMax = 50'000;
  // A unit is tried from so many addresses before it bounces or waits for its retry.
  static constexpr int kAddressesPerUnitMax = 4;

  struct Parts {
    const SourceUsage& usage;
    const Clock& clock;
    NodeId self;
    std::function<std::shared_ptr<const AddressClaims>()> claims;
    // Whether a tunnel through this node has failed a moment ago.
    std::function<bool(NodeId)> is_failing;
  };
  explicit SourceSelector(Parts parts) : parts_(std::move(parts)) {}

  struct Choice {
    Source source;  // Its `tunnel` is left null.
    // If not zero, no address can be used for this long.
    absl::Duration wait;
    std::string why;
    bool whole_pool = false;  // The wait applies to all receivers.
    // The addresses that the next such mail may use.
    std::vector<queue::UsableSource> usable = {};
    bool waits_for_receiver = false;  // Only adaptive limits stand in the way.
  };
  struct Adaptive {
    queue::ReceiverLimits& limits;
    const queue::Receiver& receiver;
    queue::Scope mail = {};

    queue::ThrottleState ThrottleAt(const std::string& source) const {
      return limits.ThrottleOf(receiver.id, source, &mail);
    }
  };
  // `connected`: the address of a connection that is probably open.
  Choice Choose(const PoolSettings& pools, const SourceRequest& request,
                const command::SourceHistory& history,
                const std::optional<smtp::IpAddress>& connected,
                const Adaptive* adaptive = nullptr);

  struct Judgement {
    command::SourceUse use;  // For the attempt's outcome.
    // Another address can take the mail now.
    bool retry_at_once = false;
    // A permanent refusal of this address must not bounce the mail.
    bool keep_queued = false;
  };
  Judgement Judge(const PoolSettings& pools, const Source& source,
                  const command::SourceHistory& history, SourceVerdict verdict,
                  const std::string& reply, const FoundRate& rate = {});

  // Forgets idle pairs. Call about once a second.
  void Sweep();

  struct Candidate {
    PoolAddress address;
    NodeId holder;
  };
  // The usable addresses of a pool or its fallback; without a pool, those of the nodes.
  static std::vector<Candidate> Candidates(const PoolSettings& pools, std::string pool,
                                           const AddressClaims& claims);

 private:
  struct Pair {
    SourceAllowance allowance;
    // Each Source holds a copy.
    std::shared_ptr<const bool> reservations = std::make_shared<const bool>();
    // Until then the result of the last check stands.
    absl::Time closed_until = absl::InfinitePast();
    SourceAllowance::Wait closed;
  };

  // Reads the rows again if they may have changed.
  Pair& PairOf(const smtp::IpAddress& ip, const SourceLimits& limits);
  SourceAllowance::Wait Check(const Candidate& candidate, const SourceLimits& limits, size_t nodes);
  std::vector<Candidate> Rank(std::vector<Candidate> candidates, const PoolSettings& pools,
                              const SourceRequest& request, const command::SourceHistory& history,
                              const std::optional<smtp::IpAddress>& connected);
  // A limit that has no rate of its own yet begins with the recorded one.
  bool HasRoom(const Adaptive& adaptive, const std::string& name, const SourceAllowance& allowance,
               const ShapingSettings& shaping) const;
  Source Reserve(const Candidate& candidate, const SourceLimits& limits);

  const Parts parts_;
  std::map<std::pair<smtp::IpAddress, std::string>, Pair> pairs_;
  uint64_t choices_ = 0;
  std::map<smtp::IpAddress, uint64_t> last_chosen_;  // The value of `choices_` then.
  absl::Time next_sweep_ = absl::InfinitePast();
};

}  // namespace holdfast::node
