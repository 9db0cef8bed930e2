#include "node/bulk/mailing/mailing_warnings.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>

#include "base/awaited.h"
#include "base/text.h"
#include "base/utf8.h"
#include "node/common/error_detail.h"
#include "node/config/config_values.h"
#include "node/config/pool_settings.h"
#include "node/inbound/streams/provider_options.h"
#include "node/outbound/pools/source_usage.h"
#include "node/outbound/suppression/suppression_scope.h"
#include "node/replication/peers/member_ports.h"
#include "node/security/dkim/dkim_records.h"
#include "node/security/domains/domain_watch.h"

namespace holdfast::node {
namespace {

constexpr size_t kWaitingDomainChecksMax = 8;
constexpr absl::Duration kDomainCheckWaitMax = absl::Seconds(5);

absl::Status DomainWarning(const std::string& text, const std::string& domain) {
  return WithRemedy(absl::FailedPreconditionError(MendUtf8(text)), {"domain check", {domain}});
}

}  // namespace

MailingWarnings::MailingWarnings(const MailingParts& parts)
    : parts_(parts), checks_("hf-mailing-dns", kWaitingDomainChecksMax) {}

std::vector<absl::Status> MailingWarnings::OfDomain(const std::string& domain,
                                                    const StreamSettings& stream,
                                                    absl::Time deadline) {
  using Result = absl::StatusOr<DomainReports>;
  const Awaited<Result> checked;
  const std::string& returns = stream.return_domain;
  std::vector<std::string> names = {domain};
  if (!returns.empty() && returns != domain) names.push_back(returns);
  const bool is_posted = checks_.TryPost([&domains = parts_.domains, names, checked] {
    checked.Set(domains.Check(names, "holdfastd", names.front()));
  });
  const absl::Duration wait = std::min(kDomainCheckWaitMax, (deadline - parts_.clock.Now()) / 4);
  const Result reports = checked.Wait(is_posted ? wait : absl::ZeroDuration())
                             .value_or(absl::UnavailableError("DNS did not answer in time"));
  if (!reports.ok()) {
    return {WithRemedy(absl::UnavailableError(format("the sending domain {} was not checked: {}",
                                                     domain, Message(reports.status()))),
                       {"domain check", {domain}}, "; run {}")};
  }
  std::vector<absl::Status> warnings;
  for (const DomainReport& report : reports->domains) {
    for (const Finding& finding : report.findings) {
      const bool is_other_stream =
          !finding.return_domain.empty() && finding.return_domain != returns;
      if (finding.verdict == Verdict::kOk || is_other_stream) continue;
      if (!finding.return_domain.empty() && finding.subject != "DMARC") {
        if (report.domain != returns) continue;
        warnings.push_back(
            DomainWarning(format("{} of the {}", finding.subject, finding.text), returns));
        continue;
      }
      const bool is_required =
          finding.subject == "SPF" || finding.subject == "DKIM" || finding.subject == "DMARC";
      if (!is_required || report.domain != domain) continue;
      warnings.push_back(DomainWarning(
          format("{0} of the sending domain {1} {2}: {3}", finding.subject, domain,
                 finding.verdict == Verdict::kUnknown ? "is not verified" : "fails its check",
                 finding.text),
          domain));
    }
  }
  const bool is_third_party = names.size() > 1 && !returns.ends_with(format(".{}", domain));
  if (stream.bulk && is_third_party &&
      FindSigningKey(*parts_.records.Current(), returns) == nullptr) {
    warnings.push_back(WithRemedy(
        MakeStatus(
            absl::StatusCode::kFailedPrecondition,
            "the return domain {} has no active DKIM key, so receivers send no complaints to "
            "its CFBL address",
            returns),
        {"dkim add", {returns}}, "; run {}"));
  }
  return warnings;
}

std::string MailingWarnings::OfUnsubscribing(const smtp::MessageTemplate& compiled,
                                             const StreamSettings& stream) {
  if (!stream.bulk || !stream.unsubscribe_url.empty()) return "";
  if (compiled.HasField("List-Unsubscribe")) {
    if (compiled.HasField("List-Unsubscribe-Post")) return "";
    return format(
        "the mail has no List-Unsubscribe-Post field, so it lacks the one-click unsubscribe that "
        "Gmail and Yahoo require; set unsubscribe_url for the stream {} in the policy",
        stream.name);
  }
  return format(
      "the mail has no List-Unsubscribe field, which Gmail and Yahoo require of bulk "
      "senders; set unsubscribe_url for the stream {} in the policy, or add the field",
      stream.name);
}

std::string MailingWarnings::OfTracking(const admin::CreateMailingRequest& request,
                                        const StreamSettings& stream) {
  if (!request.track_opens() && !request.track_clicks() && !request.track_text_clicks()) return "";
  if (!stream.allow_tracking) {
    return format("opens and clicks are not tracked, because the stream {} lacks allow_tracking",
                  stream.name);
  }
  if (!request.content().html().empty() || request.track_text_clicks()) return "";
  return "opens and clicks are not tracked, because the mail has no HTML part";
}

void MailingWarnings::AddIgnoredOptions(const admin::CreateMailingRequest& request,
                                        const StreamSettings& stream, command::Envelope* envelope) {
  std::vector<std::string> ignored;
  if (const std::string reason = OfTracking(request, stream); !reason.empty()) {
    NoteIgnoredOption("tracking", reason, ignored);
  }
  for (const std::string& one : request.ignored_options()) {
    const size_t colon = one.find(": ");
    if (colon != one.npos) NoteIgnoredOption(one.substr(0, colon), one.substr(colon + 2), ignored);
  }
  for (std::string& one : ignored) envelope->add_ignored_options(std::move(one));
}

std::string MailingWarnings::OfDeadLink(const smtp::MessageTemplate& compiled,
                                        const StreamSettings& stream,
                                        const admin::CreateMailingRequest& request) const {
  const bool has_own =
      compiled.HasField("List-Unsubscribe") && compiled.HasField("List-Unsubscribe-Post");
  const bool is_redirected =
      stream.allow_tracking && (request.track_clicks() || request.track_text_clicks());
  const bool has_link =
      is_redirected || compiled.uses_unsubscribe_url() || (stream.bulk && !has_own);
  if (stream.unsubscribe_url.empty() || !has_link || !parts_.no_member_has_api()) return "";
  return DeadLinkText(stream.name);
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

absl::Status MailingWarnings::FindSuppressed(const std::string& user, const std::string& from,
                                             const StreamSettings& stream,
                                             const StoredRecipients& recipients,
                                             admin::MailingResponse* response) const {
  if (recipients.size() != 1) return absl::OkStatus();
  const std::string& address = recipients.begin()->address();
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  const std::shared_ptr<const RecordSnapshot> records = parts_.records.Current();
  HOLDFAST_ASSIGN_OR_RETURN(
      const std::optional<Suppression> row,
      FindSuppression(parts_.tables, address, {user, stream.name, stream.bulk, from},
                      {*policy, *records}, parts_.clock.Now()));
  if (row) {
    const absl::Status why =
        WithRemedy(MakeStatus(absl::StatusCode::kFailedPrecondition, "{} is suppressed ({})",
                              address, ToString(row->reason)),
                   {"suppression show", {address}});
    response->mutable_suppressions()->set_reason(std::string(Message(why)));
    *response->mutable_suppressions()->mutable_detail() = DetailOf(why);
  } else if (policy->Suppressed(address) != nullptr) {
    response->mutable_suppressions()->set_reason(
        format("{} is in the policy's suppressions", address));
  }
  return absl::OkStatus();
}

}  // namespace holdfast::node
