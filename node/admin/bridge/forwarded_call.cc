#include "node/admin/bridge/forwarded_call.h"

#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>

#include <utility>
#include "node/common/error_detail.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kCallCheckInterval = absl::Milliseconds(250);

gpr_timespec GrpcTimeAfter(absl::Duration time) {
  return gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC),
                      gpr_time_from_millis(absl::ToInt64Milliseconds(time), GPR_TIMESPAN));
}

// gRPC's generic stub is asynchronous. This class awaits each of its operations.
class BlockingCall {
 public:
  BlockingCall(const ForwardedCall& call, const std::shared_ptr<grpc::Channel>& channel,
               const std::function<absl::Status()>& check)
      : call_(call),
        check_(check),
        path_(format("/{}/{}", call.method->service()->full_name(), call.method->name())),
        stub_(channel) {
    AttachWebCall(call.web, context_);
    if (call.timeout != absl::InfiniteDuration())
      context_.set_deadline(GrpcTimeAfter(call.timeout));
  }

  absl::StatusOr<std::string> Unary(const grpc::ByteBuffer& request) {
    const auto reader = stub_.PrepareUnaryCall(&context_, path_, request, &queue_);
    reader->StartCall();
    reader->Finish(&message_, &status_, this);
    Await();
    if (!status_.ok()) return Result();
    return EncodedMessage();
  }

  absl::Status Stream(const grpc::ByteBuffer& request, ResponsePipe& pipe) {
    const auto stream = stub_.PrepareCall(&context_, path_, &queue_);
    stream->StartCall(this);
    if (Await()) {
      stream->WriteLast(request, {}, this);
      Await();  // Finish() reports a failure.
      do {
        stream->Read(&message_, this);
      } while (Await() && PassMessage(pipe));
    }
    stream->Finish(&status_, this);
    Await();
    return Result();
  }

 private:
  // Returns whether the pending operation succeeded.
  bool Await() {
    void* tag = nullptr;
    bool ok = false;
    while (queue_.AsyncNext(&tag, &ok, GrpcTimeAfter(kCallCheckInterval)) ==
           grpc::CompletionQueue::TIMEOUT) {
      ContinueIf(check_());
    }
    return ok;
  }

  bool ContinueIf(const absl::Status& status) {
    if (!status.ok()) context_.TryCancel();
    cancelled_.Update(status);
    return cancelled_.ok();
  }

  bool PassMessage(ResponsePipe& pipe) {
    const absl::StatusOr<std::string> piece = EncodedMessage();
    while (ContinueIf(piece.status()) && ContinueIf(check_())) {
      if (!pipe.WaitForRoom(kCallCheckInterval)) continue;
      pipe.Write(*piece);
      return true;
    }
    return false;
  }

  absl::StatusOr<std::string> EncodedMessage() {
    grpc::Slice slice;
    if (!message_.DumpToSingleSlice(&slice).ok()) return absl::InternalError("no response");
    message_.Clear();
    return call_.codec.WriteResponse(*call_.method->output_type(), {slice.begin(), slice.end()});
  }

  absl::Status Result() const {
    if (!cancelled_.ok()) return cancelled_;
    const absl::Status status(static_cast<absl::StatusCode>(status_.error_code()),
                              status_.error_message());
    admin::StatusDetails details;
    admin::ErrorDetail detail;
    const bool has_detail = details.ParseFromString(status_.error_details()) &&
                            !details.details().empty() && details.details(0).UnpackTo(&detail);
    return has_detail ? WithDetail(status, detail) : status;
  }

  const ForwardedCall& call_;
  const std::function<absl::Status()>& check_;
  const std::string path_;
  grpc::GenericStub stub_;
  grpc::CompletionQueue queue_;
  grpc::ClientContext context_;
  grpc::ByteBuffer message_;
  grpc::Status status_;
  absl::Status cancelled_;
};

}  // namespace

void Forward(const ForwardedCall& call, const std::shared_ptr<grpc::Channel>& channel,
             const std::function<absl::Status()>& check, ResponsePipe& pipe) {
  const absl::StatusOr<std::string> bytes =
      call.codec.ReadRequest(*call.method->input_type(), call.body);
  if (!bytes.ok()) return pipe.Send(call.codec.Error(bytes.status()));
  const grpc::Slice slice(*bytes);
  const grpc::ByteBuffer request(&slice, 1);
  BlockingCall blocking(call, channel, check);
  ApiResponse response(200, call.codec.MediaType(), "");
  response.headers.emplace_back("Cache-Control", "no-store");
  if (call.codec.streams) {
    response.headers.emplace_back("X-Accel-Buffering", "no");  // For nginx.
    pipe.Open(std::move(response));
    pipe.Write(EndOfConnectStream(blocking.Stream(request, pipe)));
    return pipe.Close();
  }
  if (absl::StatusOr<std::string> body = blocking.Unary(request); body.ok()) {
    response.body = *std::move(body);
  } else {
    response = call.codec.Error(body.status());
  }
  for (std::string& cookie : call.web->TakeCookies()) {
    response.headers.emplace_back("Set-Cookie", std::move(cookie));
  }
  pipe.Send(std::move(response));
}

}  // namespace holdfast::node
