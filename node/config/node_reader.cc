// The node file: from its message to NodeSettings, with every semantic check.
#include <fcntl.h>
#include <pwd.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <iterator>
#include <set>
#include <utility>

#include "base/clock.h"
#include "base/text.h"
#include "node/config/config_reader.h"
#include "node/config/config_text.h"
#include "node/config/config_values.h"
#include "node/config/dual_stack.h"
#include "node/config/listener_reader.h"
#include "node/config/memory_budgets.h"
#include "node/config/node_limits_reader.h"
#include "node/config/process.h"
#include "node/config/tls_files.h"
#include "proto/config.pb.h"
#include "raft/transport/peer_address.h"
#include "raft/transport/peer_identity.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

constexpr int kPeersMax = raft::kClusterNodesMax - 1;
constexpr std::string_view kTildeHint = ": `~` is not expanded; write the full path";

// From other machines; by way of a load balancer also if it is on this one.
bool IsReachable(const ListenerSettings& listener) {
  return !listener.address.IsLoopback() || !listener.proxy_from.empty();
}

// A wildcard takes its port on every address of its own family: IPv6 sockets are IPV6_V6ONLY.
bool Occupies(const SocketAddress& own, const SocketAddress& other) {
  const auto ip = ParseIpAddress(own.ip);
  const auto any = ParseIpAddress(other.ip.find(':') == std::string::npos ? "0.0.0.0" : "::");
  return own.port != 0 && own.port == other.port && (ip == any || ip == ParseIpAddress(other.ip));
}

class NodeReader {
 public:
  NodeReader(const ConfigScope& root, const NodeReadOptions& options)
      : root_(root), options_(options) {}

  NodeSettings Read() {
    root_.ReadText("user", &settings_.user);  // Who reads the files that the rest names.
    root_.ReadText("data_dir", &settings_.data_dir);
    CheckDataDirectory();
    uint64_t node_id = settings_.node_id.value();
    root_.ReadNumber("node_id", &node_id, 1, UINT32_MAX);
    settings_.node_id = NodeId(node_id);
    if (root_.Has("tls")) settings_.tls = ReadServerTls(root_.Nested("tls"));
    ReadListeners();
    ReadHostname();
    ReadHttpAddress();
    ReadReadyAddress();
    ReadApi();
    ReadConsole();
    ReadAcmeAddresses();
    ReadAdmin();
    CheckUser();
    ReadLog();
    root_.ReadText("policy_file", &settings_.policy_file);
    if (root_.Has("policy_file")) CheckReadable(root_, "policy_file", settings_.policy_file);
    ReadResolver();
    ReadNodeLimits(root_, &settings_);
    ReadCluster();
    ReadAdminTcp();
    root_.ReadFlag("store_only", &settings_.store_only);
    if (settings_.store_only && !root_.Has("cluster")) {
      root_.Problem("store_only",
                    "store_only requires `cluster`: other nodes must accept the mail");
    }
    root_.ReadText("secrets_key_file", &settings_.secrets_key_file);
    CheckTilde(root_, "secrets_key_file", settings_.secrets_key_file);
    FitMemoryBudgets(root_, options_.memory_limit_bytes, &settings_);
    CheckSeedPolicy();
    return std::move(settings_);
  }

 private:
  void CheckReadable(const ConfigScope& scope, std::string_view field, const std::string& path) {
    if (!options_.check_files) return;
    struct stat entry {};
    if (stat(path.c_str(), &entry) != 0 || access(path.c_str(), R_OK) != 0) {
      scope.Problem(field, format("cannot read {} `{}`: {}{}", field, path, std::strerror(errno),
                                  path.starts_with("~/") ? kTildeHint : ""));
    } else if (!S_ISREG(entry.st_mode)) {
      scope.Problem(field, format("{} `{}` is not a file", field, path));
    } else if ((field == "key_file" || field == "secret_file") && (entry.st_mode & 07) != 0) {
      scope.Problem(
          field, format("{0} `{1}` is accessible to all users; run: chmod 600 {1}", field, path));
    } else {
      CheckReadableLater(scope, field, path);
    }
  }

