#include "node/backup_mx/kept/mail_survey.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "node/outbound/bounce/expiry.h"
#include "queue/state/rows.h"
#include "smtp/protocol/reply_meaning.h"

namespace holdfast::node {
namespace {

constexpr int kSurveyRowsPerStep = 500;
// What other work costs, measured in rows.
constexpr int kRowsPerSeek = 5;
constexpr int kRowsPerReply = 2;
constexpr int kRecipientsPerRow = 10;

template <typename Examples>
void AddSurveyExample(absl::Time time, const DomainSurvey::Unit& unit, Examples& examples) {
  examples.emplace(time, unit);
  if (examples.size() > kSurveyExamplesMax) examples.erase(std::prev(examples.end()));
}

}  // namespace

void DigestMarks::Add(const DigestMarks& other) {
  for (const auto& [group, sequence] : other.sequences) {
    sequences[group] = std::max(sequences[group], sequence);
  }
  quarantined_us = std::max(quarantined_us, other.quarantined_us);
}

absl::Duration ExpiryWarningOf(const HostedDomain& domain) {
  const DomainProfile& profile = *domain.profile;
  return profile.expiry_warning < profile.expiry ? profile.expiry_warning : profile.expiry / 2;
}

MailSurvey::MailSurvey(const SurveyedGroups& groups, Options options)
    : options_(std::move(options)) {
  for (size_t group = 0; group < groups.size(); ++group) {
    if (const auto kept = queue::ReadKeptTotals(*groups[group]); kept.ok()) AddTotals(group, *kept);
    const auto queued = queue::ReadTotals(*groups[group]);
    if (!queued.ok() || queued->held_messages() == 0) continue;
    scans_.push_back({Scan::Kind::kHeld, group, queue::ListRange(queue::UnitList::kHeld)});
  }
}

void MailSurvey::AddTotals(size_t group, const queue::rows::KeptTotalsRow& kept) {
  queue::rows::UnreportedRow unreported;
  for (const queue::rows::KeptTotalsRow::Period& period : kept.periods()) {
    if (period.category() != queue::rows::COPY_ORDINARY) totals_.dead_letters += period.copies();
    if (period.category() < queue::rows::COPY_UNREPORTED) continue;
    queue::CountUnreported(period.category(), static_cast<int64_t>(period.copies()), &unreported);
    unreported.set_sequence(kept.sequence());
  }
  totals_ +=
      {unreported.failed(), unreported.spam(), unreported.quarantined(), unreported.never_known()};
  totals_.evicted += kept.losses().evicted();
  totals_.unkept += kept.losses().unkept();
  totals_.mailing_failures += kept.losses().mailing_failures();
  totals_.last_eviction = std::max(totals_.last_eviction, absl::FromUnixMicros(kept.evicted_us()));
  if (unreported.sequence() == 0) return;
  marks_.sequences[group] = unreported.sequence();
  if (options_.for_digests) scans_.push_back({Scan::Kind::kUnreported, group});
}

MailSurvey::Lapsed MailSurvey::Step(const SurveyedGroups& groups) {
  Lapsed lapsed;
  for (rows_left_ = kSurveyRowsPerStep; rows_left_ > 0 && !done(); rows_left_ -= kRowsPerSeek) {
    if (scans_.empty()) {
      const auto range = queue::ListRange(queue::UnitList::kReady, options_.hosted.back());
      options_.hosted.pop_back();
      for (size_t group = 0; group < groups.size(); ++group) {
        scans_.push_back({Scan::Kind::kHosted, group, range});
      }
      continue;
    }
    Scan& scan = scans_.front();
    const queue::TablesReader& rows = *groups[scan.group];
    const bool complete = scan.kind == Scan::Kind::kUnreported ? ScanUnreported(rows, scan)
                                                               : ScanUnits(rows, scan, &lapsed);
    if (complete || !rows.status().ok()) scans_.pop_front();
  }
  return lapsed;
}

bool MailSurvey::ScanUnreported(const queue::TablesReader& rows, Scan& scan) {
  for (const auto& [name, row] :
       queue::ListUnreportedDestinations(rows, scan.rest.from, static_cast<size_t>(rows_left_))) {
    --rows_left_;
    scan.rest.from = name;
    DomainSurvey* const domain = DomainOf(name);
    if (domain == nullptr) continue;
    domain->counts += {row.failed(), row.spam(), row.quarantined(), row.never_known()};
    domain->marks.sequences[scan.group] = row.sequence();
  }
  return rows_left_ > 0;
}

bool MailSurvey::ScanUnits(const queue::TablesReader& rows, Scan& scan, Lapsed* lapsed) {
  const absl::Duration lifetime = options_.policy->settings().dead_letters.quarantine_expiry;
  const absl::Time raised = queue::ReadDeadLettersSince(rows).value_or(absl::InfiniteFuture());
  const auto take = [&](const queue::UnitKey& key) {
    auto message = queue::ReadMessage(rows, key.queue_id);
    const auto unit = queue::ReadUnit(rows, key);
    if (!message.ok() || !unit.ok()) return;  // It ended after the scan began.
    rows_left_ -= message->envelope().recipients_size() / kRecipientsPerRow;
    if (scan.kind == Scan::Kind::kHosted) {
      queue::MessageView view;
      view.row = *std::move(message);
      return AddHosted({scan.group, key}, *unit, view);
    }
    if (message->held_by() == queue::kProviderHoldActor)
      totals_.without_provider += unit->recipients_open();
    if (!queue::IsQuarantined(*message) || message->envelope().is_digest()) return;
    AddQuarantined({scan.group, key}, *unit, message->held_us());
    const absl::Time since = std::max(raised, absl::FromUnixMicros(message->held_us()));
    if (lifetime > absl::ZeroDuration() && since + lifetime <= options_.now) {
      (*lapsed)[scan.group].insert(key.queue_id);
    }
  };
  const auto visit = [&](std::string_view key, std::string_view) {
    scan.rest.from.assign(key).push_back('\0');
    if (const auto place = queue::DecodeListKey(key)) take(place->unit);
    rows_left_ -= 3;
    return rows_left_ > 0;
  };
  return rows.Scan(std::string(scan.rest.from), scan.rest.to, kSurveyRowsPerStep, visit).complete;
}

void MailSurvey::AddQuarantined(const DomainSurvey::Unit& unit, const queue::rows::UnitRow& row,
                                int64_t held_us) {
  totals_.quarantined += row.recipients_open();
  marks_.Add({{}, held_us});
  DomainSurvey* const domain = DomainOf(row.destination());
  if (domain == nullptr) return;
  domain->counts.quarantined += row.recipients_open();
  domain->marks.Add({{}, held_us});
  AddSurveyExample(absl::FromUnixMicros(held_us), unit, domain->quarantined);
}

void MailSurvey::AddFullMailboxes(const queue::rows::UnitRow& row,
                                  const command::Envelope& envelope, absl::Time expiry) {
  for (const queue::rows::RecipientRow& one : row.recipients()) {
    const command::Recipient& recipient = envelope.recipients(static_cast<int>(one.recipient()));
    // Rerouted mail is not for this domain, whose contact must not see it.
    if (one.end() != queue::rows::RecipientRow::OPEN || one.code() == 0 ||
        recipient.destination() != row.destination()) {
      continue;
    }
    rows_left_ -= kRowsPerReply;
    smtp::ReplyFacts reply =
        smtp::RecordedReply(one.code(), one.enhanced(), one.text(), row.last_remote());
    reply.configured = true;
    const smtp::ReplyMeaning meaning =
        smtp::ClassifyReply(reply, options_.policy->settings().reply_rules);
    if (meaning.cause != smtp::ReplyCause::kMailboxFull) continue;
    // The lowest address, so that all nodes and surveys name the same one.
    if (totals_.mailbox_full++ == 0 || recipient.address() < totals_.full_mailbox) {
      totals_.full_mailbox = recipient.address();
      totals_.full_mailbox_domain = row.destination();
    }
    DomainSurvey& domain = domains_[row.destination()];
    ++domain.counts.mailbox_full;
    auto& mailboxes = domain.full_mailboxes;
    DomainSurvey::FullMailbox& mailbox = mailboxes[recipient.address()];
    ++mailbox.messages;
    mailbox.first_expiry = std::min(mailbox.first_expiry, expiry);
    if (mailboxes.size() > kSurveyExamplesMax) mailboxes.erase(std::prev(mailboxes.end()));
  }
}

void MailSurvey::AddHosted(const DomainSurvey::Unit& unit, const queue::rows::UnitRow& row,
                           const queue::MessageView& message) {
  const HostedDomain* const hosted = options_.policy->Hosted(row.destination());
  if (hosted == nullptr || message.row.envelope().is_notice()) return;
  const absl::Time expiry = ExpiryOf(message, row.destination(), *options_.policy);
  AddFullMailboxes(row, message.row.envelope(), expiry);
  if (expiry - ExpiryWarningOf(*hosted) > options_.now) return;
  totals_.expiring += row.recipients_open();
  if (expiry < totals_.first_expiry) {
    totals_.first_expiry = expiry;
    totals_.first_expiry_domain = hosted->name;
  }
  DomainSurvey& domain = domains_[hosted->name];
  domain.counts.expiring += row.recipients_open();
  domain.first_expiry = std::min(domain.first_expiry, expiry);
  AddSurveyExample(expiry, unit, domain.expiring);
}

DomainSurvey* MailSurvey::DomainOf(const std::string& name) {
  const bool fits = domains_.size() < kSurveyedDomainsMax || domains_.contains(name);
  return fits || options_.policy->hosted_domains()->Find(name) != nullptr ? &domains_[name]
                                                                          : nullptr;
}

}  // namespace holdfast::node
