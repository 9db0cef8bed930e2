// queue/schedule/transaction_rate.h
// TransactionRate decides when this node may start a transaction under one message_rate, so that no
// period has more than its count. It has two sources of tokens:
//
//   bucket   It fills at kUsableRatePart of the node's allowance, and holds one token and a
//            twentieth of the allowance. Together that is less than one token over the allowance.
//   tickets  Every bucket holds a whole token, so several nodes cannot share a small count that
//            way. A coordinator then issues a ticket for each transaction (TicketIssuer).
//
// Threads: thread-compatible; pure. Times are since boot, and never go back.
// Limits:  the times of one period's tickets, whose count the coordinator bounds.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <optional>
#include <vector>

#include "queue/schedule/permit_types.h"

namespace holdfast::queue {

// A backlog gets this part of a rate. The rest is for bursts, and for uneven delays on the way.
inline constexpr double kUsableRatePart = 0.93;
inline constexpr double kBurstPart = 0.05;
// A ticket is valid for so long from its time.
inline constexpr absl::Duration kTicketLifetime = absl::Seconds(1);

// For how long a used ticket counts: as by kUsableRatePart, less the wait for a scheduler's tick.
absl::Duration TicketPeriod(absl::Duration rate_period);

class TransactionRate {
 public:
  // Call before Tokens() and Take(). `has_waiters`: somebody has been refused, and will ask again.
  void Fill(absl::Duration now, absl::Duration period, const Allowance& allowance,
            bool has_waiters);
  // How many transactions may start. Bulk mail leaves a part of the burst to other mail.
  uint32_t Tokens(bool bulk = false) const;
  // Without a token, the bucket gets into debt.
  void Take();
  bool has_debt() const;
  // The transaction was not started.
  void GiveBack();
  // When the next token is expected, as of the last Fill(). Infinite if no ticket is at hand.
  absl::Duration NextToken(bool bulk) const;
  absl::Duration filled_at() const { return now_; }

  void AddTicket(absl::Duration valid_from);
  // `waiting`: how many transactions wait. nullopt: the coordinator has nothing to learn.
  std::optional<TicketRequest> Request(absl::Duration now, uint32_t waiting, bool bulk);

 private:
  void Expire(absl::Duration now);
  uint32_t ValidTickets() const;
  double BulkReserve() const;

  absl::Duration now_ = -absl::InfiniteDuration();
  absl::Duration period_;
  double share_ = 0;         // What the bucket gets of each period.
  bool has_bucket_ = false;  // False: it only counts the debt.
  double bucket_ = 0;
  bool needs_tickets_ = false;
  absl::Duration reports_until_ = -absl::InfiniteDuration();
  std::vector<absl::Duration> tickets_;  // Ascending, as is `used_`.
  std::vector<absl::Duration> used_;
  uint32_t streak_ = 0;  // Tickets used while more mail was waiting all the time.
};

}  // namespace holdfast::queue
