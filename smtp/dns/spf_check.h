// smtp/dns/spf_check.h
// Evaluates a domain's SPF record for a client (check_host() of RFC 7208 4).
// Threads: pure.
// Limits:  those of the RFC: 10 terms that query DNS, 2 void lookups, and 10 names per MX or PTR
//          lookup.
#pragma once

#include <string>
#include <string_view>

#include "smtp/dns/dns_notes.h"
#include "smtp/protocol/ip_address.h"

namespace holdfast::smtp {

inline constexpr int kSpfLookupsMax = 10;

enum class SpfResult {
  kNone,  // No record.
  kNeutral,
  kPass,
  kFail,
  kSoftFail,
  kTempError,
  kPermError,  // An invalid record.
};
// As written in Received-SPF: "softfail".
std::string_view ToString(SpfResult result);

struct SpfQuery {
  IpAddress client;
  std::string domain;
  std::string sender;  // "postmaster@example.com".
  std::string helo;
  // Predicts the strictest receivers: each MX host or PTR name without an address is a void lookup,
  // and every MX host must resolve. RFC 7208 4.6.4 counts only terms.
  bool strict = true;
};

struct SpfVerdict {
  SpfResult result = SpfResult::kTempError;
  // The matching term, or a description of the error.
  std::string why;
  int lookups = 0;
};

// The verdict is final only if `dns` has no open questions afterwards.
SpfVerdict CheckSpf(const SpfQuery& query, DnsNotes& dns);

}  // namespace holdfast::smtp
