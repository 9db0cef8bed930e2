#include "node/standalone.h"

#include <unistd.h>

#include <filesystem>

#include "base/log.h"
#include "base/text.h"
#include "node/common/key_file.h"
#include "node/common/new_file.h"
#include "node/common/version.h"

namespace holdfast::node {
namespace {

// `holdfast` in the same build directory or installation prefix, which need not be in PATH.
std::string ClientBeside(const std::filesystem::path& program) {
  for (const char* const place : {"../ops/cli/holdfast", "../bin/holdfast"}) {
    std::string path = (program.parent_path() / place).lexically_normal().string();
    if (program.has_parent_path() && FileExists(path)) return path;
  }
  return "holdfast";
}

}  // namespace

NodeSettings AsStandalone(NodeSettings settings) {
  // Up to 0.5.0, such a node could only use the installed key.
  if (FileExists(kStandaloneKeyFile) || access(settings.secrets_key_file.c_str(), R_OK) != 0)
    settings.secrets_key_file = kStandaloneKeyFile;
  for (ListenerSettings& listener : settings.listeners) {
    const std::optional<Network> own = Network::Parse(listener.address.ip);
    if (own && listener.address.IsLoopback() && listener.proxy_from.empty() &&
        listener.submission && listener.tls == ListenerTls::kNone)
      listener.plaintext_auth_from.push_back(*own);
  }
  return settings;
}

void CreateStandaloneKey(const NodeSettings& settings) {
  const std::string& file = settings.secrets_key_file;
  if (FileExists(file)) return;
  const absl::Status status = CreateSecretsKey(file, /*for_group=*/false);
  if (status.ok()) {
    Log(LogLevel::kInfo, "secrets_key_created", {{"file", file}});
  } else {
    Log(LogLevel::kWarn, "secrets_key_not_created", {{"reason", Message(status)}});
  }
}

std::string StandaloneBanner(const NodeSettings& settings, std::string_view program) {
  std::string text = format("Holdfast {}, a single node. Ctrl-C stops it.\n", kVersion);
  const auto add = [&text](std::string_view name, const std::string& value) {
    text += format("  {:<13}{}\n", name, value);
  };
  for (const ListenerSettings& one : settings.listeners) add("SMTP", one.address.ToString());
  if (settings.api) add("HTTP API", settings.api->address.ToString());
  if (settings.http_address)
    add("Web console", format("http://{}/", settings.http_address->ToString()));
  add("Data", settings.data_dir);
  add("Secrets key", settings.secrets_key_file);
  return text + format(
                    "To log in, run this in another terminal, in the same directory:\n"
                    "  {} console\n\n",
                    ClientBeside(program));
}

}  // namespace holdfast::node
