#include "node/security/tls/certificate_facts.h"

#include <algorithm>

#include "base/text.h"
#include "smtp/protocol/dns_records.h"

namespace holdfast::node {

std::vector<std::string> CoveringNames(std::string_view host) {
  const std::string name = smtp::NormalName(host);
  const size_t dot = name.find('.');
  if (dot == 0 || dot == std::string::npos) return {name};
  return {name, format("*{}", name.substr(dot))};
}

bool CertificateFacts::Covers(std::string_view host) const {
  const std::vector<std::string> wanted = CoveringNames(host);
  return std::ranges::find_first_of(names, wanted) != names.end();
}

absl::Duration CertificateFacts::WarningPeriod(absl::Duration max) const {
  return std::clamp((not_after - not_before) / 4, absl::ZeroDuration(), max);
}

std::string CertificateFacts::ExpiryText(absl::Time now) const {
  if (not_after <= now) return format("expired on {}", CertificateDate(not_after));
  const int64_t days = absl::ToInt64Hours(not_after - now) / 24;
  return format("expires in {} day{}, on {}", days, days == 1 ? "" : "s",
                CertificateDate(not_after));
}

CertificateRank RankOf(const CertificateFacts& facts, bool is_file, std::string_view host,
                       absl::Time now) {
  const bool is_exact = std::ranges::contains(facts.names, smtp::NormalName(host));
  // A self-signed file is usually a placeholder that an installer made.
  const bool preferred_source = facts.self_signed ? !is_file : is_file;
  return {facts.ValidAt(now), !facts.self_signed, preferred_source, is_exact, facts.not_before};
}

std::string CertificateDate(absl::Time time) {
  return absl::FormatTime("%Y-%m-%d %H:%M UTC", time, absl::UTCTimeZone());
}

}  // namespace holdfast::node
