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
    const MailingParts& parts, const std::string& from, bool allows_tags,
    google::protobuf::RepeatedPtrField<admin::MailingHeader>& headers) {
  ProviderOptions options;
  const std::shared_ptr<const PolicySnapshot> policy = parts.policy.Current();
  for (auto header = headers.begin(); header != headers.end();) {
    const std::optional<MailProvider> provider = ProviderOfField(header->name());
    if (!provider || LeadsToProvider(policy->FirstRouteFor("*", from), *provider)) {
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
  for (admin::MailingRecipient& one : recipients) {
    HOLDFAST_ASSIGN_OR_RETURN(
        const ProviderOptions options,
        TakeControlHeaders(parts, from, /*allows_tags=*/false, *one.mutable_headers()));
    if (options.metadata.empty()) continue;
    one.set_metadata(
        WithControlValues(one.metadata().empty() ? metadata : one.metadata(), options.metadata));
  }
  return absl::OkStatus();
}

absl::StatusOr<admin::CreateMailingRequest> WithoutControlHeaders(
    const MailingParts& parts, admin::CreateMailingRequest request) {
  const absl::StatusOr<smtp::NamedAddress> from = smtp::ParseNamedAddress(request.content().from());
  if (!from.ok()) return request;
  HOLDFAST_ASSIGN_OR_RETURN(const ProviderOptions options,
                            TakeControlHeaders(parts, from->address, /*allows_tags=*/true,
                                               *request.mutable_content()->mutable_headers()));
  for (const std::string& tag : options.tags) {
    if (std::count(request.tags().begin(), request.tags().end(), tag) == 0) request.add_tags(tag);
  }
  for (const std::string& one : options.ignored_options) request.add_ignored_options(one);
  request.set_metadata(WithControlValues(request.metadata(), options.metadata));
  HOLDFAST_RETURN_IF_ERROR(TakeRecipientControls(parts, from->address, request.metadata(),
                                                 *request.mutable_recipients()));
  return request;
}

absl::Status BindToProviders(
    const MailingRules& rules,
    const google::protobuf::RepeatedPtrField<admin::MailingHeader>& headers,
    google::protobuf::RepeatedPtrField<std::string>* providers) {
  for (const admin::MailingHeader& header : headers) {
    const std::optional<MailProvider> provider = ProviderOfField(header.name());
    if (!provider) continue;
    smtp::HeaderEdits removals;
    removals.removed = rules.header_edits().removed;
    if (smtp::EditHeader(format("{}: -\r\n", header.name()), removals).empty()) continue;
    const FieldEffect effect = EffectOfField(header.name(), header.value());
    HOLDFAST_RETURN_IF_ERROR(
        CheckFieldAgainstRules(format("headers/{}", header.name()), effect, rules.matching()));
    if (effect == FieldEffect::kLabel) continue;
    std::string name = ProviderName(*provider);
    if (std::count(providers->begin(), providers->end(), name) == 0)
      providers->Add(std::move(name));
  }
  return absl::OkStatus();
}

}  // namespace holdfast::node
