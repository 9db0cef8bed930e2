// node/config/access_reader.h
// Reads the policy's `inbound_checks`, and fields that `rules` share. Private to this directory.
// Threads: thread-compatible.
#pragma once

#include <memory>

#include <vector>
#include "node/config/access_settings.h"
#include "node/config/config_text.h"
#include "node/config/network_address.h"

namespace holdfast::node {

// The list `clients`, `helo_names`, `users`, `senders` or `recipients`. With `allows_others` it may
// have the name "*", or only exceptions.
AccessList ReadAccessList(const ConfigScope& scope, std::string_view field,
                          bool allows_others = false);
// The fields `name` and `text`.
std::string ReadPlainName(const ConfigScope& scope);
std::string ReadReplyText(const ConfigScope& scope);

// Null if the policy has none. It warns of clients that are `trusted`, and so never checked.
std::shared_ptr<const AccessSettings> ReadAccessChecks(const ConfigScope& root,
                                                       const std::vector<Network>& trusted);

}  // namespace holdfast::node
