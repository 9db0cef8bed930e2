// node/config/node_settings.h
// The checked contents of the node file, with every default filled in. proto/config.proto
// describes the fields; the comments here say only what differs.
// Threads: values.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/log.h"
#include "base/strong_id.h"
#include "node/config/network_address.h"

namespace holdfast::node {

enum class ListenerTls { kNone, kStartTls, kImplicit };

struct ListenerSettings {
  SocketAddress address{"127.0.0.1", 2525};
  bool mx = true;
  bool submission = true;
  bool trusted = false;
  ListenerTls tls = ListenerTls::kNone;
  std::vector<Network> proxy_from;  // Load balancers; empty: clients come themselves.
  bool ignore_trusted_networks = false;
  std::set<std::string> disabled_auth_mechanisms;  // Upper case.
  std::vector<Network> plaintext_auth_from;
  bool allows_legacy_tls = false;
};

struct TlsFileSettings {
  std::string certificate_file;  // Empty: only stored certificates.
  std::string key_file;
  bool stored = true;  // The cluster's stored certificates are used.
};

struct MutualTlsSettings {
  std::string certificate_file;
  std::string key_file;
  std::string authority_file;
};

struct AdminTcpSettings {
  SocketAddress address;
  MutualTlsSettings tls;
  std::string admin_authority_file = {};  // Empty: none.
};

struct AdminSettings {
  std::string socket;  // Path, with the data directory in front already.
  std::optional<AdminTcpSettings> tcp;
  uint64_t message_bytes_max = 16 << 20;
  uint32_t threads_max = 8;
  uint32_t http_connections_max = 64;
  absl::Duration http_timeout = absl::Seconds(10);
};

// What the API and the console have in common.
struct HttpEndpointSettings {
  SocketAddress address;
  std::optional<TlsFileSettings> tls;  // Empty: plain HTTP, on loopback.
  std::vector<Network> proxy_from;
};

inline constexpr size_t kSsoSecretBytesMin = 16;

struct SsoSettings {
  std::vector<Network> proxies;
  std::string user_header = "x-forwarded-user";  // In lower case.
  std::string secret_file;
  std::string default_role;  // Empty: a name needs an account.
};

struct ConsoleSettings : HttpEndpointSettings {
  std::string url;  // Empty: it follows from the hostname and the bound port.
  std::vector<Network> forwarded_from;
  std::optional<SsoSettings> sso;
};

struct ApiSettings : HttpEndpointSettings {
  uint32_t connections_max = 1000;
  uint32_t connections_per_client_max = 200;
  uint32_t threads = 32;
  uint64_t memory_bytes_max = 128 << 20;
  absl::Duration idle_timeout = absl::Seconds(30);
  absl::Duration body_timeout = absl::Minutes(5);
  absl::Duration idempotency_window = absl::Hours(24);
};

struct ResolverSettings {
  std::vector<SocketAddress> forwarders;  // Empty: those of /etc/resolv.conf.
  absl::Duration timeout = absl::Seconds(20);
  uint64_t cache_bytes_max = 32 << 20;
  uint32_t questions_max = 1000;
  std::string trust_anchor_file;
};

struct StorageSettings {
  uint64_t body_memtable_bytes = 256 << 20;
  uint64_t state_memtable_bytes = 64 << 20;
  uint64_t cache_bytes = 128 << 20;
  uint64_t disk_reserve_bytes = uint64_t{2} << 30;
  uint32_t background_threads = 2;
  uint32_t open_files_max = 512;
  uint64_t young_mail_bytes = 32 << 20;
  bool compress_bodies = true;
  absl::Duration scrub_interval = absl::Hours(7 * 24);
  uint64_t scrub_bytes_per_second = 16 << 20;
};

struct HistorySettings {
  bool keep = true;
  uint64_t bytes_max = uint64_t{10} << 30;
  absl::Duration keep_for = absl::Hours(14 * 24);
};

struct BackupSettings {
  bool is_explicit = false;  // The node file has the section.
  bool enabled = true;
  std::string directory;  // Empty: "backups" in the data directory.
  uint32_t keep = 14;
};

struct SessionSettings {
  uint32_t io_threads = 1;
  uint32_t sessions_max = 1000;
  uint32_t sessions_per_client_max = 50;
  uint64_t memory_bytes_max = 256 << 20;
  absl::Duration command_timeout = absl::Minutes(5);
  absl::Duration data_timeout = absl::Minutes(3);
  absl::Duration message_timeout = absl::Hours(1);
  absl::Duration session_timeout = absl::Hours(4);
  absl::Duration tls_handshake_timeout = absl::Seconds(30);
  uint32_t errors_max = 20;
  uint64_t line_bytes_max = 1 << 20;
  uint32_t hops_max = 100;
};

struct AttemptSettings {
  uint32_t connections_max = 500;
  uint64_t memory_bytes_max = 128 << 20;
  absl::Duration connect_timeout = absl::Seconds(30);
  absl::Duration greeting_timeout = absl::Minutes(5);
  absl::Duration command_timeout = absl::Minutes(5);
  absl::Duration data_timeout = absl::Minutes(2);
  absl::Duration block_timeout = absl::Minutes(3);
  absl::Duration final_dot_timeout = absl::Minutes(10);
  absl::Duration tls_handshake_timeout = absl::Seconds(30);
  absl::Duration idle_connection_timeout = absl::Seconds(5);
  uint32_t quarantine_after_crashes = 3;
  std::string source_ipv4;  // Empty: the kernel chooses.
  std::string source_ipv6;
  // Never both false.
  bool use_ipv4 = true;
  bool use_ipv6 = true;
};

struct TimingSettings {
  absl::Duration tick = absl::Milliseconds(50);
  absl::Duration heartbeat = absl::Milliseconds(150);
  absl::Duration election_min = absl::Seconds(1);
  absl::Duration election_max = absl::Seconds(2);
  absl::Duration commit_timeout = absl::Seconds(5);
  absl::Duration drain_deadline = absl::Seconds(30);
};

struct OverloadSettings {
  absl::Duration event_loop_lag_max = absl::Milliseconds(500);
  absl::Duration sync_latency_max = absl::Milliseconds(300);
  uint32_t cpu_wait_percent_max = 50;
  uint32_t memory_percent_max = 80;
  absl::Duration due_age_max = absl::Seconds(60);
  uint32_t refuse_percent = 200;
  absl::Duration calm_for = absl::Seconds(60);
  absl::Duration move_interval = absl::Seconds(60);
  bool hand_over = true;
  absl::Duration clock_difference_max = absl::Seconds(30);
};

struct PeerSettings {
  NodeId node_id;
  std::string host;  // Name or address.
  uint16_t port = 0;
};

struct ClusterSettings {
  SocketAddress address{"0.0.0.0", 7026};
  std::optional<MutualTlsSettings> tls;  // Empty: plain text on loopback.
  std::string cluster_id;                // Empty: the certificate says it.
  std::vector<PeerSettings> peers;
  bool join = false;  // Of a cluster that is there, instead of forming one.
};

struct NodeSettings {
  std::string data_dir = "holdfast-data";
  NodeId node_id{1};
  std::string hostname;  // Never empty: an address literal on loopback.
  std::vector<ListenerSettings> listeners;
  std::optional<TlsFileSettings> tls;
  std::optional<SocketAddress> http_address;  // Empty: off.
  AdminSettings admin;
  std::string user;  // Empty: stay who we are.
  LogLevel log_level = LogLevel::kInfo;
  LogFormat log_format = LogFormat::kLogfmt;
  std::string policy_file;  // Empty: none.
  ResolverSettings resolver;
  StorageSettings storage;
  SessionSettings sessions;
  AttemptSettings attempts;
  TimingSettings timing;
  std::optional<ClusterSettings> cluster;  // Present only when peers are configured.
  OverloadSettings overload;
  std::string secrets_key_file = "/etc/holdfast/secrets.key";
  std::optional<SocketAddress> ready_address;  // Empty: off.
  HistorySettings history;
  BackupSettings backup;
  std::optional<ApiSettings> api;          // Empty: off.
  std::optional<ConsoleSettings> console;  // Empty: off.
  std::vector<SocketAddress> acme_addresses;
  bool store_only = false;
  // Not in the file; see memory_budgets.h.
  uint64_t memory_limit_bytes = 0;
  uint32_t memory_scale_permille = 1000;

  // Any SMTP listener can be reached from another machine, be it by way of a load balancer here.
  bool BeyondLoopback() const;
  // The load balancers on other machines, if they can connect to a listener without proxy_from too.
  // What they bring there seems to be theirs.
  std::vector<Network> ProxiesAtOpenDoors() const;
};

}  // namespace holdfast::node
