// node/admin/doctor/probes.h
// Observes ports and certificates as a client does.
// Threads: any; ConnectTo() blocks for a few seconds at most.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "node/admin/doctor/findings.h"
#include "smtp/stream/tls_context.h"

namespace holdfast::node {

// Opens and closes a TCP connection to each address, concurrently, and sets `error`.
void ConnectTo(std::vector<PortProbe>* probes);

// Makes a TLS handshake in memory, so it also covers ports that admit only a load balancer.
// `name` is sent by SNI and verified, unless it is empty. nullopt: no certificate was presented.
std::optional<ObservedCertificate> PresentedBy(const smtp::TlsContext& server,
                                               const std::string& name);

}  // namespace holdfast::node
