// node/security/tls/certificate_facts.h
// What a certificate states, and the decisions that follow from it: which names it covers, when to
// warn of its expiry, and which of several to present.
// Threads: values and pure functions.
#pragma once

#include <absl/time/time.h>

#include <string>
#include <string_view>
#include <tuple>
#include <vector>

namespace holdfast::node {

// Warnings begin with a quarter of the lifetime left, because automatic renewal is due at a third,
// but no earlier than this before expiry.
inline constexpr absl::Duration kCertificateWarning = absl::Hours(30 * 24);
// The same for cluster and admin certificates, whose renewal needs the offline CA.
inline constexpr absl::Duration kClusterCertificateWarning = absl::Hours(60 * 24);

struct CertificateFacts {
  // DNS names in lower case, "*.example.com" for a wildcard. The common name if it has none.
  std::vector<std::string> names;
  std::string issuer;
  absl::Time not_before = absl::InfinitePast();
  absl::Time not_after = absl::InfiniteFuture();
  bool self_signed = false;
  std::string sha256;  // Hexadecimal.

  // Ignores case and a final dot. A wildcard stands for one whole label (RFC 9525 6.3).
  bool Covers(std::string_view host) const;
  bool ValidAt(absl::Time now) const { return not_before <= now && now < not_after; }
  absl::Duration WarningPeriod(absl::Duration max = kCertificateWarning) const;
  // Also true after expiry.
  bool ExpiresSoon(absl::Time now, absl::Duration max = kCertificateWarning) const {
    return not_after <= now + WarningPeriod(max);
  }
  // "expires in 3 days, on ..." or "expired on ...".
  std::string ExpiryText(absl::Time now) const;
};

// The names with which a certificate can cover `host`: itself, then its wildcard.
std::vector<std::string> CoveringNames(std::string_view host);

// Of the certificates that cover `host`, the one with the greatest rank is presented: valid before
// expired, issued by a CA before self-signed, a CA-issued file before a stored one, a stored one
// before a self-signed file, the exact name before a wildcard, and then the newest.
using CertificateRank = std::tuple<bool, bool, bool, bool, absl::Time>;
CertificateRank RankOf(const CertificateFacts& facts, bool is_file, std::string_view host,
                       absl::Time now);

// "2027-01-31 12:00 UTC".
std::string CertificateDate(absl::Time time);

}  // namespace holdfast::node