  // What is read at the start as root may have to be read again without its rights.
  void CheckReadableLater(const ConfigScope& scope, std::string_view field,
                          const std::string& path) const {
    int error = 0;
    {
      const WithRightsOf user(settings_.user);
      if (faccessat(AT_FDCWD, path.c_str(), R_OK, AT_EACCESS) != 0) error = errno;
    }
    if (error == 0) return;
    scope.Note(ProblemKind::kLateMistake, field, -1,
               format("user `{0}` cannot read {1} `{2}`: {3}; run: chgrp {0} {2} && chmod 640 {2} "
                      "(the user also needs access to the parent directories)",
                      settings_.user, field, path, std::strerror(error)));
  }

  void CheckTlsContent(const ConfigScope& scope, const MutualTlsSettings& files) const {
    if (!options_.check_files) return;
    // CheckReadable() told of the others.
    const auto readable = [](const std::string& path) {
      return access(path.c_str(), R_OK) == 0 ? path : std::string();
    };
    for (const TlsFinding& finding :
         InspectTlsFiles(readable(files.certificate_file), readable(files.key_file),
                         readable(files.authority_file), SystemClock().Now())) {
      scope.Note(finding.warning ? ProblemKind::kWarning : ProblemKind::kLateMistake, finding.field,
                 -1, finding.text);
    }
  }

  // No shell is between the file and the system.
  void CheckTilde(const ConfigScope& scope, std::string_view field, const std::string& path) const {
    if (!path.starts_with("~/")) return;
    scope.Note(ProblemKind::kWarning, field, -1, format("{} `{}`{}", field, path, kTildeHint));
  }

  void CheckDataDirectory() {
    CheckTilde(root_, "data_dir", settings_.data_dir);
    if (settings_.data_dir.empty()) {
      root_.Problem("data_dir", "data_dir must not be empty");
      return;
    }
    if (!options_.check_files) return;
    // The directory itself, or what it would be made in.
    std::filesystem::path path(settings_.data_dir);
    struct stat entry {};
    while (stat(path.c_str(), &entry) != 0) {
      if (errno != ENOENT) {
        if (options_.waits_for_storage && errno != ENOTDIR) return;
        root_.Problem("data_dir", format("cannot use data_dir `{}`: {}", settings_.data_dir,
                                         std::strerror(errno)));
        return;
      }
      const std::filesystem::path parent = path.parent_path();
      if (parent == path) return;
      path = parent.empty() ? "." : parent;
    }
    if (!S_ISDIR(entry.st_mode)) {
      root_.Problem("data_dir", format("data_dir `{}`: `{}` is not a directory", settings_.data_dir,
                                       path.string()));
    } else if (!options_.waits_for_storage && access(path.c_str(), W_OK | X_OK) != 0) {
      root_.Problem("data_dir", format("cannot write to `{}` for data_dir `{}`: {}", path.string(),
                                       settings_.data_dir, std::strerror(errno)));
    }
    FitDefaultReserve(path);
  }

  // An explicit reserve is read later. A file system without a size (ramfs) changes nothing.
  void FitDefaultReserve(const std::filesystem::path& path) {
    std::error_code error;
    const uint64_t disk_bytes = std::filesystem::space(path, error).capacity;
    uint64_t& reserve_bytes = settings_.storage.disk_reserve_bytes;
    if (!error && disk_bytes > 0) reserve_bytes = std::min(reserve_bytes, disk_bytes / 10);
  }

  // What a first start would refuse is refused before it makes anything. Later the file is ignored,
  // and a mistake in it stops nobody.
  void CheckSeedPolicy() {
    if (!options_.check_files || settings_.policy_file.empty()) return;
    std::error_code error;  // Whatever is wrong with the directory was said at data_dir.
    const bool used = std::filesystem::exists(settings_.data_dir, error) &&
                      !std::filesystem::is_empty(settings_.data_dir, error);
    if (used || error) return;
    const FileText file = ReadConfigFile(settings_.policy_file);
    if (!file.problems.empty()) return;  // CheckReadable() said it.
    const auto policy =
        ReadPolicy(file.text, {.beyond_loopback = settings_.BeyondLoopback(),
                               .proxies_at_open_doors = settings_.ProxiesAtOpenDoors()});
    const auto add = [&](ProblemKind kind, const ConfigProblem& problem) {
      root_.Note(kind, "policy_file", -1,
                 format("policy_file {}", problem.ToString(settings_.policy_file)));
    };
    for (const ConfigProblem& problem : policy.problems) add(ProblemKind::kMistake, problem);
    for (const ConfigProblem& warning : policy.warnings) add(ProblemKind::kWarning, warning);
  }

