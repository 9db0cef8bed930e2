// node/inbound/api/json_field.h
// JsonField reads a parsed request. Each mistake is added to a list with its JSON pointer, and the
// read returns a default, so that a handler checks once, at the end:
//
//   JsonValue document;
//   if (auto problem = ParseJsonBody(request, &document)) return *std::move(problem);
//   std::vector<FieldError> errors;
//   const JsonField root(document, &errors);
//   root.AllowOnly({"subject", "to"});
//   const std::string subject = root["subject"].Required().Text(998);
//   for (const JsonField& to : root["to"].Items(1000)) ...
//   if (!errors.empty()) return InvalidRequest(std::move(errors));
//
// A member that is null counts as absent. Reading an absent field is no mistake.
//
// Threads:  thread-compatible.
// Lifetime: the document and the list outlive it.
// Limits:   the list takes kFieldErrorsMax errors; later ones are dropped.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/inbound/api/json.h"
#include "node/inbound/api/response.h"

namespace holdfast::node {

inline constexpr size_t kFieldErrorsMax = 100;

class JsonField {
 public:
  JsonField(const JsonValue& root, std::vector<FieldError>* errors, std::string pointer = "");

  bool present() const { return value_ != nullptr && value_->kind != JsonValue::Kind::kNull; }
  bool Is(JsonValue::Kind kind) const { return value_ != nullptr && value_->kind == kind; }
  const JsonValue* value() const { return value_; }  // Null if the member does not exist.

  // Adds an error for this field. `detail` continues its name: "must be an address".
  void Fail(std::string detail) const;
  // Adds an error if the field is absent.
  JsonField Required() const;

  // The field must be an object without other members than these.
  void AllowOnly(std::initializer_list<std::string_view> names) const;
  // A member. It is absent if this field is not an object.
  JsonField operator[](std::string_view name) const;
  // The members of an object; their names are in value()->name.
  std::vector<JsonField> Members(size_t count_max) const;
  std::vector<JsonField> Items(size_t count_max) const;

  // A string. Empty if absent.
  std::string Text(size_t bytes_max) const;
  // A string without control characters other than tab, as header fields and names need it.
  std::string Line(size_t bytes_max) const;
  bool Flag(bool otherwise = false) const;
  std::optional<int64_t> Integer(int64_t min, int64_t max) const;
  // RFC 3339, with "Z" or an offset.
  std::optional<absl::Time> Time() const;

 private:
  JsonField(const JsonValue* value, std::vector<FieldError>* errors, std::string pointer);
  // False if absent, or of another kind, which is an error.
  bool Expect(JsonValue::Kind kind, std::string_view what) const;

  const JsonValue* value_;
  std::vector<FieldError>* errors_;
  std::string pointer_;
};

// As JsonField::Time(), for query parameters.
std::optional<absl::Time> ParseRfc3339(std::string_view text);

}  // namespace holdfast::node
