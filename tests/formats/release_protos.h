// tests/formats/release_protos.h
// ReleaseProtos loads a release's messages from protoc's descriptors, and finds everything in a
// newer build's output that the release does not know: fields, enum values, enumerations stored as
// plain numbers, and rows. It also inspects what the transport carries as opaque bytes.
// Threads: thread-compatible.
#pragma once

#include <google/protobuf/descriptor.h>
#include <google/protobuf/dynamic_message.h>

#include <map>
#include <string>
#include <string_view>

namespace holdfast::formats {

class ReleaseProtos {
 public:
  // Takes a serialised FileDescriptorSet, in which each file follows those that it imports.
  explicit ReleaseProtos(const std::string& descriptors);

  // `name` is a full message name, such as "holdfast.peer.Packet".
  void Look(std::string_view name, std::string_view bytes);
  // A row of a queue group.
  void InspectRow(std::string_view key, std::string_view value);

  // Occurrence counts, by keys such as "holdfast.command.Recipient: field 9".
  const std::map<std::string, uint64_t>& unknown() const { return unknown_; }

 private:
  void Walk(const google::protobuf::Message& message);
  void WalkField(const google::protobuf::Message& message,
                 const google::protobuf::FieldDescriptor& field, int place);

  google::protobuf::DescriptorPool pool_;
  google::protobuf::DynamicMessageFactory factory_;
  std::map<std::string, uint64_t> unknown_;
};

}  // namespace holdfast::formats
