// node/outbound/delivery/dnssec_status.h
// Reports whether this node's name servers support DNSSEC, and therefore DANE: log events, a
// warning in `holdfast status`, and a gauge.
// Threads: functions of thread-safe objects.
#pragma once

#include <memory>
#include <string>

#include "node/common/metrics.h"
#include "smtp/dns/dnssec_watch.h"

namespace holdfast::node {

// From Debian's package dns-root-data, which keeps it up to date.
inline constexpr const char* kRootKey = "/usr/share/dns/root.key";

// A DnssecWatch that only reports that kRootKey is missing. Not for resolvers.
std::shared_ptr<smtp::DnssecWatch> ReportMissingRootKey();
// A DnssecWatch that logs its findings.
std::shared_ptr<smtp::DnssecWatch> MakeDnssecWatch();
// Empty: nothing is wrong, or DNSSEC is switched off (null).
std::string DnssecWarning(const smtp::DnssecWatch* watch);
void AddDnssecGauge(MetricRegistry& registry, std::shared_ptr<const smtp::DnssecWatch> watch);

}  // namespace holdfast::node
