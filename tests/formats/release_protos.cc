#include "tests/formats/release_protos.h"

#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/message.h>
#include <google/protobuf/unknown_field_set.h>

#include <memory>
#include <vector>

#include "base/check.h"
#include "base/text.h"

namespace holdfast::formats {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::Reflection;
using Names = std::map<std::string, std::string, std::less<>>;

constexpr std::string_view kEntryCommand = "holdfast.peer.Entry.command";

// The message types inside opaque bytes fields.
const Names& Inside() {
  static const Names* const names = new Names{
      {"holdfast.peer.Hello.host", "holdfast.peer_call.Hello"},
      {"holdfast.peer.CallRequest.request", "holdfast.peer_call.Request"},
      {"holdfast.peer.CallAnswer.answer", "holdfast.peer_call.Answer"},
      {"holdfast.peer.FetchRequest.request", "holdfast.snapshot.Request"},
      {"holdfast.peer_call.Propose.command", "holdfast.command.Command"},
      {std::string(kEntryCommand), "holdfast.command.Command"},
  };
  return *names;
}

// Enumerations that the protos store as plain numbers, with the highest value that releases from
// 0.1.0 on know (raft/core/raft_types.h).
const std::map<std::string, uint32_t, std::less<>>& Highest() {
  static const auto* const highest = new std::map<std::string, uint32_t, std::less<>>{
      {"holdfast.peer.Message.type", 29}, {"holdfast.peer.Entry.type", 2}};
  return *highest;
}

// Row types by the first byte of their keys (queue/state/keys.h); empty if not a protobuf message.
const std::map<char, std::string>& RowNames() {
  static const auto* const names = new std::map<char, std::string>{
      {'M', "MessageRow"},
      {'U', "UnitRow"},
      {'V', "UnitRow"},
      {'I', ""},
      {'D', "DestinationRow"},
      {'W', ""},
      {'C', "ChunkRow"},
      {'R', "RememberedRow"},
      {'Q', "RememberedRingRow"},
      {'H', "UnconfirmedRow"},
      {'N', "UnconfirmedRingRow"},
      {'X', "AuditRow"},
      {'T', "TotalsRow"},
      {'S', "StateVersionRow"},
  };
  return *names;
}

// The same for the rows that state version 3 added, with names relative to the package `holdfast`.
// Where a family has several types, one more byte of the key selects.
const Names& Level3RowNames() {
  static const Names* const names = new Names{
      {"A", ""},
      {"B", "queue.rows.SharedContentRow"},
      {"E", "queue.rows.MailingRow"},
      {"F", "queue.rows.MailingStatsRow"},
      {"G", "command.MailingState"},
      {"J", "queue.rows.RedeliveryJobRow"},
      {"K", "queue.rows.CopyRow"},
      {"L", "queue.rows.BatchRow"},
      {"O", "queue.rows.FailureRow"},
      {"P", "queue.rows.MailingChangesRow"},
      {"Y", "queue.rows.KeptTotalsRow"},
      {"Z", "queue.rows.KeptDestinationRow"},
      {"i", "command.Idempotency"},
      {"j", ""},
      {"p", "command.PendingSuppression"},
      {"r", "command.WebhookCursor"},
      {"s", "queue.rows.SubqueueRow"},
      {"ss", "queue.rows.StreamRow"},
      {"w", "queue.rows.SourceRow"},
  };
  return *names;
}

const Names& Level4RowNames() {
  static const Names* const names = new Names{
      {"da", ""},
      {"dg", "command.DigestState"},
      {"di", ""},
      {"dn", "queue.rows.QueuedDsnRow"},
      {"ds", "queue.rows.UnreportedRow"},
      {"du", ""},
  };
  return *names;
}

const Names& Level7RowNames() {
  static const Names* const names = new Names{{"f", "queue.rows.ForwardedRow"}};
  return *names;
}

// Null if the kind is unknown.
const std::string* FindRowName(const Names& names, std::string_view key) {
  auto found = key.size() > 2 ? names.find(std::string{key[0], key[2]}) : names.end();
  if (found == names.end()) found = names.find(key.substr(0, 1));
  return found == names.end() ? nullptr : &found->second;
}

// Other entries hold a membership change instead of a command.
bool HasCommand(const Message& entry) {
  const FieldDescriptor* const type = entry.GetDescriptor()->FindFieldByName("type");
  return entry.GetReflection()->GetUInt32(entry, type) == 0;
}

}  // namespace

