// node/inbound/quota/send_ledger.h
// SendLedger counts each sender's recent recipients across the cluster, in a sliding window of 32
// slots per period. A slot that overlaps the last period counts in full, so no period exceeds the
// limit, and a sender can use at least 97% of it.
//
// Each node has its own counters, which only grow. Updates from other nodes may therefore be
// delayed, duplicated or reordered: the higher value wins.
//
// Threads: unsynchronised; pure.
// Limits:  kSendersKept senders; the least recently active are evicted.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "node/common/change_log.h"
#include "node/config/trust_settings.h"
#include "proto/peer_call.pb.h"

namespace holdfast::node {

inline constexpr size_t kSendersKept = 50'000;
// A sender that keeps reaching its limit has one episode, and is announced once.
inline constexpr absl::Duration kLimitEpisodeMin = absl::Minutes(5);

class SendLedger {
 public:
  // `counter` identifies this incarnation of the node.
  explicit SendLedger(uint64_t counter) : counter_(counter) {}

  // nullopt if `recipients` are allowed now, otherwise the time when they will be. A message that
  // exceeds the limit by itself is allowed once the window is empty.
  std::optional<absl::Time> WaitOf(std::string_view sender, const RateLimit& limit,
                                   uint32_t recipients, absl::Time now) const;
  uint64_t Used(std::string_view sender, const RateLimit& limit, absl::Time now) const;
  // Counts the recipients, and returns the update for other nodes.
  peer_call::SentMail Count(const std::string& sender, const RateLimit& limit, uint32_t recipients,
                            absl::Time now);

  // Begins or extends an episode: the limit has refused mail, which may be sent at `retry`.
  void NoteRefusal(const std::string& sender, const RateLimit& limit, absl::Time retry,
                   absl::Time now);
  // By sender. Forgets those that have ended.
  std::map<std::string, peer_call::LimitEpisode> Episodes(absl::Time now);

  // Merges an update from another node.
  void Learn(const peer_call::SentMail& told);
  // The counts that changed after `*seen`; see ChangeLog::After().
  std::vector<peer_call::SentMail> Updates(uint64_t* seen, size_t max) const;

  size_t senders() const { return senders_.size(); }

 private:
  // Start time in microseconds since 1970, and the counting incarnation.
  using Slot = std::pair<int64_t, uint64_t>;
  struct Sent {
    std::map<Slot, uint64_t> slots;
    int64_t forgotten_us = 0;  // Older slots are ignored.
  };
  // Visits the slots of the period that ends now.
  template <typename Visit>
  void VisitSlots(std::string_view sender, const RateLimit& limit, absl::Time now,
                  Visit visit) const;
  void MakeRoom();
  void MergeEpisode(const std::string& sender, peer_call::LimitEpisode episode);

  const uint64_t counter_;
  std::map<std::string, Sent, std::less<>> senders_;
  std::map<std::string, peer_call::LimitEpisode> episodes_;
  int64_t episodes_ended_us_ = 0;  // Those that end by then are ignored.
  ChangeLog changes_;
};

}  // namespace holdfast::node
