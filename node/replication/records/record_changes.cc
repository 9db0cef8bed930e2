#include "node/replication/records/record_changes.h"

#include <absl/time/time.h>
#include <fmt/ranges.h>
#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>
#include <google/protobuf/text_format.h>

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "base/text.h"
#include "node/replication/records/record_kinds.h"
#include "proto/access.pb.h"
#include "proto/config.pb.h"

namespace holdfast::node {
namespace {

using RecordField = google::protobuf::FieldDescriptor;
using FieldValues = std::map<std::string, std::vector<std::string>>;

// Bookkeeping, what the nodes have seen in DNS, the token of the restart lock, and key material
// that is public but long.
constexpr std::string_view kUnauditedFields[] = {
    "added_us",     "adopted",          "chain",
    "created_us",   "earlier",          "epoch",
    "found",        "from_us",          "missing_us",
    "nanos",        "node_id",          "own_ids",
    "public_key",   "registered",       "remembered_seconds",
    "revision",     "servers_answered", "servers_shown",
    "shown_us",     "since_us",         "stopped_us",
    "test",         "thumbprint",       "token",
    "user_added_us"};
// Of longer lists, only the values that differ are shown.
constexpr size_t kWholeListMax = 5;

std::string RecordTimeText(absl::Time time) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", time, absl::UTCTimeZone());
}

// `index` is -1 unless the field is repeated.
std::string FieldText(const google::protobuf::Message& message, const RecordField& field,
                      int index) {
  const google::protobuf::Reflection& values = *message.GetReflection();
  if (field.type() == RecordField::TYPE_STRING) {
    return index < 0 ? values.GetString(message, &field)
                     : values.GetRepeatedString(message, &field, index);
  }
  if (index < 0 && field.type() == RecordField::TYPE_INT64) {
    const int64_t number = values.GetInt64(message, &field);
    if (field.name().ends_with("_per_us")) return absl::FormatDuration(absl::Microseconds(number));
    if (field.name().ends_with("_us")) return RecordTimeText(absl::FromUnixMicros(number));
    if (field.name() == "seconds") return RecordTimeText(absl::FromUnixSeconds(number));
  }
  if (field.full_name() == "holdfast.record.Account.role")
    return admin::AccessRole_Name(values.GetInt32(message, &field));
  std::string text;
  google::protobuf::TextFormat::PrintFieldValueToString(message, &field, index, &text);
  return text;
}

// `path` names `message` within the record.
// NOLINTNEXTLINE(misc-no-recursion): no record type contains itself.
void CollectFields(const google::protobuf::Message& message, const std::string& path,
                   FieldValues* all) {
  const google::protobuf::Reflection& values = *message.GetReflection();
  std::vector<const RecordField*> fields;
  values.ListFields(message, &fields);
  for (const RecordField* field : fields) {
    std::string_view own = field->name();
    if (field->type() == RecordField::TYPE_BYTES || std::ranges::contains(kUnauditedFields, own))
      continue;
    if (own.ends_with("_us")) own.remove_suffix(3);
    const bool is_wrapper = own == "settings" || own == "seconds";
    const std::string name =
        is_wrapper ? path : format("{}{}{}", path, path.empty() ? "" : ".", own);
    const int end = field->is_repeated() ? values.FieldSize(message, field) : 0;
    for (int i = field->is_repeated() ? 0 : -1; i < end; ++i) {
      if (field->type() != RecordField::TYPE_MESSAGE) {
        (*all)[name].push_back(FieldText(message, *field, i));
      } else {
        CollectFields(i < 0 ? values.GetMessage(message, field)
                            : values.GetRepeatedMessage(message, field, i),
                      name, all);
      }
    }
  }
}

// A member's services are stored as the text of a node file.
void CollectServices(const std::string& text, FieldValues* all) {
  config::NodeConfig services;
  if (!google::protobuf::TextFormat::ParseFromString(text, &services)) return;
  for (const config::Listener& one : services.listeners())
    (*all)["listeners"].push_back(format("{{ {} }}", one.ShortDebugString()));
  services.clear_listeners();
  CollectFields(services, "", all);
}

FieldValues FieldsOfRecord(const AuditObject& object, const std::string& bytes) {
  FieldValues all;
  // Also null in a program that has no code for this kind.
  const auto* const type =
      google::protobuf::DescriptorPool::generated_pool()->FindMessageTypeByName(
          std::string(RecordKindOf(object.kind, object.name).type));
  if (type == nullptr) return all;
  const std::unique_ptr<google::protobuf::Message> message(
      google::protobuf::MessageFactory::generated_factory()->GetPrototype(type)->New());
  if (message->ParseFromString(bytes)) CollectFields(*message, "", &all);
  if (const auto services = all.extract("services")) CollectServices(services.mapped()[0], &all);
  return all;
}

// Many receivers of webhooks have a token in their path or query.
std::string WithoutUrlTokens(const std::string& url) {
  const size_t at = url.find_first_of("/?#", url.find("://") + 3);
  return at >= url.size() - 1 ? url : url.substr(0, at + 1) + "(hidden)";
}

std::string FieldValuesText(std::vector<std::string> values,
                            const std::vector<std::string>& other) {
  if (std::max(values.size(), other.size()) > kWholeListMax) {
    const std::set<std::string> common(other.begin(), other.end());
    const size_t same =
        std::erase_if(values, [&](const auto& one) { return common.contains(one); });
    if (same > 0) values.push_back(format("({} unchanged)", same));
  }
  for (std::string& value : values) {
    if (value.contains("://")) value = WithoutUrlTokens(value);
  }
  return format("{}", fmt::join(values, ", "));
}

// The first three lines, without empty ones at their end, and the rest.
std::pair<std::string_view, std::string_view> SplitSealedPart(std::string_view text) {
  size_t end = 0;
  for (int line = 0; line < 3; ++line) end = std::min(text.find('\n', end), text.size() - 1) + 1;
  const std::string_view lines = text.substr(0, end);
  return {lines.substr(0, lines.find_last_not_of('\n') + 1), text.substr(end)};
}

void CompareHidden(std::string_view name, std::string_view before, std::string_view after,
                   AuditObject* object) {
  if (before == after) return;
  object->Compare(std::string(name), before.empty() ? "" : "(old value)",
                  after.empty() ? "" : "(new value)");
}

}  // namespace

void CompareSecrets(std::string_view before, std::string_view after, AuditObject* object) {
  const std::string_view rest = RecordKindOf(object->kind, object->name).sealed_rest;
  if (rest.empty()) return CompareHidden("secret", before, after, object);
  const auto [old_secret, old_rest] = SplitSealedPart(before);
  const auto [new_secret, new_rest] = SplitSealedPart(after);
  CompareHidden(rest, old_rest, new_rest, object);
  CompareHidden("secret", old_secret, new_secret, object);
}

void CompareRecords(const std::string& before, const std::string& after, AuditObject* object) {
  FieldValues old_fields = FieldsOfRecord(*object, before);
  FieldValues new_fields = FieldsOfRecord(*object, after);
  for (const auto& [name, values] : old_fields) new_fields.try_emplace(name);
  for (const auto& [name, now] : new_fields) {
    const std::vector<std::string>& then = old_fields[name];
    if (then != now)
      object->changes.push_back({name, FieldValuesText(then, now), FieldValuesText(now, then)});
  }
}

}  // namespace holdfast::node
