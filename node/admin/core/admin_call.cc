#include "node/admin/core/admin_call.h"

#include <grpcpp/grpcpp.h>

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/clock.h"
#include "base/status.h"
#include "base/utf8.h"
#include "node/admin/core/admin_requests.h"
#include "node/admin/core/admin_socket_listener.h"
#include "node/admin/core/admin_tcp.h"
#include "node/admin/core/web_call.h"
#include "node/common/error_detail.h"
#include "node/common/guarded_clock.h"
#include "node/replication/records/record_store.h"

namespace holdfast::node {
namespace {

// Maps our codes to gRPC's. kInternal and all codes not listed here indicate a bug.
grpc::StatusCode GrpcCode(absl::StatusCode code) {
  switch (code) {
    case absl::StatusCode::kOk:
      return grpc::StatusCode::OK;
    case absl::StatusCode::kInvalidArgument:
      return grpc::StatusCode::INVALID_ARGUMENT;
    case absl::StatusCode::kNotFound:
      return grpc::StatusCode::NOT_FOUND;
    case absl::StatusCode::kAlreadyExists:
      return grpc::StatusCode::ALREADY_EXISTS;
    case absl::StatusCode::kPermissionDenied:
      return grpc::StatusCode::PERMISSION_DENIED;
    case absl::StatusCode::kUnauthenticated:
      return grpc::StatusCode::UNAUTHENTICATED;
    case absl::StatusCode::kResourceExhausted:
      return grpc::StatusCode::RESOURCE_EXHAUSTED;
    case absl::StatusCode::kFailedPrecondition:
      return grpc::StatusCode::FAILED_PRECONDITION;
    case absl::StatusCode::kAborted:
      return grpc::StatusCode::ABORTED;
    case absl::StatusCode::kUnavailable:
      return grpc::StatusCode::UNAVAILABLE;
    case absl::StatusCode::kDeadlineExceeded:
      return grpc::StatusCode::DEADLINE_EXCEEDED;
    case absl::StatusCode::kUnimplemented:
      return grpc::StatusCode::UNIMPLEMENTED;
    case absl::StatusCode::kDataLoss:
      return grpc::StatusCode::DATA_LOSS;
    case absl::StatusCode::kCancelled:
      return grpc::StatusCode::CANCELLED;
    default:
      return grpc::StatusCode::INTERNAL;
  }
}

// A message may quote input of any length, and must fit into a trailer, where it is
// percent-encoded. Its end says what was expected.
std::string FittedMessage(std::string_view text) {
  constexpr size_t kEncodedBytesMax = 7000;
  constexpr size_t kEndBytes = 300;
  const auto is_escaped = [](unsigned char c) { return c < ' ' || c > '~' || c == '%'; };
  if (text.size() + 2 * std::ranges::count_if(text, is_escaped) <= kEncodedBytesMax)
    return std::string(text);
  return MendUtf8(
      format("{}...{}", text.substr(0, kEndBytes), text.substr(text.size() - kEndBytes)));
}

std::string_view View(const grpc::string_ref& text) { return {text.data(), text.size()}; }

// Over TCP, the certificate identifies the caller. On the Unix socket the caller states a name,
// because root may act for anybody; AdminCall::uid records the calling process's user.
std::string ActorOf(const grpc::ServerContext& context) {
  if (const std::shared_ptr<WebCall> web = WebCallOf(context)) {
    return web->caller().value_or(WebCaller{"web:unnamed"}).actor;
  }
  const auto auth = context.auth_context();
  if (auth != nullptr && auth->IsPeerAuthenticated()) {
    const auto names = auth->FindPropertyValues("x509_common_name");
    return "tls:" + CleanActor(names.empty() ? "unnamed" : View(names.front()));
  }
  const auto said = context.client_metadata().find("holdfast-actor");
  return "local:" +
         CleanActor(said == context.client_metadata().end() ? "unnamed" : View(said->second));
}

admin::AccessRole CallerRoleOf(const grpc::ServerContext& context) {
  if (const std::shared_ptr<WebCall> web = WebCallOf(context)) {
    return web->caller().value_or(WebCaller()).role;
  }
  const auto auth = context.auth_context();
  return auth != nullptr && auth->IsPeerAuthenticated() ? RoleOf(CallerOf(*auth)) : admin::MEMBER;
}

}  // namespace

ChangeNote NoteOf(const AdminCall& call, std::string detail) {
  return {call.Audited(), call.action, call.reason, std::move(detail)};
}

absl::Duration TimeLeft(const grpc::ServerContextBase& context) {
  const auto deadline = context.deadline();
  if (deadline == std::chrono::system_clock::time_point::max()) return kAdminCallTimeoutDefault;
  // gRPC's deadline is on the system clock, which may have jumped.
  return std::min(absl::FromChrono(deadline) - ProcessClock().system().Now(), kAdminCallTimeoutMax);
}

AdminCall CallOf(const grpc::ServerContext& context) {
  AdminCall call;
  call.actor = ActorOf(context);
  call.uid = UserOfPeer(context.peer());
  call.role = CallerRoleOf(context);
  call.context = &context;
  call.deadline = ProcessClock().Now();
  if (!context.IsCancelled()) call.deadline += TimeLeft(context);
  return call;
}

grpc::Status ToGrpc(const absl::Status& status) {
  if (status.ok()) return grpc::Status::OK;
  const grpc::StatusCode code = GrpcCode(status.code());
  const std::string message = FittedMessage(Message(status));
  if (!HasDetail(status)) return {code, message};
  admin::StatusDetails details;
  details.set_code(code);
  details.set_message(MendUtf8(message));
  details.add_details()->PackFrom(DetailOf(status));
  // A client drops trailers of more than 8 KiB, and with them the code and the message.
  constexpr size_t kDetailsBytesMax = 2048;
  if (details.ByteSizeLong() > kDetailsBytesMax) return {code, message};
  return {code, message, details.SerializeAsString()};
}

}  // namespace holdfast::node
