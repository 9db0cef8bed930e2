#include "node/admin/core/utf8_sanitizer.h"

#include <google/protobuf/descriptor.h>

#include <optional>
#include <string>
#include <vector>

#include "base/redaction.h"
#include "base/utf8.h"

namespace holdfast::node {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Reflection;

// nullopt: the text can stay.
std::optional<std::string> Sanitized(const FieldDescriptor* field, const std::string& text) {
  // A reason has one line. Files and a list's values are sent back, so they must not change.
  if (NamesLoginUser(text) && !text.contains('\n') && field->name() != "policy_text" &&
      field->name() != "variables")
    return MendUtf8(WithoutLoginUser(text));
  return IsUtf8(text) ? std::nullopt : std::optional(MendUtf8(text));
}

void SanitizeField(const FieldDescriptor* field, google::protobuf::Message* message) {
  const Reflection* const reflection = message->GetReflection();
  std::string copy;
  if (!field->is_repeated()) {
    const std::string& text = reflection->GetStringReference(*message, field, &copy);
    if (const auto clean = Sanitized(field, text)) reflection->SetString(message, field, *clean);
    return;
  }
  for (int i = 0; i < reflection->FieldSize(*message, field); ++i) {
    const std::string& text = reflection->GetRepeatedStringReference(*message, field, i, &copy);
    if (const auto clean = Sanitized(field, text))
      reflection->SetRepeatedString(message, field, i, *clean);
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
