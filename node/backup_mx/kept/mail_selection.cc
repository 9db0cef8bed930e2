#include "node/backup_mx/kept/mail_selection.h"

#include <absl/time/time.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "node/config/primary.h"
#include "node/config/sender_key.h"
#include "node/config/written_names.h"
#include "node/replication/control/hosted_domains.h"
#include "queue/queue_view.h"
#include "queue/state/rows.h"

namespace holdfast::node {
namespace {

using SelectedKind = MailSelection::Kind;
using FoundCopy = std::pair<queue::CopyKey, queue::rows::CopyRow>;

constexpr size_t kPageRowsMax = 5000;
constexpr size_t kPageMessagesMax = queue::kRedeliveredPerCommandMax;
// A page ends between two messages, unless one has more recipients than a unit.
constexpr size_t kPageCopiesMax = kPageMessagesMax + 50;
constexpr size_t kPageEnvelopeBytesMax = 256 << 10;  // A command may have 1 MiB.
constexpr int64_t kEarliestUs = std::numeric_limits<int64_t>::min();
constexpr int64_t kLatestUs = std::numeric_limits<int64_t>::max();
constexpr int kDomainsInText = 10;

int64_t MicrosOf(const google::protobuf::Timestamp& time) {
  return absl::ToUnixMicros(absl::FromUnixSeconds(time.seconds()) +
                            absl::Nanoseconds(time.nanos()));
}

std::string MicrosText(int64_t us) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::FromUnixMicros(us), absl::UTCTimeZone());
}

absl::Status InvalidName(std::string_view what, std::string_view text) {
  return MakeStatus(absl::StatusCode::kInvalidArgument, "invalid {} `{}`", what,
                    text.substr(0, 255));
}

absl::StatusOr<std::vector<std::string>> DomainsOf(const admin::KeptSelection& asked,
                                                   const PolicySnapshot& policy) {
  if (asked.domains_size() > kSelectedDomainsMax) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "more than {} domains; select them by their primary", kSelectedDomainsMax);
  }
  std::vector<std::string> domains;
  for (const std::string& written : asked.domains()) {
    std::optional<std::string> domain = WrittenDomain(written);
    if (!domain) return InvalidName("domain", written);
    domains.push_back(*std::move(domain));
  }
  if (!asked.primary().empty()) {
    HOLDFAST_ASSIGN_OR_RETURN(const PrimaryAddress address, PrimaryAddress::Parse(asked.primary()));
    const std::string primary = address.ToString();
    const size_t named = domains.size();
    for (const HostedDomain* domain : policy.hosted_domains()->Sorted()) {
      if (domain->primary == primary) domains.push_back(domain->name);
    }
    if (domains.size() == named) {
      return MakeStatus(absl::StatusCode::kInvalidArgument,
                        "no hosted domain has the primary {}; see `holdfast hosted list`", primary);
    }
  }
  std::sort(domains.begin(), domains.end());
  domains.erase(std::unique(domains.begin(), domains.end()), domains.end());
  return domains;
}

absl::Status NarrowToRecipient(const std::string& written, MailSelection* selection) {
  const std::optional<std::string> key = WrittenSender(written);
  if (!key || key->starts_with('@')) return InvalidName("recipient", written);
  const std::string domain = key->substr(key->rfind('@') + 1);
  const std::vector<std::string>& domains = selection->domains;
  if (!domains.empty() && !std::binary_search(domains.begin(), domains.end(), domain)) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "the recipient {} is in none of the selected domains", *key);
  }
  selection->recipient = *key;
  selection->domains = {domain};
  return absl::OkStatus();
}

bool HasRecipient(const MailSelection& selection, const std::string& address) {
  if (selection.recipient.empty()) return true;
  const std::optional<std::string> key = SenderKey(address);
  return key && (*key == selection.recipient ||
                 SenderKeyWithoutExtension(*key, selection.delimiters) == selection.recipient);
}

bool HasTime(const MailSelection& selection, int64_t us) {
  return us >= selection.since_us && us < selection.until_us;
}

bool HasCopy(const MailSelection& selection, const FoundCopy& copy) {
  const SelectedKind kind = copy.second.failed() ? SelectedKind::kFailed : SelectedKind::kDelivered;
  return (selection.kind == kind || selection.kind == SelectedKind::kKept) &&
         (selection.job.empty() || copy.second.job() != selection.job) &&
         HasTime(selection, copy.first.ended_us) && HasRecipient(selection, copy.first.address);
}

