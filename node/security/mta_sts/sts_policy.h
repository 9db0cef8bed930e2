// node/security/mta_sts/sts_policy.h
// A cached MTA-STS policy, and the requirements that it places on an MX host. Delivery attempts,
// the log, the queue and `holdfast explain` all take their MTA-STS texts from here.
// Threads: values and pure functions.
#pragma once

#include <absl/time/time.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "node/common/https_client.h"
#include "smtp/dns/mta_sts_policy.h"
#include "smtp/stream/host_demand.h"

namespace holdfast::node {

struct StsPolicy {
  std::string id;  // From the TXT record.
  smtp::MtaStsPolicy rules;
  absl::Time fetched;
  absl::Time wanted;  // Last fetch that was triggered by mail.

  // Minimum interval between fetches (RFC 8461 3.3).
  static constexpr absl::Duration kAgeMin = absl::Minutes(5);
  absl::Duration age_max() const { return std::max(rules.max_age, kAgeMin); }
  absl::Time ends() const { return fetched + age_max(); }
  bool operator==(const StsPolicy&) const = default;
};

// The replicated encoding. nullopt if the bytes are invalid.
std::string BytesOf(const StsPolicy& policy);
std::optional<StsPolicy> StsPolicyOf(std::string_view bytes);

// The requirements for delivering mail of `destination` to `host`. Null if there are none.
std::shared_ptr<const smtp::HostDemand> DemandOf(const std::string& destination,
                                                 const StsPolicy& policy, const std::string& host);
struct SeenTls {
  bool active = false;
  bool verified = false;
  std::string fault;
};
// For a policy in testing mode: why enforcing it would block delivery to `host`. Empty if it
// would not.
std::string WouldRefuse(const StsPolicy& policy, const std::string& host, const SeenTls& tls);
// A one-line summary of the policy and its expiry.
std::string InWords(const StsPolicy& policy, absl::Time now);

// Validates and parses the policy server's response (RFC 8461 3.3).
absl::StatusOr<smtp::MtaStsPolicy> PolicyIn(const absl::StatusOr<HttpsAnswer>& answer);

}  // namespace holdfast::node
