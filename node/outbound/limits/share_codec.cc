#include "node/outbound/limits/share_codec.h"

#include <algorithm>
#include <cmath>

namespace holdfast::node {
namespace {

constexpr double kMilli = 1000;
constexpr int64_t kWaitsMsMax = 3'600'000;  // Who waits for longer has long gone to its floor.

using MillisecondList = google::protobuf::RepeatedField<int64_t>;

// Rounds up: a ticket that seems to start later counts for longer.
void PutTimes(const std::vector<absl::Duration>& times, MillisecondList* to) {
  for (const absl::Duration one : times) {
    to->Add(absl::ToInt64Milliseconds(absl::Ceil(one, absl::Milliseconds(1))));
  }
}

std::vector<absl::Duration> TimesOf(const MillisecondList& list) {
  std::vector<absl::Duration> times;
  for (const int64_t one : list) {
    if (times.size() < kTicketRateMax) times.push_back(absl::Milliseconds(one));
  }
  return times;
}

}  // namespace

void PutAsk(const ShareAsk& ask, peer_call::ShareAsk* to) {
  to->set_destination(ask.key.text());
  to->set_term(ask.term);
  to->set_grant(ask.grant);
  to->set_connections_enforced(static_cast<uint32_t>(ask.enforced.connections));
  to->set_millimessages_enforced(static_cast<uint64_t>(std::ceil(ask.enforced.messages * kMilli)));
  to->set_connections_wanted(static_cast<uint32_t>(ask.wanted.connections));
  to->set_millimessages_wanted(static_cast<uint64_t>(std::ceil(ask.wanted.messages * kMilli)));
  to->set_connections_open(ask.open);
  to->set_bulk_connections_wanted(static_cast<uint32_t>(ask.bulk.connections));
  to->set_bulk_millimessages_wanted(static_cast<uint64_t>(std::floor(ask.bulk.messages * kMilli)));
  to->set_waits_ms(static_cast<uint32_t>(
      std::clamp<int64_t>(absl::ToInt64Milliseconds(ask.waits), 1, kWaitsMsMax)));
  to->set_takes_tickets(ask.takes_tickets);
  if (!ask.tickets) return;
  peer_call::Tickets& tickets = *to->mutable_tickets();
  tickets.set_wanted(ask.tickets->wanted);
  tickets.set_bulk(ask.tickets->bulk);
  PutTimes(ask.tickets->used, tickets.mutable_used_ms());
  PutTimes(ask.tickets->held, tickets.mutable_valid_ms());
}

ShareAsk AskOf(const peer_call::ShareAsk& ask) {
  const auto amount = [](uint32_t connections, uint64_t millimessages) {
    return queue::Allowance{static_cast<double>(connections),
                            static_cast<double>(millimessages) / kMilli};
  };
  std::optional<queue::TicketRequest> tickets;
  if (const peer_call::Tickets& said = ask.tickets(); ask.has_tickets()) {
    tickets = {said.wanted(), said.bulk(), TimesOf(said.used_ms()), TimesOf(said.valid_ms())};
  }
  return {queue::LimitKey::FromText(ask.destination()),
          ask.term(),
          ask.grant(),
          amount(ask.connections_enforced(), ask.millimessages_enforced()),
          amount(ask.connections_wanted(), ask.millimessages_wanted()),
          ask.connections_open(),
          absl::Milliseconds(ask.waits_ms()),
          amount(ask.bulk_connections_wanted(), ask.bulk_millimessages_wanted()),
          ask.takes_tickets(),
          tickets};
}

void PutGrant(const ShareGrant& grant, peer_call::ShareGrant* to) {
  to->set_destination(grant.key.text());
  to->set_term(grant.term);
  to->set_grant(grant.grant);
  to->set_connections(static_cast<uint32_t>(grant.share.connections));
  to->set_millimessages(static_cast<uint64_t>(std::floor(grant.share.messages * kMilli)));
  if (grant.tickets) PutTimes(*grant.tickets, to->mutable_tickets()->mutable_valid_ms());
}

ShareGrant GrantOf(const peer_call::ShareGrant& grant) {
  return {queue::LimitKey::FromText(grant.destination()),
          grant.term(),
          grant.grant(),
          {static_cast<double>(grant.connections()),
           static_cast<double>(grant.millimessages()) / kMilli},
          grant.has_tickets() ? std::optional(TimesOf(grant.tickets().valid_ms())) : std::nullopt};
}

}  // namespace holdfast::node
