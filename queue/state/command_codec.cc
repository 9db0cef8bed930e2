#include "queue/state/command_codec.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/message.h>
#include <google/protobuf/unknown_field_set.h>
#include <google/protobuf/wire_format.h>

#include <algorithm>
#include <cstdint>
#include <limits>
#include <map>
#include <string>
#include <vector>

#include "base/utf8.h"
#include "proto/command.pb.h"

namespace holdfast::queue {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::Reflection;
using google::protobuf::internal::WireFormat;
using google::protobuf::internal::WireFormatLite;
using google::protobuf::io::CodedInputStream;

// What has to be looked at in messages of one type. Each command passes here when it is proposed
// and on each node that applies it: asking the reflection each time which fields are set cost more
// than parsing them.
struct Shape {
  struct Choice {
    const FieldDescriptor* field;
    int known_to;  // All from 0 to this are known.
  };
  struct Part {
    const FieldDescriptor* field;
    const Shape* shape;
  };
  // A field as this build writes it.
  struct Written {
    uint32_t tag = 0;             // 0: no field has this number.
    const Shape* part = nullptr;  // Of a message.
    uint64_t value_max = std::numeric_limits<uint64_t>::max();
  };
  std::vector<Written> by_number;
  std::vector<const FieldDescriptor*> texts;
  std::vector<Choice> choices;
  std::vector<Part> parts;
};

using Shapes = std::map<const Descriptor*, Shape>;

const Shape* AddShape(const Descriptor* type, Shapes& shapes) {
  const auto [added, is_new] = shapes.try_emplace(type);
  Shape& shape = added->second;
  if (!is_new) return &shape;
  for (int i = 0; i < type->field_count(); ++i) {
    const FieldDescriptor* const field = type->field(i);
    Shape::Written written{WireFormat::MakeTag(field)};
    // Not `bytes`, which are no text.
    if (field->type() == FieldDescriptor::TYPE_STRING) shape.texts.push_back(field);
    if (field->cpp_type() == FieldDescriptor::CPPTYPE_ENUM && !field->is_repeated()) {
      int known_to = 0;
      while (field->enum_type()->FindValueByNumber(known_to + 1) != nullptr) ++known_to;
      shape.choices.push_back({field, known_to});
      written.value_max = static_cast<uint64_t>(known_to);
    }
    if (field->cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE) {
      written.part = AddShape(field->message_type(), shapes);
      shape.parts.push_back({field, written.part});
    }
    const auto number = static_cast<size_t>(field->number());
    shape.by_number.resize(std::max(shape.by_number.size(), number + 1));
    shape.by_number[number] = written;
  }
  return &shape;
}

const Shape& CommandShape() {
  static const Shape* const kShape =
      AddShape(command::Command::descriptor(), *new Shapes);  // For as long as the process.
  return *kShape;
}

// Calls `visit(part, its shape)` for each message in `message`, until one isn't OK.
template <typename Visit>
absl::Status ForEachPart(const Message& message, const Shape& shape, const Visit& visit) {
  const Reflection* const reflection = message.GetReflection();
  for (const Shape::Part& part : shape.parts) {
    if (!part.field->is_repeated()) {
      if (!reflection->HasField(message, part.field)) continue;
      HOLDFAST_RETURN_IF_ERROR(visit(reflection->GetMessage(message, part.field), *part.shape));
      continue;
    }
    const int count = reflection->FieldSize(message, part.field);
    for (int i = 0; i < count; ++i) {
      HOLDFAST_RETURN_IF_ERROR(
          visit(reflection->GetRepeatedMessage(message, part.field, i), *part.shape));
    }
  }
  return absl::OkStatus();
}

// Depth is bounded by the schema (no command nests in itself) and by protobuf's own parser.
absl::Status CheckKnown(const Message& message, const Shape& shape) {
  const Reflection* const reflection = message.GetReflection();
  const auto& unknown = reflection->GetUnknownFields(message);
  if (unknown.field_count() > 0) {
    return MakeStatus(absl::StatusCode::kUnimplemented, "unknown field {} in {}",
                      unknown.field(0).number(), message.GetDescriptor()->full_name());
  }
  for (const Shape::Choice& choice : shape.choices) {
    const int value = reflection->GetEnumValue(message, choice.field);
    if (value >= 0 && value <= choice.known_to) continue;
    if (choice.field->enum_type()->FindValueByNumber(value) == nullptr) {
      return MakeStatus(absl::StatusCode::kUnimplemented, "unknown value {} of {}", value,
                        choice.field->full_name());
    }
  }
  return ForEachPart(message, shape, CheckKnown);
}

// The same of a message's bytes, at a fraction of the cost. False: only CheckKnown() can tell.
bool IsPlainlyKnown(std::string_view bytes, const Shape& shape) {
  CodedInputStream in(reinterpret_cast<const uint8_t*>(bytes.data()),
                      static_cast<int>(bytes.size()));
  while (!in.ExpectAtEnd()) {
    const uint32_t tag = in.ReadTag();
    const auto number = static_cast<size_t>(WireFormatLite::GetTagFieldNumber(tag));
    if (tag == 0 || number >= shape.by_number.size()) return false;
    const Shape::Written& field = shape.by_number[number];
    if (tag != field.tag) return false;
    const WireFormatLite::WireType type = WireFormatLite::GetTagWireType(tag);
    uint64_t value = 0;  // Or the length of what follows.
    if (!in.ReadVarint64(&value)) return false;
    if (type == WireFormatLite::WIRETYPE_VARINT && value <= field.value_max) continue;
    if (type != WireFormatLite::WIRETYPE_LENGTH_DELIMITED) return false;
    const std::string_view rest = bytes.substr(static_cast<size_t>(in.CurrentPosition()));
    if (value > rest.size() || !in.Skip(static_cast<int>(value))) return false;
    if (field.part != nullptr && !IsPlainlyKnown(rest.substr(0, value), *field.part)) return false;
  }
  return true;
}

// kInvalidArgument: some text isn't UTF-8.
absl::Status CheckTexts(const Message& message, const Shape& shape) {
  const Reflection* const reflection = message.GetReflection();
  std::string scratch;
  for (const FieldDescriptor* const field : shape.texts) {
    const int count = field->is_repeated() ? reflection->FieldSize(message, field) : 1;
    for (int i = 0; i < count; ++i) {
      const std::string& text =
          field->is_repeated() ? reflection->GetRepeatedStringReference(message, field, i, &scratch)
                               : reflection->GetStringReference(message, field, &scratch);
      if (!IsUtf8(text)) return absl::InvalidArgumentError("");
    }
  }
  return ForEachPart(message, shape, CheckTexts);
}

// Fields whose bytes decide where mail goes may not be mended.
bool IsExact(const FieldDescriptor* field) {
  const std::string& name = field->name();
  return name == "address" || name == "sender" || name == "destination" || name == "orcpt" ||
         name == "envid" || name == "queue_id" || name == "queue_ids" || name == "policy_text";
}

absl::Status MendTexts(Message* message);

absl::Status MendString(Message* message, const FieldDescriptor* field) {
  const Reflection* reflection = message->GetReflection();
  const int count = field->is_repeated() ? reflection->FieldSize(*message, field) : 1;
  for (int i = 0; i < count; ++i) {
    std::string text = field->is_repeated() ? reflection->GetRepeatedString(*message, field, i)
                                            : reflection->GetString(*message, field);
    if (IsUtf8(text)) continue;
    if (IsExact(field)) {
      return MakeStatus(absl::StatusCode::kInvalidArgument, "{} is not UTF-8", field->full_name());
    }
    text = MendUtf8(text);
    if (field->is_repeated()) {
      reflection->SetRepeatedString(message, field, i, std::move(text));
    } else {
      reflection->SetString(message, field, std::move(text));
    }
  }
  return absl::OkStatus();
}

absl::Status MendTexts(Message* message) {
  const Reflection* reflection = message->GetReflection();
  std::vector<const FieldDescriptor*> fields;
  reflection->ListFields(*message, &fields);
  for (const FieldDescriptor* field : fields) {
    // Not `bytes`, which are no text.
    if (field->type() == FieldDescriptor::TYPE_STRING) {
      HOLDFAST_RETURN_IF_ERROR(MendString(message, field));
    }
    if (field->cpp_type() != FieldDescriptor::CPPTYPE_MESSAGE) continue;
    const int count = field->is_repeated() ? reflection->FieldSize(*message, field) : 1;
    for (int i = 0; i < count; ++i) {
      Message* part = field->is_repeated() ? reflection->MutableRepeatedMessage(message, field, i)
                                           : reflection->MutableMessage(message, field);
      HOLDFAST_RETURN_IF_ERROR(MendTexts(part));
    }
  }
  return absl::OkStatus();
}

// `bytes`: its own.
absl::Status CheckCommand(const command::Command& command, std::string_view bytes) {
  if (command.format() != kCommandFormat) {
    return MakeStatus(absl::StatusCode::kUnimplemented, "command format {} is not known here",
                      command.format());
  }
  if (command.kind_case() == command::Command::KIND_NOT_SET) {
    return absl::UnimplementedError("a command of no kind known here");
  }
  if (IsPlainlyKnown(bytes, CommandShape())) return absl::OkStatus();
  return CheckKnown(command, CommandShape());
}

}  // namespace

absl::StatusOr<std::string> EncodeCommand(command::Command command) {
  command.set_format(kCommandFormat);
  if (!CheckTexts(command, CommandShape()).ok()) HOLDFAST_RETURN_IF_ERROR(MendTexts(&command));
  std::string bytes;
  if (!command.SerializeToString(&bytes)) {
    return absl::InvalidArgumentError("command is too large");
  }
  if (absl::Status known = CheckCommand(command, bytes); !known.ok()) {
    return absl::Status(absl::StatusCode::kInvalidArgument, known.message());
  }
  return bytes;
}

absl::StatusOr<command::Command> DecodeCommand(std::string_view bytes) {
  command::Command command;
  if (bytes.size() > std::numeric_limits<int>::max() ||
      !command.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return absl::DataLossError("not a command");
  }
  HOLDFAST_RETURN_IF_ERROR(CheckCommand(command, bytes));
  return command;
}

}  // namespace holdfast::queue
