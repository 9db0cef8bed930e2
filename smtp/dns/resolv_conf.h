// smtp/dns/resolv_conf.h
// Parses /etc/resolv.conf as resolv.conf(5) describes it.
//
// Invalid lines are ignored, as by the system resolver. As an extension, "[192.0.2.53]:5353" names
// a server on another port.
// Threads: values and a pure function.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "smtp/protocol/ip_address.h"

namespace holdfast::smtp {

inline constexpr uint16_t kDnsPort = 53;

struct NameServer {
  IpAddress address;
  uint16_t port = kDnsPort;
  std::string zone;  // Scope of a link-local address, after "%": "eth0" or "2".

  // "192.0.2.53:53", "[fe80::1%eth0]:53".
  std::string ToString() const;
  bool operator==(const NameServer&) const = default;
};

struct ResolvConf {
  // In query order. Never empty: the default is 127.0.0.1.
  std::vector<NameServer> servers = {{IpAddress::V4({127, 0, 0, 1}), kDnsPort, ""}};
  // The time before the next server is queried as well, and the number of tries per server.
  absl::Duration timeout = absl::Seconds(5);
  int attempts = 2;
  bool rotate = false;              // Successive queries start with different servers.
  bool use_tcp = false;             // `use-vc`.
  std::vector<std::string> search;  // From the last `search` or `domain` line.
  int ndots = 1;

  // `name` in each search domain. Unlike the system resolver it gives none for a name with `ndots`
  // dots or more: a wildcard in a search domain must not receive the mail for a mistyped host.
  std::vector<std::string> SearchNames(std::string_view name) const;
  bool operator==(const ResolvConf&) const = default;
};

// Further `nameserver` lines are ignored, as by the system resolver.
inline constexpr size_t kNameServersMax = 3;

// Pass an empty text for a missing file.
ResolvConf ReadResolvConf(std::string_view text);

}  // namespace holdfast::smtp
