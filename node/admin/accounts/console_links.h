// node/admin/accounts/console_links.h
// The URLs of login links and invitations.
// Threads: pure.
#pragma once

#include <absl/time/time.h>

#include <string>
#include <string_view>

#include "proto/accounts.pb.h"

namespace holdfast::node {

struct ConsoleAddresses {
  std::string hostname;
  std::string console_url;   // Empty without a `console`.
  std::string http_address;  // "IP:PORT" without brackets, or "off".
};

// Links to the `console`, or else to http_address. `page`: "login" or "invitation".
admin::ConsoleLink MakeConsoleLink(const ConsoleAddresses& addresses, std::string_view page,
                                   const std::string& token, absl::Time expires);

}  // namespace holdfast::node
