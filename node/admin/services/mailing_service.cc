#include "node/admin/services/mailing_service.h"

#include <algorithm>
#include <string>
#include <vector>

#include "base/ascii.h"
#include "base/text.h"
#include "node/admin/core/admin_methods.h"
#include "node/admin/core/admin_requests.h"
#include "node/admin/core/admin_views.h"
#include "node/admin/core/audit_note.h"
#include "node/bulk/mailing/mailings.h"
#include "node/bulk/templates/template_store.h"
#include "node/lists/mailing_recipients.h"
#include "node/objects/user_checks.h"
#include "node/security/auth/users.h"
#include "proto/mailing.grpc.pb.h"

namespace holdfast::node {
namespace {

class MailingService final : public AdminMethods<admin::Mailings> {
 public:
  MailingService(Mailings& mailings, const TemplateStore& templates, NodeEnv env)
      : mailings_(mailings), templates_(templates), env_(std::move(env)) {}

  HOLDFAST_ADMIN_METHOD(CreateMailing, Create);
  HOLDFAST_ADMIN_METHOD(ParseList, Parse);
  HOLDFAST_ADMIN_METHOD(AddMailingBatch, AddBatch);
  HOLDFAST_ADMIN_METHOD(StartMailing, Start);
  HOLDFAST_ADMIN_METHOD(ChangeMailing, Change);
  HOLDFAST_ADMIN_METHOD(GetMailing, Get);
  HOLDFAST_ADMIN_METHOD(ListMailings, List);
  HOLDFAST_ADMIN_METHOD(ListMailingFailures, ListFailures);
  HOLDFAST_ADMIN_METHOD(ListTemplates, ListStored);
  HOLDFAST_ADMIN_METHOD(GetTemplate, GetStored);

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

  absl::Status ListStored(const AdminCall&, const admin::ListTemplatesRequest& request,
                          admin::ListTemplatesResponse* response) const {
    HOLDFAST_ASSIGN_OR_RETURN(const std::string user, KnownUser(request.user()));
    HOLDFAST_ASSIGN_OR_RETURN(const std::vector<StoredTemplate> all, templates_.List(user));
    for (const StoredTemplate& stored : all) {
      admin::TemplateSummary& summary = *response->add_templates();
      summary.set_name(stored.name());
      summary.set_description(stored.description());
      summary.set_subject(stored.subject());
      SetTimestamp(absl::FromUnixMicros(stored.updated_us()), summary.mutable_updated());
    }
    return absl::OkStatus();
  }

  absl::Status GetStored(const AdminCall&, const admin::GetTemplateRequest& request,
                         admin::GetTemplateResponse* response) const {
    HOLDFAST_ASSIGN_OR_RETURN(const std::string user, KnownUser(request.user()));
    HOLDFAST_ASSIGN_OR_RETURN(const StoredTemplate stored, templates_.Get(user, request.name()));
    admin::MailingContent& content = *response->mutable_content();
    content.set_from(stored.from());
    content.set_reply_to(stored.reply_to());
    content.set_subject(stored.subject());
    content.set_text(stored.text());
    content.set_html(stored.html());
    content.set_allow_raw_html(stored.allow_raw_html());
    return absl::OkStatus();
  }

  absl::StatusOr<std::string> KnownUser(const std::string& given) const {
    HOLDFAST_ASSIGN_OR_RETURN(std::string name, CheckedUserName(given));
    if (!FindUser(*env_.records.Current(), name)) return UnknownUserError(name);
    return name;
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
    const AuditNote note{call.Audited(),   action,
                         call.reason,      format("{} from {}", mailing.id(), mailing.from()),
                         env_.clock.Now(), EncodeAuditObjects({{"mailing", mailing.id()}})};
    // The change is committed, and the mailing's state names the actor too.
    (void)WriteAudit(env_.groups, env_.clock, note,
                     note.begun + std::min(kWaitMax, (call.deadline - note.begun) / 2));
  }

  Mailings& mailings_;
  const TemplateStore& templates_;
  const NodeEnv env_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeMailingService(Mailings& mailings,
                                                  const TemplateStore& templates,
                                                  const NodeEnv& env) {
  return std::make_unique<MailingService>(mailings, templates, env);
}

}  // namespace holdfast::node
