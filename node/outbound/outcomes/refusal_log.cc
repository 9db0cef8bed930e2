#include "node/outbound/outcomes/refusal_log.h"

#include <algorithm>
#include <array>
#include <functional>
#include <set>
#include <utility>

#include "base/text.h"

namespace holdfast::node {
namespace {

constexpr size_t kMessagesToPause = 5;
constexpr size_t kSeveral = 3;
constexpr size_t kSendersToWiden = 5;
constexpr size_t kWeakDomainsToPause = 10;

// Of the next hop, the destination and the sender.
std::array<Coordinates, 3> ScopesOfAttempt(const LoggedAttempt& one) {
  return {
      {{.source = one.source, .host = one.hop, .sender = one.account},
       {.source = one.source, .host = one.hop, .domain = one.destination, .sender = one.account},
       {.source = one.source, .host = one.hop, .domain = one.destination, .sender = one.sender}}};
}

struct RefusalTally {
  std::set<std::string_view> messages, mailboxes, domains, senders;
  std::vector<const LoggedRefusal*> refusals;

  void Add(const LoggedRefusal& one) {
    refusals.push_back(&one);
    messages.insert(one.queue_id);
    mailboxes.insert(one.mailbox.empty() ? one.queue_id : one.mailbox);
    domains.insert(one.destination);
    senders.insert(one.sender);
  }
  bool Suffices(size_t senders_least, size_t domains_least) const {
    return messages.size() >= kMessagesToPause && mailboxes.size() >= kSeveral &&
           senders.size() >= senders_least && domains.size() >= domains_least;
  }
};

}  // namespace

LoggedRefusal RefusalLog::Add(LoggedRefusal refusal, absl::Time first_refused) {
  if (hops_.size() >= kHopsMax && !hops_.contains(refusal.hop)) {
    hops_.erase(std::min_element(hops_.begin(), hops_.end(), [](const auto& a, const auto& b) {
      return a.second.back().started < b.second.back().started;
    }));
  }
  std::deque<LoggedRefusal>& hop = hops_[refusal.hop];
  const auto works = [&](const Coordinates& scope) {
    return successes_.Last(scope) > first_refused;
  };
  const std::array<Coordinates, 3> scopes = ScopesOfAttempt(refusal);
  refusal.hop_works |= works(scopes[0]);
  refusal.destination_works |= works(scopes[1]);
  refusal.sender_works |= works(scopes[2]);
  if (hop.size() >= kRefusalsPerHopMax) hop.pop_front();
  hop.push_back(refusal);
  return refusal;
}

std::vector<LoggedRefusal> RefusalLog::OnDelivery(const LoggedAttempt& delivery) {
  using Blames = LoggedRefusal::Blames;
  std::vector<LoggedRefusal> confirmed;
  const auto found = hops_.find(delivery.hop);
  if (found == hops_.end()) return confirmed;
  for (const Coordinates& scope : ScopesOfAttempt(delivery))
    successes_.Add(scope, delivery.started);
  // If this address was refused too, the receiver has recovered, and no other address is at fault.
  const bool was_refused = std::ranges::any_of(found->second, [&](const LoggedRefusal& one) {
    return one.queue_id == delivery.queue_id && one.source == delivery.source;
  });
  for (LoggedRefusal& one : found->second) {
    if (one.started > delivery.started) continue;
    if (!one.account.empty() && one.account != delivery.account) continue;
    const bool is_there = one.destination == delivery.destination;
    if (one.source == delivery.source || one.blames > Blames::kAddress) {
      one.hop_works = true;
      one.destination_works |= is_there;
      one.sender_works |= is_there && one.sender == delivery.sender;
    } else if (is_there && !was_refused && one.queue_id == delivery.queue_id &&
               one.cause != smtp::ReplyCause::kSpf) {  // Other senders may authorize the address.
      one.blames = Blames::kAddress;
      one.is_weak = false;
      one.mailbox.clear();
      confirmed.push_back(one);
    }
  }
  return confirmed;
}

void RefusalLog::NoteSenderWorks(const LoggedAttempt& delivery) {
  successes_.Add(ScopesOfAttempt(delivery)[2], delivery.started);
}

bool RefusalLog::SenderWorks(const LoggedAttempt& mail, absl::Time since) const {
  return successes_.Last(ScopesOfAttempt(mail)[2]) > since;
}

void RefusalLog::Expire(absl::Time now) {
  std::erase_if(hops_,
                [now](const auto& one) { return one.second.back().started < now - kLifetime; });
}

std::optional<RefusalLog::Finding> RefusalLog::Explain(const LoggedRefusal& last,
                                                       absl::Time since) const {
  using Blames = LoggedRefusal::Blames;
  const auto hop = hops_.find(last.hop);
  if (hop == hops_.end() || last.blames == Blames::kNothingYet) return std::nullopt;
  const std::string source = last.blames == Blames::kAddress ? last.source : "";
  const std::string account = last.blames == Blames::kAddress ? "" : last.account;
  RefusalTally at_hop, at_destination, of_sender;
  for (const LoggedRefusal& one : hop->second) {
    if (one.started <= std::max(since, last.started - kLifetime) || one.cause != last.cause ||
        one.blames != last.blames || (one.is_weak && !last.is_weak) ||
        (source.empty() ? one.account != last.account : one.source != source)) {
      continue;
    }
    if (!one.hop_works) at_hop.Add(one);
    if (one.destination != last.destination || last.is_weak) continue;
    if (!one.destination_works) at_destination.Add(one);
    if (!one.sender_works && one.sender == last.sender && one.stream == last.stream) {
      of_sender.Add(one);
    }
  }
  const size_t senders = last.blames == Blames::kSender ? kSendersToWiden : 1;
  if (last.blames != Blames::kOnlySender) {
    if (!last.hop.empty() &&
        at_hop.Suffices(senders, last.is_weak ? kWeakDomainsToPause : kSeveral)) {
      const PausedMail whole{.kind = PausedKind::kNextHop, .place = last.hop, .source = source};
      return Finding{account.empty() ? whole : PausedMail{.sender = account},
                     at_hop.messages.size(), at_hop.refusals};
    }
    if (at_destination.Suffices(senders, 1)) {
      return Finding{{.place = last.destination, .sender = account, .source = source},
                     at_destination.messages.size(),
                     at_destination.refusals};
    }
  }
  if (!source.empty() || !of_sender.Suffices(1, 1)) return std::nullopt;
  return Finding{{.place = last.destination, .sender = last.sender, .stream = last.stream},
                 of_sender.messages.size(),
                 of_sender.refusals};
}

}  // namespace holdfast::node
