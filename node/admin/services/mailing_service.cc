#include "node/admin/services/mailing_service.h"

#include <algorithm>
#include <string>

#include "base/ascii.h"
#include "base/text.h"
#include "node/admin/core/admin_call.h"
#include "node/admin/core/audit_note.h"
#include "node/bulk/mailing/mailings.h"
#include "node/lists/mailing_recipients.h"
#include "proto/mailing.grpc.pb.h"

namespace holdfast::node {
namespace {

// Finding the layout reads the first lines many times, and each invalid row costs a message.
absl::Status CheckListLines(std::string_view list) {
  constexpr size_t kLineBytesMax = 1 << 20;
  constexpr ptrdiff_t kLinesMax = 1'000'000;
  if (std::max(std::ranges::count(list, '\n'), std::ranges::count(list, '\r')) > kLinesMax) {
    return absl::InvalidArgumentError(
        "the list has more than 1,000,000 lines; split it, or use `holdfast mailing send`");
  }
  size_t length = 0;
  for (const char c : list) {
    length = c == '\n' || c == '\r' ? 0 : length + 1;
    if (length > kLineBytesMax)
      return absl::InvalidArgumentError("a line of the list is longer than 1 MiB");
  }
  return absl::OkStatus();
}

class MailingService final : public admin::Mailings::Service {
 public:
  MailingService(Mailings& mailings, Groups& groups, const Clock& clock)
      : mailings_(mailings), groups_(groups), clock_(clock) {}

  grpc::Status CreateMailing(grpc::ServerContext* context,
                             const admin::CreateMailingRequest* request,
                             admin::MailingResponse* response) override {
    const absl::Status status = mailings_.Create(OperatorOf(*context), *request, response);
    if (status.ok() && !request->draft()) Audit(*context, "send", "", *response);
    return AnswerWithProblems(status, response);
  }

  grpc::Status ParseList(grpc::ServerContext*, const admin::ParseListRequest* request,
                         admin::ParseListResponse* response) override {
    constexpr size_t kListBytesMax = 8 << 20;
    constexpr size_t kRecipientBytesMax = 15 << 20;  // Within the default limit of a message.
    if (request->list().size() > kListBytesMax) {
      return ToGrpc(absl::InvalidArgumentError(
          "the list is larger than 8 MiB; split it, or use `holdfast mailing send`"));
    }
    if (const absl::Status lines = CheckListLines(request->list()); !lines.ok())
      return ToGrpc(lines);
    *response = lists::ReadMailingRecipients(*request, kRecipientBytesMax);
    return Answer(absl::OkStatus(), response);
  }

  grpc::Status AddMailingBatch(grpc::ServerContext* context,
                               const admin::AddMailingBatchRequest* request,
                               admin::MailingResponse* response) override {
    return AnswerWithProblems(mailings_.AddBatch(OperatorOf(*context), *request, response),
                              response);
  }

  grpc::Status StartMailing(grpc::ServerContext* context, const admin::StartMailingRequest* request,
                            admin::MailingResponse* response) override {
    const absl::Status status = mailings_.Start(OperatorOf(*context), *request, response);
    if (status.ok()) Audit(*context, "send", "", *response);
    return Answer(status, response);
  }

  grpc::Status ChangeMailing(grpc::ServerContext* context,
                             const admin::ChangeMailingRequest* request,
                             admin::MailingResponse* response) override {
    const absl::Status status = mailings_.Change(OperatorOf(*context), *request, response);
    if (status.ok()) {
      Audit(*context,
            absl::AsciiStrToLower(admin::ChangeMailingRequest::Action_Name(request->action())),
            request->reason(), *response);
    }
    return Answer(status, response);
  }

  grpc::Status GetMailing(grpc::ServerContext* context, const admin::GetMailingRequest* request,
                          admin::MailingResponse* response) override {
    return Answer(mailings_.Get(OperatorOf(*context), *request, response), response);
  }

  grpc::Status ListMailings(grpc::ServerContext* context, const admin::ListMailingsRequest* request,
                            admin::ListMailingsResponse* response) override {
    return Answer(mailings_.List(OperatorOf(*context), *request, response), response);
  }

  grpc::Status ListMailingFailures(grpc::ServerContext* context,
                                   const admin::ListMailingFailuresRequest* request,
                                   admin::ListMailingFailuresResponse* response) override {
    return Answer(mailings_.Failures(OperatorOf(*context), *request, response), response);
  }

 private:
  static MailingCaller OperatorOf(const grpc::ServerContext& context) {
    const AdminCall call = CallOf(context);
    return {std::nullopt, call.actor, "", call.deadline};
  }

  // gRPC sends no response with an error, and the client needs the list of invalid recipients.
  static grpc::Status AnswerWithProblems(const absl::Status& status,
                                         admin::MailingResponse* response) {
    return Answer(response->refused() ? absl::OkStatus() : status, response);
  }

  void Audit(const grpc::ServerContext& context, const std::string& verb, const std::string& reason,
             const admin::MailingResponse& response) const {
    constexpr absl::Duration kWaitMax = absl::Seconds(2);
    if (!response.has_mailing() || response.repeated()) return;
    const AdminCall call = CallOf(context);
    const admin::Mailing& mailing = response.mailing();
    const AuditNote note{call.Audited(), format("mailing {}", verb), reason,
                         format("{} from {}", mailing.id(), mailing.from()), clock_.Now()};
    // The change is committed, and the mailing's state names the actor too.
    (void)WriteAudit(groups_, clock_, note,
                     note.begun + std::min(kWaitMax, (call.deadline - note.begun) / 2));
  }

  Mailings& mailings_;
  Groups& groups_;
  const Clock& clock_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeMailingService(Mailings& mailings, Groups& groups,
                                                  const Clock& clock) {
  return std::make_unique<MailingService>(mailings, groups, clock);
}

}  // namespace holdfast::node
