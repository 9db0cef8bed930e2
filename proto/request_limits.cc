#include "proto/request_limits.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/message.h>
#include <google/protobuf/wire_format_lite.h>

#include <algorithm>
#include <cstdint>

#include "proto/access.pb.h"

namespace holdfast {
namespace {

namespace protobuf = google::protobuf;
using Wire = protobuf::internal::WireFormatLite;

constexpr size_t kValuesMaxDefault = 50'000;

class ValueCounter {
 public:
  ValueCounter(protobuf::io::CodedInputStream& in, size_t limit) : in_(in), limit_(limit) {}

  bool Exceeds(const protobuf::Descriptor& type) {
    Count(&type);
    return values_ > limit_;
  }

 private:
  // False: stop. `type` is null within an unknown group.
  bool Count(const protobuf::Descriptor* type) {
    if (!in_.IncrementRecursionDepth()) return false;
    for (uint32_t tag = in_.ReadTag(); tag != 0; tag = in_.ReadTag()) {
      if (Wire::GetTagWireType(tag) == Wire::WIRETYPE_END_GROUP) break;
      if (++values_ > limit_ || !CountField(type, tag)) return false;
    }
    in_.DecrementRecursionDepth();
    return true;
  }

  bool CountField(const protobuf::Descriptor* type, uint32_t tag) {
    if (Wire::GetTagWireType(tag) == Wire::WIRETYPE_START_GROUP) return Count(nullptr);
    const protobuf::FieldDescriptor* const field =
        type == nullptr ? nullptr : type->FindFieldByNumber(Wire::GetTagFieldNumber(tag));
    if (field == nullptr || Wire::GetTagWireType(tag) != Wire::WIRETYPE_LENGTH_DELIMITED) {
      return Wire::SkipField(&in_, tag);
    }
    int size = 0;
    if (!in_.ReadVarintSizeAsInt(&size)) return false;
    if (field->message_type() == nullptr) {
      // Each byte of a packed list may be an item.
      if (field->is_packable()) values_ += static_cast<size_t>(size);
      return in_.Skip(size);
    }
    const protobuf::io::CodedInputStream::Limit outer = in_.PushLimit(size);
    const bool goes_on = Count(field->message_type());
    in_.PopLimit(outer);
    return goes_on;
  }

  protobuf::io::CodedInputStream& in_;
  const size_t limit_;
  size_t values_ = 0;
};

bool BufferHasMoreValues(const protobuf::Descriptor& type, grpc::ByteBuffer* bytes, size_t limit) {
  grpc::ProtoBufferReader reader(bytes);
  if (!reader.status().ok()) return false;
  protobuf::io::CodedInputStream in(&reader);
  return ValueCounter(in, limit).Exceeds(type);
}

}  // namespace

size_t RequestValuesMax(const protobuf::Descriptor& type) {
  size_t limit = 0;
  const protobuf::FileDescriptor& file = *type.file();
  for (int i = 0; i < file.service_count(); ++i) {
    for (int j = 0; j < file.service(i)->method_count(); ++j) {
      const protobuf::MethodDescriptor& method = *file.service(i)->method(j);
      if (method.input_type() != &type || !method.options().HasExtension(admin::role)) continue;
      limit = std::max<size_t>(
          {limit, kValuesMaxDefault, method.options().GetExtension(admin::values_max)});
    }
  }
  return limit;
}

bool HasMoreValues(const protobuf::Descriptor& type, std::string_view bytes, size_t limit) {
  protobuf::io::CodedInputStream in(reinterpret_cast<const uint8_t*>(bytes.data()),
                                    static_cast<int>(bytes.size()));
  return ValueCounter(in, limit).Exceeds(type);
}

bool HasMoreJsonValues(std::string_view json, size_t limit) {
  size_t values = 0;
  char quote = '\0';  // Protobuf's parser also accepts strings in apostrophes.
  for (size_t at = 0; at < json.size() && values <= limit; ++at) {
    const char c = json[at];
    if (quote != '\0') {
      if (c == '\\') ++at;
      if (c == quote) quote = '\0';
    } else if (c == '"' || c == '\'') {
      quote = c;
    } else if (c == ',' || c == '[' || c == '{') {
      ++values;
    }
  }
  return values > limit;
}

std::string TooManyValues(const protobuf::Descriptor& type, size_t limit) {
  return type.name() + " has more than " + std::to_string(limit) +
         " fields and list items; send fewer at once";
}

grpc::Status ParseWithinLimits(grpc::ByteBuffer* bytes, protobuf::MessageLite* message) {
  // A value takes at least one byte.
  if (bytes != nullptr && bytes->Length() > kValuesMaxDefault) {
    const protobuf::Descriptor& type = *static_cast<protobuf::Message*>(message)->GetDescriptor();
    if (const size_t limit = RequestValuesMax(type); limit != 0) {
      if (BufferHasMoreValues(type, bytes, limit)) {
        bytes->Clear();  // gRPC leaves that to the parser.
        return {grpc::StatusCode::INVALID_ARGUMENT, TooManyValues(type, limit)};
      }
    }
  }
  return grpc::GenericDeserialize<grpc::ProtoBufferReader, protobuf::MessageLite>(bytes, message);
}

}  // namespace holdfast
