#include "node/admin/services/acme_service.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/admin/core/admin_methods.h"
#include "node/objects/acme_checks.h"
#include "node/security/acme/acme_records.h"
#include "proto/acme.grpc.pb.h"

namespace holdfast::node {
namespace {

constexpr int kAcmeChangeTriesMax = 5;
constexpr absl::Duration kRegistrationTimeout = absl::Seconds(15);

// The order records that change with the account.
std::map<std::string, record::AcmeOrder> OrdersAfterEnable(const AcmeCluster& before,
                                                           const record::AcmeAccount& account) {
  std::map<std::string, record::AcmeOrder> orders = before.orders;
  const bool other_ca = account.directory() != before.account.directory();
  for (const AcmeCertificate& one : before.certificates) {
    if (!other_ca || one.ordered_for.empty()) continue;
    record::AcmeOrder& order = orders[one.ordered_for];
    if (!order.requested()) order.set_previous_directory(before.account.directory());
  }
  for (auto& [name, order] : orders) {
    order.clear_retry_us();  // The new settings may have removed the cause.
    if (other_ca || account.thumbprint() != before.account.thumbprint()) order.clear_url();
    if (!other_ca) continue;
    order.set_requested(order.previous_directory() != account.directory());
    order.clear_retry_after_us();
    order.clear_invalid_us();
  }
  return orders;
}

class AcmeService final : public AdminMethods<admin::Acme> {
 public:
  explicit AcmeService(const AcmeServiceParts& parts) : parts_(parts) {}

  HOLDFAST_ADMIN_METHOD(AcmeEnable, Enable);
  HOLDFAST_ADMIN_METHOD(AcmeDisable, Disable);
  HOLDFAST_ADMIN_METHOD(AcmeStatus, Show);
  HOLDFAST_ADMIN_METHOD(AcmeRenew, Renew);

 private:
  absl::Status Show(const AdminCall&, const admin::AcmeStatusRequest&,
                    admin::AcmeStatusResponse* response) const {
    response->MergeFrom(parts_.acme.Status());
    return absl::OkStatus();
  }

  absl::Status Enable(const AdminCall& call, const admin::AcmeEnableRequest& request,
                      admin::AcmeStatusResponse* response) {
    HOLDFAST_RETURN_IF_ERROR(EnableAccount(call, request, response));
    return Show(call, {}, response);
  }

  absl::Status Disable(const AdminCall& call, const admin::AcmeDisableRequest& request,
                       admin::AcmeStatusResponse* response) {
    HOLDFAST_RETURN_IF_ERROR(DisableAccount(call, request));
    return Show(call, {}, response);
  }

  absl::Status Renew(const AdminCall& call, const admin::AcmeRenewRequest& request,
                     admin::AcmeStatusResponse* response) {
    HOLDFAST_RETURN_IF_ERROR(Retried([&] { return RequestOrders(call, request); }));
    return Show(call, {}, response);
  }

  // The ordering node changes the same records.
  static absl::Status Retried(const std::function<absl::Status()>& change) {
    absl::Status status = change();
    for (int i = 1; i < kAcmeChangeTriesMax && absl::IsAborted(status); ++i) status = change();
    return status;
  }

  // Fails for settings that cannot work. An outage is only a warning: it may pass, or concern only
  // this node.
  absl::Status Register(record::AcmeAccount& account, const AcmeAccountKey& key,
                        const AdminCall& call, admin::AcmeStatusResponse* response) const {
    const absl::Time now = parts_.clock.Now();
    const absl::Time end = now + std::min(kRegistrationTimeout, (call.deadline - now) / 2);
    bool untrusted = false;
    const auto fetch = [&](HttpsRequest request) {
      request.timeout =
          absl::Ceil(std::max(end - parts_.clock.Now(), absl::Seconds(1)), absl::Seconds(1));
      absl::StatusOr<HttpsAnswer> answer = parts_.acme.Fetch(std::move(request));
      untrusted = absl::IsUnauthenticated(answer.status());
      return answer;
    };
    const std::optional<AcmeStep> failure =
        AcmeClient(account, key, fetch, parts_.clock).Register();
    if (!failure) {
      account.set_registered(true);
      return absl::OkStatus();
    }
    if (untrusted || failure->kind == AcmeStep::Kind::kRefused) {
      return MakeStatus(absl::StatusCode::kFailedPrecondition, "{}: {}{}", account.directory(),
                        failure->text, untrusted ? "; a private CA needs --acme-authority" : "");
    }
    response->add_warnings(format("{}; the cluster keeps trying", failure->text));
    return absl::OkStatus();
  }

