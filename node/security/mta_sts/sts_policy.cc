#include "node/security/mta_sts/sts_policy.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "proto/mta_sts.pb.h"
#include "smtp/dns/host_security.h"

namespace holdfast::node {
namespace {

constexpr int kHttpOk = 200;
constexpr size_t kNamedMax = 4;
constexpr std::string_view kMediaType = "text/plain";

using smtp::MtaStsPolicy;

std::string HostsOf(const MtaStsPolicy& rules) {
  std::string names;
  for (size_t i = 0; i < std::min(rules.mx.size(), kNamedMax); ++i) {
    names += format("{}{}", i == 0 ? "" : ", ", rules.mx[i]);
  }
  const bool more = rules.mx.size() > kNamedMax;
  return more ? format("{} and {} more", names, rules.mx.size() - kNamedMax) : names;
}

std::string InWords(absl::Duration left) {
  constexpr absl::Duration kDay = absl::Hours(24);
  if (left >= 2 * kDay) return format("{} days", left / kDay);
  if (left >= absl::Hours(2)) return format("{} hours", left / absl::Hours(1));
  return format("{} minutes", left / absl::Minutes(1));
}

// Accepts any letter case and parameters: "Text/Plain; charset=utf-8".
bool IsPlainText(std::string_view content_type) {
  std::string_view type = content_type.substr(0, content_type.find(';'));
  while (type.ends_with(' ')) type.remove_suffix(1);
  return std::equal(type.begin(), type.end(), kMediaType.begin(), kMediaType.end(),
                    [](char a, char b) { return (a >= 'A' && a <= 'Z' ? a + 32 : a) == b; });
}

}  // namespace

std::string BytesOf(const StsPolicy& policy) {
  mta_sts::KeptPolicy kept;
  kept.set_id(policy.id);
  kept.set_mode(policy.rules.mode == MtaStsPolicy::kEnforce   ? mta_sts::KeptPolicy::ENFORCE
                : policy.rules.mode == MtaStsPolicy::kTesting ? mta_sts::KeptPolicy::TESTING
                                                              : mta_sts::KeptPolicy::NONE);
  for (const std::string& host : policy.rules.mx) kept.add_mx(host);
  kept.set_max_age_seconds(static_cast<uint32_t>(absl::ToInt64Seconds(policy.rules.max_age)));
  kept.set_fetched_us(absl::ToUnixMicros(policy.fetched));
  kept.set_wanted_us(absl::ToUnixMicros(policy.wanted));
  return kept.SerializeAsString();
}

std::optional<StsPolicy> StsPolicyOf(std::string_view bytes) {
  mta_sts::KeptPolicy kept;
  if (!kept.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return std::nullopt;
  StsPolicy policy;
  policy.id = kept.id();
  policy.rules.mode = kept.mode() == mta_sts::KeptPolicy::ENFORCE   ? MtaStsPolicy::kEnforce
                      : kept.mode() == mta_sts::KeptPolicy::TESTING ? MtaStsPolicy::kTesting
                                                                    : MtaStsPolicy::kNone;
  policy.rules.mx = {kept.mx().begin(), kept.mx().end()};
  // Release 0.2.0 stored policies with malformed hosts, which would stall mail until they expire.
  if (policy.rules.mode != MtaStsPolicy::kNone &&
      !std::all_of(policy.rules.mx.begin(), policy.rules.mx.end(), smtp::IsMxPattern)) {
    return std::nullopt;
  }
  policy.rules.max_age = absl::Seconds(kept.max_age_seconds());
  policy.fetched = absl::FromUnixMicros(kept.fetched_us());
  policy.wanted = absl::FromUnixMicros(kept.wanted_us());
  return policy;
}

std::shared_ptr<const smtp::HostDemand> DemandOf(const std::string& destination,
                                                 const StsPolicy& policy, const std::string& host) {
  if (policy.rules.mode != MtaStsPolicy::kEnforce) return nullptr;
  auto demand = std::make_shared<smtp::HostDemand>();
  demand->whose = destination;
  demand->by = "MTA-STS";
  if (policy.rules.Lists(host)) {
    demand->kind = smtp::HostDemand::Kind::kCertificate;
    demand->names = {host};
  } else {
    demand->kind = smtp::HostDemand::Kind::kNothingWillDo;
    demand->why = format("{} allows delivery only to {}, not to its MX {} (MTA-STS)", destination,
                         HostsOf(policy.rules), host);
  }
  return demand;
}

std::string WouldRefuse(const StsPolicy& policy, const std::string& host, const SeenTls& tls) {
  if (policy.rules.mode != MtaStsPolicy::kTesting) return "";
  if (!policy.rules.Lists(host)) {
    return format("the policy lists {}, but not {}", HostsOf(policy.rules), host);
  }
  if (!tls.active) return format("{} offered no TLS", host);
  if (!tls.verified) return format("the certificate of {} is invalid: {}", host, tls.fault);
  return "";
}

std::string InWords(const StsPolicy& policy, absl::Time now) {
  const std::string left =
      format("cached until {}, {} left",
             FromAbsl(absl::FormatTime("%Y-%m-%d", policy.ends(), absl::UTCTimeZone())),
             InWords(policy.ends() - now));
  switch (policy.rules.mode) {
    case MtaStsPolicy::kEnforce:
      return format("enforced: only {}, with a valid certificate for the host name; {}",
                    HostsOf(policy.rules), left);
    case MtaStsPolicy::kTesting:
      return format("testing mode: lists {}, and does not block delivery; {}",
                    HostsOf(policy.rules), left);
    case MtaStsPolicy::kNone:
      break;
  }
  return format("mode none: the policy is withdrawn; {}", left);
}

absl::StatusOr<MtaStsPolicy> PolicyIn(const absl::StatusOr<HttpsAnswer>& answer) {
  HOLDFAST_RETURN_IF_ERROR(answer.status());
  if (answer->code != kHttpOk) {
    return MakeStatus(absl::StatusCode::kNotFound, "HTTP status {}", answer->code);
  }
  if (!IsPlainText(answer->content_type)) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "the content type is `{}`, not text/plain", answer->content_type);
  }
  return smtp::ParseMtaStsPolicy(answer->body);
}

}  // namespace holdfast::node
