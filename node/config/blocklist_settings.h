// node/config/blocklist_settings.h
// The policy's `blocklists` and `blocklist_exceptions`. proto/config.proto describes each field.
// Threads: values.
#pragma once

#include <absl/time/time.h>

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "smtp/protocol/address.h"
#include "smtp/protocol/ip_address.h"

namespace holdfast::node {

struct Blocklist {
  struct CodeRange {
    smtp::IpAddress first;
    smtp::IpAddress last;
  };

  std::string name;
  std::string zone;         // Exactly one of these two is set.
  std::string zone_secret;  // The name of a secret.
  std::vector<CodeRange> codes;
  absl::Duration timeout = absl::Seconds(5);

  // Whether this address in an answer means "listed".
  bool Matches(const smtp::IpAddress& code) const;
};

struct BlocklistSettings {
  std::vector<Blocklist> lists;
  std::vector<smtp::IpNetwork> exempt_clients;
  std::set<std::string> exempt_recipients;  // Lower case and unquoted, or "@domain".

  bool Exempts(const smtp::IpAddress& client) const;
  bool Exempts(const smtp::Path& recipient) const;
};

// The zone in lower case, without surrounding whitespace or a final dot. Absent: `text` is not a
// domain name, or leaves no room for an IPv6 address in front of it.
std::optional<std::string> ParseBlocklistZone(std::string_view text);

}  // namespace holdfast::node