  absl::Status EnableAccount(const AdminCall& call, const admin::AcmeEnableRequest& request,
                             admin::AcmeStatusResponse* response) {
    const std::shared_ptr<const RecordSnapshot> records = parts_.record_store.Current();
    HOLDFAST_ASSIGN_OR_RETURN(record::AcmeAccount account,
                              EnabledAccount(AcmeAccountOf(*records), request));
    HOLDFAST_ASSIGN_OR_RETURN(
        RecordEdit edit, AcmeEditOf(parts_.record_store, *records, kAcmeKind, kAcmeAccountName));
    if (edit.expected_version == 0) HOLDFAST_RETURN_IF_ERROR(parts_.certificates.CheckSecretsKey());
    // RFC 8555 11.1: each account has its own key.
    const bool other_ca = account.directory() != AcmeAccountOf(*records).directory();
    if (edit.secret.empty() || request.new_key() || other_ca) {
      edit.secret = AcmeAccountKey::Generate().pem();
      account.clear_registered();
    }
    HOLDFAST_ASSIGN_OR_RETURN(const AcmeAccountKey key, AcmeAccountKey::Read(edit.secret));
    account.set_thumbprint(key.Thumbprint());
    HOLDFAST_RETURN_IF_ERROR(Register(account, key, call, response));
    edit.open = account.SerializeAsString();
    const ChangeNote note =
        NoteOf(call, format("{}{}{}{}{}", account.directory(),
                            request.accept_terms() ? ", terms accepted" : "",
                            request.new_key() ? ", new key" : "",
                            request.names().empty() ? "" : ", ", fmt::join(request.names(), " ")));
    return Retried([&]() -> absl::Status {
      const std::shared_ptr<const RecordSnapshot> latest = parts_.record_store.Current();
      std::vector<RecordEdit> edits = {edit};
      for (const auto& [name, order] : OrdersAfterEnable(parts_.acme.ClusterOf(*latest), account)) {
        HOLDFAST_ASSIGN_OR_RETURN(edits.emplace_back(),
                                  AcmeEditOf(parts_.record_store, *latest, kAcmeOrderKind, name));
        edits.back().open = order.SerializeAsString();
      }
      return parts_.record_store.Change(edits, note, call.deadline);
    });
  }

  absl::Status DisableAccount(const AdminCall& call, const admin::AcmeDisableRequest& request) {
    const std::shared_ptr<const RecordSnapshot> records = parts_.record_store.Current();
    record::AcmeAccount account = AcmeAccountOf(*records);
    if (request.names().empty()) {
      if (!account.enabled()) return absl::OkStatus();
      account.set_enabled(false);
    }
    auto& names = *account.mutable_shared_names();
    for (const std::string& given : request.names()) {
      const auto found = std::find(names.begin(), names.end(), CertifiableName(given).value_or(""));
      if (found == names.end()) {
        return MakeStatus(absl::StatusCode::kNotFound,
                          "`{}` is not a shared name; see `holdfast acme status`", given);
      }
      names.erase(found);
    }
    HOLDFAST_ASSIGN_OR_RETURN(
        RecordEdit edit, AcmeEditOf(parts_.record_store, *records, kAcmeKind, kAcmeAccountName));
    edit.open = account.SerializeAsString();
    return parts_.record_store.Change(
        {edit}, NoteOf(call, format("{}", fmt::join(request.names(), " "))), call.deadline);
  }

  absl::Status RequestOrders(const AdminCall& call, const admin::AcmeRenewRequest& request) {
    const std::shared_ptr<const RecordSnapshot> records = parts_.record_store.Current();
    if (!AcmeAccountOf(*records).enabled()) {
      return absl::FailedPreconditionError("ACME is off; see `holdfast acme enable --help`");
    }
    const AcmePlan plan = PlanAcme(parts_.acme.ClusterOf(*records));
    std::set<std::string> names;
    for (const std::string& given : request.names()) {
      const auto found = plan.find(CertifiableName(given).value_or(given));
      if (found == plan.end()) {
        return MakeStatus(
            absl::StatusCode::kNotFound,
            "ACME does not manage `{}`; add it with `holdfast acme enable --shared-name`", given);
      }
      if (found->second.imported) {
        return MakeStatus(absl::StatusCode::kFailedPrecondition,
                          "the imported certificate `{}` covers {}; see `holdfast tls remove`",
                          found->second.certificate->record, given);
      }
      names.insert(found->first);
    }
    std::vector<RecordEdit> edits;
    for (const auto& [name, one] : plan) {
      if (one.imported || (!names.empty() && !names.contains(name))) continue;
      HOLDFAST_ASSIGN_OR_RETURN(RecordEdit edit,
                                AcmeEditOf(parts_.record_store, *records, kAcmeOrderKind, name));
      record::AcmeOrder order = one.order;
      order.set_requested(true);
      order.clear_retry_us();
      if (request.new_key() || !one.needed) {
        order.set_new_key(request.new_key());
        order.clear_url();  // It may have been finalized with the old key.
        edit.secret.clear();
      }
      edit.open = order.SerializeAsString();
      edits.push_back(std::move(edit));
    }
    if (edits.empty()) return absl::OkStatus();
    const std::string detail = format("{}{}{}", names.empty() ? "all names" : "",
                                      fmt::join(names, " "), request.new_key() ? ", new key" : "");
    return parts_.record_store.Change(edits, NoteOf(call, detail), call.deadline);
  }

  const AcmeServiceParts parts_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeAcmeService(const AcmeServiceParts& parts) {
  return std::make_unique<AcmeService>(parts);
}

}  // namespace holdfast::node
