#include "node/admin/overview/primary_findings.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/text.h"
#include "node/admin/core/admin_views.h"
#include "node/admin/core/problem_kinds.h"
#include "node/admin/overview/overview_text.h"

namespace holdfast::node {
namespace {

constexpr size_t kPrimaryConcernsMax = 5;
constexpr absl::Duration kExpiresSoon = absl::Hours(48);

Remedy ListDown() { return {"hosted list", {}, {{"down"}}}; }

bool IsPausedByGuard(const PrimarySummary& one) { return !one.paused_reason.empty(); }

admin::Mood MoodOfPrimary(const PrimarySummary& one, absl::Time now) {
  const bool expires_soon = one.first_expiry && *one.first_expiry - now < kExpiresSoon;
  if (IsPausedByGuard(one) || (one.down_since && (expires_soon || one.domains_over_quota > 0))) {
    return admin::TROUBLE;
  }
  const bool is_up = one.state == "up" || (one.state == "returning" && one.waiting.messages == 0);
  const bool is_well =
      is_up && one.domains_paused + one.domains_refused + one.domains_over_quota == 0;
  return is_well ? admin::WELL : admin::ATTENTION;
}

void FillPrimary(const PrimarySummary& one, absl::Time now, admin::PrimarySummary* to) {
  to->set_primary(one.primary);
  to->set_mood(MoodOfPrimary(one, now));
  to->set_state(std::string(one.state));
  to->set_reason(IsPausedByGuard(one) ? one.paused_reason : one.last_error);
  to->set_domains(one.domains);
  to->set_domains_paused(one.domains_paused);
  to->set_domains_over_quota(one.domains_over_quota);
  if (one.down_since) SetTimestamp(*one.down_since, to->mutable_down_since());
  to->set_waiting_messages(one.waiting.messages);
  to->set_waiting_bytes(one.waiting.bytes);
  if (one.first_expiry) SetTimestamp(*one.first_expiry, to->mutable_first_expiry());
}

void AddConcernOfPrimary(const PrimarySummary& one, absl::Time now,
                         admin::OverviewResponse* response) {
  std::string text =
      one.outage ? one.outage->TextWithReason()
                 : format("the primary of {} is {}; {} queued", FormatCount(one.domains, "domain"),
                          one.state, FormatCount(one.waiting.messages, "message"));
  if (one.first_expiry && *one.first_expiry > now) {
    text += format("; the first expires in {}", FormatAge(*one.first_expiry - now));
  }
  if (one.domains_over_quota > 0) {
    text += format("; {} over quota", FormatCount(one.domains_over_quota, "domain"));
  }
  const std::string& reason = IsPausedByGuard(one) ? one.paused_reason : one.last_error;
  if (!one.outage && !reason.empty()) text += ": " + reason;
  admin::Concern& concern = AddConcern(
      {Problem::kPrimaryDown, one.primary, text, one.resume.verb.empty() ? ListDown() : one.resume},
      response);
  concern.set_mood(MoodOfPrimary(one, now));
  concern.set_advice(IsPausedByGuard(one)
                         ? "Check that the primary has its mailboxes, then resume delivery."
                         : "Delivery resumes automatically when the primary answers.");
  const std::optional<absl::Time> since = one.outage ? one.outage->since : one.down_since;
  if (since) SetTimestamp(*since, concern.mutable_since());
  if (one.outage) concern.set_detail(one.outage->Text());
}

void AddConcernOfPrimaries(admin::Mood mood, std::string subject, std::string text,
                           admin::OverviewResponse* response) {
  admin::Concern& concern =
      AddConcern({Problem::kPrimaryDown, "", std::move(text), ListDown()}, response);
  concern.set_mood(mood);
  concern.set_subject(std::move(subject));
}

}  // namespace

bool HasConcern(const PrimarySummary& one) {
  return one.down_since || (one.outage && one.waiting.messages > 0);
}

void SummarizePrimaries(const std::vector<PrimarySummary>& primaries, bool suspects_network,
                        absl::Time now, admin::OverviewResponse* response) {
  if (primaries.empty()) return;
  if (suspects_network) {
    AddConcernOfPrimaries(admin::TROUBLE, "primaries",
                          "most primaries are unreachable at once, so the cause is probably this "
                          "cluster's network or DNS; the domains' contacts are not notified",
                          response);
  }
  std::vector<const PrimarySummary*> ranked;
  for (const PrimarySummary& one : primaries) ranked.push_back(&one);
  std::stable_sort(ranked.begin(), ranked.end(), [now](const auto* one, const auto* other) {
    return MoodOfPrimary(*one, now) > MoodOfPrimary(*other, now);
  });
  admin::HostedSummary& hosted = *response->mutable_hosted();
  hosted.set_primaries_total(static_cast<uint32_t>(primaries.size()));
  size_t concerns = 0;
  uint64_t more_messages = 0;
  for (const PrimarySummary* const one : ranked) {
    hosted.set_domains(hosted.domains() + one->domains);
    if (static_cast<size_t>(hosted.primaries_size()) < kPrimariesListedMax) {
      FillPrimary(*one, now, hosted.add_primaries());
    }
    if (one->down_since) hosted.set_primaries_down(hosted.primaries_down() + 1);
    if (!HasConcern(*one)) continue;
    if (++concerns <= kPrimaryConcernsMax) {
      AddConcernOfPrimary(*one, now, response);
    } else {
      more_messages += one->waiting.messages;
    }
  }
  if (concerns <= kPrimaryConcernsMax) return;
  AddConcernOfPrimaries(admin::ATTENTION, "more primaries",
                        format("{} more accept no mail; {} queued", concerns - kPrimaryConcernsMax,
                               FormatCount(more_messages, "message")),
                        response);
}

}  // namespace holdfast::node
