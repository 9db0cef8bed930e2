#include "node/admin/services/suppression_service.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "node/admin/core/access_rules.h"
#include "node/admin/core/admin_methods.h"
#include "node/admin/core/admin_views.h"
#include "node/common/error_detail.h"
#include "node/config/stream_settings.h"
#include "node/outbound/suppression/link_revocation.h"
#include "node/outbound/suppression/suppression_frontend.h"
#include "node/outbound/suppression/suppression_scope.h"
#include "node/replication/control/policy.h"
#include "node/replication/control/sender_forms.h"
#include "node/replication/records/record_store.h"
#include "node/replication/tables/table_store.h"
#include "node/security/auth/users.h"
#include "proto/suppression.grpc.pb.h"
#include "smtp/protocol/written_address.h"

namespace holdfast::node {
namespace {

constexpr int kSuppressionProblemsMax = 100;
// With the longest rows, a page stays below gRPC's limit for a message.
constexpr size_t kSuppressionPageRows = 3000;

absl::StatusOr<SuppressionReason> ReadSuppressionReason(const std::string& name) {
  if (name.empty()) return SuppressionReason::kManual;
  if (const auto reason = ParseSuppressionReason(name)) return *reason;
  return MakeStatus(absl::StatusCode::kInvalidArgument,
                    "unknown reason `{}`: expected manual, unknown_recipient, mailbox_full, "
                    "complaint or unsubscribe",
                    name.substr(0, 100));
}

absl::StatusOr<absl::Time> ReadSuppressionTime(const google::protobuf::Timestamp& time) {
  constexpr int64_t kLastSecond = 253'402'300'799;  // The end of the year 9999.
  if (time.seconds() <= 0 || time.seconds() > kLastSecond) {
    return absl::InvalidArgumentError("a time is not between the years 1970 and 9999");
  }
  return absl::FromUnixSeconds(time.seconds()) + absl::Microseconds(time.nanos() / 1000);
}

// User names are stored in lower case.
absl::StatusOr<std::string> ReadSuppressionOwner(const std::string& owner) {
  if (owner.empty() || owner == kEverybody) return owner;
  std::string name = UserName(owner);
  if (!name.empty()) return name;
  return InvalidInput("owner", "invalid user name `{}`", owner.substr(0, 100));
}

absl::StatusOr<Suppression> ReadSuppressionEntry(const admin::SuppressionEntry& entry,
                                                 bool is_imported) {
  // As manual rows, a list of opt-outs would stop password resets.
  if (is_imported && entry.reason().empty()) {
    return InvalidInput("reason", "an imported row needs a cause, such as unsubscribe or manual");
  }
  Suppression row;
  if (!entry.address().empty() || entry.hash().empty()) {
    HOLDFAST_ASSIGN_OR_RETURN(
        row, AtField("address", SuppressionFor(entry.address(), "", "", row.reason)));
  } else if (const std::optional<std::string> hash = ParseHashText(entry.hash())) {
    row.address_hash = *hash;
  } else {
    return absl::InvalidArgumentError("the hash must have 24 hexadecimal digits");
  }
  HOLDFAST_ASSIGN_OR_RETURN(row.owner, ReadSuppressionOwner(entry.owner()));
  HOLDFAST_ASSIGN_OR_RETURN(row.reason, ReadSuppressionReason(entry.reason()));
  if (entry.has_since()) {
    HOLDFAST_ASSIGN_OR_RETURN(row.since, ReadSuppressionTime(entry.since()));
  }
  if (entry.has_until()) {
    HOLDFAST_ASSIGN_OR_RETURN(row.until, ReadSuppressionTime(entry.until()));
  }
  row.stream = entry.stream();
  row.only_stream =
      row.is_opt_out() && !row.stream.empty() && (entry.only_stream() || !entry.has_since());
  row.outside_streams = entry.outside_streams();
  row.note = entry.note();
  row.forgotten = entry.forgotten();
  HOLDFAST_RETURN_IF_ERROR(CheckSuppression(row));
  return row;
}

void ShowSuppression(const Suppression& row, admin::SuppressionEntry* entry) {
  entry->set_address(row.address);
  entry->set_hash(HashText(row.address_hash));
  entry->set_owner(row.owner);
  entry->set_stream(row.stream);
  entry->set_reason(std::string(ToString(row.reason)));
  SetTimestamp(row.since, entry->mutable_since());
  if (row.until != absl::InfiniteFuture()) SetTimestamp(row.until, entry->mutable_until());
  entry->set_note(row.note);
  if (row.removed) SetTimestamp(*row.removed, entry->mutable_removed());
  entry->set_forgotten(row.forgotten);
  entry->set_only_stream(row.only_stream);
  entry->set_outside_streams(row.outside_streams);
  entry->set_mailing(row.mailing);
}

absl::StatusOr<SuppressionFilter> ReadSuppressionFilter(const admin::SuppressionSelection& asked) {
  SuppressionFilter filter;
  if (const std::optional<std::string> hash = ParseHashText(asked.address())) {
    filter.address_hash = *hash;
  } else if (!asked.address().empty()) {
    HOLDFAST_ASSIGN_OR_RETURN(
        const Suppression row,
        AtField("address", SuppressionFor(asked.address(), "", "", SuppressionReason::kManual)));
    filter.address_hash = row.address_hash;
  }
  if (asked.has_owner()) {
    HOLDFAST_ASSIGN_OR_RETURN(filter.owner, ReadSuppressionOwner(asked.owner()));
  }
  if (asked.has_stream()) filter.stream = asked.stream();
  if (!asked.reason().empty()) {
    HOLDFAST_ASSIGN_OR_RETURN(filter.reason, ReadSuppressionReason(asked.reason()));
  }
  if (!asked.domain().empty()) {
    filter.domain = smtp::DomainKey(asked.domain()).value_or("");
    if (filter.domain.empty()) {
      return InvalidInput("domain", "invalid domain: expected a name such as example.com");
    }
  }
  if (!asked.mailing().empty()) {
    const std::optional<queue::QueueId> id = queue::QueueId::ParseTyped(asked.mailing());
    if (!id) return InvalidInput("mailing", "invalid mailing: an id has 16 letters and digits");
    filter.mailing = id->ToString();
  }
  if (asked.has_since()) {
    HOLDFAST_ASSIGN_OR_RETURN(filter.since, ReadSuppressionTime(asked.since()));
  }
  if (asked.has_until()) {
    HOLDFAST_ASSIGN_OR_RETURN(filter.until, ReadSuppressionTime(asked.until()));
  }
  if (filter.until <= filter.since) {
    return InvalidInput("until", "the period is empty: `since` must be before `until`");
  }
  filter.only_bounces = asked.only_bounces();
  return filter;
}

// What the request does beyond the rights of the help desk; empty if nothing.
std::string_view OperatorEffectOf(const admin::SuppressionAddRequest& request) {
  // Such a call gets no audit entry of its own.
  if (request.continued()) return "an import in several parts";
  const bool erases = std::ranges::any_of(request.entries(), &admin::SuppressionEntry::forgotten);
  return erases ? "erasing an address" : "";
}

std::string_view OperatorEffectOf(const admin::SuppressionRemoveRequest& request) {
  if (request.forget()) return "erasing an address";
  return request.selection().address().empty() ? "removing the suppressions of several addresses"
                                               : "";
}

absl::Status CheckOperatorEffect(const AdminCall& call, std::string_view effect) {
  if (effect.empty()) return absl::OkStatus();
  return CheckRole(call.role, admin::OPERATOR, effect, call.actor);
}

class SuppressionService final : public AdminMethods<admin::SuppressionTable> {
 public:
  explicit SuppressionService(SuppressionFrontend& frontend)
      : frontend_(frontend), table_(frontend.suppressions()) {}

