#include "node/admin/maintenance/revocation_service.h"

#include <absl/strings/ascii.h>

#include "base/ascii.h"
#include "node/admin/core/access_rules.h"
#include "node/admin/core/admin_methods.h"
#include "node/common/error_detail.h"
#include "proto/maintenance.grpc.pb.h"

namespace holdfast::node {
namespace {

class RevocationService final : public AdminMethods<admin::Revocations> {
 public:
  explicit RevocationService(RecordStore& records) : records_(records) {}

  HOLDFAST_ADMIN_METHOD(CertificateRevoke, Revoke);
  HOLDFAST_ADMIN_METHOD(RevocationList, List);

 private:
  absl::Status List(const AdminCall&, const admin::RevocationListRequest&,
                    admin::RevocationListResponse* response) {
    const std::shared_ptr<const RecordSnapshot> records = records_.Current();
    for (const RecordRow& row : records->All(kRevocationKind)) {
      const RecordAuthor author = RecordStore::AuthorOf(row);
      admin::Revocation& one = *response->add_revocations();
      one.set_name(row.name);
      one.set_actor(author.actor);
      one.mutable_revoked()->set_seconds(absl::ToUnixSeconds(author.changed));
    }
    return absl::OkStatus();
  }

  absl::Status Revoke(const AdminCall& call, const admin::CertificateRevokeRequest& request,
                      admin::RevocationListResponse* response) {
    std::string_view given = Trimmed(request.name());
    if (given.starts_with("tls:")) given.remove_prefix(4);  // Copied from the audit log.
    if (given.empty() || given.ends_with(".bundle") || given.ends_with(".pem")) {
      return InvalidInput("name", "expected the certificate's name, such as ops1, not a file");
    }
    RecordEdit edit = records_.EditOf(kRevocationKind, RevocationName(given));
    if (absl::AsciiStrToLower(call.actor) == "tls:" + edit.name) {
      return AtField(
          "name",
          absl::FailedPreconditionError(
              "a certificate cannot revoke itself; use another one, or a node's admin socket"));
    }
    edit.remove = request.undo();
    if (edit.remove && edit.expected_version == 0) {
      return MakeStatus(absl::StatusCode::kNotFound, "{} is not revoked", edit.name);
    }
    ChangeNote note = NoteOf(call, edit.name);
    if (edit.remove) note.verb += " --undo";
    HOLDFAST_RETURN_IF_ERROR(records_.Change({edit}, note, call.deadline));
    return List(call, {}, response);
  }

  RecordStore& records_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeRevocationService(RecordStore& records) {
  return std::make_unique<RevocationService>(records);
}

}  // namespace holdfast::node
