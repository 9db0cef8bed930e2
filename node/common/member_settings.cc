#include "node/common/member_settings.h"

#include <absl/strings/str_join.h>
#include <google/protobuf/text_format.h>

#include <algorithm>
#include <vector>

#include "base/text.h"
#include "base/written_text.h"
#include "proto/config.pb.h"
#include "raft/transport/peer_address.h"

namespace holdfast::node {
namespace {

constexpr const char* kServiceFields[] = {"listeners", "tls",     "http_address",  "ready_address",
                                          "api",       "console", "acme_addresses"};

bool ParseNodeText(const std::string& text, config::NodeConfig* node) {
  const google::protobuf::LogSilencer silent;
  return google::protobuf::TextFormat::ParseFromString(text, node);
}

std::string CanonicalNodeText(const config::NodeConfig& node) {
  std::string text;
  google::protobuf::TextFormat::PrintToString(node, &text);
  return text;
}

std::vector<std::string> ServiceAddressesIn(const std::string& text) {
  config::NodeConfig node;
  if (!ParseNodeText(text, &node)) return {};
  std::vector<std::string> all = {node.api().address(), node.console().address(),
                                  node.http_address(), node.ready_address()};
  for (const config::Listener& one : node.listeners()) all.push_back(one.address());
  all.insert(all.end(), node.acme_addresses().begin(), node.acme_addresses().end());
  std::erase_if(all, [](const std::string& one) { return one.empty() || one == "off"; });
  return all;
}

// Only an ACME address may lack its port.
std::vector<raft::HostAndPort> SocketsOfService(const std::string& address) {
  const bool is_dual = address.starts_with("*:");
  const auto one = raft::ReadHostAndPort(is_dual ? "0.0.0.0" + address.substr(1) : address, 80);
  if (!one) return {};
  if (!is_dual) return {*one};
  return {*one, raft::HostAndPort{"::", one->port}};
}

std::vector<std::string> AddressesClosedBy(const std::string& own, const std::string& wanted) {
  std::vector<raft::HostAndPort> open;
  for (const std::string& address : ServiceAddressesIn(own))
    std::ranges::copy(SocketsOfService(address), std::back_inserter(open));
  std::vector<std::string> closed;
  for (const std::string& address : ServiceAddressesIn(wanted)) {
    for (const raft::HostAndPort& one : SocketsOfService(address)) {
      const bool is_ipv4 = one.host.find(':') == std::string::npos;
      const raft::HostAndPort any{is_ipv4 ? "0.0.0.0" : "::", one.port};
      if (std::ranges::count(open, one) + std::ranges::count(open, any) == 0)
        closed.push_back(one.ToString());
    }
  }
  return closed;
}

template <typename Item>
const Item& ItemOfNode(const google::protobuf::RepeatedPtrField<Item>& all, uint64_t id) {
  const auto found = std::ranges::find(all, id, &Item::node_id);
  return found == all.end() ? Item::default_instance() : *found;
}

}  // namespace

std::optional<NodeFields> NodeFieldsOf(const std::string& text) {
  config::NodeConfig node;
  if (!ParseNodeText(text, &node)) return std::nullopt;
  std::vector<const google::protobuf::FieldDescriptor*> present;
  config::NodeConfig::GetReflection()->ListFields(node, &present);
  NodeFields fields;
  for (const auto* const field : present) {
    config::NodeConfig one;
    config::NodeConfig::GetReflection()->SwapFields(&node, &one, {field});
    fields[field->name()] = CanonicalNodeText(one);
  }
  return fields;
}

std::string NodeFieldsText(const NodeFields& fields) {
  std::string text;
  for (const auto& [name, lines] : fields) text += lines;
  return text;
}

NodeFields MemberFieldsOf(const std::string& text) {
  NodeFields fields = NodeFieldsOf(text).value_or(NodeFields());
  std::erase_if(fields, [](const auto& field) {
    return field.first != "hostname" && std::ranges::count(kServiceFields, field.first) == 0;
  });
  return fields;
}

NodeFields ServiceFieldsOf(const std::string& text) {
  NodeFields fields = MemberFieldsOf(text);
  fields.erase("hostname");
  return fields;
}

std::string ServicesIn(const std::string& text) { return NodeFieldsText(ServiceFieldsOf(text)); }

std::string HostnameIn(const std::string& text) {
  config::NodeConfig node;
  return ParseNodeText(text, &node) ? node.hostname() : "";
}

std::string WithMemberSettings(const std::string& node_file,
                               const admin::MemberSettings& settings) {
  const std::optional<NodeFields> own = NodeFieldsOf(node_file);
  if (!own) return node_file;
  NodeFields fields = *own;
  NodeFields adopted = MemberFieldsOf(settings.adopted());
  const auto take = [&](const std::string& name, const std::string& lines) {
    if (!fields.contains(name) || fields[name] == adopted[name]) fields[name] = lines;
  };
  if (settings.has_services()) {
    NodeFields services = ServiceFieldsOf(settings.services());
    for (const char* const name : kServiceFields) take(name, services[name]);
  }
  if (!settings.hostname().empty()) {
    config::NodeConfig named;
    named.set_hostname(settings.hostname());
    take("hostname", CanonicalNodeText(named));
  }
  const std::string text = NodeFieldsText(fields);
  return text == NodeFieldsText(*own) ? node_file : text;
}

bool HasDualStackListener(const std::string& services) {
  NodeFields fields = ServiceFieldsOf(services);
  return std::ranges::any_of(ServiceAddressesIn(fields["listeners"] + fields["acme_addresses"]),
                             [](const std::string& one) { return one.starts_with("*:"); });
}

std::vector<ServiceOverride> OverridesOf(const std::string& node_file,
                                         const admin::MemberSettings& settings) {
  if (!settings.has_services()) return {};
  NodeFields wanted = ServiceFieldsOf(settings.services());
  std::vector<ServiceOverride> all;
  for (const auto& [name, lines] : ServiceFieldsOf(WithMemberSettings(node_file, settings))) {
    if (lines != wanted[name]) all.push_back({name, AddressesClosedBy(lines, wanted[name])});
  }
  return all;
}

std::string ClosedPortsText(const std::string& node_file, const admin::MemberSettings& settings) {
  std::vector<std::string> fields;
  std::vector<std::string> closed;
  for (const ServiceOverride& one : OverridesOf(node_file, settings)) {
    if (!one.closed.empty()) fields.push_back(one.field);
    closed.insert(closed.end(), one.closed.begin(), one.closed.end());
  }
  if (closed.empty()) return "";
  return format(
      "the node file overrides the cluster's services and closes {}; delete `{}` there, restart "
      "the node, and change ports with `holdfast apply`",
      absl::StrJoin(closed, ", "), absl::StrJoin(fields, "`, `"));
}

std::string ServicesCopyPath(const std::string& config_file) {
  constexpr std::string_view kSuffix = ".textproto";
  if (config_file.empty()) return "";
  const size_t cut = config_file.ends_with(kSuffix) ? kSuffix.size() : 0;
  return config_file.substr(0, config_file.size() - cut) + ".services";
}

std::string WithServicesCopy(const std::string& node_file, const std::string& copy) {
  const WrittenText written = ReadWrittenText(node_file);
  if (MemberFieldsOf(copy).empty() || !written.problems.empty()) return node_file;
  admin::MemberSettings settings;
  settings.set_services(copy);
  settings.set_hostname(HostnameIn(copy));
  settings.set_adopted(written.text);
  return WithMemberSettings(written.text, settings);
}

const admin::MemberSettings& SettingsOfMember(const admin::MemberListResponse& list, uint64_t id) {
  return ItemOfNode(list.settings(), id);
}

const admin::MemberReport& ReportOfMember(const admin::MemberListResponse& list, uint64_t id) {
  return ItemOfNode(list.reports(), id);
}

}  // namespace holdfast::node
