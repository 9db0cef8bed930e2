#include "node/backup_mx/kept/mail_selection.h"

#include <absl/strings/ascii.h>
#include <absl/time/time.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "base/text.h"
#include "node/common/error_detail.h"
#include "node/config/primary.h"
#include "node/config/sender_key.h"
#include "node/config/written_names.h"
#include "node/replication/control/hosted_domains.h"
#include "node/security/auth/users.h"
#include "queue/dsn/explain.h"
#include "queue/queue_view.h"
#include "queue/state/rows.h"
#include "smtp/protocol/reply_meaning.h"

namespace holdfast::node {
namespace {

using SelectedKind = MailSelection::Kind;
using FoundCopy = std::pair<queue::CopyKey, queue::rows::CopyRow>;

constexpr size_t kPageRowsMax = 5000;
// Each copy can become a message, if its address is an alias.
constexpr size_t kPageCopiesMax = queue::kRedeliveredPerCommandMax;
// A page ends between two messages, unless one has more recipients than a unit.
constexpr size_t kPageMessagesMax = kPageCopiesMax - 50;
constexpr size_t kPageEnvelopeBytesMax = 256 << 10;  // A command may have 1 MiB.
constexpr int64_t kEarliestUs = std::numeric_limits<int64_t>::min();
constexpr int64_t kLatestUs = std::numeric_limits<int64_t>::max();
constexpr int kDomainsInText = 10;
constexpr int kSelectedIdsMax = 1000;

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
    const bool is_literal = written.starts_with('[') && written.ends_with(']');
    std::optional<std::string> domain = is_literal ? written : WrittenDomain(written);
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
      return WithRemedy(InvalidInput("primary", "no hosted domain has the primary {}", primary),
                        {"hosted list"});
    }
  }
  std::sort(domains.begin(), domains.end());
  domains.erase(std::unique(domains.begin(), domains.end()), domains.end());
  return domains;
}

bool HasDestination(const MailSelection& selection, const std::string& destination) {
  if (std::ranges::binary_search(selection.domains, destination)) return true;
  if (selection.subdomains_by == nullptr) return false;
  const HostedDomain* const parent = selection.subdomains_by->Hosted(destination);
  return parent != nullptr && std::ranges::binary_search(selection.domains, parent->name);
}

// The selected domains, and their subdomains of which this group has kept copies. Sorted.
std::vector<std::string> KeptDestinations(const queue::TablesReader& rows,
                                          const MailSelection& selection) {
  if (selection.subdomains_by == nullptr) return selection.domains;
  std::set<std::string> names(selection.domains.begin(), selection.domains.end());
  const queue::KeyRange all =
      queue::PrefixRange(queue::FamilyPrefix(queue::KeyFamily::kKeptDestination));
  rows.Scan(all.from, all.to, std::numeric_limits<size_t>::max(),
            [&](std::string_view key, std::string_view) {
              const std::optional<std::string> name = queue::DecodeKeptDestinationKey(key);
              if (name && HasDestination(selection, *name)) names.insert(*name);
              return true;
            });
  return {names.begin(), names.end()};
}

