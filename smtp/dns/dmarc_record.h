// smtp/dns/dmarc_record.h
// Parses DMARC records (RFC 9989), which tell receivers how to treat mail that fails
// authentication.
// Threads: values and pure functions.
// Errors:  kInvalidArgument says why receivers ignore the record.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"

namespace holdfast::smtp {

struct DmarcRecord {
  std::string policy;            // "none", "quarantine" or "reject".
  std::string subdomain_policy;  // Defaults to `policy`.
  bool strict_dkim = false;      // d= must equal the From domain; a parent does not align.
  bool strict_spf = false;
  bool has_reports = false;
  std::string nonexistent_policy;  // For subdomains that do not exist; default `subdomain_policy`.
  bool testing = false;            // t=y: receivers apply the next weaker policy.
  std::optional<bool> public_suffix;  // psd=y, or psd=n for an organizational domain.
};

// Whether a TXT record is a DMARC record.
bool IsDmarcRecord(std::string_view text);
absl::StatusOr<DmarcRecord> ParseDmarcRecord(std::string_view text);

}  // namespace holdfast::smtp