  TlsFileSettings ReadTlsFiles(const ConfigScope& scope) {
    TlsFileSettings tls;
    tls.certificate_file = scope.RequiredText("certificate_file");
    tls.key_file = scope.RequiredText("key_file");
    if (!tls.certificate_file.empty()) {
      CheckReadable(scope, "certificate_file", tls.certificate_file);
    }
    if (!tls.key_file.empty()) CheckReadable(scope, "key_file", tls.key_file);
    return tls;
  }

  TlsFileSettings ReadServerTls(const ConfigScope& scope) {
    const bool has_files = scope.Has("certificate_file") || scope.Has("key_file");
    bool stored = has_files;
    scope.ReadFlag("stored", &stored);
    if (stored && !has_files) return {};
    TlsFileSettings tls = ReadTlsFiles(scope);
    tls.stored = stored;
    CheckTlsContent(scope, {tls.certificate_file, tls.key_file, ""});
    return tls;
  }

  MutualTlsSettings ReadMutualTls(const ConfigScope& parent) {
    if (!parent.Has("tls")) {
      parent.Problem("tls", "tls { certificate_file key_file authority_file } is required here");
      return {};
    }
    const ConfigScope scope = parent.Nested("tls");
    const TlsFileSettings own = ReadTlsFiles(scope);
    MutualTlsSettings tls{own.certificate_file, own.key_file, scope.RequiredText("authority_file")};
    if (!tls.authority_file.empty()) CheckReadable(scope, "authority_file", tls.authority_file);
    CheckTlsContent(scope, tls);
    return tls;
  }

  std::optional<SocketAddress> ReadAddress(const ConfigScope& scope, std::string_view field,
                                           std::optional<uint16_t> default_port = std::nullopt) {
    const std::string text = scope.RequiredText(field);
    if (text.empty()) return std::nullopt;
    std::optional<SocketAddress> address = SocketAddress::Parse(text, default_port);
    if (!address) {
      scope.Problem(field, format("`{}` is not a valid address; expected an IP address and a port, "
                                  "such as \"127.0.0.1:2525\" or \"[::1]:2525\"",
                                  text));
    }
    return address;
  }

  std::optional<SocketAddress> ReadListenAddress(const ConfigScope& scope) {
    const auto address = ParseListenAddress(scope.Has("address") ? scope.Text("address") : "");
    return address ? address : ReadAddress(scope, "address");
  }

  void ReadListeners() {
    const int count = root_.CountOf("listeners");
    for (int i = 0; i < count; ++i) {
      const ConfigScope scope = root_.Nested("listeners", i);
      ListenerSettings listener;
      listener.tls = settings_.tls ? ListenerTls::kStartTls : ListenerTls::kNone;
      ReadListenerAccess(scope, &listener);
      if (const std::optional<int> tls = scope.Enumerator("tls")) {
        listener.tls = *tls == config::IMPLICIT   ? ListenerTls::kImplicit
                       : *tls == config::STARTTLS ? ListenerTls::kStartTls
                                                  : ListenerTls::kNone;
        if (listener.tls != ListenerTls::kNone && !settings_.tls) {
          scope.Problem("tls", "TLS needs a certificate; add tls { certificate_file key_file }");
        }
      }
      const std::optional<SocketAddress> address = ReadListenAddress(scope);
      if (!address) continue;
      listener.address = ExpandDualStack(*address).front();
      ReadListenerProxies(scope, &listener);
      if (IsReachable(listener) && !reachable_listener_) reachable_listener_ = i;
      CheckListenerAccess(scope, listener);
      for (const SocketAddress& one : ExpandDualStack(*address)) {
        Occupy(scope, "address", one, "listener");
        settings_.listeners.emplace_back(listener).address = one;
      }
    }
    if (count == 0) {
      occupied_.emplace_back("listener", settings_.listeners.emplace_back().address);
      if (settings_.tls) settings_.listeners.back().tls = ListenerTls::kStartTls;
    }
  }