  HOLDFAST_ADMIN_METHOD(SuppressionAdd, Add);
  HOLDFAST_ADMIN_METHOD(SuppressionRemove, Remove);
  HOLDFAST_ADMIN_METHOD(SuppressionList, List);
  HOLDFAST_ADMIN_METHOD(SuppressionRotateKey, RotateKey);
  HOLDFAST_ADMIN_METHOD(TrackedLinksRevoke, Revoke);

 private:
  absl::Status Revoke(const AdminCall& call, const admin::TrackedLinksRevokeRequest& request,
                      admin::TrackedLinksRevokeResponse* response) {
    const std::string user = UserName(request.user());
    if (user.empty()) {
      return InvalidInput("user", "invalid user name `{}`", request.user().substr(0, 100));
    }
    if (request.undo()) {
      return RestoreLinks(frontend_, user, NoteOf(call, format("{}: undone", user)), call.deadline);
    }
    HOLDFAST_ASSIGN_OR_RETURN(const absl::Time until,
                              RevokeLinks(frontend_, user, NoteOf(call, user), call.deadline));
    response->mutable_accepted_until()->set_seconds(absl::ToUnixSeconds(until));
    return absl::OkStatus();
  }

  absl::Status RotateKey(const AdminCall& call, const admin::SuppressionRotateKeyRequest&,
                         admin::SuppressionRotateKeyResponse*) {
    return frontend_.AddKey(NoteOf(call, "a new key"), call.deadline);
  }

