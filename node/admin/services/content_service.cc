#include "node/admin/services/content_service.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "base/text.h"
#include "node/admin/core/admin_methods.h"
#include "node/admin/core/admin_requests.h"
#include "node/admin/core/audit_note.h"
#include "proto/looks.grpc.pb.h"

namespace holdfast::node {
namespace {

// Far below the admin socket's message limit.
constexpr size_t kPieceBytes = 256 << 10;

class ContentService final : public AdminMethods<admin::Looks> {
 public:
  explicit ContentService(const ContentServiceParts& parts) : parts_(parts) {}

  HOLDFAST_ADMIN_METHOD(QueueCat, Cat);
  HOLDFAST_ADMIN_METHOD(QueueImport, Import);

 private:
  absl::Status Import(const AdminCall& call, grpc::ServerReader<admin::QueueImportRequest>& reader,
                      admin::QueueImportResponse* response) {
    const auto read = [&reader](admin::QueueImportRequest* next) { return reader.Read(next); };
    const absl::Status status = import_.Import(call, read, response);
    if (!absl::IsInvalidArgument(status)) return status;
    response->set_result(admin::QueueImportResponse::REFUSED);
    response->set_refusal(std::string(Message(status)));
    return absl::OkStatus();
  }

  absl::Status Cat(const AdminCall& call, admin::QueueCatRequest request,
                   grpc::ServerWriter<admin::QueueCatPart>& writer) const {
    HOLDFAST_RETURN_IF_ERROR(CheckQueueId(request.mutable_queue_id()));
    std::vector<LateGroup> late;
    HOLDFAST_ASSIGN_OR_RETURN(const FoundMessage found,
                              parts_.queue.FindFresh(call, request.queue_id(), &late));
    const AuditNote note{
        call.Audited(),     call.action,
        request.reason(),   format("{}{}", request.queue_id(), request.body() ? " --body" : ""),
        parts_.clock.Now(), EncodeAuditObjects({{"message", request.queue_id()}})};
    HOLDFAST_RETURN_IF_ERROR(
        Annotate(WriteAudit(parts_.groups, parts_.clock, note, call.deadline),
                 "the message is not shown, because the audit log cannot be written"));
    admin::QueueCatPart part;
    part.set_queue_id(request.queue_id());
    HOLDFAST_ASSIGN_OR_RETURN(const uint64_t size, parts_.mail.Size(found, call.deadline));
    part.set_message_bytes(size);
    bool heard = writer.Write(part);
    const auto send = [&](std::string_view bytes) {
      for (part.Clear(); !bytes.empty() && heard; bytes.remove_prefix(part.content().size())) {
        part.set_content(std::string(bytes.substr(0, kPieceBytes)));
        heard = writer.Write(part);
      }
      return heard;
    };
    if (request.body()) return parts_.mail.Read(found, call.deadline, send);
    std::string header;
    HOLDFAST_RETURN_IF_ERROR(parts_.mail.ReadHeader(found, call.deadline, &header));
    (void)send(header);
    return absl::OkStatus();
  }

  const ContentServiceParts parts_;
  MailImport import_{parts_.import};
};

}  // namespace

std::unique_ptr<grpc::Service> MakeContentService(const ContentServiceParts& parts) {
  return std::make_unique<ContentService>(parts);
}

}  // namespace holdfast::node