  // Notes that `name` binds `own`, and a problem if an earlier setting does.
  void Occupy(const ConfigScope& scope, std::string_view field, const SocketAddress& own,
              std::string_view name, int index = -1) {
    for (const auto& [other_name, other] : occupied_) {
      if (!Occupies(own, other) && !Occupies(other, own)) continue;
      const std::string text = other.ToString();
      scope.ProblemAt(field, index,
                      own == other && other_name == "listener"
                          ? format("two listeners have the address {}", text)
                          : format("this overlaps {} {}; keep one", other_name, text));
    }
    occupied_.emplace_back(name, own);
  }

  void ReadHostname() {
    const bool beyond = settings_.BeyondLoopback();
    if (!root_.Has("hostname")) {
      if (beyond) {
        root_.ProblemAt("listeners", *reachable_listener_,
                        "hostname is required when a listener can be reached from outside: add "
                        "hostname: with the fully qualified name of this host");
      }
      const bool ipv6 = !settings_.listeners.empty() &&
                        settings_.listeners[0].address.ip.find(':') != std::string::npos;
      settings_.hostname = ipv6 ? "[IPv6:::1]" : "[127.0.0.1]";
      return;
    }
    const std::string text = root_.Text("hostname");
    const std::optional<std::string> key = smtp::DomainKey(text);
    const bool qualified = key && (key->find('.') != std::string::npos || key->starts_with('['));
    if (!key || (beyond && !qualified)) {
      root_.Problem(
          "hostname",
          format("`{}` is not a fully qualified domain name, such as \"mail.example.com\"", text));
      return;
    }
    if (ParseIpAddress(text)) {
      root_.Note(ProblemKind::kLateMistake, "hostname", -1,
                 format("`{0}` is an IP address; expected a host name, or \"[{0}]\"", text));
    }
    settings_.hostname = smtp::IsAscii(text) ? text : *key;
  }

  void ReadHttpAddress() {
    if (root_.Text("http_address") == "off") return;
    std::optional<SocketAddress>& address = settings_.http_address;
    address = root_.Has("http_address") ? ReadAddress(root_, "http_address")
                                        : SocketAddress{"127.0.0.1", 7080};
    if (address) Occupy(root_, "http_address", *address, "http_address");
  }

  void ReadReadyAddress() {
    if (!root_.Has("ready_address") || root_.Text("ready_address") == "off") return;
    settings_.ready_address = ReadAddress(root_, "ready_address");
    if (settings_.ready_address && settings_.ready_address->port != 0 &&
        settings_.ready_address == settings_.http_address) {
      root_.Problem("ready_address",
                    "ready_address is the same as http_address, which already serves /readyz");
    } else if (settings_.ready_address) {
      Occupy(root_, "ready_address", *settings_.ready_address, "ready_address");
    }
  }

  void ReadApi() {
    if (!root_.Has("api")) return;
    const ConfigScope scope = root_.Nested("api");
    ApiSettings& api = settings_.api.emplace();
    scope.ReadNumber("connections_max", &api.connections_max, 1, 1000000);
    scope.ReadNumber("connections_per_client_max", &api.connections_per_client_max, 1, 1000000);
    scope.ReadNumber("threads", &api.threads, 1, 1024);
    scope.ReadNumber("memory_bytes_max", &api.memory_bytes_max, 32 * kMebibyte, kSizeBytesMax);
    scope.ReadDuration("idle_timeout", &api.idle_timeout);
    scope.ReadDuration("body_timeout", &api.body_timeout);
    scope.ReadDuration("idempotency_window", &api.idempotency_window,
                       {absl::Seconds(1), absl::Hours(7 * 24)});
    ReadHttpEndpoint(scope, "the HTTP API", "API keys", &api);
  }

  void ReadConsole() {
    if (!root_.Has("console")) return;
    const ConfigScope scope = root_.Nested("console");
    ConsoleSettings& console = settings_.console.emplace();
    ReadHttpEndpoint(scope, "the console", "passwords", &console);
    console.forwarded_from = ReadProxyFrom(scope, "forwarded_from");
    if (scope.Has("sso")) console.sso = ReadSso(scope.Nested("sso"));
    scope.ReadText("url", &console.url);
    if (!scope.Has("url") || IsBaseUrl(console.url)) return;
    scope.Problem("url", format("`{}` is not a valid URL; expected an https URL without query or "
                                "fragment, such as \"https://relay.example.com:7443/\"",
                                console.url));
  }

