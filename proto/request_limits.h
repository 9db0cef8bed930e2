// proto/request_limits.h
// Bounds the cost of parsing. Two bytes of a protobuf message can become an object of 200 bytes, so
// a limit on its size does not protect memory. These functions count the values before they exist:
// each field, item of a list and nested message, known or not.
//
// Every generated gRPC header of the admin API includes this file, so that gRPC checks each request
// against the `values_max` of its method (proto/access.proto) before it parses it.
//
// Threads: pure functions.
#pragma once

#include <google/protobuf/descriptor.h>
#include <grpcpp/impl/codegen/proto_utils.h>
#include <grpcpp/support/status.h>

#include <concepts>
#include <cstddef>
#include <string>
#include <string_view>

namespace holdfast {

// Of the methods that take this type. 0: it is not a request of the admin API.
size_t RequestValuesMax(const google::protobuf::Descriptor& type);

// These stop at the limit. Malformed input is left to the parser.
bool HasMoreValues(const google::protobuf::Descriptor& type, std::string_view bytes, size_t limit);
bool HasMoreJsonValues(std::string_view json, size_t limit);
// The text of the refusal.
std::string TooManyValues(const google::protobuf::Descriptor& type, size_t limit);

// INVALID_ARGUMENT if `message` is a request with too many values.
grpc::Status ParseWithinLimits(grpc::ByteBuffer* bytes, google::protobuf::MessageLite* message);

}  // namespace holdfast

// More constrained than gRPC's own specialization for protobuf, and so preferred to it.
namespace grpc {
template <typename T>
  requires std::derived_from<T, google::protobuf::MessageLite>
class SerializationTraits<
    T, typename std::enable_if<std::is_base_of<grpc::protobuf::MessageLite, T>::value>::type> {
 public:
  static Status Serialize(const protobuf::MessageLite& message, ByteBuffer* bytes, bool* owned) {
    return GenericSerialize<ProtoBufferWriter, protobuf::MessageLite>(message, bytes, owned);
  }
  static Status Deserialize(ByteBuffer* bytes, protobuf::MessageLite* message) {
    return holdfast::ParseWithinLimits(bytes, message);
  }
};
}  // namespace grpc
