#include "node/admin/bridge/connect_protocol.h"

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <absl/strings/numbers.h>
#include <google/protobuf/message.h>
#include <google/protobuf/util/json_util.h>

#include <memory>
#include <utility>
#include <vector>

#include "base/ascii.h"
#include "base/utf8.h"
#include "node/common/error_detail.h"
#include "node/common/json_string.h"
#include "node/http/monitor/admin_json.h"
#include "proto/request_limits.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

namespace protobuf = google::protobuf;

constexpr size_t kEnvelopeBytes = 5;
constexpr char kEndStreamFlag = 2;
constexpr size_t kTimeoutDigitsMax = 10;
constexpr size_t kQuotedErrorBytesMax = 500;

std::string EnvelopeOf(char flags, size_t size) {
  return {flags, static_cast<char>(size >> 24), static_cast<char>(size >> 16),
          static_cast<char>(size >> 8), static_cast<char>(size)};
}

int HttpStatusOf(absl::StatusCode code) {
  using Code = absl::StatusCode;
  static constexpr std::pair<Code, int> kStatuses[] = {
      {Code::kInvalidArgument, 400},   {Code::kFailedPrecondition, 400},
      {Code::kOutOfRange, 400},        {Code::kUnauthenticated, 401},
      {Code::kPermissionDenied, 403},  {Code::kNotFound, 404},
      {Code::kAlreadyExists, 409},     {Code::kAborted, 409},
      {Code::kResourceExhausted, 429}, {Code::kCancelled, 499},
      {Code::kUnimplemented, 501},     {Code::kUnavailable, 503},
      {Code::kDeadlineExceeded, 504}};
  for (const auto& [known, status] : kStatuses) {
    if (known == code) return status;
  }
  return 500;
}

std::string ErrorJson(const absl::Status& status) {
  const std::string code = absl::IsCancelled(status)
                               ? "canceled"
                               : absl::AsciiStrToLower(absl::StatusCodeToString(status.code()));
  std::string json = format(R"({{"code":"{}","message":)", code);
  AppendJsonString(MendUtf8(Message(status)), &json);
  if (!HasDetail(status)) return json + "}";
  const admin::ErrorDetail detail = DetailOf(status);
  std::string value = absl::Base64Escape(detail.SerializeAsString());
  std::erase(value, '=');  // Connect sends no padding.
  return format(R"({},"details":[{{"type":"{}","value":"{}","debug":{}}}]}})", json,
                detail.GetTypeName(), value, Trimmed(AdminJson(detail)));
}

std::unique_ptr<protobuf::Message> NewMessage(const protobuf::Descriptor& type) {
  return std::unique_ptr<protobuf::Message>(
      protobuf::MessageFactory::generated_factory()->GetPrototype(&type)->New());
}

absl::Status CheckAllKnown(const protobuf::Message& message) {
  const protobuf::Reflection& access = *message.GetReflection();
  if (const protobuf::UnknownFieldSet& unknown = access.GetUnknownFields(message);
      !unknown.empty()) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "unknown field {} in {}; this node may be older than the client",
                      unknown.field(0).number(), message.GetTypeName());
  }
  std::vector<const protobuf::FieldDescriptor*> fields;
  access.ListFields(message, &fields);
  for (const protobuf::FieldDescriptor* const field : fields) {
    const bool repeated = field->is_repeated();
    for (int i = 0; i < (repeated ? access.FieldSize(message, field) : 1); ++i) {
      if (field->message_type() != nullptr) {
        HOLDFAST_RETURN_IF_ERROR(CheckAllKnown(repeated
                                                   ? access.GetRepeatedMessage(message, field, i)
                                                   : access.GetMessage(message, field)));
      } else if (field->enum_type() != nullptr) {
        const int value = repeated ? access.GetRepeatedEnumValue(message, field, i)
                                   : access.GetEnumValue(message, field);
        if (field->enum_type()->FindValueByNumber(value) != nullptr) continue;
        return MakeStatus(absl::StatusCode::kInvalidArgument, "unknown value {} of {}", value,
                          field->full_name());
      }
    }
  }
  return absl::OkStatus();
}

}  // namespace

std::optional<ConnectCodec> ConnectCodec::OfMediaType(std::string_view type) {
  for (const ConnectCodec& codec : kConnectCodecs) {
    if (codec.MediaType() == type) return codec;
  }
  return std::nullopt;
}

std::string ConnectCodec::MediaType() const {
  return format("application/{}{}", streams ? "connect+" : "", is_json ? "json" : "proto");
}