  SsoSettings ReadSso(const ConfigScope& scope) {
    SsoSettings sso;
    sso.proxies = ReadProxyFrom(scope, "proxies");
    if (scope.CountOf("proxies") == 0) {
      scope.Problem("proxies", "proxies is required: the proxy's address, such as \"10.0.0.5\"");
    }
    if (scope.Has("user_header")) sso.user_header = smtp::ToLowerAscii(scope.Text("user_header"));
    if (sso.user_header.empty() || sso.user_header.find_first_of(": \t") != std::string::npos) {
      scope.Problem("user_header", "expected a header's name, such as \"X-Forwarded-User\"");
    }
    sso.secret_file = scope.RequiredText("secret_file");
    if (!sso.secret_file.empty()) CheckReadable(scope, "secret_file", sso.secret_file);
    std::string& role = sso.default_role;
    scope.ReadText("default_role", &role);
    if (!role.empty() && role != "viewer" && role != "helpdesk" && role != "operator") {
      scope.Problem("default_role",
                    format("unknown role `{}`; expected viewer, helpdesk or operator", role));
    }
    return sso;
  }

  void ReadHttpEndpoint(const ConfigScope& scope, std::string_view name,
                        std::string_view credentials, HttpEndpointSettings* endpoint) {
    endpoint->proxy_from = ReadProxyFrom(scope);
    if (scope.Has("tls")) endpoint->tls = ReadServerTls(scope.Nested("tls"));
    const std::optional<SocketAddress> address = ReadListenAddress(scope);
    if (!address) return;
    endpoint->address = *address;
    for (const SocketAddress& one : ExpandDualStack(*address)) Occupy(scope, "address", one, name);
    if (endpoint->tls || address->IsLoopback()) return;
    endpoint->tls = settings_.tls;
    if (endpoint->tls) return;
    scope.Problem("address",
                  format("{} requires TLS unless it listens on loopback, because requests "
                         "contain {}; add tls {{ certificate_file key_file }}",
                         name, credentials));
  }

  void ReadAcmeAddresses() {
    for (int i = 0; i < root_.CountOf("acme_addresses"); ++i) {
      const std::string text = root_.Text("acme_addresses", i);
      if (const std::optional<SocketAddress> address = ParseListenAddress(text, 80)) {
        for (const SocketAddress& one : ExpandDualStack(*address)) {
          Occupy(root_, "acme_addresses", one, "acme_addresses", i);
          settings_.acme_addresses.push_back(one);
        }
      } else {
        root_.ProblemAt("acme_addresses", i,
                        format("`{}` is not a valid address; expected an IP address and a port, "
                               "such as \"0.0.0.0:80\" or \"[::]:80\"",
                               text));
      }
    }
  }

  // ---- Admin, user, log ----

  void ReadAdmin() {
    const ConfigScope scope = root_.Nested("admin");
    AdminSettings& admin = settings_.admin;
    admin.socket = (std::filesystem::path(settings_.data_dir) / "admin.sock").string();
    scope.ReadText("socket", &admin.socket);
    CheckTilde(scope, "socket", admin.socket);
    constexpr size_t kSocketPathMax = sizeof(sockaddr_un::sun_path) - 1;
    if (admin.socket.empty() || admin.socket.size() > kSocketPathMax) {
      const std::string text = format(
          "the admin socket's path `{}` must have 1 to {} characters; "
          "set `socket` in `admin`",
          admin.socket, kSocketPathMax);
      if (scope.Has("socket")) {
        scope.Problem("socket", text);
      } else {
        root_.Problem("data_dir", text);
      }
    }
    scope.ReadNumber("message_bytes_max", &admin.message_bytes_max, 64 << 10, 1 << 30);
    scope.ReadNumber("threads_max", &admin.threads_max, 2, 256);
    scope.ReadNumber("http_connections_max", &admin.http_connections_max, 1, 100000);
    scope.ReadDuration("http_timeout", &admin.http_timeout);
  }

