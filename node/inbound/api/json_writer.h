// node/inbound/api/json_writer.h
// JsonWriter builds compact JSON text. Bytes of a string that are not UTF-8 become "?".
//
//   JsonWriter json;
//   json.BeginObject().Key("id").Text(id).Key("tags").BeginArray();
//   for (const std::string& tag : tags) json.Text(tag);
//   return ApiResponse::Json(200, json.End().End().Take());
//
// Threads: thread-compatible.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <string>
#include <string_view>

namespace holdfast::node {

struct JsonValue;

class JsonWriter {
 public:
  JsonWriter& BeginObject() { return Begin('{', '}'); }
  JsonWriter& BeginArray() { return Begin('[', ']'); }
  // Ends the innermost object or array.
  JsonWriter& End();
  JsonWriter& Key(std::string_view name);

  JsonWriter& Text(std::string_view text);
  JsonWriter& Integer(int64_t number);
  JsonWriter& Flag(bool flag) { return Raw(flag ? "true" : "false"); }
  JsonWriter& Null() { return Raw("null"); }
  JsonWriter& Time(absl::Time time);  // RFC 3339 in UTC, with milliseconds.
  JsonWriter& Value(const JsonValue& value);
  // One value that is valid JSON already.
  JsonWriter& Raw(std::string_view json);

  // After the last End().
  std::string Take();

 private:
  JsonWriter& Begin(char open, char close);

  std::string text_;
  std::string closers_;
  bool needs_comma_ = false;
};

}  // namespace holdfast::node
