#include "node/bulk/mailing/control_headers.h"

#include <algorithm>
#include <optional>

#include "node/inbound/api/json.h"
#include "node/inbound/api/json_writer.h"
#include "node/inbound/streams/provider_fields.h"
#include "smtp/compose/draft.h"

namespace holdfast::node {
namespace {

// Reads and removes the control fields that are not meant for the route's next hop.
absl::StatusOr<ProviderOptions> TakeControlHeaders(
    const RouteSettings& route, bool allows_tags,
    google::protobuf::RepeatedPtrField<admin::MailingHeader>& headers) {
  ProviderOptions options;
  for (auto header = headers.begin(); header != headers.end();) {
    const std::optional<MailProvider> provider = ProviderOfField(header->name());
    if (!provider || LeadsToProvider(route, *provider)) {
      ++header;
      continue;
    }
    if (!ReadProviderField(header->name(), header->value(), &options).ok() || options.send_at ||
        options.test_mode || options.ignores_opt_outs || (!allows_tags && !options.tags.empty())) {
      return BadParameter(format("headers/{}", header->name()),
                          "a mailing cannot honour this provider's field; remove it");
    }
    header = headers.erase(header);
  }
  return options;
}

// The members of `metadata` take precedence. Invalid JSON is left for the check of the request.
std::string WithControlValues(const std::string& metadata, const TextByName& values) {
  if (values.empty()) return metadata;
  absl::StatusOr<JsonValue> object =
      ReadObjectField("metadata", metadata.empty() ? "{}" : metadata);
  if (!object.ok()) return metadata;
  for (const auto& [name, value] : values) {
    if (object->Find(name) == nullptr)
      object->items.push_back({JsonValue::Kind::kString, name, value, {}});
  }
  return JsonWriter().Value(*object).Take();
}

}  // namespace

absl::Status TakeRecipientControls(const MailingParts& parts, const std::string& from,
                                   const std::string& metadata, RequestRecipients& recipients) {
  if (!parts.level.Has(Feature::kProviderFields)) return absl::OkStatus();
  const RouteSettings route = parts.policy.Current()->RouteFor("*", from);
  for (admin::MailingRecipient& one : recipients) {
    HOLDFAST_ASSIGN_OR_RETURN(
        const ProviderOptions options,
        TakeControlHeaders(route, /*allows_tags=*/false, *one.mutable_headers()));
    if (options.metadata.empty()) continue;
    one.set_metadata(
        WithControlValues(one.metadata().empty() ? metadata : one.metadata(), options.metadata));
  }
  return absl::OkStatus();
}

absl::StatusOr<admin::CreateMailingRequest> WithoutControlHeaders(
    const MailingParts& parts, admin::CreateMailingRequest request) {
  const absl::StatusOr<smtp::NamedAddress> from = smtp::ParseNamedAddress(request.content().from());
  if (!from.ok() || !parts.level.Has(Feature::kProviderFields)) return request;
  const RouteSettings route = parts.policy.Current()->RouteFor("*", from->address);
  HOLDFAST_ASSIGN_OR_RETURN(const ProviderOptions options,
                            TakeControlHeaders(route, /*allows_tags=*/true,
                                               *request.mutable_content()->mutable_headers()));
  for (const std::string& tag : options.tags) {
    if (std::count(request.tags().begin(), request.tags().end(), tag) == 0) request.add_tags(tag);
  }
  request.set_metadata(WithControlValues(request.metadata(), options.metadata));
  HOLDFAST_RETURN_IF_ERROR(TakeRecipientControls(parts, from->address, request.metadata(),
                                                 *request.mutable_recipients()));
  return request;
}

}  // namespace holdfast::node
