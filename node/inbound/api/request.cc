#include "node/inbound/api/request.h"

#include "base/ascii.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

std::string_view ValueOrEmpty(const ApiFields& fields, std::string_view name) {
  const ApiField* const field = FindField(fields, name);
  return field == nullptr ? std::string_view() : std::string_view(field->value);
}

}  // namespace

const ApiField* FindField(const ApiFields& fields, std::string_view name) {
  for (const ApiField& field : fields) {
    if (field.name == name) return &field;
  }
  return nullptr;
}

std::string_view ApiRequest::Parameter(std::string_view name) const {
  return ValueOrEmpty(parameters, name);
}

std::string_view ApiRequest::Query(std::string_view name) const {
  return ValueOrEmpty(query, name);
}

std::optional<std::string_view> ApiRequest::Header(std::string_view name) const {
  const ApiField* const field = FindField(headers, name);
  if (field == nullptr) return std::nullopt;
  return field->value;
}

std::string ApiRequest::MediaType() const {
  const std::string_view type = ValueOrEmpty(headers, "content-type");
  return smtp::ToLowerAscii(Trimmed(type.substr(0, type.find(';'))));
}

}  // namespace holdfast::node
