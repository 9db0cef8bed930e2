#include "smtp/compose/variables.h"

#include <utility>

#include "base/check.h"
#include "smtp/compose/wire.h"

namespace holdfast::smtp {

VariablesWriter& VariablesWriter::Key(std::string_view name) {
  wire::PutString(out_, name);
  return *this;
}

void VariablesWriter::Put(ValueKind kind, std::string_view bytes) {
  out_ += static_cast<char>(kind);
  wire::PutString(out_, bytes);
}

void VariablesWriter::Begin(ValueKind kind) {
  out_ += static_cast<char>(kind);
  open_.push_back(out_.size());
}

void VariablesWriter::End() {
  HOLDFAST_CHECK(!open_.empty());
  std::string length;
  wire::PutNumber(length, out_.size() - open_.back());
  out_.insert(open_.back(), length);
  open_.pop_back();
}

std::string VariablesWriter::Finish() {
  HOLDFAST_CHECK(open_.empty());
  return std::exchange(out_, std::string());
}

void AddRecipientField(std::string& variables, std::string_view name, std::string_view value) {
  VariablesWriter writer;
  if (variables.empty()) writer.Null();
  writer.Key(name).Text(value);
  variables += writer.Finish();
}

void AddRecipientName(std::string& variables, std::string_view name) {
  // No header field has an empty name.
  if (!name.empty()) AddRecipientField(variables, "", name);
}

std::optional<Value> TakeValue(std::string_view& bytes) {
  if (bytes.empty()) return std::nullopt;
  const auto kind = static_cast<unsigned char>(bytes.front());
  if (kind > static_cast<unsigned char>(ValueKind::kObject)) return std::nullopt;
  bytes.remove_prefix(1);
  const std::optional<std::string_view> content = wire::TakeString(bytes);
  if (!content) return std::nullopt;
  return Value{static_cast<ValueKind>(kind), *content};
}

std::optional<Member> TakeMember(std::string_view& bytes) {
  const std::optional<std::string_view> name = wire::TakeString(bytes);
  if (!name) return std::nullopt;
  const std::optional<Value> value = TakeValue(bytes);
  if (!value) return std::nullopt;
  return Member{*name, *value};
}

}  // namespace holdfast::smtp
