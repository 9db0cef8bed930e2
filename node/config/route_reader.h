// node/config/route_reader.h
// Reads one of the policy's `routes`. Private to this directory.
// Threads: thread-compatible.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "node/config/config_text.h"

namespace holdfast::node {

// The canonical spelling of an IP address.
std::optional<std::string> AddressKey(std::string_view text);

// Reads `destination`, which has an "@".
std::optional<std::string> ReadRoutedAddress(const ConfigScope& scope);
// Reads all other fields. `route` has its pattern and the defaults.
void ReadRoute(const ConfigScope& scope, const PolicyReadOptions& options, RouteSettings* route);

}  // namespace holdfast::node
