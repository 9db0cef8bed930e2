#include "node/outbound/suppression/suppression_scope.h"

#include <utility>

#include "node/config/mail_rules.h"
#include "node/config/stream_settings.h"
#include "node/inbound/streams/streams.h"
#include "node/replication/control/policy.h"
#include "node/replication/control/sender_forms.h"
#include "node/replication/tables/table_reader.h"
#include "node/security/auth/users.h"
#include "proto/command.pb.h"

namespace holdfast::node {
namespace {

bool IsOwnersMail(const Suppression& row, const CheckedMail& mail) {
  return row.owner == mail.owner || row.owner == kEverybody;
}

// A row knows at most the From domain of the mail that caused it, so the rights of its owner decide
// the rest. Trusted clients may send from any address.
bool IsFromOwnersAddress(const Suppression& row, const CheckedMail& mail,
                         const SuppressionRules& rules) {
  if (mail.mailing_from.empty()) return false;
  const bool knows_domain = !row.from_domains.empty();
  if (knows_domain && !row.from_domains.contains(CanonicalDomainOf(mail.mailing_from)))
    return false;
  if (row.owner.empty()) return true;
  const std::optional<record::User> user = FindUser(rules.records, row.owner);
  // The senders of a removed user are unknown, and must not stop the mail of another customer.
  if (!user) return knows_domain || mail.owner.empty();
  SenderIdentity identity = IdentityOf(row.owner, *user);
  identity.refusal.reset();  // The opt-outs of a paused user count too.
  identity.recipient_delimiter = rules.policy.settings().recipient_delimiter;
  return !identity.CheckReversePath(MailboxPath(mail.mailing_from));
}

bool StopsAsBounceOrManual(const Suppression& row, const CheckedMail& mail) {
  if (!IsOwnersMail(row, mail)) return false;
  if (mail.is_dsn && row.reason == SuppressionReason::kManual) return false;
  if (mail.stream.empty()) return row.outside_streams;
  return row.stream.empty() || row.stream == mail.stream ||
         (mail.bulk && row.stream == kAllBulkStreams);
}

bool IsInScopeOfOptOut(const Suppression& row, const CheckedMail& mail,
                       const SuppressionRules& rules) {
  // An opt-out for all streams is older than the stream of API mail, which it did not stop.
  const bool has_stream = !mail.stream.empty() && mail.stream != kApiStream;
  if (has_stream && (row.stream.empty() || row.stream == mail.stream)) return true;
  if (!mail.bulk && mail.mailing_from.empty() && !mail.has_unsubscribe_link) return false;
  if (row.stream.empty() || row.stream == kAllBulkStreams) return true;
  const PolicySettings& policy = rules.policy.settings();
  const StreamSettings* const only = row.only_stream ? FindStream(policy, row.stream) : nullptr;
  return only == nullptr ||
         (mail.has_unsubscribe_link && only == StreamOfLink(policy, mail.owner, mail.stream));
}

}  // namespace

std::optional<CheckedMail> CheckedMailOf(const command::Envelope& envelope) {
  const bool is_dsn = envelope.sender().empty();
  if (envelope.stream().empty()) {
    const bool is_clients = envelope.standing() == command::STANDING_TRUSTED ||
                            envelope.standing() == command::STANDING_USER;
    if (!is_clients || is_dsn || envelope.is_notice()) return std::nullopt;
  }
  CheckedMail mail{.owner = envelope.auth_user(),
                   .stream = envelope.stream(),
                   .bulk = envelope.bulk(),
                   .has_unsubscribe_link = envelope.has_unsubscribe_link(),
                   .ignores_opt_outs = envelope.ignores_opt_outs() && !envelope.has_variables(),
                   .is_dsn = is_dsn};
  const bool is_mailing = envelope.has_variables() ? !envelope.ignores_opt_outs()
                                                   : mail.bulk && !envelope.mailing().empty();
  if (is_mailing) {
    mail.mailing_from =
        envelope.from_address().empty() ? envelope.sender() : envelope.from_address();
  }
  return mail;
}

bool Stops(const Suppression& row, const CheckedMail& mail, const SuppressionRules& rules) {
  if ((!row.is_opt_out() || row.bounced || row.outside_streams) &&
      StopsAsBounceOrManual(row, mail)) {
    return true;
  }
  if (!row.is_opt_out() || mail.ignores_opt_outs || !IsInScopeOfOptOut(row, mail, rules)) {
    return false;
  }
  return IsOwnersMail(row, mail) || IsFromOwnersAddress(row, mail, rules);
}

absl::StatusOr<std::vector<Suppression>> SuppressionsOfBase(const TableReader& tables,
                                                            const PolicySnapshot& policy,
                                                            std::string_view address,
                                                            absl::Time now) {
  const std::vector<std::string> forms = FormsWithExtension(&policy, address);
  if (forms.size() < 3) return std::vector<Suppression>();
  HOLDFAST_ASSIGN_OR_RETURN(auto rows, SuppressionsOf(tables, AddressHash(forms[1]), now));
  // reply+4711@example.com may exist although reply@example.com does not.
  std::erase_if(rows, [](const Suppression& row) { return row.is_only_bounce(); });
  for (Suppression& row : rows) row.bounced = false;
  return rows;
}

absl::StatusOr<std::optional<Suppression>> FindSuppression(const TableReader& tables,
                                                           std::string_view address,
                                                           const CheckedMail& mail,
                                                           const SuppressionRules& rules,
                                                           absl::Time now) {
  HOLDFAST_ASSIGN_OR_RETURN(const bool has_rows, tables.HasList(kSuppressionTable, ""));
  if (!has_rows) return std::optional<Suppression>();
  HOLDFAST_ASSIGN_OR_RETURN(auto rows, SuppressionsOf(tables, AddressHash(address), now));
  HOLDFAST_ASSIGN_OR_RETURN(const auto of_base,
                            SuppressionsOfBase(tables, rules.policy, address, now));
  rows.insert(rows.end(), of_base.begin(), of_base.end());
  for (Suppression& row : rows) {
    if (Stops(row, mail, rules)) return std::optional(std::move(row));
  }
  return std::optional<Suppression>();
}

const StreamSettings* StreamOfLink(const PolicySettings& policy, std::string_view user,
                                   std::string_view stream) {
  for (const std::string_view name : {stream, std::string_view(), kBulkStream}) {
    const StreamSettings* const chosen =
        ChooseStream(policy, {.stream = name, .user = user, .is_mailing = true}).value_or(nullptr);
    if (chosen != nullptr && !chosen->unsubscribe_url.empty()) return chosen;
  }
  return nullptr;
}

}  // namespace holdfast::node
