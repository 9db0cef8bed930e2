#include "smtp/dns/server_order.h"

#include <algorithm>

#include "base/check.h"

namespace holdfast::smtp {

ServerOrder::ServerOrder(std::vector<bool> silent, const Patience& patience)
    : patience_(patience.patience) {
  HOLDFAST_CHECK(!silent.empty());
  const absl::Duration little = std::min(patience.patience_with_silent, patience_);
  for (const bool one : silent) {
    servers_.push_back({one ? little : patience_, std::nullopt, std::nullopt});
  }
}

bool ServerOrder::HadItsTurn(const Server& server, absl::Duration now) const {
  return server.verdict || (server.asked && now - *server.asked >= patience_);
}

std::optional<size_t> ServerOrder::Next(absl::Duration now) {
  for (size_t i = 0; i < servers_.size(); ++i) {
    Server& server = servers_[i];
    if (!server.asked) {
      server.asked = now;
      return i;
    }
    const bool leaves_it_open = server.verdict ? server.verdict == Verdict::kUnable
                                               : now - *server.asked >= server.until_next;
    if (!leaves_it_open) return std::nullopt;
  }
  return std::nullopt;
}

void ServerOrder::OnAnswer(size_t server, Verdict verdict) {
  HOLDFAST_CHECK(servers_.at(server).asked.has_value());
  servers_[server].verdict = verdict;
}

std::optional<size_t> ServerOrder::Decided(absl::Duration now) const {
  for (size_t i = 0; i < servers_.size(); ++i) {
    if (servers_[i].verdict == Verdict::kRecords) return i;
  }
  bool all_unable = true;
  for (size_t i = 0; i < servers_.size(); ++i) {
    if (servers_[i].verdict == Verdict::kNothing) return i;
    if (!HadItsTurn(servers_[i], now)) return std::nullopt;
    all_unable &= servers_[i].verdict == Verdict::kUnable;
  }
  return all_unable ? std::optional<size_t>(servers_.size() - 1) : std::nullopt;
}

absl::Duration ServerOrder::NextCheck(absl::Duration now) const {
  absl::Duration next = absl::InfiniteDuration();
  for (const Server& server : servers_) {
    if (!server.asked || server.verdict) continue;
    for (const absl::Duration turn : {server.until_next, patience_}) {
      if (*server.asked + turn > now) next = std::min(next, *server.asked + turn);
    }
  }
  return next;
}

bool ServerOrder::Missed(size_t server, absl::Duration now) const {
  return !servers_.at(server).verdict && HadItsTurn(servers_[server], now);
}

}  // namespace holdfast::smtp
