#include "node/config/milter_reader.h"

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "base/text.h"
#include "node/config/config_text.h"
#include "node/config/config_values.h"
#include "proto/config.pb.h"

namespace holdfast::node {
namespace {

constexpr int kMiltersMax = 16;
constexpr size_t kMilterSocketPathBytesMax = 107;  // sun_path without its terminator.

void ReadMilterAddress(const ConfigScope& scope, MilterEntry* milter) {
  const std::string text = scope.RequiredText("address");
  if (text.empty()) return;
  constexpr std::string_view kUnix = "unix:";
  constexpr std::string_view kLocalhost = "localhost:";
  if (text.starts_with(kUnix)) {
    milter->unix_path = text.substr(kUnix.size());
    if (milter->unix_path.starts_with('/') &&
        milter->unix_path.size() <= kMilterSocketPathBytesMax) {
      return;
    }
    scope.Problem("address", format("`{}` is not a valid socket; expected \"unix:\" and an "
                                    "absolute path of at most {} bytes",
                                    text, kMilterSocketPathBytesMax));
    return;
  }
  const std::optional<SocketAddress> address = SocketAddress::Parse(
      text.starts_with(kLocalhost) ? format("127.0.0.1:{}", text.substr(kLocalhost.size())) : text);
  if (address && address->port != 0) {
    milter->tcp = *address;
    return;
  }
  scope.Problem("address", format("`{}` is not a valid milter address; expected an IP address and "
                                  "port, such as \"127.0.0.1:11332\", or \"unix:/run/filter.sock\"",
                                  text));
}

MilterEntry ReadMilter(const ConfigScope& scope) {
  MilterEntry milter;
  milter.name = scope.RequiredText("name");
  if (!milter.name.empty() && !IsPlainName(milter.name)) {
    scope.Problem(
        "name", format("`{}` is not a valid name; expected 1 to 64 characters of a-z A-Z 0-9 - _ .",
                       milter.name));
  }
  ReadMilterAddress(scope, &milter);
  const std::optional<int> clients = scope.Enumerator("for");
  if (clients == config::UNTRUSTED) milter.clients = MilterClients::kUntrusted;
  if (clients == config::TRUSTED_CLIENTS) milter.clients = MilterClients::kTrusted;
  const std::optional<int> action = scope.Enumerator("when_down");
  if (action == config::ACCEPT) milter.when_down = MilterFailureAction::kAccept;
  if (action == config::QUARANTINE) milter.when_down = MilterFailureAction::kQuarantine;
  // Clients wait 5 minutes for the reply to a command, and 10 after the final dot.
  scope.ReadDuration("connect_timeout", &milter.connect_timeout, {.max = absl::Minutes(2)});
  scope.ReadDuration("command_timeout", &milter.command_timeout, {.max = absl::Minutes(2)});
  scope.ReadDuration("content_timeout", &milter.content_timeout, {.max = absl::Minutes(10)});
  return milter;
}

}  // namespace

std::shared_ptr<const MilterSettings> ReadMilters(const ConfigScope& root) {
  const int count = root.CountOf("milters");
  if (count == 0) return nullptr;
  if (count > kMiltersMax) {
    root.ProblemAt("milters", kMiltersMax, format("a policy may have {} milters", kMiltersMax));
  }
  auto settings = std::make_shared<MilterSettings>();
  std::set<std::string> names;
  for (int i = 0; i < count; ++i) {
    const ConfigScope scope = root.Nested("milters", i);
    MilterEntry milter = ReadMilter(scope);
    if (!milter.name.empty() && !names.insert(milter.name).second) {
      scope.Problem("name", format("two milters are called `{}`; rename one", milter.name));
    }
    settings->milters.push_back(std::move(milter));
  }
  return settings;
}

}  // namespace holdfast::node
