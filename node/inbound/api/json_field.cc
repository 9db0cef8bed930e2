#include "node/inbound/api/json_field.h"

#include <absl/strings/numbers.h>

#include <algorithm>
#include <utility>

#include "base/text.h"

namespace holdfast::node {

JsonField::JsonField(const JsonValue& root, std::vector<FieldError>* errors, std::string pointer)
    : JsonField(&root, errors, std::move(pointer)) {
  // Otherwise a document that is `null` would count as absent, and pass every check.
  if (!present()) Fail("must not be null");
}

JsonField::JsonField(const JsonValue* value, std::vector<FieldError>* errors, std::string pointer)
    : value_(value), errors_(errors), pointer_(std::move(pointer)) {}

void JsonField::Fail(std::string detail) const {
  if (errors_->size() < kFieldErrorsMax) errors_->push_back({pointer_, std::move(detail)});
}

JsonField JsonField::Required() const {
  if (!present()) Fail("is required");
  return *this;
}

bool JsonField::Expect(JsonValue::Kind kind, std::string_view what) const {
  if (!present()) return false;
  if (!Is(kind)) Fail(format("must be {}", what));
  return Is(kind);
}

void JsonField::AllowOnly(std::initializer_list<std::string_view> names) const {
  if (!Expect(JsonValue::Kind::kObject, "an object")) return;
  for (const JsonValue& member : value_->items) {
    if (errors_->size() >= kFieldErrorsMax) return;
    if (std::find(names.begin(), names.end(), member.name) != names.end()) continue;
    errors_->push_back({JsonPointer(pointer_, member.name),
                        format("is not a known field; expected {}", fmt::join(names, ", "))});
  }
}

JsonField JsonField::operator[](std::string_view name) const {
  return {value_ == nullptr ? nullptr : value_->Find(name), errors_, JsonPointer(pointer_, name)};
}

std::vector<JsonField> JsonField::Members(size_t count_max) const {
  std::vector<JsonField> members;
  if (!Expect(JsonValue::Kind::kObject, "an object")) return members;
  if (value_->items.size() > count_max) {
    Fail(format("must have at most {} members", count_max));
    return members;
  }
  for (const JsonValue& member : value_->items) {
    members.push_back(JsonField(&member, errors_, JsonPointer(pointer_, member.name)));
  }
  return members;
}

std::vector<JsonField> JsonField::Items(size_t count_max) const {
  std::vector<JsonField> items;
  if (!Expect(JsonValue::Kind::kArray, "an array")) return items;
  if (value_->items.size() > count_max) {
    Fail(format("must have at most {} elements", count_max));
    return items;
  }
  for (const JsonValue& item : value_->items) {
    items.push_back(JsonField(&item, errors_, format("{}/{}", pointer_, items.size())));
  }
  return items;
}

std::string JsonField::Text(size_t bytes_max) const {
  if (!Expect(JsonValue::Kind::kString, "a string")) return {};
  if (value_->text.size() <= bytes_max) return value_->text;
  Fail(format("must have at most {} bytes", bytes_max));
  return {};
}

std::string JsonField::Line(size_t bytes_max) const {
  std::string text = Text(bytes_max);
  const auto is_control = [](unsigned char c) { return (c < ' ' && c != '\t') || c == 0x7F; };
  if (std::none_of(text.begin(), text.end(), is_control)) return text;
  Fail("must not contain line breaks or other control characters");
  return {};
}

bool JsonField::Flag(bool otherwise) const {
  return Expect(JsonValue::Kind::kBool, "true or false") ? value_->text == "true" : otherwise;
}

std::optional<int64_t> JsonField::Integer(int64_t min, int64_t max) const {
  if (!present()) return std::nullopt;
  int64_t number = 0;
  if (Is(JsonValue::Kind::kNumber) && absl::SimpleAtoi(ToAbsl(value_->text), &number) &&
      number >= min && number <= max) {
    return number;
  }
  Fail(format("must be an integer from {} to {}", min, max));
  return std::nullopt;
}

std::optional<absl::Time> JsonField::Time() const {
  if (!present()) return std::nullopt;
  const std::optional<absl::Time> time = ParseRfc3339(value_->text);
  if (!time) Fail("must be an RFC 3339 time with a zone, such as 2027-01-31T09:00:00+01:00");
  return time;
}

std::optional<absl::Time> ParseRfc3339(std::string_view text) {
  // Abseil also reads "infinite-future" and years of any length.
  if (text.size() < 20 || text[4] != '-') return std::nullopt;
  absl::Time time;
  if (!absl::ParseTime(absl::RFC3339_full, ToAbsl(text), &time, nullptr)) return std::nullopt;
  return time;
}

}  // namespace holdfast::node