bool IsSameDelivery(const queue::CopyKey& a, const queue::CopyKey& b) {
  return a.ended_us == b.ended_us && a.queue_id == b.queue_id && a.destination == b.destination;
}

// Collects the copies of one page from ascending key ranges.
struct CopyScan {
  const MailSelection& selection;
  std::vector<FoundCopy> copies = {};
  size_t rows = 0;
  std::string stopped_at = {};  // The first key that was not examined; empty: none.
  absl::Status status = {};

  bool Visit(std::string_view bytes, std::string_view value) {
    FoundCopy copy;
    const std::optional<queue::CopyKey> key = queue::DecodeCopyKey(bytes);
    status = key ? queue::DecodeRow(value, &copy.second)
                 : absl::DataLossError("the key of a copy is unreadable");
    if (!status.ok()) return false;
    copy.first = *key;
    const bool continues = !copies.empty() && IsSameDelivery(copies.back().first, *key);
    const bool full = copies.size() >= kPageMessagesMax || rows >= kPageRowsMax;
    if ((full && !continues) || copies.size() >= kPageCopiesMax) {
      stopped_at = bytes;
      return false;
    }
    ++rows;
    if (HasCopy(selection, copy)) copies.push_back(std::move(copy));
    return true;
  }

  // False: the page is full.
  bool Read(const queue::TablesReader& reader, const queue::KeyRange& range,
            std::string_view cursor) {
    const std::string_view from = std::max<std::string_view>(range.from, cursor);
    if (from >= range.to) return true;
    if (++rows > kPageRowsMax) {  // An empty range costs a seek.
      stopped_at = from;
      return false;
    }
    reader.Scan(from, range.to, 2 * kPageRowsMax + kPageCopiesMax,
                [this](std::string_view key, std::string_view value) { return Visit(key, value); });
    return status.ok() && stopped_at.empty();
  }
};

absl::StatusOr<MailPage> SelectCopies(const queue::TablesReader& rows,
                                      const MailSelection& selection, std::string_view cursor) {
  CopyScan scan{selection};
  if (selection.domains.empty()) {
    scan.Read(rows, queue::PrefixRange(queue::FamilyPrefix(queue::KeyFamily::kCopy)), cursor);
  }
  for (const std::string& domain : selection.domains) {
    const queue::KeyRange range = queue::CopiesOf(domain, selection.since_us, selection.until_us);
    if (!scan.Read(rows, range, cursor)) break;
  }
  HOLDFAST_RETURN_IF_ERROR(scan.status);
  HOLDFAST_RETURN_IF_ERROR(rows.status());
  MailPage page{{}, scan.stopped_at, scan.stopped_at.empty()};
  size_t envelope_bytes = 0;
  for (const auto& [key, copy] : scan.copies) {
    if (page.mail.empty() || !IsSameDelivery(page.mail.back().source, key)) {
      if (envelope_bytes >= kPageEnvelopeBytesMax) {
        page.cursor = queue::EncodeCopyKey(key);
        page.done = false;
        break;
      }
      auto content = queue::ReadSharedContent(rows, copy.content());
      if (absl::IsNotFound(content.status())) continue;  // It was dropped after the scan.
      HOLDFAST_RETURN_IF_ERROR(content.status());
      envelope_bytes += content->envelope().ByteSizeLong();
      page.mail.push_back({key, *std::move(content)});
    }
    command::Recipient& recipient = *page.mail.back().content.mutable_envelope()->add_recipients();
    recipient.set_address(key.address);
    recipient.set_destination(key.destination);
    recipient.set_orcpt(copy.orcpt());
    envelope_bytes += recipient.ByteSizeLong();
  }
  return page;
}

bool WaitsFor(const MailSelection& selection, const command::Recipient& recipient) {
  const std::vector<std::string>& domains = selection.domains;
  return std::binary_search(domains.begin(), domains.end(), recipient.destination()) &&
         HasRecipient(selection, recipient.address());
}

bool MayWait(const MailSelection& selection, const queue::rows::MessageRow& message) {
  const auto& recipients = message.envelope().recipients();
  return !message.held() && !message.envelope().has_redelivery() &&
         (selection.with_mailings || !message.envelope().has_variables()) &&
         HasTime(selection, message.accepted_us()) &&
         std::any_of(recipients.begin(), recipients.end(),
                     [&selection](const auto& one) { return WaitsFor(selection, one); });
}

