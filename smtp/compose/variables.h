// smtp/compose/variables.h
// The stored form of what a mailing knows about one recipient: a tree of values like JSON's, and
// optionally a display name and header fields. It is a plain string, which templates read in place.
// The empty string is a recipient without variables.
//
//   VariablesWriter writer;
//   writer.BeginObject();
//   writer.Key("name").Text("Anna");
//   writer.End();
//   std::string variables = writer.Finish();
//
// Format, which queued mail depends on: a value is a kind byte, a varint length and that many
// bytes. A list holds values; an object holds members, each a varint length, a name and a value.
// The recipient's header fields follow the first value as further members.
//
// Threads: pure functions and values.
// Limits:  MessageTemplate::Check() enforces kVariablesBytesMax. Readers accept any bytes.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace holdfast::smtp {

inline constexpr size_t kVariablesBytesMax = 16 * 1024;

enum class ValueKind : char { kNull, kFalse, kTrue, kText, kNumber, kList, kObject };

// Writes one value, normally an object. In an object, Key() precedes each value.
class VariablesWriter {
 public:
  VariablesWriter& Key(std::string_view name);
  void Text(std::string_view text) { Put(ValueKind::kText, text); }
  // `text` is how the number is shown. Zero is false in a section.
  void Number(std::string_view text) { Put(ValueKind::kNumber, text); }
  void Bool(bool value) { Put(value ? ValueKind::kTrue : ValueKind::kFalse, ""); }
  void Null() { Put(ValueKind::kNull, ""); }
  void BeginList() { Begin(ValueKind::kList); }
  void BeginObject() { Begin(ValueKind::kObject); }
  void End();
  // Every list and object must have ended. The writer is empty afterwards.
  std::string Finish();

 private:
  void Put(ValueKind kind, std::string_view bytes);
  void Begin(ValueKind kind);

  std::string out_;
  std::vector<size_t> open_;  // Where the content of each unfinished list or object begins.
};

// Adds the display name for the recipient's To field. An empty name adds nothing.
void AddRecipientName(std::string& variables, std::string_view name);
// Adds a header field for this recipient, which replaces the template's fields of that name. To,
// Cc, Reply-To and Subject are allowed. The value is not a template.
void AddRecipientField(std::string& variables, std::string_view name, std::string_view value);

// A view into the stored form.
struct Value {
  ValueKind kind = ValueKind::kNull;
  std::string_view bytes;
};
struct Member {
  std::string_view name;
  Value value;
};
// Each removes one item from the front of `bytes`; nullopt at the end, or if it is malformed.
std::optional<Value> TakeValue(std::string_view& bytes);
std::optional<Member> TakeMember(std::string_view& bytes);

}  // namespace holdfast::smtp
