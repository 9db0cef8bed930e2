#include "node/inbound/api/json_writer.h"

#include <utility>

#include "base/check.h"
#include "base/text.h"
#include "base/utf8.h"
#include "node/common/json_string.h"
#include "node/inbound/api/json.h"

namespace holdfast::node {

JsonWriter& JsonWriter::Raw(std::string_view json) {
  if (std::exchange(needs_comma_, true)) text_.push_back(',');
  text_.append(json);
  return *this;
}

JsonWriter& JsonWriter::Begin(char open, char close) {
  Raw({&open, 1});
  closers_.push_back(close);
  needs_comma_ = false;
  return *this;
}

JsonWriter& JsonWriter::End() {
  HOLDFAST_CHECK(!closers_.empty()) << "no object or array is open";
  text_.push_back(closers_.back());
  closers_.pop_back();
  needs_comma_ = true;
  return *this;
}

JsonWriter& JsonWriter::Key(std::string_view name) {
  Text(name);
  text_.push_back(':');
  needs_comma_ = false;
  return *this;
}

JsonWriter& JsonWriter::Text(std::string_view text) {
  if (!IsUtf8(text)) return Text(MendUtf8(text));
  Raw("");  // The comma, if one is needed.
  AppendJsonString(text, &text_);
  return *this;
}

JsonWriter& JsonWriter::Integer(int64_t number) { return Raw(format("{}", number)); }

JsonWriter& JsonWriter::Time(absl::Time time) {
  return Text(absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", time, absl::UTCTimeZone()));
}

JsonWriter& JsonWriter::Value(const JsonValue& value) {
  switch (value.kind) {
    case JsonValue::Kind::kNull:
      return Null();
    case JsonValue::Kind::kString:
      return Text(value.text);
    case JsonValue::Kind::kArray:
      BeginArray();
      for (const JsonValue& item : value.items) Value(item);
      return End();
    case JsonValue::Kind::kObject:
      BeginObject();
      for (const JsonValue& member : value.items) Key(member.name).Value(member);
      return End();
    default:
      return Raw(value.text);
  }
}

std::string JsonWriter::Take() {
  HOLDFAST_CHECK(closers_.empty()) << "an object or array is still open";
  needs_comma_ = false;
  return std::exchange(text_, {});
}

}  // namespace holdfast::node
