// node/admin/doctor/probes.h
// Observes certificates as a client does.
// Threads: any.
#pragma once

#include <optional>
#include <string>

#include "node/admin/doctor/findings.h"
#include "smtp/stream/tls_context.h"

namespace holdfast::node {

// Makes a TLS handshake in memory, so it also covers ports that admit only a load balancer.
// `name` is sent by SNI and verified, unless it is empty. nullopt: no certificate was presented.
std::optional<ObservedCertificate> PresentedBy(const smtp::TlsContext& server,
                                               const std::string& name);

}  // namespace holdfast::node
