// node/config/milter_settings.h
// The policy's `milters`, checked and with all defaults filled in.
// Threads: values.
#pragma once

#include <absl/time/time.h>

#include <string>
#include <vector>

#include "node/config/network_address.h"

namespace holdfast::node {

enum class MilterClients { kAll, kUntrusted, kTrusted };
enum class MilterFailureAction { kTempfail, kAccept, kQuarantine };

struct MilterEntry {
  std::string name;
  std::string unix_path;  // Empty: `tcp` is the address.
  SocketAddress tcp;
  MilterClients clients = MilterClients::kAll;
  MilterFailureAction when_down = MilterFailureAction::kTempfail;
  absl::Duration connect_timeout = absl::Seconds(30);
  absl::Duration command_timeout = absl::Seconds(30);
  absl::Duration content_timeout = absl::Minutes(5);

  bool AppliesTo(bool trusted) const {
    return clients == MilterClients::kAll || trusted == (clients == MilterClients::kTrusted);
  }
  bool operator==(const MilterEntry&) const = default;
};

struct MilterSettings {
  std::vector<MilterEntry> milters;  // In the order in which they run; never empty.
};

}  // namespace holdfast::node
