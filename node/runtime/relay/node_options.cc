#include "node/runtime/relay/node_options.h"

#include <algorithm>
#include <optional>
#include <string>

#include "base/check.h"
#include "node/config/memory_budgets.h"

namespace holdfast::node {
namespace {

smtp::IpAddress AddressOf(const SocketAddress& address) {
  const std::optional<smtp::IpAddress> parsed = smtp::IpAddress::Parse(address.ip);
  HOLDFAST_CHECK(parsed.has_value()) << address.ToString();
  return *parsed;
}

smtp::ListenTls TlsOf(ListenerTls tls) {
  switch (tls) {
    case ListenerTls::kNone:
      return smtp::ListenTls::kNone;
    case ListenerTls::kStartTls:
      return smtp::ListenTls::kStartTls;
    case ListenerTls::kImplicit:
      return smtp::ListenTls::kImplicit;
  }
  return smtp::ListenTls::kNone;
}

std::vector<smtp::IpNetwork> IpNetworksOf(const std::vector<Network>& networks) {
  std::vector<smtp::IpNetwork> all;
  for (const Network& network : networks) {
    const std::optional<smtp::IpNetwork> parsed = smtp::IpNetwork::Parse(network.ToString());
    HOLDFAST_CHECK(parsed.has_value()) << network.ToString();
    all.push_back(*parsed);
  }
  return all;
}

}  // namespace

smtp::ListenerOptions ListenerOptionsOf(const NodeSettings& settings) {
  smtp::ListenerOptions options;
  for (const ListenerSettings& listener : settings.listeners) {
    smtp::ListenPort port;
    port.endpoint = {AddressOf(listener.address), listener.address.port};
    port.roles = {listener.mx, listener.submission, listener.trusted,
                  listener.ignore_trusted_networks};
    port.disabled_auth_mechanisms = listener.disabled_auth_mechanisms;
    port.tls = TlsOf(listener.tls);
    port.allows_legacy_tls = listener.allows_legacy_tls;
    port.proxy_from = IpNetworksOf(listener.proxy_from);
    port.plaintext_auth_from = IpNetworksOf(listener.plaintext_auth_from);
    options.ports.push_back(port);
  }
  const SessionSettings& sessions = settings.sessions;
  options.sessions_max = sessions.sessions_max;
  options.sessions_per_client_max = sessions.sessions_per_client_max;
  options.hostname = settings.hostname;
  options.limits.command_timeout = sessions.command_timeout;
  options.limits.data_block_timeout = sessions.data_timeout;
  options.limits.data_timeout = sessions.message_timeout;
  options.limits.session_timeout = sessions.session_timeout;
  options.limits.tls_timeout = sessions.tls_handshake_timeout;
  options.limits.errors_max = static_cast<int>(sessions.errors_max);
  options.limits.text_line_bytes_max = sessions.line_bytes_max;
  options.limits.received_fields_max = static_cast<int>(sessions.hops_max);
  return options;
}

raft::GroupHostOptions HostOptionsOf(const NodeSettings& settings) {
  const TimingSettings& timing = settings.timing;
  raft::GroupHostOptions options;
  options.tick = timing.tick;
  options.heartbeat_ticks = std::max<int>(1, static_cast<int>(timing.heartbeat / timing.tick));
  options.election_ticks = std::max<int>(2, static_cast<int>(timing.election_min / timing.tick));
  options.self = settings.node_id;
  options.commit_timeout = timing.commit_timeout;
  options.greetings = true;
  options.inbox_bytes_max = ScaledBudget(settings, options.inbox_bytes_max, 40 << 20);
  options.undecided_bytes_max = ScaledBudget(settings, options.undecided_bytes_max, 64 << 20);
  options.log_cache_bytes_max = ScaledBudget(settings, options.log_cache_bytes_max, 256 << 10);
  options.storage_batch_bytes_max =
      ScaledBudget(settings, options.storage_batch_bytes_max, 4 << 20);
  return options;
}

LoadWatch::Options LoadWatchOptionsOf(const NodeSettings& settings) {
  const OverloadSettings& overload = settings.overload;
  LoadWatch::Options options;
  options.self = settings.node_id;
  options.tick = settings.timing.tick;
  options.commit_timeout = settings.timing.commit_timeout;
  options.load.event_loop_lag_max = overload.event_loop_lag_max;
  options.load.sync_latency_max = overload.sync_latency_max;
  options.load.cpu_wait_max = overload.cpu_wait_percent_max / 100.0;
  options.load.memory_used_max = overload.memory_percent_max / 100.0;
  options.load.due_age_max = overload.due_age_max;
  options.load.calm_for = overload.calm_for;
  options.load.refuse_permille = overload.refuse_percent * kOverloadedPermille / 100;
  options.clock.difference_max = overload.clock_difference_max;
  return options;
}

LoadSheddingOptions SheddingOptionsOf(const NodeSettings& settings) {
  LoadSheddingOptions options;
  options.enabled = settings.overload.hand_over;
  options.move_interval = settings.overload.move_interval;
  return options;
}

}  // namespace holdfast::node
