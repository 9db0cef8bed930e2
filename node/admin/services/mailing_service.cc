#include "node/admin/services/mailing_service.h"

#include <algorithm>
#include <string>

#include "base/ascii.h"
#include "base/text.h"
#include "node/admin/core/admin_methods.h"
#include "node/admin/core/audit_note.h"
#include "node/bulk/mailing/mailings.h"
#include "node/lists/mailing_recipients.h"
#include "proto/mailing.grpc.pb.h"

namespace holdfast::node {
namespace {

class MailingService final : public AdminMethods<admin::Mailings> {
 public:
  MailingService(Mailings& mailings, NodeEnv env) : mailings_(mailings), env_(std::move(env)) {}

  HOLDFAST_ADMIN_METHOD(CreateMailing, Create);
  HOLDFAST_ADMIN_METHOD(ParseList, Parse);
  HOLDFAST_ADMIN_METHOD(AddMailingBatch, AddBatch);
  HOLDFAST_ADMIN_METHOD(StartMailing, Start);
  HOLDFAST_ADMIN_METHOD(ChangeMailing, Change);
  HOLDFAST_ADMIN_METHOD(GetMailing, Get);
  HOLDFAST_ADMIN_METHOD(ListMailings, List);
  HOLDFAST_ADMIN_METHOD(ListMailingFailures, ListFailures);

 private:
  absl::Status Create(const AdminCall& call, const admin::CreateMailingRequest& request,
                      admin::MailingResponse* response) {
    const absl::Status status = mailings_.Create(OperatorOf(call), request, response);
    if (status.ok() && !request.draft()) Audit(call, call.action, *response);
    return UnlessRefused(status, *response);
  }

  absl::Status Parse(const AdminCall&, const admin::ParseListRequest& request,
                     admin::ParseListResponse* response) {
    constexpr size_t kRecipientBytesMax = 15 << 20;  // Within the default limit of a message.
    HOLDFAST_RETURN_IF_ERROR(lists::CheckUploadSize(request.list()));
    *response = lists::ReadMailingRecipients(request, kRecipientBytesMax, lists::kFormWording);
    return absl::OkStatus();
  }

  absl::Status AddBatch(const AdminCall& call, const admin::AddMailingBatchRequest& request,
                        admin::MailingResponse* response) {
    return UnlessRefused(mailings_.AddBatch(OperatorOf(call), request, response), *response);
  }

  absl::Status Start(const AdminCall& call, const admin::StartMailingRequest& request,
                     admin::MailingResponse* response) {
    const absl::Status status = mailings_.Start(OperatorOf(call), request, response);
    if (status.ok()) Audit(call, call.action, *response);
    return status;
  }

  absl::Status Change(const AdminCall& call, const admin::ChangeMailingRequest& request,
                      admin::MailingResponse* response) {
    const absl::Status status = mailings_.Change(OperatorOf(call), request, response);
    if (status.ok()) {
      const std::string& action = admin::ChangeMailingRequest::Action_Name(request.action());
      Audit(call, "mailing " + absl::AsciiStrToLower(action), *response);
    }
    return status;
  }

  absl::Status Get(const AdminCall& call, const admin::GetMailingRequest& request,
                   admin::MailingResponse* response) {
    return mailings_.Get(OperatorOf(call), request, response);
  }

  absl::Status List(const AdminCall& call, const admin::ListMailingsRequest& request,
                    admin::ListMailingsResponse* response) {
    return mailings_.List(OperatorOf(call), request, response);
  }

  absl::Status ListFailures(const AdminCall& call, const admin::ListMailingFailuresRequest& request,
                            admin::ListMailingFailuresResponse* response) {
    return mailings_.Failures(OperatorOf(call), request, response);
  }

  static MailingCaller OperatorOf(const AdminCall& call) {
    return {std::nullopt, call.actor, "", call.deadline};
  }

  // gRPC sends no response with an error, and the client needs the list of invalid recipients.
  static absl::Status UnlessRefused(const absl::Status& status,
                                    const admin::MailingResponse& response) {
    return response.refused() ? absl::OkStatus() : status;
  }

  void Audit(const AdminCall& call, const std::string& action,
             const admin::MailingResponse& response) const {
    constexpr absl::Duration kWaitMax = absl::Seconds(2);
    if (!response.has_mailing() || response.repeated()) return;
    const admin::Mailing& mailing = response.mailing();
    const AuditNote note{
        call.Audited(),   action,
        call.reason,      format("{} from {}", mailing.id(), mailing.from()),
        env_.clock.Now(), EncodeAuditObjects({{"mailing", mailing.id()}}, env_.level.agreed())};
    // The change is committed, and the mailing's state names the actor too.
    (void)WriteAudit(env_.groups, env_.clock, note,
                     note.begun + std::min(kWaitMax, (call.deadline - note.begun) / 2));
  }

  Mailings& mailings_;
  const NodeEnv env_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeMailingService(Mailings& mailings, const NodeEnv& env) {
  return std::make_unique<MailingService>(mailings, env);
}

}  // namespace holdfast::node