absl::Status NarrowToRecipient(const std::string& written, MailSelection* selection) {
  const std::optional<std::string> key = WrittenSender(written);
  if (!key || key->starts_with('@')) return AtField("recipient", InvalidName("recipient", written));
  const std::string domain = key->substr(key->rfind('@') + 1);
  if (!selection->domains.empty() && !HasDestination(*selection, domain)) {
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
  return us >= selection.since_us && us < selection.until_us &&
         (us < selection.gap_from_us || us >= selection.gap_until_us);
}

bool HasCopy(const MailSelection& selection, const FoundCopy& copy) {
  const auto& [key, row] = copy;
  const bool has_kind = selection.kind == SelectedKind::kKept ||
                        row.failed() != (selection.kind == SelectedKind::kDelivered);
  const std::vector<queue::QueueId>& ids = selection.queue_ids;
  return has_kind && HasCategory(selection, queue::CategoryOf(row)) &&
         (selection.job.empty() || row.job() != selection.job) &&
         (selection.failed_in_job.empty() || row.job() == selection.failed_in_job) &&
         (selection.cause.empty() || row.letter().cause().name() == selection.cause) &&
         (ids.empty() || std::binary_search(ids.begin(), ids.end(), key.queue_id)) &&
         HasTime(selection, key.ended_us) && HasRecipient(selection, key.address);
}

bool HasEnvelope(const MailSelection& selection, const command::Envelope& envelope) {
  if (!selection.user.empty() && envelope.auth_user() != selection.user) return false;
  if (selection.sender.empty()) return true;
  const std::string key =
      envelope.sender().empty() ? "<>" : SenderKey(envelope.sender()).value_or("");
  return selection.sender.starts_with('@') ? key.ends_with(selection.sender)
                                           : key == selection.sender;
}

absl::Status ResolveLetterFields(const admin::KeptSelection& asked, MailSelection* selection) {
  selection->removed = asked.removed();
  selection->quarantined = asked.quarantined();
  selection->unreported = asked.unreported();
  const bool has_failed = asked.failed() || (!asked.removed() && !asked.quarantined());
  selection->kind = has_failed ? SelectedKind::kFailed : SelectedKind::kNone;
  if (asked.delivered()) {
    if (asked.queue_ids().empty())
      return WithCliText(InvalidInput("queue_ids", "delivered mail needs a queue id"),
                         "--delivered needs a queue id");
    if (!has_failed)
      return WithCliText(InvalidInput("delivered", "this selection also needs failed mail"),
                         "--delivered with --removed or --quarantined also needs --failed");
    selection->kind = asked.failed() ? SelectedKind::kKept : SelectedKind::kDelivered;
  }
  if (asked.queue_ids_size() > kSelectedIdsMax) {
    return MakeStatus(absl::StatusCode::kInvalidArgument, "more than {} queue ids",
                      kSelectedIdsMax);
  }
  for (const std::string& typed : asked.queue_ids()) {
    const std::optional<queue::QueueId> id = queue::QueueId::ParseTyped(typed);
    if (!id) return InvalidName("queue id", typed);
    selection->queue_ids.push_back(*id);
  }
  std::sort(selection->queue_ids.begin(), selection->queue_ids.end());
  if (!asked.job().empty()) {
    const std::optional<queue::QueueId> job = queue::QueueId::ParseTyped(asked.job());
    if (!job) return InvalidName("job", asked.job());
    selection->failed_in_job = job->ToString();
  }
  if (!asked.sender().empty()) {
    selection->sender = asked.sender() == "<>" ? "<>" : WrittenSender(asked.sender()).value_or("");
    if (selection->sender.empty()) return InvalidName("sender", asked.sender());
  }
  selection->user = UserName(asked.user());
  if (selection->user.empty() != asked.user().empty()) return InvalidName("user", asked.user());
  const std::string& cause = selection->cause = asked.cause();
  if (cause.empty() || cause == "operator" || cause == "quarantine" ||
      smtp::ParseReplyCause(cause)) {
    return absl::OkStatus();
  }
  return MakeStatus(absl::StatusCode::kInvalidArgument,
                    "invalid cause `{}`: expected one of {}, operator, quarantine",
                    cause.substr(0, 255), smtp::ReplyCauseNames());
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

void ScanCopies(const queue::TablesReader& rows, std::string_view cursor, CopyScan& scan) {
  const MailSelection& selection = scan.selection;
  for (const std::string& domain : KeptDestinations(rows, selection)) {
    const queue::KeyRange range = queue::CopiesOf(domain, selection.since_us, selection.until_us);
    if (!scan.Read(rows, range, cursor)) break;
  }
  if (!selection.domains.empty()) return;
  if (!selection.is_indexed_by_id()) {
    scan.Read(rows, queue::PrefixRange(queue::FamilyPrefix(queue::KeyFamily::kCopy)), cursor);
    return;
  }
  std::set<std::string> keys;  // More than a page can read.
  for (const queue::QueueId& id : selection.queue_ids) {
    for (const queue::CopyKey& letter : queue::ListDeadLetters(rows, id)) {
      if (std::string key = queue::EncodeCopyKey(letter); key >= cursor)
        keys.insert(std::move(key));
      if (keys.size() > kPageRowsMax + 1) keys.erase(std::prev(keys.end()));
    }
  }
  for (const std::string& key : keys) {
    if (!scan.Read(rows, {key, key + '\0'}, cursor)) break;
  }
}

absl::StatusOr<MailPage> SelectCopies(const queue::TablesReader& rows,
                                      const MailSelection& selection, std::string_view cursor) {
  CopyScan scan{selection};
  HOLDFAST_ASSIGN_OR_RETURN(const queue::rows::KeptTotalsRow totals, queue::ReadKeptTotals(rows));
  const auto may_match = [&](const auto& period) {
    return HasCategory(selection, period.category());
  };
  if (std::any_of(totals.periods().begin(), totals.periods().end(), may_match)) {
    ScanCopies(rows, cursor, scan);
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
      if (!HasEnvelope(selection, content->envelope())) continue;
      envelope_bytes += content->envelope().ByteSizeLong();
      page.mail.push_back({key, *std::move(content)});
    }
    command::Recipient& recipient = *page.mail.back().content.mutable_envelope()->add_recipients();
    recipient.set_address(key.address);
    recipient.set_destination(key.destination);
    recipient.set_orcpt(copy.orcpt());
    *recipient.mutable_providers() = copy.providers();
    recipient.set_forwarded_for(copy.forwarded_for());
    page.mail.back().copies.push_back(copy);
    envelope_bytes += recipient.ByteSizeLong();
  }
  return page;
}

bool WaitsFor(const MailSelection& selection, const command::Recipient& recipient) {
  return HasDestination(selection, recipient.destination()) &&
         HasRecipient(selection, recipient.address());
}

bool MayWait(const MailSelection& selection, const queue::rows::MessageRow& message) {
  const auto& recipients = message.envelope().recipients();
  return !message.envelope().has_redelivery() &&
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
    if (unit.row.held()) continue;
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

bool HasCategory(const MailSelection& selection, queue::rows::CopyCategory category) {
  if (selection.unreported && category < queue::rows::COPY_UNREPORTED) return false;
  if (category == queue::rows::COPY_REMOVED) return selection.removed;
  if (category == queue::rows::COPY_QUARANTINED) return selection.quarantined;
  return selection.kind != SelectedKind::kNone;
}

bool SelectsDeadLetters(const admin::KeptSelection& selection) {
  return selection.delivered() || selection.removed() || selection.quarantined() ||
         selection.unreported() || !selection.queue_ids().empty() || !selection.sender().empty() ||
         !selection.user().empty() || !selection.cause().empty() || !selection.job().empty();
}

queue::CopyKey SelectedMail::KeyOf(size_t copy) const {
  queue::CopyKey key = source;
  key.address = content.envelope().recipients(static_cast<int>(copy)).address();
  return key;
}

absl::StatusOr<admin::KeptCopy> DescribeCopy(const queue::TablesReader& rows,
                                             const MailSelection& selection,
                                             const queue::CopyKey& key) {
  const absl::Status unselected = absl::NotFoundError("");
  if (!selection.domains.empty() && !HasDestination(selection, key.destination)) {
    return unselected;
  }
  HOLDFAST_ASSIGN_OR_RETURN(const queue::rows::CopyRow row, queue::ReadCopy(rows, key));
  if (!HasCopy(selection, {key, row})) return unselected;
  HOLDFAST_ASSIGN_OR_RETURN(const auto content, queue::ReadSharedContent(rows, row.content()));
  if (!HasEnvelope(selection, content.envelope())) return unselected;
  admin::KeptCopy out;
  out.set_queue_id(key.queue_id.ToString());
  out.set_sender(content.envelope().sender());
  out.set_recipient(key.address);
  out.set_user(content.envelope().auth_user());
  out.set_bytes(row.content_bytes());
  out.mutable_ended()->set_seconds(key.ended_us / 1'000'000);
  out.mutable_kept_until()->set_seconds(out.ended().seconds() + row.keep_seconds());
  out.set_redelivery(queue::WaitingRedelivery(rows, key, row));
  out.set_outcome(row.failed() ? "failed" : "delivered");
  if (!row.has_letter()) return out;
  const queue::rows::DeadLetter& letter = row.letter();
  out.set_outcome(absl::AsciiStrToLower(queue::rows::DeadLetter::End_Name(letter.end())));
  out.set_dsn(absl::AsciiStrToLower(queue::rows::DeadLetter::Dsn_Name(letter.dsn())));
  out.set_cause(letter.cause().name());
  out.set_reason(queue::ReplyAsReceived(letter.reason()));
  out.set_ended_by(letter.ended_by());
  out.set_in_doubt(letter.in_doubt());
  out.set_redirected_to(letter.redirected_to());
  out.set_unreported(queue::IsUnreported(letter));
  return out;
}

absl::StatusOr<MailSelection> ResolveSelection(const admin::KeptSelection& asked,
                                               const PolicySnapshot& policy) {
  MailSelection selection;
  HOLDFAST_ASSIGN_OR_RETURN(selection.domains, DomainsOf(asked, policy));
  const auto includes_subdomains = [&policy](const std::string& name) {
    const HostedDomain* const domain = policy.hosted_domains()->Find(name);
    return domain != nullptr && domain->profile->include_subdomains;
  };
  if (std::ranges::any_of(selection.domains, includes_subdomains))
    selection.subdomains_by = policy.WithoutPauses();
  if (!asked.recipient().empty()) {
    HOLDFAST_RETURN_IF_ERROR(NarrowToRecipient(asked.recipient(), &selection));
  }
  const bool selects_letters = SelectsDeadLetters(asked);
  if (selection.domains.empty() != asked.all() && (asked.all() || !selects_letters)) {
    return WithCliText(
        InvalidInput("domains", "select either all mail, or a domain, primary or recipient"),
        asked.all() ? "--all excludes --domain, --primary and --recipient"
                    : "select mail with --domain, --primary, --recipient, "
                      "--unreported, --removed or queue ids");
  }
  if ((asked.failed() || selects_letters) && asked.waiting()) {
    return WithCliText(
        InvalidInput("waiting", "select either waiting mail or dead letters"),
        "--waiting excludes the options that select undelivered copies, such as --failed");
  }
  if (asked.failed()) selection.kind = SelectedKind::kFailed;
  if (asked.waiting()) selection.kind = SelectedKind::kWaiting;
  if (selects_letters) HOLDFAST_RETURN_IF_ERROR(ResolveLetterFields(asked, &selection));
  const HostedDomain* const home =
      policy.Hosted(selection.recipient.substr(selection.recipient.rfind('@') + 1));
  selection.delimiters =
      home == nullptr ? policy.settings().recipient_delimiter : home->profile->recipient_delimiter;
  if (asked.has_since()) selection.since_us = MicrosOf(asked.since());
  if (asked.has_until()) selection.until_us = MicrosOf(asked.until());
  if (selection.since_us >= selection.until_us) {
    return WithCliText(
        InvalidInput("since", "the period must begin in the past, and before its end"),
        "--since must be in the past, and before --until");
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
  if (selection.delivered()) words.emplace_back("--delivered");
  if (selection.failed()) words.emplace_back("--failed");
  if (selection.waiting()) words.emplace_back("--waiting");
  if (selection.removed()) words.emplace_back("--removed");
  if (selection.quarantined()) words.emplace_back("--quarantined");
  if (selection.unreported()) words.emplace_back("--unreported");
  const auto add = [&words](std::string_view option, const std::string& value) {
    if (!value.empty()) words.push_back(format("{} {}", option, value));
  };
  add("--sender", selection.sender());
  add("--user", selection.user());
  add("--cause", selection.cause());
  add("--job", selection.job());
  for (const std::string& kind : selection.include()) add("--include", kind);
  const int ids = selection.queue_ids_size();
  for (int i = 0; i < std::min(ids, kDomainsInText); ++i) words.push_back(selection.queue_ids(i));
  if (ids > kDomainsInText) words.push_back(format("(and {} more)", ids - kDomainsInText));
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
  for (const std::string& domain : KeptDestinations(rows, selection)) {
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
  // Gaps are recorded by domain, and only for delivered and failed mail.
  if (selection.domains.empty() || selection.kind == SelectedKind::kNone) return "";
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
  // Only a restore needs copies from the beginning of its period.
  if (selection.unreported || !selection.cause.empty()) return "";
  if (!reach.oldest_us) return "there are no copies of the selected domains";
  if (selection.kind == SelectedKind::kFailed) return "";
  // Times are shown in whole seconds, and the time shown must be accepted.
  if (selection.since_us >= *reach.oldest_us - *reach.oldest_us % 1'000'000) return "";
  return format("the oldest copy is from {}", MicrosText(*reach.oldest_us));
}

}  // namespace holdfast::node