  template <typename Response>
  void AddPolicyEntry(const admin::SuppressionSelection& asked, Response* response) const {
    const absl::StatusOr<smtp::WrittenAddress> address =
        smtp::ReadAddress(asked.address().empty() ? format("@{}", asked.domain()) : asked.address(),
                          {.whole_domain = true});
    if (!address.ok()) return;
    const std::shared_ptr<const PolicySnapshot> policy = frontend_.parts().policy.Current();
    for (const std::string& key : FormsWithExtension(policy.get(), address->Key())) {
      const auto found = policy->settings().suppressions.find(key);
      if (found == policy->settings().suppressions.end()) continue;
      response->mutable_policy_entry()->set_address(key);
      return response->mutable_policy_entry()->set_reason(found->second);
    }
  }

  // A misspelt name would suppress nothing. Dated rows come from an export, and may outlive both.
  absl::Status CheckScope(const Suppression& row, const PolicySettings& policy,
                          const RecordSnapshot& records) const {
    if (row.since != absl::UnixEpoch()) return absl::OkStatus();
    if (!row.stream.empty() && row.stream != kAllBulkStreams &&
        FindStream(policy, row.stream) == nullptr) {
      return AtField("stream", MakeStatus(absl::StatusCode::kNotFound,
                                          "the policy has no stream `{}`", row.stream));
    }
    if (row.owner.empty() || row.owner == kEverybody ||
        records.Find(kUserKind, row.owner) != nullptr) {
      return absl::OkStatus();
    }
    return WithRemedy(AtField("owner", MakeStatus(absl::StatusCode::kNotFound,
                                                  "there is no user `{}`", row.owner)),
                      {"user list"}, "; {} shows the users");
  }

  absl::Status Add(const AdminCall& call, const admin::SuppressionAddRequest& request,
                   admin::SuppressionAddResponse* response) {
    HOLDFAST_RETURN_IF_ERROR(CheckOperatorEffect(call, OperatorEffectOf(request)));
    const std::shared_ptr<const PolicySnapshot> policy = frontend_.parts().policy.Current();
    const std::shared_ptr<const RecordSnapshot> records = frontend_.parts().records.Current();
    std::vector<Suppression> rows;
    for (int i = 0; i < request.entries_size(); ++i) {
      absl::StatusOr<Suppression> row =
          ReadSuppressionEntry(request.entries(i), !request.source().empty());
      if (row.ok()) {
        HOLDFAST_RETURN_IF_ERROR(CheckScope(*row, policy->settings(), *records));
        rows.push_back(*std::move(row));
        continue;
      }
      response->set_invalid(response->invalid() + 1);
      if (response->problems_size() == kSuppressionProblemsMax) continue;
      admin::SuppressionAddResponse::Problem& problem = *response->add_problems();
      problem.set_index(static_cast<uint32_t>(i));
      problem.set_text(std::string(Message(row.status())));
      problem.set_field(DetailOf(row.status()).field());
    }
    if (rows.empty() || (response->invalid() > 0 && !request.skip_invalid())) {
      return absl::OkStatus();
    }
    std::optional<TableAudit> audit;
    if (request.source().empty()) {
      audit = {call.Audited(), call.action, "",
               rows.size() == 1 ? format("hash {}", HashText(rows.front().address_hash))
                                : format("{} addresses", rows.size())};
      for (const Suppression& row : rows) {
        audit->objects.push_back({"suppression", HashText(row.address_hash)});
        audit->objects.back().Compare("cause", "", std::string(ToString(row.reason)));
        audit->objects.back().Compare("user", "", row.owner);
        audit->objects.back().Compare("stream", "", row.stream);
        audit->objects.back().Compare("erased", "", row.forgotten ? "true" : "");
      }
    } else if (!request.continued()) {
      audit = {call.Audited(), "suppression import", "", request.source().substr(0, 500)};
    }
    HOLDFAST_ASSIGN_OR_RETURN(const Suppressions::Counts counts,
                              table_.Add(rows, audit, call.deadline));
    response->set_added(counts.added);
    response->set_opt_outs_stop_bulk_only(true);
    response->set_existed(counts.existed);
    response->set_removed_later(counts.removed_later);
    return absl::OkStatus();
  }

