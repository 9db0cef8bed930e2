#include "ops/cli/remote/contexts.h"

#include <absl/strings/ascii.h>
#include <google/protobuf/stubs/logging.h>
#include <google/protobuf/text_format.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "base/ascii.h"
#include "base/text.h"
#include "base/written_text.h"
#include "node/common/new_file.h"
#include "raft/transport/peer_address.h"
#include "raft/transport/peer_identity.h"

namespace holdfast::cli {
namespace {

namespace fs = std::filesystem;

constexpr const char* kContextSuffix = ".textproto";
constexpr const char* kCurrentContextFile = "current";

// Empty if the user has no home directory.
fs::path ContextDirectory() {
  const char* const config = std::getenv("XDG_CONFIG_HOME");
  const char* const home = std::getenv("HOME");
  if (config != nullptr && *config != '\0') return fs::path(config) / "holdfast/contexts";
  return home == nullptr ? fs::path() : fs::path(home) / ".config/holdfast/contexts";
}

absl::StatusOr<std::string> ContextFile(const std::string& name) {
  if (!raft::IsClusterId(name)) {
    return absl::InvalidArgumentError("a context's name is 1 to 64 of A-Z a-z 0-9 - _ .");
  }
  if (ContextDirectory().empty()) {
    return absl::FailedPreconditionError("contexts need HOME or XDG_CONFIG_HOME to be set");
  }
  return (ContextDirectory() / (name + kContextSuffix)).string();
}

absl::Status NoSuchContext(const std::string& name) {
  return MakeStatus(absl::StatusCode::kNotFound,
                    "there is no context `{}` in {}; see `holdfast context list`", name,
                    ContextDirectory().string());
}

}  // namespace

admin::AdminBundle CredentialsOf(const KeyedCertificate& own, const std::string& authority) {
  admin::AdminBundle bundle;
  bundle.set_authority(authority);
  bundle.set_certificate(own.certificate_pem);
  bundle.set_key(own.key_pem);
  return bundle;
}

std::string AdminBundleText(const admin::AdminBundle& bundle) {
  std::string text;
  google::protobuf::TextFormat::PrintToString(bundle, &text);
  return "# A Holdfast administrator's certificate and private key. Keep it confidential.\n" + text;
}

absl::StatusOr<admin::AdminBundle> ReadAdminBundle(std::string_view bytes) {
  // Protobuf's syntax errors could quote the key.
  const google::protobuf::LogSilencer silencer;
  admin::AdminBundle bundle;
  if (google::protobuf::TextFormat::ParseFromString(ReadWrittenText(bytes).text, &bundle) &&
      !bundle.authority().empty() && !bundle.certificate().empty() && !bundle.key().empty()) {
    return bundle;
  }
  return absl::InvalidArgumentError("not a complete bundle from `holdfast cert admin`");
}

absl::Status SetAdminAddresses(const std::vector<std::string>& nodes, admin::AdminBundle* bundle) {
  if (!nodes.empty()) bundle->clear_addresses();
  for (const std::string& node : nodes) {
    const auto address = raft::ReadHostAndPort(Trimmed(node), kAdminPort);
    if (!address || address->port == 0 ||
        address->host.find_first_of(" /@=") != std::string::npos) {
      return MakeStatus(absl::StatusCode::kInvalidArgument,
                        "`{}` is not a node's address; expected HOST or HOST:PORT", node);
    }
    bundle->add_addresses(absl::AsciiStrToLower(address->ToString()));
  }
  return absl::OkStatus();
}

std::vector<std::string> AdminAddresses(const admin::AdminBundle& bundle) {
  std::vector<std::string> all;
  for (const auto* const list : {&bundle.addresses(), &bundle.discovered()}) {
    for (const std::string& address : *list) {
      if (!std::ranges::contains(all, address)) all.push_back(address);
    }
  }
  return all;
}

std::vector<std::string> ContextNames() {
  std::vector<std::string> names;
  std::error_code missing;
  for (const fs::directory_entry& file : fs::directory_iterator(ContextDirectory(), missing)) {
    if (file.path().extension() == kContextSuffix) names.push_back(file.path().stem());
  }
  std::ranges::sort(names);
  return names;
}

absl::StatusOr<admin::AdminBundle> LoadContext(const std::string& name) {
  HOLDFAST_ASSIGN_OR_RETURN(const std::string path, ContextFile(name));
  const std::ifstream file(path);
  if (!file.is_open()) return NoSuchContext(name);
  std::ostringstream text;
  text << file.rdbuf();
  absl::StatusOr<admin::AdminBundle> bundle = ReadAdminBundle(text.str());
  if (!bundle.ok()) return Annotate(bundle.status(), path);
  return bundle;
}

absl::Status SaveContext(const std::string& name, const admin::AdminBundle& bundle, bool replace) {
  HOLDFAST_ASSIGN_OR_RETURN(const std::string path, ContextFile(name));
  if (!replace && FileExists(path)) {
    return MakeStatus(absl::StatusCode::kAlreadyExists,
                      "the context `{}` already exists; use --force to replace it", name);
  }
  std::error_code reported_below;
  fs::create_directories(ContextDirectory().parent_path(), reported_below);
  HOLDFAST_RETURN_IF_ERROR(MakeDirectory(ContextDirectory()));
  return WriteNewFile(path, AdminBundleText(bundle), {.secret = true, .replace = replace});
}

absl::Status RemoveContext(const std::string& name) {
  HOLDFAST_ASSIGN_OR_RETURN(const std::string path, ContextFile(name));
  if (name == CurrentContext()) HOLDFAST_RETURN_IF_ERROR(UnsetCurrentContext());
  std::error_code error;
  if (fs::remove(path, error)) return absl::OkStatus();
  if (!error) return NoSuchContext(name);
  return MakeStatus(absl::StatusCode::kUnavailable, "cannot remove {}: {}", path, error.message());
}

std::string CurrentContext() {
  std::string name;
  if (!ContextDirectory().empty()) std::ifstream(ContextDirectory() / kCurrentContextFile) >> name;
  return name;
}

absl::Status UseContext(const std::string& name) {
  HOLDFAST_RETURN_IF_ERROR(LoadContext(name).status());
  return WriteNewFile(ContextDirectory() / kCurrentContextFile, name + "\n", {.replace = true});
}

absl::Status UnsetCurrentContext() {
  const fs::path path = ContextDirectory() / kCurrentContextFile;
  std::error_code error;
  if (!ContextDirectory().empty()) fs::remove(path, error);
  if (!error) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kUnavailable, "cannot remove {}: {}", path.string(),
                    error.message());
}

}  // namespace holdfast::cli
