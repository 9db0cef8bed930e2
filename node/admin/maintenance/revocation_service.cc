#include "node/admin/maintenance/revocation_service.h"

#include <absl/strings/ascii.h>

#include "base/ascii.h"
#include "node/admin/core/access_rules.h"
#include "node/admin/core/admin_call.h"
#include "node/admin/core/admin_requests.h"
#include "proto/maintenance.grpc.pb.h"

namespace holdfast::node {
namespace {

constexpr uint32_t kRevocationLevel = 3;

class RevocationService final : public admin::Revocations::Service {
 public:
  RevocationService(RecordStore& records, const FeatureLevel& level)
      : records_(records), level_(level) {}

  grpc::Status CertificateRevoke(grpc::ServerContext* context,
                                 const admin::CertificateRevokeRequest* request,
                                 admin::RevocationListResponse* response) override {
    const absl::Status status = Revoke(CallOf(*context), *request);
    return status.ok() ? RevocationList(context, nullptr, response) : ToGrpc(status);
  }

  grpc::Status RevocationList(grpc::ServerContext*, const admin::RevocationListRequest*,
                              admin::RevocationListResponse* response) override {
    const std::shared_ptr<const RecordSnapshot> records = records_.Current();
    for (const RecordRow& row : records->All(kRevocationKind)) {
      const RecordAuthor author = RecordStore::AuthorOf(row);
      admin::Revocation& one = *response->add_revocations();
      one.set_name(row.name);
      one.set_actor(author.actor);
      one.mutable_revoked()->set_seconds(absl::ToUnixSeconds(author.changed));
    }
    return Answer(absl::OkStatus(), response);
  }

 private:
  absl::Status Revoke(const AdminCall& call, const admin::CertificateRevokeRequest& request) {
    HOLDFAST_RETURN_IF_ERROR(level_.Needs(kRevocationLevel));
    HOLDFAST_RETURN_IF_ERROR(CheckReason(request.reason(), /*required=*/false));
    std::string_view given = Trimmed(request.name());
    if (given.starts_with("tls:")) given.remove_prefix(4);  // Copied from the audit log.
    if (given.empty() || given.ends_with(".bundle") || given.ends_with(".pem")) {
      return absl::InvalidArgumentError(
          "expected the certificate's name, such as ops1, not a file");
    }
    RecordEdit edit = records_.EditOf(kRevocationKind, RevocationName(given));
    if (absl::AsciiStrToLower(call.actor) == "tls:" + edit.name) {
      return absl::FailedPreconditionError(
          "a certificate cannot revoke itself; use another one, or a node's admin socket");
    }
    edit.remove = request.undo();
    if (edit.remove && edit.expected_version == 0) {
      return MakeStatus(absl::StatusCode::kNotFound, "{} is not revoked", edit.name);
    }
    return records_.Change({edit},
                           {call.Audited(), edit.remove ? "cert revoke --undo" : "cert revoke",
                            request.reason(), edit.name},
                           call.deadline);
  }

  RecordStore& records_;
  const FeatureLevel& level_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeRevocationService(RecordStore& records,
                                                     const FeatureLevel& level) {
  return std::make_unique<RevocationService>(records, level);
}

}  // namespace holdfast::node