  absl::Status Remove(const AdminCall& call, const admin::SuppressionRemoveRequest& request,
                      admin::SuppressionRemoveResponse* response) {
    HOLDFAST_RETURN_IF_ERROR(CheckOperatorEffect(call, OperatorEffectOf(request)));
    HOLDFAST_ASSIGN_OR_RETURN(const SuppressionFilter filter,
                              ReadSuppressionFilter(request.selection()));
    if (request.keep_suppressed() && !request.forget()) {
      return absl::InvalidArgumentError("keep_suppressed needs forget");
    }
    AddPolicyEntry(request.selection(), response);
    if (filter.address_hash.empty()) return RemoveSelected(call, request, filter, response);
    const TableAudit audit{call.Audited(),
                           request.keep_suppressed() ? "suppression forget" : call.action,
                           request.reason(), format("hash {}", HashText(filter.address_hash))};
    HOLDFAST_ASSIGN_OR_RETURN(const size_t rows,
                              request.keep_suppressed()
                                  ? table_.Forget(filter, audit, call.deadline)
                                  : table_.Remove(filter, request.forget(), audit, call.deadline));
    response->set_rows(rows);
    return absl::OkStatus();
  }

  absl::Status RemoveSelected(const AdminCall& call, const admin::SuppressionRemoveRequest& request,
                              SuppressionFilter filter,
                              admin::SuppressionRemoveResponse* response) {
    const admin::SuppressionSelection& asked = request.selection();
    if (request.forget()) return absl::InvalidArgumentError("forget needs an address");
    if (filter.domain.empty() && filter.mailing.empty() && !filter.reason && !asked.has_since() &&
        !asked.has_until()) {
      return absl::InvalidArgumentError("an address, domain, mailing, cause or time is required");
    }
    // A manual row may record an opt-out too.
    filter.only_bounces |= !filter.reason;
    const TableAudit audit{call.Audited(), call.action, request.reason(),
                           asked.ShortDebugString().substr(0, 500)};
    HOLDFAST_ASSIGN_OR_RETURN(
        const SuppressionPage page,
        table_.RemovePage(filter, request.page_token(), audit, call.deadline));
    response->set_rows(page.rows.size());
    response->set_next_page_token(page.next.value_or(""));
    return absl::OkStatus();
  }

  absl::Status List(const AdminCall&, const admin::SuppressionListRequest& request,
                    admin::SuppressionListResponse* response) {
    HOLDFAST_ASSIGN_OR_RETURN(SuppressionFilter filter, ReadSuppressionFilter(request.selection()));
    filter.inactive = request.inactive();
    AddPolicyEntry(request.selection(), response);
    HOLDFAST_ASSIGN_OR_RETURN(const SuppressionPage page,
                              table_.List(filter, request.page_token(), kSuppressionPageRows));
    for (const Suppression& row : page.rows) ShowSuppression(row, response->add_entries());
    response->set_next_page_token(page.next.value_or(""));
    if (page.next || !request.with_base_address()) return absl::OkStatus();
    return AddRowsOfBase(request.selection().address(), filter, response);
  }

  absl::Status AddRowsOfBase(const std::string& address, const SuppressionFilter& filter,
                             admin::SuppressionListResponse* response) const {
    const absl::StatusOr<smtp::WrittenAddress> read = smtp::ReadAddress(address);
    if (!read.ok()) return absl::OkStatus();
    const SuppressionFrontend::Parts& parts = frontend_.parts();
    const absl::Time now = parts.clock.Now();
    HOLDFAST_ASSIGN_OR_RETURN(
        const std::vector<Suppression> rows,
        SuppressionsOfBase(parts.tables.reader(), *parts.policy.Current(), read->Key(), now));
    for (const Suppression& row : rows) {
      if (Matches(row, filter, now)) ShowSuppression(row, response->add_entries());
    }
    return absl::OkStatus();
  }

  SuppressionFrontend& frontend_;
  Suppressions& table_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeSuppressionService(SuppressionFrontend& frontend) {
  return std::make_unique<SuppressionService>(frontend);
}

}  // namespace holdfast::node
