#include "node/config/saved_settings.h"

#include <absl/strings/str_join.h>
#include <fcntl.h>
#include <google/protobuf/text_format.h>
#include <pwd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "base/text.h"
#include "base/written_text.h"
#include "node/common/member_settings.h"
#include "node/common/new_file.h"
#include "node/config/dual_stack.h"
#include "node/config/node_settings.h"
#include "node/config/small_file.h"
#include "proto/config.pb.h"

namespace holdfast::node {
namespace {

std::string SavedTextAt(const std::string& path) {
  return ReadSmallFile(path).value_or(std::nullopt).value_or("");
}

absl::Status ServicesCopyError(const std::string& path) {
  return MakeStatus(absl::StatusCode::kUnavailable, "cannot write {}: {}", path,
                    std::strerror(errno));
}

std::vector<SocketAddress> ServiceAddressesIn(const std::string& text) {
  const google::protobuf::LogSilencer silent;
  config::NodeConfig node;
  if (!google::protobuf::TextFormat::ParseFromString(text, &node)) return {};
  std::vector<std::string> written = {node.api().address(), node.console().address(),
                                      node.http_address(), node.ready_address()};
  for (const config::Listener& one : node.listeners()) written.push_back(one.address());
  written.insert(written.end(), node.acme_addresses().begin(), node.acme_addresses().end());
  std::vector<SocketAddress> all;
  for (const std::string& one : written) {
    // Only an ACME address may lack its port.
    if (const auto address = ParseListenAddress(one, 80)) all.push_back(*address);
  }
  return all;
}

std::vector<std::string> AddressesClosedBy(const std::string& own, const std::string& wanted) {
  std::vector<SocketAddress> open;
  for (const SocketAddress& address : ServiceAddressesIn(own))
    std::ranges::copy(ExpandDualStack(address), std::back_inserter(open));
  std::vector<std::string> closed;
  for (const SocketAddress& address : ServiceAddressesIn(wanted)) {
    for (const SocketAddress& one : ExpandDualStack(address)) {
      const SocketAddress any{!one.ip.contains(':') ? "0.0.0.0" : "::", one.port};
      if (std::ranges::count(open, one) + std::ranges::count(open, any) == 0)
        closed.push_back(one.ToString());
    }
  }
  return closed;
}

}  // namespace

admin::MemberFile MemberFileAt(const std::string& path) {
  admin::MemberFile file;
  if (!file.ParseFromString(SavedTextAt(path))) file.Clear();
  return file;
}

std::string DataDirectoryIn(const std::string& node_file) {
  const google::protobuf::LogSilencer silent;
  config::NodeConfig node;
  const bool parses =
      google::protobuf::TextFormat::ParseFromString(ReadWrittenText(node_file).text, &node);
  return parses && node.has_data_dir() ? node.data_dir() : NodeSettings().data_dir;
}

admin::MemberSettings SavedSettingsOf(const std::string& node_file,
                                      const std::string& config_file) {
  admin::MemberSettings saved = MemberFileAt(DataDirectoryIn(node_file) + kMemberFile).settings();
  const std::string pending = SavedTextAt(DataDirectoryIn(node_file) + kPendingServicesFile);
  if (!ServicesIn(pending).empty()) saved.set_services(ServicesIn(pending));
  if (saved.has_services()) return saved;
  if (const auto copy = ReadServicesCopy(config_file)) saved.set_services(ServicesIn(*copy));
  return saved;
}

std::string ServicesCopyText(const std::string& fields) {
  return "# A copy that holdfastd overwrites. Change ports with `holdfast apply`.\n" +
         NodeFieldsText(MemberFieldsOf(fields));
}

std::optional<std::string> ReadServicesCopy(const std::string& config_file) {
  std::string text = SavedTextAt(ServicesCopyPath(config_file));
  if (text.empty() || !NodeFieldsOf(text)) return std::nullopt;
  return text;
}

absl::Status CreateServicesCopy(const std::string& config_file, const std::string& user) {
  const std::string path = ServicesCopyPath(config_file);
  if (!FileExists(path)) HOLDFAST_RETURN_IF_ERROR(WriteNewFile(path, "", {}));
  // The packaged unit has this user without a line in the node file.
  const passwd* const owner = getpwnam(user.empty() ? "holdfast" : user.c_str());
  if (geteuid() != 0 || owner == nullptr || lchown(path.c_str(), owner->pw_uid, owner->pw_gid) == 0)
    return absl::OkStatus();
  return ServicesCopyError(path);
}

absl::Status UpdateServicesCopy(const std::string& config_file, const std::string& fields) {
  const std::string path = ServicesCopyPath(config_file);
  const std::string text = ServicesCopyText(fields);
  if (!FileExists(path) || SavedTextAt(path) == text) return absl::OkStatus();
  const int file = open(path.c_str(), O_WRONLY | O_NOFOLLOW | O_CLOEXEC);
  if (file < 0) return ServicesCopyError(path);
  const auto size = static_cast<ssize_t>(text.size());
  const bool written = write(file, text.data(), text.size()) == size &&
                       ftruncate(file, size) == 0 && fsync(file) == 0;
  const absl::Status status = written ? absl::OkStatus() : ServicesCopyError(path);
  close(file);
  return status;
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

}  // namespace holdfast::node
