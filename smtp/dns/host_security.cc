#include "smtp/dns/host_security.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/text.h"

namespace holdfast::smtp {
namespace {

// RFC 6698 2.1.1: usages 0 and 1 are usages 2 and 3 plus validation by a public CA.
std::shared_ptr<const HostDemand> RequireBoth(const HostDemand& dane, const HostDemand& mta_sts) {
  constexpr uint8_t kPkixTa = 0;
  constexpr uint8_t kPkixEe = 1;
  constexpr uint8_t kDaneTa = 2;
  HostDemand both = dane;
  both.by = format("{} and {}", dane.by, mta_sts.by);
  both.names = mta_sts.names;
  for (TlsaRecord& record : both.tlsa) record.usage = record.usage == kDaneTa ? kPkixTa : kPkixEe;
  return std::make_shared<const HostDemand>(std::move(both));
}

}  // namespace

std::shared_ptr<const HostDemand> ChooseDemand(const HostSecurityFacts& facts) {
  using Kind = HostDemand::Kind;
  if (facts.mta_sts == nullptr) return facts.dane;
  if (facts.dane == nullptr || facts.dane->kind == Kind::kTls) return facts.mta_sts;
  if (facts.dane->kind == Kind::kNothingWillDo || facts.mx_signed) return facts.dane;
  if (facts.mta_sts->kind == Kind::kNothingWillDo) return facts.mta_sts;
  return RequireBoth(*facts.dane, *facts.mta_sts);
}

bool IsMxPattern(std::string_view text) {
  if (text.starts_with("*.")) text.remove_prefix(2);
  // RFC 5321 has no underscore, but MX records do, and a policy that lists such a host works.
  const auto is_allowed = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-' || c == '_' || c == '.';
  };
  return !text.empty() && text.front() != '.' && text.back() != '.' && !text.contains("..") &&
         std::all_of(text.begin(), text.end(), is_allowed);
}

}  // namespace holdfast::smtp