  void ReadAdminTcp() {
    const ConfigScope scope = root_.Nested("admin");
    if (!scope.Has("tcp")) return;
    const ConfigScope tcp = scope.Nested("tcp");
    AdminTcpSettings settings;
    if (const auto address = ReadAddress(tcp, "address", 7027)) settings.address = *address;
    Occupy(tcp, "address", settings.address, "admin.tcp");
    const bool inherits = !tcp.Has("tls") && settings_.cluster && settings_.cluster->tls;
    settings.tls = inherits ? *settings_.cluster->tls : ReadMutualTls(tcp);
    std::string& authority = settings.admin_authority_file;
    tcp.ReadText("admin_authority_file", &authority);
    if (tcp.Has("admin_authority_file")) CheckReadable(tcp, "admin_authority_file", authority);
    if (options_.check_files && access(authority.c_str(), R_OK) == 0) {
      for (const TlsFinding& finding : InspectTlsFiles("", "", authority, SystemClock().Now())) {
        tcp.Note(finding.warning ? ProblemKind::kWarning : ProblemKind::kLateMistake,
                 "admin_authority_file", -1, finding.text);
      }
    }
    settings_.admin.tcp = std::move(settings);
  }

  void CheckUser() {
    if (settings_.user.empty() || !options_.check_files) return;
    // Single-threaded here: the file is read before any thread starts.
    if (getpwnam(settings_.user.c_str()) == nullptr) {
      root_.Problem("user", format("there is no user `{}` on this host", settings_.user));
    }
  }

  void ReadLog() {
    const ConfigScope scope = root_.Nested("log");
    if (const std::optional<int> level = scope.Enumerator("level")) {
      settings_.log_level = *level == config::DEBUG   ? LogLevel::kDebug
                            : *level == config::WARN  ? LogLevel::kWarn
                            : *level == config::ERROR ? LogLevel::kError
                                                      : LogLevel::kInfo;
    }
    if (scope.Enumerator("format") == config::JSON) settings_.log_format = LogFormat::kJson;
  }

  // ---- Resolver and cluster ----

  void ReadResolver() {
    constexpr int kForwardersMax = 8;
    const ConfigScope scope = root_.Nested("resolver");
    ResolverSettings& resolver = settings_.resolver;
    for (int i = 0; i < scope.CountOf("forwarders"); ++i) {
      const std::string text = scope.Text("forwarders", i);
      const std::optional<SocketAddress> address = SocketAddress::Parse(text, 53);
      if (!address || address->port == 0) {
        scope.ProblemAt("forwarders", i,
                        format("`{}` is not a valid resolver address; expected \"192.0.2.53\" or "
                               "\"192.0.2.53:5353\"",
                               text));
      } else if (i == kForwardersMax) {
        scope.ProblemAt("forwarders", i, format("at most {} forwarders", kForwardersMax));
      } else if (i < kForwardersMax) {
        resolver.forwarders.push_back(*address);
      }
    }
    scope.ReadDuration("timeout", &resolver.timeout);
    scope.ReadNumber("cache_bytes_max", &resolver.cache_bytes_max, kMebibyte, kSizeBytesMax);
    scope.ReadNumber("questions_max", &resolver.questions_max, 1, 1000000);
    scope.ReadText("trust_anchor_file", &resolver.trust_anchor_file);
    if (!resolver.trust_anchor_file.empty() && resolver.trust_anchor_file != "off") {
      CheckReadable(scope, "trust_anchor_file", resolver.trust_anchor_file);
    }
  }

  void ReadCluster() {
    if (!root_.Has("cluster")) return;
    const ConfigScope scope = root_.Nested("cluster");
    ClusterSettings cluster;
    if (scope.Has("address")) {
      if (const auto address = ReadAddress(scope, "address", 7026)) cluster.address = *address;
    }
    Occupy(scope, "address", cluster.address, "cluster.address");
    const int peers = scope.CountOf("peers");
    if (peers > kPeersMax) {
      scope.Problem("peers", format("a cluster has at most {} nodes: this one and {} peers, not {}",
                                    kPeersMax + 1, kPeersMax, peers));
      return;
    }
    scope.ReadFlag("join", &cluster.join);
    if (peers == 1 && !cluster.join) {
      scope.Note(ProblemKind::kWarning, "peers", 0,
                 "a cluster of two nodes tolerates no failure: if one is down, no mail is "
                 "accepted; use three nodes, or one");
    }
    if (peers == 0 && cluster.join) {
      scope.Problem("peers", "join requires peers; list the cluster's current members");
    }
    bool plain_text = false;
    scope.ReadFlag("plain_text_on_loopback", &plain_text);
    ReadClusterIdentity(scope, plain_text, &cluster);
    std::set<NodeId> seen = {settings_.node_id};
    for (int i = 0; i < peers; ++i) {
      const ConfigScope peer = scope.Nested("peers", i);
      uint64_t node_id = 0;
      if (!peer.Has("node_id")) peer.Problem("node_id", "node_id is required in Peer");
      peer.ReadNumber("node_id", &node_id, 1, UINT32_MAX);
      PeerSettings settings{NodeId(node_id), "", 0};
      if (node_id != 0 && !seen.insert(settings.node_id).second) {
        peer.Problem("node_id",
                     format("node_id {} is already used by this node or another peer", node_id));
      }
      ReadPeerAddress(peer, &settings);
      if (plain_text && !raft::HostAndPort{settings.host, settings.port}.IsLoopback()) {
        peer.Problem("address",
                     "without TLS a peer needs a loopback address, such as 127.0.0.1:7026");
      }
      cluster.peers.push_back(std::move(settings));
    }
    settings_.cluster = std::move(cluster);
  }

