// node/outbound/limits/ticket_issuer.h
// TicketIssuer keeps one message_rate for the whole cluster, by a ticket for each transaction
// (queue/schedule/transaction_rate.h). A ticket counts from when it is issued until a period after
// its use, and no more count at once than the rate allows. Tickets are spread over the period.
//
// Each request lists all of its node's tickets that count. So a lost answer costs nothing, and a
// new coordinator learns the last period from the nodes that ask it.
//
// Nodes that wait take turns. Those with only bulk mail come last, but get every tenth turn.
//
// Threads: thread-compatible; pure. Times are since boot.
// Limits:  kTicketRateMax tickets for each life of a node that has asked within a period.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "base/strong_id.h"
#include "queue/schedule/permit_types.h"

namespace holdfast::node {

class TicketIssuer {
 public:
  using Life = std::pair<NodeId, uint64_t>;  // A node and its boot id.

  // Returns when each new ticket becomes valid, from now. `count` tickets may count at once.
  std::vector<absl::Duration> OnRequest(Life life, const queue::TicketRequest& request,
                                        uint32_t count, absl::Duration rate_period,
                                        absl::Duration now);
  // Returns whether nothing is left to remember.
  bool Sweep(absl::Duration now);

 private:
  struct Holder {
    std::vector<absl::Duration> used;
    std::vector<absl::Duration> held;  // When they become valid.
    absl::Duration waits_until = -absl::InfiniteDuration();
    bool bulk = false;
    uint64_t turn = 0;  // The last one that it had.
  };

  bool IsNext(const Holder& holder, absl::Duration now) const;
  void Issue(Holder& holder, uint32_t wanted, uint32_t count, absl::Duration now) const;

  absl::Duration period_;
  std::map<Life, Holder> holders_;
  uint64_t turns_ = 0;
  uint64_t bulk_turn_ = 0;  // The last one of bulk mail.
};

}  // namespace holdfast::node
