// queue/schedule/receiver_limits.h
// ReceiverLimits has a node's AdaptiveLimit for each source address at each receiver, and counts
// their connections. The source address is chosen only after the grant, so there are two steps:
//
//   if (limits.Room(receiver, stream) > 0) limits.Reserve(receiver, mail);  // The grant.
//   limits.Release(receiver.id, mail);
//   if (limits.HasRoom(receiver, source, mail)) lease = limits.Begin(receiver, source, slot, mail);
//   verdict = limits.End(lease, feedback);
//
// A connection belongs to a slot of AttemptPermits, and a receiver counts idle ones too. At the
// limit, a lease therefore names the slot whose connection must be closed before it opens its own.
// The empty source is the node's own address.
//
// Threads: owned by the apply context; pure. Times are since boot.
// Limits:  remembers kReceiversMax receivers and throttles, besides those with attempts.
#pragma once

#include <absl/container/flat_hash_map.h>
#include <absl/container/node_hash_map.h>
#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "queue/schedule/permit_types.h"
#include "queue/schedule/receiver_types.h"

namespace holdfast::queue {

class AdaptiveLimit;

class ReceiverLimits {
 public:
  static constexpr size_t kReceiversMax = 20'000;

  // An idle connection stays open for `idle_lifetime`.
  explicit ReceiverLimits(absl::Duration idle_lifetime);
  ~ReceiverLimits();

  void Advance(absl::Duration now);
  absl::Duration now() const { return now_; }

  // How many more attempts may be granted. A stream has the addresses of its last SetSources().
  // Other mail (the stream "") has the node's own, unless that was called a moment ago.
  uint32_t Room(const Receiver& receiver, const std::string& stream);
  // The same for each throttle that covers this mail but not all mail, narrowest first. The first
  // one without room is the last.
  struct ScopeRoom {
    Scope scope;
    uint32_t room = 0;
  };
  std::vector<ScopeRoom> RoomInScopes(const std::string& id, const std::string& stream,
                                      const Scope& mail);
  void Reserve(const Receiver& receiver, const Scope& mail);
  void Release(const std::string& id, const Scope& mail);
  // Many messages wait for Room().
  void OnBacklog(const std::string& id);
  // Why there is no room. kBackoff only if the wait is long. `answer` is the last throttling reply.
  PermitWait WaitAt(const std::string& id, const std::string& stream, const Scope& mail) const;
  bool HasThrottled(const std::string& id) const;
  // For all mail.
  absl::Duration ClosedUntil(const std::string& id, const std::string& stream) const;

  void SetSources(const Receiver& receiver, const std::string& stream,
                  std::vector<UsableSource> sources);
  bool HasRoom(const Receiver& receiver, const std::string& source, const Scope& mail);
  ReceiverLease Begin(const Receiver& receiver, const std::string& source, const SlotName& slot,
                      const Scope& mail);
  ThrottleVerdict End(const ReceiverLease& lease, const ReceiverFeedback& feedback);
  // Of the throttle that delays this mail most; without `mail`, of the one refused last.
  ThrottleState ThrottleOf(const std::string& id, const std::string& source,
                           const Scope* mail = nullptr) const;
  // Positive if a retry for this mailbox must leave the next probe to mail that was not refused.
  absl::Duration RepeatWait(const std::string& id, const std::string& source, const Scope& mail,
                            uint64_t mailbox) const;
  // See AdaptiveLimit.
  void Adopt(const Receiver& receiver, const std::string& source, double rate, double full_rate);

  // Forgets what the receiver has said. Returns whether it had throttled.
  bool Reset(const std::string& id);
  // The policy has changed: its bounds are read again, and configured hosts are probed at once.
  void OnPolicy();

  // What nodes tell each other: see Beat.receiver_usage in proto/peer_call.proto.
  std::vector<uint64_t> Usage(size_t count_max) const;
  void SetPeerUsage(std::string own_address, std::span<const uint64_t> usage);
  // Whether the node that holds this address has mail of its own waiting for the receiver.
  bool IsNeededByHolder(const std::string& id, const std::string& source) const;

  // The name of a source in all other calls.
  std::string SourceName(const std::string& address) const {
    return address == own_address_ ? "" : address;
  }

  // For how long OnBacklog() has been called without interruption.
  absl::Duration BacklogTime(const std::string& id) const;
  // Whether more source addresses would deliver this node's mail sooner.
  bool HasBacklog() const { return now_ < backlog_until_; }
  // One for each source address, and one for each of its throttles that holds mail back.
  std::vector<ReceiverState> States(const std::string& id) const;
  // Of the receivers that were used in the last minute or are closed, ordered by id.
  std::vector<ReceiverState> States() const;
  size_t size() const { return entries_.size(); }

 private:
  struct Connection {
    SlotName slot;
    uint32_t attempts = 0;  // Two if one waits behind another.
    bool is_closing = false;
    absl::Duration since = {};  // Its last attempt began or ended.
  };
  struct Source {
    std::unique_ptr<AdaptiveLimit> limit;
    std::vector<Connection> connections = {};
    uint32_t busy = 0;
    absl::Duration used = -absl::InfiniteDuration();
    absl::Duration full_at = -absl::InfiniteDuration();  // Mail waited for a connection.
  };
  struct Stream {
    std::vector<UsableSource> sources;
    absl::Duration until;
  };
  struct Entry {
    Receiver receiver;
    std::map<std::string, Source> sources;
    std::map<std::string, Stream> streams;
    std::vector<Scope> reserved;
    absl::Duration used;
    absl::Duration waited_at = -absl::InfiniteDuration();
    absl::Duration backlog_since;
    absl::Duration backlog_at = -absl::InfiniteDuration();
  };
  struct PeerUse {
    uint32_t delivering = 0;  // Nodes.
    uint32_t connections = 0;
    bool holder_waits = false;  // Or another node probes in its place.
  };

  Entry& FindOrAdd(const Receiver& receiver);
  static Source& SourceOf(Entry& entry, const std::string& source);
  const Source* FindSource(const std::string& id, const std::string& source) const;
  // nullptr if they are unknown.
  const std::vector<UsableSource>* SourcesOf(const Entry& entry, const std::string& stream) const;
  // Of the stream's sources, the one that opens first for this mail; nullptr if one of them is new.
  const Source* BestSource(const std::string& id, const std::string& stream,
                           const Scope& mail) const;
  uint32_t StalledAt(const Source& source) const;
  uint32_t ConnectionsOf(const Entry& entry, const std::string& name, const Source& source) const;
  uint32_t RoomAt(Entry& entry, const std::string& name);
  void DropClosed(Source& source) const;
  uint64_t UsageHash(const std::string& id, const std::string& source) const;
  PeerUse PeerUseOf(const std::string& id, const std::string& source) const;
  // Returns how many receivers and throttles are left.
  size_t Forget(absl::Duration unused_for, absl::Duration if_throttled);

  const absl::Duration idle_lifetime_;
  absl::Duration now_;
  absl::Duration next_sweep_;
  absl::Duration backlog_until_ = -absl::InfiniteDuration();
  absl::Duration closed_until_ = -absl::InfiniteDuration();  // The latest of all receivers.
  absl::node_hash_map<std::string, Entry> entries_;          // Its order must have no effect.
  std::string own_address_;
  absl::flat_hash_map<uint64_t, PeerUse> peer_usage_;
};

}  // namespace holdfast::queue