  void ReadClusterIdentity(const ConfigScope& scope, bool plain_text, ClusterSettings* cluster) {
    scope.ReadText("cluster_id", &cluster->cluster_id);
    if (!plain_text) {
      cluster->tls = ReadMutualTls(scope);
      if (!cluster->cluster_id.empty()) {
        scope.Problem("cluster_id", "the certificate contains the cluster ID; remove cluster_id");
      }
      return;
    }
    if (scope.Has("tls")) {
      scope.Problem("tls", "tls and plain_text_on_loopback cannot be combined; remove one");
    }
    if (!raft::IsClusterId(cluster->cluster_id)) {
      scope.Problem("cluster_id",
                    "cluster_id is required without TLS: 1 to 64 characters of A-Z a-z 0-9 - _ .");
    }
    if (!cluster->address.IsLoopback()) {
      scope.Problem("address",
                    "without TLS the address must be on loopback, such as \"127.0.0.1:7026\"");
    }
  }

  static void ReadPeerAddress(const ConfigScope& peer, PeerSettings* settings) {
    const std::string text = peer.RequiredText("address");
    if (text.empty()) return;
    const std::optional<raft::HostAndPort> address = raft::ReadHostAndPort(text, 7026);
    if (!address || (!ParseIpAddress(address->host) && !smtp::DomainKey(address->host))) {
      peer.Problem("address",
                   format("`{}` is not a valid peer address; expected \"name:7026\"", text));
      return;
    }
    settings->host = address->host;
    settings->port = address->port;
    if (settings->port == 0) peer.Problem("address", "a peer's port must not be 0");
  }

  const ConfigScope& root_;
  const NodeReadOptions& options_;
  NodeSettings settings_;
  std::vector<std::pair<std::string_view, SocketAddress>> occupied_;
  std::optional<int> reachable_listener_;  // The first that is not on loopback.
};

}  // namespace

bool NodeSettings::BeyondLoopback() const {
  return std::any_of(listeners.begin(), listeners.end(), IsReachable);
}

std::vector<Network> NodeSettings::ProxiesAtOpenDoors() const {
  std::vector<Network> proxies;
  bool has_direct_listener = false;
  for (const ListenerSettings& listener : listeners) {
    has_direct_listener |= listener.proxy_from.empty() && !listener.address.IsLoopback() &&
                           !listener.ignore_trusted_networks;
    std::copy_if(listener.proxy_from.begin(), listener.proxy_from.end(),
                 std::back_inserter(proxies),
                 [](const Network& network) { return !IsLoopback(network.base); });
  }
  if (!has_direct_listener) proxies.clear();
  return proxies;
}

ConfigResult<NodeSettings> ReadNodeConfig(std::string_view text, const NodeReadOptions& options) {
  ConfigResult<NodeSettings> result;
  config::NodeConfig message;
  ParseInfoTree tree;
  if (ParseConfigText(text, &message, &tree, &result.problems)) {
    const ConfigScope root(message, &tree, &result.problems);
    result.settings = NodeReader(root, options).Read();
  }
  std::error_code error;  // What can't be looked at is not in use.
  const bool in_force =
      options.to_run && std::filesystem::exists(result.settings.data_dir + "/store", error);
  FinishProblems(text, in_force, &result.problems, &result.warnings);
  return result;
}

}  // namespace holdfast::node