ReleaseProtos::ReleaseProtos(const std::string& descriptors) : factory_(&pool_) {
  google::protobuf::FileDescriptorSet files;
  HOLDFAST_CHECK(files.ParseFromString(descriptors)) << "no FileDescriptorSet";
  for (const google::protobuf::FileDescriptorProto& file : files.file()) {
    HOLDFAST_CHECK(pool_.BuildFile(file) != nullptr) << file.name();
  }
}

void ReleaseProtos::Look(std::string_view name, std::string_view bytes) {
  const google::protobuf::Descriptor* const type = pool_.FindMessageTypeByName(std::string(name));
  HOLDFAST_CHECK(type != nullptr) << name;
  const std::unique_ptr<Message> message(factory_.GetPrototype(type)->New());
  if (!message->ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    ++unknown_[format("{}: not to be parsed", name)];
    return;
  }
  Walk(*message);
}

void ReleaseProtos::InspectRow(std::string_view key, std::string_view value) {
  const bool has_level_3 = pool_.FindMessageTypeByName("holdfast.queue.rows.CopyRow") != nullptr;
  const bool has_level_4 = pool_.FindMessageTypeByName("holdfast.queue.rows.DeadLetter") != nullptr;
  const std::string* name = has_level_3 ? FindRowName(Level3RowNames(), key) : nullptr;
  if (name == nullptr && has_level_4) name = FindRowName(Level4RowNames(), key);
  if (name == nullptr && pool_.FindMessageTypeByName("holdfast.queue.rows.ForwardedRow") != nullptr)
    name = FindRowName(Level7RowNames(), key);
  if (name != nullptr) {
    // Index rows are empty.
    if (!name->empty() && !value.empty()) Look("holdfast." + *name, value.substr(1));
    return;
  }
  const auto found = RowNames().find(key.front());
  if (found == RowNames().end()) {
    ++unknown_[format("rows of kind {}", key.front())];
  } else if (!found->second.empty()) {
    // The message is preceded by its format number.
    Look("holdfast.queue.rows." + found->second, value.substr(1));
  }
}

void ReleaseProtos::Walk(const Message& message) {
  const Reflection& reflection = *message.GetReflection();
  const google::protobuf::UnknownFieldSet& strange = reflection.GetUnknownFields(message);
  for (int i = 0; i < strange.field_count(); ++i) {
    const std::string& name = message.GetDescriptor()->full_name();
    ++unknown_[format("{}: field {}", name, strange.field(i).number())];
  }
  std::vector<const FieldDescriptor*> fields;
  reflection.ListFields(message, &fields);
  for (const FieldDescriptor* field : fields) {
    const int count = field->is_repeated() ? reflection.FieldSize(message, field) : 1;
    for (int place = 0; place < count; ++place) WalkField(message, *field, place);
  }
}

void ReleaseProtos::WalkField(const Message& message, const FieldDescriptor& field, int place) {
  const Reflection& reflection = *message.GetReflection();
  const std::string& name = field.full_name();
  const bool many = field.is_repeated();
  if (field.cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE) {
    Walk(many ? reflection.GetRepeatedMessage(message, &field, place)
              : reflection.GetMessage(message, &field));
  } else if (field.cpp_type() == FieldDescriptor::CPPTYPE_ENUM) {
    const int value = many ? reflection.GetRepeatedEnumValue(message, &field, place)
                           : reflection.GetEnumValue(message, &field);
    if (field.enum_type()->FindValueByNumber(value) == nullptr) {
      ++unknown_[format("{}: value {}", name, value)];
    }
  } else if (const auto highest = Highest().find(name); highest != Highest().end()) {
    const uint32_t value = reflection.GetUInt32(message, &field);
    if (value > highest->second) ++unknown_[format("{}: value {}", name, value)];
  } else if (const auto inside = Inside().find(name); inside != Inside().end()) {
    if (name == kEntryCommand && !HasCommand(message)) return;
    Look(inside->second, reflection.GetString(message, &field));
  }
}

}  // namespace holdfast::formats
