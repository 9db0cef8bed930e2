#include "queue/schedule/transaction_rate.h"

#include <algorithm>
#include <cmath>

namespace holdfast::queue {
namespace {

// Sums of small parts miss a whole by less.
constexpr double kTokenRounding = 1e-6;
constexpr absl::Duration kSchedulerTick = absl::Milliseconds(50);

}  // namespace

absl::Duration TicketPeriod(absl::Duration rate_period) {
  return std::max(rate_period, rate_period / kUsableRatePart - kSchedulerTick);
}

void TransactionRate::Fill(absl::Duration now, absl::Duration period, const Allowance& allowance,
                           bool has_waiters) {
  has_bucket_ = allowance.without_tickets.value_or(allowance.messages) > 0;
  const double share =
      has_bucket_ ? allowance.without_tickets.value_or(allowance.messages) : allowance.messages;
  // The fraction makes up for a late tick. In a burst it would only use up the margin.
  const double full = 1 + (has_waiters ? share * kBurstPart : std::floor(share * kBurstPart));
  if (now_ == -absl::InfiniteDuration()) {
    bucket_ = full;
  } else if (period > absl::ZeroDuration()) {
    // A share that has grown meanwhile was another node's.
    bucket_ += kUsableRatePart * std::min(share, share_) * absl::FDivDuration(now - now_, period);
  }
  bucket_ = std::min(bucket_, full);
  now_ = now;
  period_ = period;
  share_ = share;
  needs_tickets_ = allowance.without_tickets.has_value();
  Expire(now);
}

void TransactionRate::Expire(absl::Duration now) {
  tickets_.erase(tickets_.begin(), std::ranges::lower_bound(tickets_, now - kTicketLifetime));
  if (used_.empty()) return;
  used_.erase(used_.begin(), std::ranges::upper_bound(used_, now - TicketPeriod(period_)));
}

uint32_t TransactionRate::ValidTickets() const {
  return static_cast<uint32_t>(std::ranges::upper_bound(tickets_, now_) - tickets_.begin());
}

// Half of what the bucket holds beyond the tokens of two ticks.
double TransactionRate::BulkReserve() const {
  const double ticks = absl::FDivDuration(2 * kSchedulerTick, period_);
  return std::floor(std::max(share_ * (kBurstPart - ticks), 0.0) / 2);
}

uint32_t TransactionRate::Tokens(bool bulk) const {
  const double bucket = has_bucket_ ? bucket_ + kTokenRounding - (bulk ? BulkReserve() : 0) : 0;
  return ValidTickets() + static_cast<uint32_t>(std::max(bucket, 0.0));
}

void TransactionRate::Take() {
  if (ValidTickets() == 0) {
    bucket_ -= 1;
    return;
  }
  tickets_.erase(tickets_.begin());
  used_.push_back(now_);
  ++streak_;
}

bool TransactionRate::has_debt() const { return bucket_ + kTokenRounding < 0; }

void TransactionRate::GiveBack() {
  if (used_.empty()) {
    bucket_ += 1;
  } else {
    used_.pop_back();
  }
}

absl::Duration TransactionRate::NextToken(bool bulk) const {
  if (Tokens(bulk) > 0) return now_;
  if (!tickets_.empty()) return tickets_.front();
  if (needs_tickets_ || !has_bucket_) return absl::InfiniteDuration();
  const double missing = 1 + (bulk ? BulkReserve() : 0) - bucket_;
  return now_ + period_ * (missing / (kUsableRatePart * share_));
}

void TransactionRate::AddTicket(absl::Duration valid_from) {
  tickets_.insert(std::ranges::upper_bound(tickets_, valid_from), valid_from);
}

std::optional<TicketRequest> TransactionRate::Request(absl::Duration now, uint32_t waiting,
                                                      bool bulk) {
  Expire(now);
  // If a ticket lies unused, the mail waits for something else.
  const bool is_unused = !tickets_.empty() && tickets_.front() < now - kTicketLifetime / 4;
  if (waiting == 0 || is_unused) waiting = streak_ = 0;
  // A request may get lost, and the coordinator takes a ticket for used until it hears otherwise.
  if (waiting > 0 || !tickets_.empty()) reports_until_ = now + 2 * kTicketLifetime;
  if (!needs_tickets_ || now >= reports_until_) return std::nullopt;
  TicketRequest request{.bulk = bulk};
  // Schedulers see only the head of a backlog.
  const uint32_t wanted = waiting + streak_;
  request.wanted = wanted - std::min(wanted, static_cast<uint32_t>(tickets_.size()));
  for (const absl::Duration at : used_) request.used.push_back(at - now);
  for (const absl::Duration at : tickets_) request.held.push_back(at - now);
  return request;
}

}  // namespace holdfast::queue
