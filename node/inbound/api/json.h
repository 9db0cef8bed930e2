// node/inbound/api/json.h
// Strict parsing of JSON (RFC 8259) with Boost.JSON, into a tree that keeps the order of members
// and the text of numbers. It refuses invalid UTF-8 and duplicate member names. json_field.h reads
// the tree, and json_writer.h writes JSON.
// Threads: values and pure functions.
// Limits:  kJsonDepthMax levels and kJsonValuesMax values.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/inbound/api/request.h"
#include "node/inbound/api/response.h"

namespace holdfast::node {

inline constexpr size_t kJsonDepthMax = 32;
inline constexpr size_t kJsonValuesMax = 500'000;

struct JsonValue {
  enum class Kind { kNull, kBool, kNumber, kString, kArray, kObject };

  Kind kind = Kind::kNull;
  std::string name;  // If it is a member of an object.
  // A string's content, which may contain NUL; a number as it was written; "true" or "false".
  std::string text;
  std::vector<JsonValue> items;  // The elements of an array, or the members of an object.

  // The member with this name; nullptr if there is none. Linear search.
  const JsonValue* Find(std::string_view member) const;
};

// Returns the problem, a 400 with a pointer, or fills `out`.
std::optional<ApiProblem> ParseJson(std::string_view text, JsonValue* out);
// The same for a request's body. 415 unless the media type is application/json.
std::optional<ApiProblem> ParseJsonBody(const ApiRequest& request, JsonValue* out);

// `pointer` with one more segment, escaped per RFC 6901.
std::string JsonPointer(std::string_view pointer, std::string_view segment);

}  // namespace holdfast::node
