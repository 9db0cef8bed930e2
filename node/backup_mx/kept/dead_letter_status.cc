#include "node/backup_mx/kept/dead_letter_status.h"

#include <utility>

#include "base/text.h"
#include "node/backup_mx/outage/outage_notice.h"
#include "queue/dsn/text_lines.h"

namespace holdfast::node {

UndeliveredCounts& UndeliveredCounts::operator+=(const UndeliveredCounts& other) {
  unreported += other.unreported;
  spam += other.spam;
  quarantine_expired += other.quarantine_expired;
  quarantined += other.quarantined;
  expiring += other.expiring;
  never_known += other.never_known;
  mailbox_full += other.mailbox_full;
  return *this;
}

std::string UndeliveredCounts::ToString() const {
  return format("unreported={} spam={} quarantined={} expiring={} mailbox_full={}", unreported,
                spam, quarantined + quarantine_expired, expiring, mailbox_full);
}

std::string RecipientCountText(uint64_t count) {
  return format("{} recipient{}", count, count == 1 ? "" : "s");
}

DeadLetterStatus::DeadLetterStatus(MetricRegistry& registry) {
  using Totals = UndeliveredTotals;
  const auto read = [this](uint64_t Totals::* count) {
    return [this, count] { return static_cast<double>(Get().*count); };
  };
  registry.AddGaugeFunction("holdfast_dead_letters",
                            "Kept copies of failed and removed mail, in the whole cluster.",
                            read(&Totals::dead_letters));
  const auto add_unreported = [&registry](const char* kind, std::function<double()> count) {
    registry.AddGaugeFunction("holdfast_unreported_recipients",
                              "Dead letters whose sender was not told, in the whole cluster.",
                              std::move(count), {{"kind", kind}});
  };
  add_unreported("failed", [this] {
    const Totals totals = Get();
    return static_cast<double>(totals.unreported - totals.never_known);
  });
  add_unreported("never_known", read(&Totals::never_known));
  add_unreported("spam", read(&Totals::spam));
  add_unreported("quarantine_expired", read(&Totals::quarantine_expired));
  registry.AddGaugeFunction("holdfast_quarantined_recipients",
                            "Recipients of quarantined messages, in the whole cluster.",
                            read(&Totals::quarantined));
  registry.AddGaugeFunction("holdfast_expiring_recipients",
                            "Recipients in hosted domains whose mail expires within "
                            "`expiry_warning`, in the whole cluster.",
                            read(&Totals::expiring));
  registry.AddGaugeFunction("holdfast_mailbox_full_recipients",
                            "Recipients in hosted domains whose mail is deferred because the "
                            "mailbox is full, in the whole cluster.",
                            read(&Totals::mailbox_full));
  registry.AddGaugeFunction(
      "holdfast_unreported_evicted_timestamp_seconds",
      "When the cluster last evicted an unreported dead letter for lack of disk space; 0: never.",
      [this] { return static_cast<double>(absl::ToUnixSeconds(Get().last_eviction)); });
  const auto add_loss = [&](const char* kind, uint64_t Totals::* count) {
    registry.AddGaugeFunction(
        "holdfast_unreported_losses",
        "Unreported failures since the cluster began whose copy was evicted, was kept for a day or "
        "less, or belonged to a mailing without a summary.",
        read(count), {{"kind", kind}});
  };
  add_loss("evicted", &Totals::evicted);
  add_loss("unkept", &Totals::unkept);
  add_loss("mailing", &Totals::mailing_failures);
}

void DeadLetterStatus::Set(UndeliveredTotals totals) {
  MutexLock lock(mutex_);
  totals_ = std::move(totals);
}

UndeliveredTotals DeadLetterStatus::Get() const {
  MutexLock lock(mutex_);
  return totals_;
}

std::vector<Problem> DeadLetterStatus::Problems(absl::Time now) const {
  const UndeliveredTotals totals = Get();
  std::vector<Problem> problems;
  const auto add = [&problems](uint64_t count, Problem one) {
    if (count == 0) return;
    one.text = format("mail for {} {}", RecipientCountText(count), one.text);
    problems.push_back(std::move(one));
  };
  for (const BounceStreak& streak : totals.refusing) {
    const std::string since =
        absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", streak.since, absl::UTCTimeZone());
    const std::string text = format(
        "the primary of {} has refused the last {} messages and accepted none; check its spam "
        "filter",
        streak.domain, streak.messages);
    const Remedy remedy{"redeliver", {}, {{"failed"}, {"domain", streak.domain}, {"since", since}}};
    problems.push_back({Problem::kDomainRefusesAll, streak.domain, text, remedy, "; run "});
  }
  const auto kept = [](const char* text, const std::vector<Remedy::Option>& options) {
    return Problem{Problem::kDeadLetters, "", text, {"kept list", {}, options}};
  };
  add(totals.unreported - totals.never_known,
      kept("has failed, and no sender was told", {{"unreported", ""}}));
  add(totals.never_known,
      kept("was refused as unknown, without a DSN; these addresses were never listed or verified",
           {{"unreported"}, {"cause", "unknown_recipient"}}));
  add(totals.quarantined,
      {Problem::kQuarantine, "", "is quarantined", {"queue list", {}, {{"state", "held"}}}});
  add(totals.without_provider,
      {Problem::kProviderMailHeld,
       "",
       "is held: it has a provider's control fields, and its route does not lead to that provider",
       {"queue list", {}, {{"state", "held"}}}});
  add(totals.quarantine_expired,
      kept("was not released before its quarantine expired", {{"quarantined", ""}}));
  add(totals.expiring, {Problem::kMailExpires,
                        totals.first_expiry_domain,
                        format("in hosted domains expires soon, the first at {}",
                               OutageTimeText(totals.first_expiry)),
                        {"queue list", {}, {{"destination", totals.first_expiry_domain}}}});
  add(totals.mailbox_full, {Problem::kMailboxFull,
                            totals.full_mailbox_domain,
                            format("is deferred because a mailbox is full, such as {}; free space "
                                   "or raise the quota at the primary",
                                   queue::CleanText(totals.full_mailbox, /*utf8=*/true)),
                            {"queue retry", {}, {{"destination", totals.full_mailbox_domain}}},
                            "; run "});
  add(now - totals.last_eviction < absl::Hours(24) ? totals.evicted : 0,
      {Problem::kCopiesEvicted,
       "",
       format("in total is lost: no sender was told, and the copies were evicted for lack of disk "
              "space, the last at {}",
              OutageTimeText(totals.last_eviction)),
       {"events", {}, {{"since", "24h"}, {"types", "evicted"}}}});
  return problems;
}

}  // namespace holdfast::node