absl::StatusOr<std::string> ConnectCodec::ReadRequest(const protobuf::Descriptor& type,
                                                      std::string_view body) const {
  if (streams) {
    if (body.size() < kEnvelopeBytes ||
        !body.starts_with(EnvelopeOf(0, body.size() - kEnvelopeBytes))) {
      return absl::InvalidArgumentError(
          "the body must be one enveloped message: a zero byte, the length in four bytes, and the "
          "message");
    }
    body.remove_prefix(kEnvelopeBytes);
  }
  const size_t limit = RequestValuesMax(type);
  if (is_json ? HasMoreJsonValues(body, limit) : HasMoreValues(type, body, limit)) {
    return absl::InvalidArgumentError(TooManyValues(type, limit));
  }
  const std::unique_ptr<protobuf::Message> message = NewMessage(type);
  const protobuf::LogSilencer silence;  // The parsers print some errors of their input.
  if (is_json) {
    const auto parsed =
        protobuf::util::JsonStringToMessage({body.data(), body.size()}, message.get());
    if (!parsed.ok()) {
      return MakeStatus(absl::StatusCode::kInvalidArgument, "the body is not a valid {}: {}",
                        type.name(), parsed.message().ToString().substr(0, kQuotedErrorBytesMax));
    }
  } else if (!message->ParseFromArray(body.data(), static_cast<int>(body.size()))) {
    return MakeStatus(absl::StatusCode::kInvalidArgument, "the body is not a valid {}",
                      type.name());
  }
  HOLDFAST_RETURN_IF_ERROR(CheckAllKnown(*message));
  return message->SerializeAsString();
}

absl::StatusOr<std::string> ConnectCodec::WriteResponse(const protobuf::Descriptor& type,
                                                        std::string message) const {
  if (is_json) {
    const std::unique_ptr<protobuf::Message> parsed = NewMessage(type);
    message = parsed->ParseFromString(message) ? AdminJson(*parsed) : "";
    if (message.empty()) return absl::InternalError("the response cannot be written as JSON");
  }
  if (streams) return EnvelopeOf(0, message.size()) + message;
  return message;
}

ApiResponse ConnectCodec::Error(const absl::Status& status) const {
  if (streams) return {200, MediaType(), EndOfConnectStream(status)};
  ApiResponse response = ApiResponse::Json(HttpStatusOf(status.code()), ErrorJson(status));
  if (absl::IsUnauthenticated(status)) {
    response.headers.emplace_back("WWW-Authenticate", "Bearer realm=\"Holdfast\"");
  }
  return response;
}

std::string EndOfConnectStream(const absl::Status& status) {
  const std::string json = status.ok() ? "{}" : format(R"({{"error":{}}})", ErrorJson(status));
  return EnvelopeOf(kEndStreamFlag, json.size()) + json;
}

absl::Status ConnectStatusOf(const ApiProblem& problem) {
  absl::StatusCode code = absl::StatusCode::kInvalidArgument;
  if (problem.status == 404 || problem.status == 405) code = absl::StatusCode::kUnimplemented;
  if (problem.status == 413 || problem.status == 503) code = absl::StatusCode::kResourceExhausted;
  if (problem.status == 408) code = absl::StatusCode::kAborted;
  return {code, problem.detail};
}

ApiResponse ConnectProblem(const ApiProblem& problem) {
  return ApiResponse::Json(problem.status, ErrorJson(ConnectStatusOf(problem)));
}

absl::StatusOr<absl::Duration> ReadConnectHeaders(const ApiRequest& request) {
  if (request.Header("connect-protocol-version").value_or("1") != "1") {
    return absl::InvalidArgumentError("Connect-Protocol-Version must be 1");
  }
  for (const char* const field : {"content-encoding", "connect-content-encoding"}) {
    if (smtp::EqualsIgnoreCase(request.Header(field).value_or("identity"), "identity")) continue;
    return MakeStatus(absl::StatusCode::kUnimplemented, "the only supported {} is identity", field);
  }
  const std::optional<std::string_view> text = request.Header("connect-timeout-ms");
  if (!text) return absl::InfiniteDuration();
  int64_t milliseconds = 0;
  if (text->size() > kTimeoutDigitsMax || !absl::SimpleAtoi(std::string(*text), &milliseconds) ||
      milliseconds <= 0) {
    return absl::InvalidArgumentError(
        "Connect-Timeout-Ms must be a positive number of at most 10 digits");
  }
  return absl::Milliseconds(milliseconds);
}

}  // namespace holdfast::node
