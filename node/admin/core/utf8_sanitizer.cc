#include "node/admin/core/utf8_sanitizer.h"

#include <google/protobuf/descriptor.h>

#include <string>
#include <vector>

#include "base/utf8.h"

namespace holdfast::node {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Reflection;

void SanitizeField(const FieldDescriptor* field, google::protobuf::Message* message) {
  const Reflection* const reflection = message->GetReflection();
  std::string copy;
  if (!field->is_repeated()) {
    const std::string& text = reflection->GetStringReference(*message, field, &copy);
    if (!IsUtf8(text)) reflection->SetString(message, field, MendUtf8(text));
    return;
  }
  for (int i = 0; i < reflection->FieldSize(*message, field); ++i) {
    const std::string& text = reflection->GetRepeatedStringReference(*message, field, i, &copy);
    if (!IsUtf8(text)) reflection->SetRepeatedString(message, field, i, MendUtf8(text));
  }
}

}  // namespace

void SanitizeStrings(google::protobuf::Message* message) {
  const Reflection* const reflection = message->GetReflection();
  std::vector<const FieldDescriptor*> fields;
  reflection->ListFields(*message, &fields);
  for (const FieldDescriptor* const field : fields) {
    if (field->type() == FieldDescriptor::TYPE_STRING) {
      SanitizeField(field, message);
    } else if (field->cpp_type() != FieldDescriptor::CPPTYPE_MESSAGE) {
      continue;
    } else if (!field->is_repeated()) {
      SanitizeStrings(reflection->MutableMessage(message, field));
    } else {
      for (int i = 0; i < reflection->FieldSize(*message, field); ++i) {
        SanitizeStrings(reflection->MutableRepeatedMessage(message, field, i));
      }
    }
  }
}

}  // namespace holdfast::node
