#include "node/outbound/limits/ticket_issuer.h"

#include <algorithm>
#include <cmath>

#include "queue/schedule/transaction_rate.h"

namespace holdfast::node {
namespace {

// A node that waits asks again within this time, so tickets are issued that far ahead.
constexpr absl::Duration kTicketHorizon = absl::Milliseconds(300);
// Bulk mail leaves one ticket in this many to other mail.
constexpr uint32_t kTicketReserveDivisor = 100;

}  // namespace

std::vector<absl::Duration> TicketIssuer::OnRequest(Life life, const queue::TicketRequest& request,
                                                    uint32_t count, absl::Duration rate_period,
                                                    absl::Duration now) {
  period_ = queue::TicketPeriod(rate_period);
  Holder& holder = holders_[life];
  holder.used = request.used;
  holder.held = request.held;
  for (absl::Duration& at : holder.used) at += now;
  for (absl::Duration& at : holder.held) at += now;
  holder.bulk = request.bulk;
  holder.waits_until = request.wanted > 0 ? now + 2 * kTicketHorizon : now;
  if (request.wanted == 0 || count == 0 || !IsNext(holder, now)) return {};
  Issue(holder, request.wanted, count, now);
  std::vector<absl::Duration> issued;
  for (size_t i = request.held.size(); i < holder.held.size(); ++i) {
    issued.push_back(holder.held[i] - now);
  }
  if (issued.empty()) return issued;
  if (issued.size() == request.wanted) holder.waits_until = now;
  holder.turn = ++turns_;
  if (holder.bulk) bulk_turn_ = turns_;
  return issued;
}

bool TicketIssuer::IsNext(const Holder& holder, absl::Duration now) const {
  const bool is_bulk_turn = turns_ + 1 >= bulk_turn_ + queue::kBulkShareDivisor;
  const auto rank = [&](const Holder& one) {
    return std::pair(one.bulk != is_bulk_turn, one.turn);
  };
  return std::ranges::none_of(holders_, [&](const auto& other) {
    return now < other.second.waits_until && rank(other.second) < rank(holder);
  });
}

void TicketIssuer::Issue(Holder& holder, uint32_t wanted, uint32_t count,
                         absl::Duration now) const {
  // When each ticket that counts starts, and when it stops counting.
  std::vector<absl::Duration> starts;
  std::vector<absl::Duration> ends;
  for (const auto& [life, one] : holders_) {
    starts.insert(starts.end(), one.used.begin(), one.used.end());
    starts.insert(starts.end(), one.held.begin(), one.held.end());
    for (const absl::Duration at : one.used) ends.push_back(at + period_);
    for (const absl::Duration at : one.held) ends.push_back(at + queue::kTicketLifetime + period_);
  }
  std::ranges::sort(starts);
  std::ranges::sort(ends);
  const uint32_t reserve = holder.bulk ? count / kTicketReserveDivisor : 0;
  const absl::Duration interval = period_ / count;
  const absl::Duration burst =
      std::max(interval * (std::floor(count * queue::kBurstPart) - reserve), kTicketHorizon);
  absl::Duration paced = -absl::InfiniteDuration();  // The next start at an even pace.
  for (const absl::Duration at : starts) paced = std::max(paced, at) + interval;
  const size_t usable = count - reserve;
  for (size_t i = 0; i < std::min<size_t>(wanted, usable); ++i) {
    absl::Duration at = std::max(now, paced - burst);
    if (ends.size() + i >= usable) at = std::max(at, ends[ends.size() + i - usable]);
    if (at > now + kTicketHorizon) return;
    holder.held.push_back(at);
    paced = std::max(paced, at) + interval;
  }
}

bool TicketIssuer::Sweep(absl::Duration now) {
  const auto is_old = [&](absl::Duration at) {
    return at + queue::kTicketLifetime + period_ < now;
  };
  std::erase_if(holders_, [&](const auto& entry) {
    const Holder& one = entry.second;
    return one.waits_until < now && std::ranges::all_of(one.used, is_old) &&
           std::ranges::all_of(one.held, is_old);
  });
  return holders_.empty();
}

}  // namespace holdfast::node