SelectedMail WaitingMailOf(const MailSelection& selection, queue::MessageView view) {
  SelectedMail mail;
  mail.source.queue_id = view.queue_id;
  mail.content.set_queue_id(view.queue_id.ToString());
  mail.content.set_accepted_us(view.row.accepted_us());
  *mail.content.mutable_bodies() = view.row.bodies();
  command::Envelope& envelope = *mail.content.mutable_envelope();
  envelope = queue::WithoutRecipients(*view.row.mutable_envelope());
  for (const queue::UnitView& unit : view.units) {
    for (const queue::rows::RecipientRow& row : unit.row.recipients()) {
      const auto& recipient = view.row.envelope().recipients(static_cast<int>(row.recipient()));
      if (row.end() != queue::rows::RecipientRow::OPEN || !WaitsFor(selection, recipient)) continue;
      *envelope.add_recipients() = recipient;
    }
  }
  return mail;
}

// In the order of queue ids, because a message's place in its destination's list changes.
absl::StatusOr<MailPage> SelectWaiting(const queue::TablesReader& rows,
                                       const MailSelection& selection, std::string_view cursor) {
  const queue::KeyRange range = queue::PrefixRange(queue::FamilyPrefix(queue::KeyFamily::kMessage));
  MailPage page{{}, "", true};
  if (cursor >= range.to) return page;
  std::vector<queue::QueueId> ids;
  size_t seen = 0;
  size_t envelope_bytes = 0;
  absl::Status status;
  rows.Scan(std::max<std::string_view>(range.from, cursor), range.to, kPageRowsMax + 1,
            [&](std::string_view key, std::string_view value) {
              if (seen++ == kPageRowsMax || ids.size() == kPageMessagesMax ||
                  envelope_bytes >= kPageEnvelopeBytesMax) {
                page.cursor = key;
                page.done = false;
                return false;
              }
              queue::rows::MessageRow message;
              status = queue::DecodeRow(value, &message);
              const std::optional<queue::QueueId> id = queue::DecodeQueueIdKey(key);
              if (!status.ok() || !id || !MayWait(selection, message)) return status.ok();
              ids.push_back(*id);
              envelope_bytes += value.size();
              return true;
            });
  HOLDFAST_RETURN_IF_ERROR(status);
  HOLDFAST_RETURN_IF_ERROR(rows.status());
  for (const queue::QueueId& id : ids) {
    absl::StatusOr<queue::MessageView> view = queue::ShowMessage(rows, id, absl::UnixEpoch());
    if (absl::IsNotFound(view.status())) continue;  // It ended after the scan.
    HOLDFAST_RETURN_IF_ERROR(view.status());
    SelectedMail mail = WaitingMailOf(selection, *std::move(view));
    if (mail.content.envelope().recipients_size() > 0) page.mail.push_back(std::move(mail));
  }
  return page;
}

void NoteOldest(int64_t us, KeptReach* reach) {
  reach->oldest_us = std::min(reach->oldest_us.value_or(us), us);
}

}  // namespace

absl::StatusOr<MailSelection> ResolveSelection(const admin::KeptSelection& asked,
                                               const PolicySnapshot& policy) {
  MailSelection selection;
  HOLDFAST_ASSIGN_OR_RETURN(selection.domains, DomainsOf(asked, policy));
  if (!asked.recipient().empty()) {
    HOLDFAST_RETURN_IF_ERROR(NarrowToRecipient(asked.recipient(), &selection));
  }
  if (selection.domains.empty() != asked.all()) {
    return absl::InvalidArgumentError(asked.all()
                                          ? "--all excludes --domain, --primary and --recipient"
                                          : "select mail with --domain, --primary or --recipient");
  }
  if (asked.failed() && asked.waiting()) {
    return absl::InvalidArgumentError("--failed and --waiting exclude each other");
  }
  if (asked.failed()) selection.kind = SelectedKind::kFailed;
  if (asked.waiting()) selection.kind = SelectedKind::kWaiting;
  selection.delimiters = policy.settings().recipient_delimiter;
  if (asked.has_since()) selection.since_us = MicrosOf(asked.since());
  if (asked.has_until()) selection.until_us = MicrosOf(asked.until());
  if (selection.since_us >= selection.until_us) {
    return absl::InvalidArgumentError("--since must be in the past, and before --until");
  }
  return selection;
}

