#include "node/bulk/templates/json_variables.h"

#include "smtp/compose/variables.h"

namespace holdfast::node {
namespace {

void WriteJsonVariables(const JsonValue& value, smtp::VariablesWriter& writer) {
  using Kind = JsonValue::Kind;
  if (value.kind == Kind::kNull) return writer.Null();
  if (value.kind == Kind::kBool) return writer.Bool(value.text == "true");
  if (value.kind == Kind::kNumber) return writer.Number(value.text);
  if (value.kind == Kind::kString) return writer.Text(value.text);
  value.kind == Kind::kArray ? writer.BeginList() : writer.BeginObject();
  for (const JsonValue& item : value.items) {
    if (value.kind == Kind::kObject) writer.Key(item.name);
    WriteJsonVariables(item, writer);
  }
  writer.End();
}

}  // namespace

std::string VariablesOf(const JsonValue& value) {
  smtp::VariablesWriter writer;
  WriteJsonVariables(value, writer);
  return writer.Finish();
}

}  // namespace holdfast::node
