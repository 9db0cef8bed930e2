#include "node/bulk/mailing/mailing_warnings.h"

#include <algorithm>
#include <future>
#include <map>
#include <memory>

#include "base/text.h"
#include "base/utf8.h"
#include "node/config/config_values.h"
#include "node/config/pool_settings.h"
#include "node/outbound/pools/source_usage.h"
#include "node/security/domains/domain_watch.h"

namespace holdfast::node {
namespace {

constexpr size_t kWaitingDomainChecksMax = 8;
constexpr absl::Duration kDomainCheckWaitMax = absl::Seconds(5);

}  // namespace

MailingWarnings::MailingWarnings(const MailingParts& parts)
    : parts_(parts), checks_("hf-mailing-dns", kWaitingDomainChecksMax) {}

std::vector<std::string> MailingWarnings::OfDomain(const std::string& domain, absl::Time deadline) {
  using Result = absl::StatusOr<DomainReports>;
  const auto promise = std::make_shared<std::promise<Result>>();
  std::future<Result> future = promise->get_future();
  const bool is_posted = checks_.TryPost([&domains = parts_.domains, domain, promise] {
    promise->set_value(domains.Check({domain}, "holdfastd"));
  });
  const absl::Duration wait = std::min(kDomainCheckWaitMax, (deadline - parts_.clock.Now()) / 4);
  Result reports = absl::UnavailableError("DNS did not answer in time");
  if (is_posted && future.wait_for(absl::ToChronoMilliseconds(wait)) == std::future_status::ready) {
    reports = future.get();
  }
  if (!reports.ok()) {
    return {format("the sending domain {0} was not checked: {1}; run `holdfast domain check {0}`",
                   domain, Message(reports.status()))};
  }
  std::vector<std::string> warnings;
  for (const DomainReport& report : reports->domains) {
    for (const Finding& finding : report.findings) {
      const bool is_required =
          finding.subject == "SPF" || finding.subject == "DKIM" || finding.subject == "DMARC";
      if (!is_required || finding.verdict == Verdict::kOk) continue;
      warnings.push_back(MendUtf8(
          format("{0} of the sending domain {1} {2}: {3}; see `holdfast domain check {1}`",
                 finding.subject, domain,
                 finding.verdict == Verdict::kUnknown ? "is not verified" : "fails its check",
                 finding.text)));
    }
  }
  return warnings;
}

std::string MailingWarnings::OfUnsubscribing(const smtp::MessageTemplate& compiled,
                                             const StreamSettings& stream) {
  if (!stream.bulk || !stream.unsubscribe_url.empty() || compiled.HasField("List-Unsubscribe")) {
    return "";
  }
  return format(
      "the mail has no List-Unsubscribe field, which Gmail and Yahoo require of bulk "
      "senders; set unsubscribe_url for the stream {} in the policy, or add the field",
      stream.name);
}

std::string MailingWarnings::OfWarmUp(const StreamSettings& stream,
                                      const StoredRecipients& recipients, uint64_t expected,
                                      const MailingTimes& times) const {
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  const auto pool = policy->settings().pools->by_name.find(stream.pool);
  if (pool == policy->settings().pools->by_name.end()) return "";
  std::map<std::string_view, uint64_t> by_domain;
  uint64_t most = expected;
  for (const command::MailingRecipient& one : recipients) {
    most = std::max(most, ++by_domain[one.destination()]);
  }
  const std::optional<uint32_t> days = SourceUsage(parts_.groups, parts_.queue_groups)
                                           .WarmUpDays(pool->second, most, parts_.clock.Now());
  absl::Duration lifetime = stream.expiry.value_or(policy->DestinationFor("*").retry.expiry);
  if (times.not_after_us != 0) {
    const absl::Time start = std::max(parts_.clock.Now(), absl::FromUnixMicros(times.start_us));
    lifetime = std::min(
        lifetime, absl::Trunc(absl::FromUnixMicros(times.not_after_us) - start, absl::Minutes(1)));
  }
  // The last day's allowance begins after one day less.
  if (days.value_or(0) <= 1 || absl::Hours(24) * (*days - 1) < lifetime) return "";
  return format(
      "the pool {} is warming up and needs at least {} days for the {} recipients at the "
      "largest domain, but the mail expires after {}; send a part of the list, or extend "
      "the expiry",
      stream.pool, *days, most, DurationText(lifetime));
}

}  // namespace holdfast::node
