#include "node/inbound/streams/stream_intake.h"

#include <algorithm>
#include <utility>

#include "node/common/campaign_id.h"
#include "node/inbound/api/json.h"
#include "node/inbound/api/json_writer.h"
#include "node/inbound/streams/provider_fields.h"
#include "node/inbound/streams/stream_fields.h"
#include "node/inbound/streams/streams.h"
#include "node/replication/control/features.h"
#include "node/security/auth/users.h"
#include "proto/command.pb.h"

namespace holdfast::node {
namespace {

std::optional<smtp::Reply> StreamRefusalOf(const absl::Status& status) {
  const std::string_view text = Message(status);
  switch (status.code()) {
    case absl::StatusCode::kInvalidArgument:
    case absl::StatusCode::kNotFound:
      return smtp::Reply(550, {5, 6, 0}, smtp::RefusalReason::kContent, text);
    case absl::StatusCode::kPermissionDenied:
      return smtp::Reply(550, {5, 7, 1}, smtp::RefusalReason::kNotAllowed, text);
    case absl::StatusCode::kResourceExhausted:
      return smtp::Reply(452, {4, 3, 1}, smtp::RefusalReason::kNoRoom, text);
    case absl::StatusCode::kUnavailable:
      return smtp::Reply(451, {4, 4, 1}, smtp::RefusalReason::kOther, text);
    default:
      return std::nullopt;
  }
}

// Those of an HTTP request take precedence over those of its header fields.
void AddProviderLabels(const ProviderOptions& options, command::Envelope& envelope) {
  for (const std::string& tag : options.tags) {
    if (std::count(envelope.tags().begin(), envelope.tags().end(), tag) == 0)
      envelope.add_tags(tag);
  }
  if (options.metadata.empty()) return;
  JsonValue object = ReadObjectField("metadata", envelope.metadata()).value_or(JsonValue());
  object.kind = JsonValue::Kind::kObject;
  for (const auto& [name, value] : options.metadata) {
    if (object.Find(name) == nullptr)
      object.items.push_back({JsonValue::Kind::kString, name, value, {}});
  }
  envelope.set_metadata(JsonWriter().Value(object).Take());
}

}  // namespace

absl::Status StreamIntake::Inspect(const smtp::Envelope& envelope, const Parts& parts,
                                   std::shared_ptr<const std::string>* piece) {
  if (!envelope.trusted) return absl::OkStatus();
  absl::Status status = Choose(envelope, parts, piece);
  refusal_ = StreamRefusalOf(status);
  return status;
}

void StreamIntake::Replace(std::optional<std::string> content,
                           std::shared_ptr<const std::string>* piece) {
  if (!content) return;
  removed_bytes_ += (*piece)->size() - content->size();
  *piece = std::make_shared<const std::string>(*std::move(content));
}

absl::Status StreamIntake::Choose(const smtp::Envelope& envelope, const Parts& parts,
                                  std::shared_ptr<const std::string>* piece) {
  HOLDFAST_ASSIGN_OR_RETURN(StreamFields fields, TakeStreamFields(**piece));
  Replace(std::move(fields.content), piece);
  HOLDFAST_ASSIGN_OR_RETURN(ProviderFields foreign,
                            TakeProviderFields(**piece, envelope, parts.policy));
  Replace(std::move(foreign.content), piece);
  options_ = std::move(foreign.options);
  ignored_options_ = envelope.ignored_options;
  ignored_options_.insert(ignored_options_.end(), options_.ignored_options.begin(),
                          options_.ignored_options.end());
  providers_ = std::move(foreign.providers);
  if (!providers_.empty()) {
    for (const smtp::EnvelopeRecipient& one : envelope.recipients)
      bound_addresses_.insert(format("{}@{}", one.local_part, one.domain));
  }
  release_at_ = std::max(envelope.release_at, options_.send_at);
  campaign_ = std::move(fields.campaign);
  const StreamRequest request{.stream = envelope.stream.empty() ? fields.stream : envelope.stream,
                              .user = envelope.client.auth_user,
                              .is_mailing = !campaign_.empty()};
  HOLDFAST_ASSIGN_OR_RETURN(const StreamSettings* const stream,
                            ChooseStream(parts.policy.settings(), request));
  // listmonk adds its field unasked, so that must not move mail to another stream.
  const bool is_counted = !campaign_.empty() || (stream != nullptr && stream->bulk);
  if (campaign_.empty()) campaign_ = std::move(foreign.listmonk_campaign);
  if (options_.ignores_opt_outs && !campaign_.empty()) {
    return absl::InvalidArgumentError("X-SMTPAPI: bypass_list_management is not for campaigns");
  }
  if (is_counted && !campaign_.empty()) {
    const std::string& user = envelope.client.auth_user;
    campaign_id_ = CampaignId(
        parts.records == nullptr ? user : UserIdScope(*parts.records->Current(), user), campaign_);
  }
  const bool bypasses =
      (envelope.ignores_opt_outs || options_.ignores_opt_outs) && campaign_.empty();
  ignores_opt_outs_ = bypasses && stream != nullptr;
  has_unsubscribe_link_ = (envelope.has_unsubscribe_link || fields.has_list_unsubscribe) &&
                          !bypasses && parts.level >= LevelOf(Feature::kLinkedMessages);
  if (envelope.by_http) stream_ = kApiStream;
  if (stream == nullptr) return absl::OkStatus();
  stream_ = stream->name;
  bulk_ = stream->bulk;
  return CheckStreamRoom(parts.groups, *stream, envelope.recipients.size());
}

void StreamIntake::Complete(command::Enqueue* enqueue) const {
  command::Envelope& envelope = *enqueue->mutable_envelope();
  envelope.set_content_bytes(envelope.content_bytes() - removed_bytes_);
  if (release_at_ && absl::ToUnixMicros(*release_at_) > enqueue->due_us()) {
    const int64_t release_us = absl::ToUnixMicros(*release_at_);
    enqueue->set_expires_us(enqueue->expires_us() + (release_us - enqueue->due_us()));
    enqueue->set_due_us(release_us);
    envelope.set_release_us(release_us);
  }
  AddProviderLabels(options_, envelope);
  for (const std::string& one : ignored_options_) envelope.add_ignored_options(one);
  for (command::Recipient& one : *envelope.mutable_recipients()) {
    if (bound_addresses_.contains(one.address()))
      one.mutable_providers()->Assign(providers_.begin(), providers_.end());
  }
  if (!campaign_.empty()) {
    envelope.set_campaign(campaign_);
    envelope.set_mailing(campaign_id_);
    // Events repeat the campaign only of a message that has another label: see queue::LabelsOf().
    if (stream_.empty() && envelope.metadata().empty()) envelope.set_metadata("{}");
  }
  envelope.set_has_unsubscribe_link(has_unsubscribe_link_ && !bulk_);
  if (stream_.empty()) return;
  envelope.set_stream(stream_);
  envelope.set_bulk(bulk_);
  envelope.set_ignores_opt_outs(ignores_opt_outs_);
}

}  // namespace holdfast::node
