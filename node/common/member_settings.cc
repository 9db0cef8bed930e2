#include "node/common/member_settings.h"

#include <google/protobuf/text_format.h>

#include <algorithm>
#include <vector>

#include "base/written_text.h"
#include "proto/config.pb.h"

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
    return field.first != "hostname" && !std::ranges::contains(kServiceFields, field.first);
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
