#include "node/inbound/streams/stream_fields.h"

#include <absl/strings/match.h>

#include "base/text.h"
#include "smtp/mime/header_fields.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/reply.h"

namespace holdfast::node {
namespace {

constexpr char kStreamField[] = "X-Holdfast-Stream";
constexpr char kCampaignField[] = "X-Holdfast-Campaign";

bool IsFieldNamed(const smtp::HeaderField& field, const char* name) {
  return absl::EqualsIgnoreCase({field.name.data(), field.name.size()}, name);
}

absl::Status ReadStreamField(const smtp::HeaderField& field, const char* name, std::string* value) {
  std::string text;
  for (const char c : smtp::WithoutBlanks(field.text)) {
    if (c != '\r' && c != '\n') text.push_back(c == '\t' ? ' ' : c);
  }
  if (text.empty() || text.size() > kCampaignBytesMax ||
      smtp::Printable(text, kCampaignBytesMax) != text) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "the header field {} is not valid; expected 1 to {} printable characters",
                      name, kCampaignBytesMax);
  }
  if (!value->empty() && *value != text) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "the header field {} occurs twice with different values; keep one", name);
  }
  *value = std::move(text);
  return absl::OkStatus();
}

}  // namespace

bool StartsWithField(std::string_view text) {
  return text.substr(0, text.find('\n')).contains(':');
}

absl::StatusOr<StreamFields> TakeStreamFields(std::string_view content) {
  StreamFields fields;
  size_t copied = 0;
  for (std::string_view rest = content; StartsWithField(rest);) {
    const size_t begin = content.size() - rest.size();
    const std::optional<smtp::HeaderField> field = smtp::TakeField(rest);
    if (!field) break;
    if (IsFieldNamed(*field, kStreamField)) {
      HOLDFAST_RETURN_IF_ERROR(ReadStreamField(*field, kStreamField, &fields.stream));
    } else if (IsFieldNamed(*field, kCampaignField)) {
      HOLDFAST_RETURN_IF_ERROR(ReadStreamField(*field, kCampaignField, &fields.campaign));
    } else {
      fields.has_list_unsubscribe |= IsFieldNamed(*field, "List-Unsubscribe");
      continue;
    }
    if (!fields.content) fields.content.emplace().reserve(content.size());
    fields.content->append(content.substr(copied, begin - copied));
    copied = content.size() - rest.size();
  }
  if (fields.content) fields.content->append(content.substr(copied));
  return fields;
}

}  // namespace holdfast::node
