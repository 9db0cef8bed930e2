#include "ops/cli/setup/grow_plan.h"

#include <absl/strings/escaping.h>
#include <absl/strings/str_replace.h>
#include <absl/strings/str_split.h>
#include <arpa/inet.h>
#include <fmt/ranges.h>
#include <google/protobuf/text_format.h>

#include <algorithm>
#include <charconv>
#include <set>

#include "base/ascii.h"
#include "base/text.h"
#include "base/written_text.h"
#include "node/common/member_settings.h"
#include "raft/transport/peer_address.h"

namespace holdfast::cli {
namespace {

constexpr size_t kNodesMax = 7;

template <typename... Args>
absl::Status InvalidPlan(fmt::format_string<Args...> text, Args&&... args) {
  return MakeStatus(absl::StatusCode::kInvalidArgument, text, std::forward<Args>(args)...);
}

bool IsIpAddress(const std::string& host) {
  in6_addr bytes{};
  return inet_pton(AF_INET, host.c_str(), &bytes) == 1 ||
         inet_pton(AF_INET6, host.c_str(), &bytes) == 1;
}

bool IsOwnPort(std::string_view port) {
  uint16_t number = 0;
  const auto [end, error] = std::from_chars(port.data(), port.data() + port.size(), number);
  return error == std::errc() && end == port.data() + port.size() && number != 0;
}

// Replaces an address of this machine, "192.0.2.10:25", with the wildcard address and the same
// port.
std::string OnAnyMachine(const std::string& address) {
  const bool is_ipv6 = address.starts_with('[');
  if (address.starts_with("*:")) return address;
  if (address.starts_with("127.") || address.starts_with("[::1]")) return address;
  const size_t colon = address.rfind(':');
  return (is_ipv6 ? "[::]" : "0.0.0.0") +
         (colon == std::string::npos ? std::string() : address.substr(colon));
}

// True if `all` is the wildcard address with the port of `one`, so that both cannot be bound.
bool Covers(const std::string& all, const std::string& one) {
  if (all.starts_with("*:")) return one.ends_with(all.substr(1));
  const std::string every = one.starts_with('[') ? "[::]:" : "0.0.0.0:";
  return all.starts_with(every) && one.ends_with(all.substr(every.size() - 1));
}

// Applies OnAnyMachine(), and drops the entries that another one then covers.
template <typename Entry, typename AddressOf>
void ForgetAddresses(google::protobuf::RepeatedPtrField<Entry>& list, AddressOf address_of) {
  google::protobuf::RepeatedPtrField<Entry> kept;
  for (Entry& entry : list) *address_of(entry) = OnAnyMachine(*address_of(entry));
  for (int i = 0; i < list.size(); ++i) {
    const std::string& address = *address_of(list[i]);
    bool is_double = false;
    for (int other = 0; other < list.size(); ++other) {
      const std::string& all = *address_of(list[other]);
      is_double |= other != i && Covers(all, address) && (all != address || other < i);
    }
    if (!is_double) *kept.Add() = list[i];
  }
  list.Swap(&kept);
}

// Returns the names of the settings that it removes.
std::vector<std::string> ForgetPublicAddresses(config::NodeConfig& node) {
  std::vector<std::string> left_out;
  auto& listeners = *node.mutable_listeners();
  for (auto one = listeners.begin(); one != listeners.end();) {
    // Only its address keeps such a listener from being an open relay.
    const bool is_guarded =
        std::count(one->roles().begin(), one->roles().end(), config::TRUSTED) > 0 &&
        OnAnyMachine(one->address()) != one->address();
    if (is_guarded) left_out.push_back("the TRUSTED listener on " + one->address());
    one = is_guarded ? listeners.erase(one) : one + 1;
  }
  ForgetAddresses(listeners, [](config::Listener& one) { return one.mutable_address(); });
  ForgetAddresses(*node.mutable_acme_addresses(), [](std::string& one) { return &one; });
  if (node.has_api()) node.mutable_api()->set_address(OnAnyMachine(node.api().address()));
  if (!node.has_console()) return left_out;
  const std::string console = OnAnyMachine(node.console().address());
  node.mutable_console()->set_address(console);
  if (node.console().has_sso()) {
    left_out.emplace_back("console.sso (its secret_file is not copied)");
    node.mutable_console()->clear_sso();
  }
  if (Covers(node.api().address(), console) || Covers(console, node.api().address())) {
    left_out.emplace_back("console (it has the port of api)");
    node.clear_console();
  }
  return left_out;
}

void SetNodeHostname(const std::string& hostname, config::NodeConfig& node) {
  const std::string url = node.console().url();
  for (const char* const end : {":", "/"}) {
    const std::string own = "//" + node.hostname();
    if (const size_t at = (url + "/").find(own + end); at != std::string::npos) {
      node.mutable_console()->mutable_url()->replace(at, own.size(), "//" + hostname);
    }
  }
  node.set_hostname(hostname);
}

// Removes machine-specific settings, and returns their names.
std::vector<std::string> ForgetTheMachine(config::NodeConfig& node) {
  std::vector<std::string> left_out = ForgetPublicAddresses(node);
  if (node.admin().tcp().has_tls() && !node.admin().tcp().has_admin_authority_file() &&
      node.admin().tcp().tls().authority_file() != node.cluster().tls().authority_file()) {
    left_out.emplace_back("admin.tcp");
    node.mutable_admin()->clear_tcp();
  } else if (node.admin().has_tcp()) {
    node.mutable_admin()->mutable_tcp()->clear_tls();  // It defaults to the cluster's.
    node.mutable_admin()->mutable_tcp()->set_address(OnAnyMachine(node.admin().tcp().address()));
  }
  if (node.admin().ByteSizeLong() == 0) node.clear_admin();
  if (!node.attempts().source_addresses().empty()) {
    left_out.emplace_back("attempts.source_addresses");
    node.mutable_attempts()->clear_source_addresses();
  }
  if (node.has_ready_address()) node.set_ready_address(OnAnyMachine(node.ready_address()));
  // The dashboard shows mail addresses, so it must not become reachable on more interfaces.
  if (node.has_http_address() && node.http_address() != "off" &&
      OnAnyMachine(node.http_address()) != node.http_address()) {
    left_out.emplace_back("http_address");
    node.clear_http_address();
  }
  // The cluster already has a policy.
  node.clear_policy_file();
  return left_out;
}

void SetTls(uint64_t node_id, const std::string& directory, config::ClusterConfig& cluster) {
  config::MutualTls& tls = *cluster.mutable_tls();
  tls.set_certificate_file(format("{}/node{}.pem", directory, node_id));
  tls.set_key_file(format("{}/node{}.key", directory, node_id));
  tls.set_authority_file(directory + "/ca.pem");
}

std::string ClusterLines(const NewNode& self, const std::string& directory) {
  config::NodeConfig node;
  node.mutable_cluster()->set_address("0.0.0.0:" + self.port);
  SetTls(self.node_id, directory, *node.mutable_cluster());
  std::string text;
  google::protobuf::TextFormat::PrintToString(node, &text);
  return "\n"
         "# The other nodes are known to the cluster.\n" +
         text;
}

std::string AdminTcpLines(const std::string& directory, uint16_t port) {
  return format(
      "\n  tcp {{\n"
      "    address: \"0.0.0.0:{}\"\n"
      "    admin_authority_file: \"{}/admin-ca.pem\"\n"
      "  }}\n",
      port, absl::CEscape(directory));
}

bool ReadNodeAttribute(const std::string& text, NewNode& node) {
  const std::pair<std::string, std::string> parts = absl::StrSplit(text, absl::MaxSplits('=', 1));
  const auto& [name, value] = parts;
  const auto address = raft::ReadHostAndPort(value, /*default_port=*/0);
  if (!address) return false;
  if (name == "peer") {
    node.peer = address->host;
    if (address->port != 0) node.port = std::to_string(address->port);
    return true;
  }
  if (name == "source") {
    node.sources.push_back(value);
    return IsIpAddress(value);
  }
  node.service_addresses[name] = value;
  return (name == "listen" || name == "acme" || name == "api" || name == "console") &&
         !address->IsName() && address->port != 0;
}

// Only the files of the member that is the pattern can be copied, so its `tls` files stay.
absl::Status InheritServices(const std::string& inherited, config::NodeConfig& node) {
  const config::TlsFiles files = node.tls();
  admin::MemberSettings settings;
  google::protobuf::TextFormat::PrintToString(node, settings.mutable_adopted());
  settings.set_services(inherited);
  settings.set_hostname(node::HostnameIn(inherited));
  HOLDFAST_ASSIGN_OR_RETURN(
      node, ParseMemberFile(node::WithMemberSettings(settings.adopted(), settings)));
  if (node.tls().has_certificate_file() && files.has_certificate_file())
    *node.mutable_tls() = files;
  return absl::OkStatus();
}

// The first listener moves, and those on its port for another address family are dropped.
void MoveSmtpListener(const std::string& address, config::NodeConfig& node) {
  auto& all = *node.mutable_listeners();
  if (all.empty()) all.Add();
  const std::string port = ":" + all[0].address().substr(all[0].address().rfind(':') + 1);
  const auto has_port = [&port](const config::Listener& one) {
    return one.address().ends_with(port);
  };
  all.erase(std::remove_if(all.begin() + 1, all.end(), has_port), all.end());
  all[0].set_address(address);
}

absl::Status SetServiceAddresses(const NewNode& fresh, config::NodeConfig& node) {
  for (const auto& [name, address] : fresh.service_addresses) {
    if (name == "api") node.mutable_api()->set_address(address);
    if (name == "console") node.mutable_console()->set_address(address);
    if (name == "acme") node.mutable_acme_addresses()->Assign(&address, &address + 1);
    if (name != "listen") continue;
    MoveSmtpListener(address, node);
    if (std::ranges::contains(node.listeners(0).roles(), config::TRUSTED)) {
      return InvalidPlan("listen= would move a TRUSTED listener, which could make an open relay");
    }
  }
  return absl::OkStatus();
}

}  // namespace

std::string NewNode::address() const {
  const std::string& name = peer.empty() ? host : peer;
  return !name.contains(':') ? format("{}:{}", name, port) : format("[{}]:{}", name, port);
}

absl::StatusOr<NewNode> ReadNewNode(std::string_view written) {
  const std::string lower = absl::AsciiStrToLower(ToAbsl(Trimmed(written)));
  const std::vector<std::string> parts = absl::StrSplit(lower, ',');
  const std::string_view text = parts.front();
  const absl::Status wrong = InvalidPlan(
      "invalid node `{}`: expected an id and a host name, such as 2=mail2.example.com", text);
  const size_t equals = text.find('=');
  if (equals == std::string_view::npos) return wrong;
  NewNode new_node;
  const auto [end, error] = std::from_chars(text.data(), text.data() + equals, new_node.node_id);
  if (error != std::errc() || end != text.data() + equals || new_node.node_id == 0 ||
      new_node.node_id > UINT32_MAX) {
    return wrong;
  }
  std::string_view host = text.substr(equals + 1);
  const size_t bracket = host.find(']');
  if (host.starts_with('[') && bracket != std::string_view::npos) {
    if (bracket + 1 < host.size()) {
      if (host[bracket + 1] != ':') return wrong;
      new_node.port = host.substr(bracket + 2);
    }
    host = host.substr(1, bracket - 1);
  } else if (const size_t colon = host.find(':');
             colon != std::string_view::npos &&
             host.find(':', colon + 1) == std::string_view::npos) {
    new_node.port = host.substr(colon + 1);
    host = host.substr(0, colon);
  }
  if (host.ends_with('.')) host.remove_suffix(1);
  new_node.host = host;
  const bool is_host = !host.empty() &&
                       host.find_first_of(" \t\r\n\"'@/\\=,;") == std::string::npos &&
                       (!host.contains(':') || IsIpAddress(new_node.host));
  if (!is_host || !IsOwnPort(new_node.port)) return wrong;
  for (size_t i = 1; i < parts.size(); ++i) {
    if (ReadNodeAttribute(parts[i], new_node)) continue;
    return InvalidPlan(
        "invalid `{}` after {}: expected peer=HOST[:PORT], source=IP, or listen=, acme=, api= or "
        "console= with IP:PORT",
        parts[i], new_node.host);
  }
  return new_node;
}

absl::Status CheckGrowth(const std::vector<uint64_t>& members, const std::vector<NewNode>& fresh) {
  std::set<uint64_t> all(members.begin(), members.end());
  for (const NewNode& one : fresh) {
    if (all.insert(one.node_id).second) continue;
    return InvalidPlan("node id {} is in use or was given twice: ids cannot be reused",
                       one.node_id);
  }
  if (all.size() > kNodesMax) {
    return InvalidPlan("the cluster would have {} nodes, but the maximum is {}", all.size(),
                       kNodesMax);
  }
  if (all.size() % 2 == 1) return absl::OkStatus();
  return InvalidPlan(
      "{} nodes tolerate no more failures than {}, and need a larger quorum: add one more. (For {} "
      "nodes anyway, use `holdfast cluster join`)",
      all.size(), all.size() - 1, all.size());
}

absl::StatusOr<config::NodeConfig> ParseMemberFile(std::string_view node_file) {
  const WrittenText written = ReadWrittenText(node_file);
  config::NodeConfig node;
  if (written.problems.empty() &&
      google::protobuf::TextFormat::ParseFromString(written.text, &node))
    return node;
  return absl::FailedPreconditionError(
      "the node file has an error: run `holdfastd --check` for details");
}

uint64_t NodeIdOf(std::string_view node_file) {
  const absl::StatusOr<config::NodeConfig> node = ParseMemberFile(node_file);
  return node.ok() ? std::max<uint64_t>(node->node_id(), 1) : 0;
}

std::string SecretsKeyFileOf(std::string_view node_file) {
  const absl::StatusOr<config::NodeConfig> node = ParseMemberFile(node_file);
  return node.ok() && node->has_secrets_key_file() ? node->secrets_key_file()
                                                   : "/etc/holdfast/secrets.key";
}

std::string AdminAuthorityFileOf(std::string_view node_file) {
  const absl::StatusOr<config::NodeConfig> node = ParseMemberFile(node_file);
  return node.ok() ? node->admin().tcp().admin_authority_file() : "";
}

std::string WithClustering(std::string node_file, const NewNode& self, const std::string& directory,
                           uint16_t admin_port) {
  const config::NodeConfig node = ParseMemberFile(node_file).value_or(config::NodeConfig());
  if (!node.has_cluster()) node_file += ClusterLines(self, directory);
  if (admin_port == 0 || node.admin().has_tcp()) return node_file;
  const std::string tcp = AdminTcpLines(directory, admin_port);
  if (!node.has_admin()) return node_file + "\nadmin {" + tcp + "}\n";
  // A block may occur only once. Its brace is the one after which the parser accepts `tcp`.
  const google::protobuf::LogSilencer silent;
  for (size_t at = 0; at < node_file.size(); ++at) {
    if (node_file[at] != '{' && node_file[at] != '<') continue;
    std::string changed = std::string(node_file).insert(at + 1, tcp);
    if (!AdminAuthorityFileOf(changed).empty()) return changed;
  }
  return node_file;
}

std::string WithoutClustering(std::string node_file, const NewNode& self,
                              const std::string& directory, uint16_t admin_port) {
  const std::string tcp = AdminTcpLines(directory, admin_port);
  absl::StrReplaceAll(
      {{ClusterLines(self, directory), ""}, {"\nadmin {" + tcp + "}\n", ""}, {tcp, ""}},
      &node_file);
  return node_file;
}

std::vector<std::string> SettingsNotCopied(std::string_view pattern) {
  config::NodeConfig node = ParseMemberFile(pattern).value_or(config::NodeConfig());
  return ForgetTheMachine(node);
}

absl::StatusOr<std::string> NodeFileLike(std::string_view pattern, const NewNode& fresh,
                                         const std::vector<NewNode>& members,
                                         const std::string& directory) {
  HOLDFAST_ASSIGN_OR_RETURN(config::NodeConfig node, ParseMemberFile(pattern));
  if (fresh.inherited) HOLDFAST_RETURN_IF_ERROR(InheritServices(*fresh.inherited, node));
  const std::vector<std::string> left_out = ForgetTheMachine(node);
  HOLDFAST_RETURN_IF_ERROR(SetServiceAddresses(fresh, node));
  if (node.store_only()) {
    return InvalidPlan(
        "this node is store-only, so its files do not suit a new node; use a node that accepts "
        "mail");
  }
  if (fresh.store_only) {
    node.set_store_only(true);
    node.clear_listeners();
    node.clear_api();
    node.clear_console();
    node.clear_acme_addresses();
    node.clear_tls();
  }
  if (node.admin().tcp().has_admin_authority_file()) {
    node.mutable_admin()->mutable_tcp()->set_admin_authority_file(directory + "/admin-ca.pem");
  }
  node.set_node_id(fresh.node_id);
  if (IsIpAddress(fresh.host)) {
    return InvalidPlan(
        "node {} needs a DNS name, not the IP address {}; give that as NAME,peer=ADDRESS",
        fresh.node_id, fresh.host);
  }
  SetNodeHostname(fresh.host, node);
  node.set_secrets_key_file(directory + "/secrets.key");
  config::ClusterConfig& cluster = *node.mutable_cluster();
  const bool is_ipv6 = cluster.address().starts_with('[');
  cluster.Clear();
  cluster.set_address((is_ipv6 ? "[::]:" : "0.0.0.0:") + fresh.port);
  SetTls(fresh.node_id, directory, cluster);
  for (const NewNode& member : members) {
    config::Peer& peer = *cluster.add_peers();
    peer.set_node_id(member.node_id);
    peer.set_address(member.address());
  }
  cluster.set_join(true);
  std::string text;
  google::protobuf::TextFormat::PrintToString(node, &text);
  const std::string missing =
      left_out.empty() ? ""
                       : format("# Not copied from that file: {}.\n", fmt::join(left_out, ", "));
  return format(
      "# Generated from the node file of another member.\n"
      "{}{}",
      missing, text);
}

std::string WithoutServices(const std::string& node_file) {
  admin::MemberSettings none;
  none.set_services("");
  none.set_adopted(node_file);
  const config::NodeConfig rest =
      ParseMemberFile(node::WithMemberSettings(node_file, none)).value_or(config::NodeConfig());
  std::string text;
  google::protobuf::TextFormat::PrintToString(rest, &text);
  size_t comments = 0;
  while (node_file[comments] == '#') comments = node_file.find('\n', comments) + 1;
  return node_file.substr(0, comments) + text;
}

}  // namespace holdfast::cli
