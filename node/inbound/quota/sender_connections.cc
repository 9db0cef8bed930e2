#include "node/inbound/quota/sender_connections.h"

#include <utility>

namespace holdfast::node {

bool SenderConnections::Enter(const std::string& sender, const smtp::Endpoint& client, uint32_t max,
                              absl::Duration now) {
  const auto known = clients_.find(client);
  if (known != clients_.end() && known->second == sender) return true;
  if (Open(sender, now) >= max) return false;
  Leave(client);
  clients_[client] = sender;
  ++open_[sender];
  ++version_;
  return true;
}

void SenderConnections::Leave(const smtp::Endpoint& client) {
  const auto known = clients_.find(client);
  if (known == clients_.end()) return;
  const auto open = open_.find(known->second);
  if (--open->second == 0) open_.erase(open);
  clients_.erase(known);
  ++version_;
}

uint32_t SenderConnections::Open(std::string_view sender, absl::Duration now) const {
  const auto count_in = [&](const Counts& counts) {
    const auto found = counts.find(sender);
    return found == counts.end() ? 0 : found->second;
  };
  uint32_t open = count_in(open_);
  for (const auto& [node, heard] : others_) {
    if (now - heard.at < kConnectionsHeardFor) open += count_in(heard.open);
  }
  return open;
}

void SenderConnections::Learn(NodeId node, const peer_call::TrustNews& told, absl::Duration now) {
  Heard heard;
  heard.at = now;
  for (const peer_call::SenderConnections& one : told.connections()) {
    heard.open[one.sender()] = one.open();
  }
  others_[node] = std::move(heard);
}

void SenderConnections::Tell(peer_call::TrustNews* updates) const {
  for (const auto& [sender, open] : open_) {
    peer_call::SenderConnections& said = *updates->add_connections();
    said.set_sender(sender);
    said.set_open(open);
  }
}

}  // namespace holdfast::node