std::string SelectionText(const admin::KeptSelection& selection) {
  std::vector<std::string> words;
  if (selection.all()) words.emplace_back("--all");
  for (int i = 0; i < std::min(selection.domains_size(), kDomainsInText); ++i) {
    words.push_back(format("--domain {}", selection.domains(i)));
  }
  if (selection.domains_size() > kDomainsInText) {
    words.push_back(format("(and {} more)", selection.domains_size() - kDomainsInText));
  }
  if (!selection.primary().empty()) words.push_back(format("--primary {}", selection.primary()));
  if (!selection.recipient().empty()) {
    words.push_back(format("--recipient {}", selection.recipient()));
  }
  if (selection.has_since()) {
    words.push_back(format("--since {}", MicrosText(MicrosOf(selection.since()))));
  }
  if (selection.has_until()) {
    words.push_back(format("--until {}", MicrosText(MicrosOf(selection.until()))));
  }
  if (selection.failed()) words.emplace_back("--failed");
  if (selection.waiting()) words.emplace_back("--waiting");
  return format("{}", fmt::join(words, " "));
}

absl::StatusOr<MailPage> SelectMail(const queue::TablesReader& rows, const MailSelection& selection,
                                    std::string_view cursor) {
  if (selection.kind == SelectedKind::kWaiting) return SelectWaiting(rows, selection, cursor);
  return SelectCopies(rows, selection, cursor);
}

absl::Status AddReach(const queue::TablesReader& rows, const MailSelection& selection,
                      KeptReach* reach) {
  HOLDFAST_ASSIGN_OR_RETURN(const queue::rows::KeptTotalsRow totals, queue::ReadKeptTotals(rows));
  reach->evicted_bytes += totals.evicted_bytes();
  if (selection.domains.empty()) {
    reach->bytes += totals.content_bytes();
    for (const queue::rows::KeptTotalsRow::Period& period : totals.periods()) {
      reach->copies += period.copies();
      NoteOldest(period.oldest_us(), reach);
    }
  }
  for (const std::string& domain : selection.domains) {
    HOLDFAST_ASSIGN_OR_RETURN(const queue::rows::KeptDestinationRow row,
                              queue::ReadKeptDestination(rows, domain));
    reach->copies += row.copies();
    reach->bytes += row.bytes();
    const int64_t dropped_us = selection.kind == SelectedKind::kFailed ? row.failed_dropped_us()
                                                                       : row.delivered_dropped_us();
    if (dropped_us > reach->dropped_us) {
      reach->dropped_us = dropped_us;
      reach->dropped_domain = domain;
    }
    if (row.copies() == 0) continue;
    const queue::KeyRange range = queue::CopiesOf(domain, kEarliestUs, kLatestUs);
    rows.Scan(range.from, range.to, 1, [reach](std::string_view bytes, std::string_view) {
      if (const auto key = queue::DecodeCopyKey(bytes)) NoteOldest(key->ended_us, reach);
      return false;
    });
  }
  return rows.status();
}

std::string WhyIncomplete(const MailSelection& selection, const KeptReach& reach,
                          const PolicySnapshot& policy) {
  if (selection.kind == SelectedKind::kWaiting || selection.since_us == kEarliestUs) return "";
  if (selection.kind == SelectedKind::kDelivered) {
    for (const std::string& name : selection.domains) {
      const HostedDomain* const domain = policy.Hosted(name);
      if (domain == nullptr) return format("{} is not a hosted domain", name);
      if (domain->profile->keep_delivered > absl::ZeroDuration()) continue;
      return format("the profile `{}` of {} has no keep_delivered", domain->profile_name, name);
    }
  }
  if (reach.dropped_us > 0 && selection.since_us <= reach.dropped_us) {
    return format("copies of {} up to {} have expired or were evicted", reach.dropped_domain,
                  MicrosText(reach.dropped_us));
  }
  if (!reach.oldest_us) return "there are no copies of the selected domains";
  // Times are shown in whole seconds, and the time shown must be accepted.
  if (selection.since_us >= *reach.oldest_us - *reach.oldest_us % 1'000'000) return "";
  return format("the oldest copy is from {}", MicrosText(*reach.oldest_us));
}

}  // namespace holdfast::node
