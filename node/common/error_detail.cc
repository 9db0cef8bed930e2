#include "node/common/error_detail.h"

#include <absl/strings/cord.h>

#include "base/utf8.h"

namespace holdfast::node {
namespace {

constexpr char kErrorDetailUrl[] = "type.googleapis.com/holdfast.admin.ErrorDetail";

}  // namespace

bool HasDetail(const absl::Status& status) {
  return status.GetPayload(kErrorDetailUrl).has_value();
}

admin::ErrorDetail DetailOf(const absl::Status& status) {
  admin::ErrorDetail detail;
  const auto payload = status.GetPayload(kErrorDetailUrl);
  if (!payload || !detail.ParseFromString(std::string(*payload))) {
    detail.set_text(MendUtf8(Message(status)));
  }
  return detail;
}

absl::Status WithDetail(absl::Status status, const admin::ErrorDetail& detail) {
  status.SetPayload(kErrorDetailUrl, absl::Cord(detail.SerializeAsString()));
  return status;
}

absl::Status AtField(std::string_view field, absl::Status status) {
  if (status.ok()) return status;
  admin::ErrorDetail detail = DetailOf(status);
  detail.set_field(std::string(field));
  return WithDetail(std::move(status), detail);
}

absl::Status WithCliText(const absl::Status& status, std::string_view cli_text) {
  return WithDetail(absl::Status(status.code(), std::string(cli_text)), DetailOf(status));
}

absl::Status WithCliHint(const absl::Status& status, std::string_view cli_hint) {
  return WithCliText(status, format("{}{}", Message(status), cli_hint));
}

absl::Status WithRemedy(const absl::Status& status, const Remedy& remedy,
                        std::string_view cli_hint) {
  std::string hint(cli_hint);
  if (const size_t at = hint.find("{}"); at != std::string::npos) {
    hint.replace(at, 2, format("`{}`", remedy.Command()));
  }
  admin::ErrorDetail detail = DetailOf(status);
  *detail.mutable_remedy() = RemedyMessage(remedy);
  return WithCliHint(WithDetail(status, detail), hint);
}

absl::Status WithOverride(const absl::Status& status, std::string_view field,
                          std::string_view cli_hint) {
  admin::ErrorDetail detail = DetailOf(status);
  detail.set_override_field(std::string(field));
  return WithCliHint(WithDetail(status, detail), cli_hint);
}

admin::Remedy RemedyMessage(const Remedy& remedy) {
  admin::Remedy message;
  message.set_verb(remedy.verb);
  for (const std::string& operand : remedy.operands) message.add_operands(MendUtf8(operand));
  for (const auto& [name, value] : remedy.options) {
    admin::RemedyOption& option = *message.add_options();
    option.set_name(name);
    option.set_value(MendUtf8(value));
  }
  return message;
}

}  // namespace holdfast::node
