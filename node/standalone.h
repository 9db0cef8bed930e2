// node/standalone.h
// What differs for a node without a node file. It is always a cluster of its own, and must be
// usable without root and without a certificate.
// Threads: any.
#pragma once

#include <string>
#include <string_view>

#include "node/config/settings.h"

namespace holdfast::node {

// The secrets key is in the working directory, unless only the installed one exists. Loopback
// listeners without TLS offer SMTP AUTH to their own address.
NodeSettings AsStandalone(NodeSettings settings);

// Creates the secrets key if its file is missing, and logs the result. Call it only when the whole
// log is applied and holds no secret; otherwise a new key would hide the loss of the old one.
void CreateStandaloneKey(const NodeSettings& settings);

// The addresses and the next command, for a terminal. `program` is argv[0].
std::string StandaloneBanner(const NodeSettings& settings, std::string_view program);

}  // namespace holdfast::node
