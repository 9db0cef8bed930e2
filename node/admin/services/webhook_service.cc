#include "node/admin/services/webhook_service.h"

#include <string>
#include <utility>

#include "base/random.h"
#include "base/text.h"
#include "node/admin/core/admin_call.h"
#include "node/admin/core/admin_requests.h"
#include "node/admin/core/admin_views.h"
#include "node/config/config_values.h"
#include "node/config/stream_settings.h"
#include "node/http/webhooks/webhook_records.h"
#include "node/http/webhooks/webhook_request.h"
#include "node/runtime/history/event_reader.h"
#include "node/security/auth/users.h"
#include "proto/webhook.grpc.pb.h"
#include "queue/state/feedback.h"
#include "smtp/protocol/reply.h"

namespace holdfast::node {
namespace {

constexpr size_t kWebhookUrlBytesMax = 2048;

class WebhookService final : public admin::Webhooks::Service {
 public:
  explicit WebhookService(const WebhookServiceParts& parts) : parts_(parts) {}

  grpc::Status WebhookAdd(grpc::ServerContext* context, const admin::WebhookAddRequest* request,
                          admin::WebhookAddResponse* response) override {
    return Answer(Add(CallOf(*context), *request, response), response);
  }
  grpc::Status WebhookList(grpc::ServerContext*, const admin::WebhookListRequest*,
                           admin::WebhookListResponse* response) override {
    return Answer(List(response), response);
  }
  grpc::Status WebhookChange(grpc::ServerContext* context,
                             const admin::WebhookChangeRequest* request,
                             admin::WebhookChangeResponse* response) override {
    return Answer(Change(CallOf(*context), *request), response);
  }

 private:
  // Also brings the settings into their canonical form.
  absl::Status CheckSettings(admin::WebhookSettings& settings) const {
    if (settings.url().size() > kWebhookUrlBytesMax) {
      return absl::InvalidArgumentError("invalid URL: it is longer than 2048 bytes");
    }
    HOLDFAST_RETURN_IF_ERROR(
        Annotate(CheckHttpsUrl({.url = settings.url(), .plain_on_loopback = true}), "invalid URL"));
    if (settings.format().empty()) settings.set_format("standard");
    if (!ParseWebhookFormat(settings.format())) {
      return absl::InvalidArgumentError("invalid format: expected standard, mailgun or listmonk");
    }
    for (const std::string& type : settings.types()) HOLDFAST_RETURN_IF_ERROR(CheckEventType(type));
    if (!settings.user().empty()) {
      if (!FindUser(*parts_.records.Current(), UserName(settings.user()))) {
        return MakeStatus(absl::StatusCode::kNotFound, "no user `{}`; see `holdfast user list`",
                          smtp::Printable(settings.user(), 100));
      }
      settings.set_user(UserName(settings.user()));
    }
    if (!settings.stream().empty() &&
        FindStream(parts_.policy.Current()->settings(), settings.stream()) == nullptr) {
      return MakeStatus(absl::StatusCode::kNotFound, "the policy has no stream `{}`",
                        smtp::Printable(settings.stream(), 100));
    }
    return absl::OkStatus();
  }

  static void BeginEpoch(absl::Time since, admin::WebhookRecord& webhook) {
    SetTimestamp(since, webhook.mutable_since());
    webhook.set_epoch(Random::FromKernel().Next());
  }

  absl::Status Add(const AdminCall& call, const admin::WebhookAddRequest& request,
                   admin::WebhookAddResponse* response) {
    HOLDFAST_RETURN_IF_ERROR(parts_.level.Needs(queue::kFeedbackStateVersion));
    if (!IsPlainName(request.name())) {
      return absl::InvalidArgumentError(
          "invalid webhook name: expected 1 to 64 of the characters a-z A-Z 0-9 - _ .");
    }
    HOLDFAST_RETURN_IF_ERROR(CheckReason(request.reason(), /*required=*/false));
    admin::WebhookRecord webhook;
    *webhook.mutable_settings() = request.settings();
    HOLDFAST_RETURN_IF_ERROR(CheckSettings(*webhook.mutable_settings()));
    RecordEdit edit = parts_.records.EditOf(kWebhookKind, request.name());
    if (edit.expected_version != 0) {
      return MakeStatus(absl::StatusCode::kAlreadyExists,
                        "webhook `{}` already exists; remove it first, or choose another name",
                        request.name());
    }
    if (parts_.records.Current()->All(kWebhookKind).size() >= kWebhooksMax) {
      return MakeStatus(absl::StatusCode::kFailedPrecondition,
                        "the cluster has the maximum of {} webhooks; remove one first",
                        kWebhooksMax);
    }
    edit.secret = request.secret().empty() ? NewWebhookSecret() : request.secret();
    HOLDFAST_RETURN_IF_ERROR(
        CheckWebhookSecret(*ParseWebhookFormat(webhook.settings().format()), edit.secret));
    BeginEpoch(parts_.clock.Now(), webhook);
    edit.open = webhook.SerializeAsString();
    HOLDFAST_RETURN_IF_ERROR(parts_.records.Change(
        {edit}, {call.Audited(), "webhook add", request.reason(), request.name()}, call.deadline));
    response->set_name(request.name());
    if (request.secret().empty()) response->set_secret(edit.secret);
    return absl::OkStatus();
  }

  absl::Status List(admin::WebhookListResponse* response) const {
    const std::shared_ptr<const RecordSnapshot> records = parts_.records.Current();
    for (const RecordRow& row : records->All(kWebhookKind)) {
      const admin::WebhookRecord stored = WebhookOf(row);
      const GroupId group = WebhookGroup(row.name, parts_.queue_groups);
      HOLDFAST_ASSIGN_OR_RETURN(const command::WebhookCursor cursor,
                                LoadWebhookCursor(parts_.groups, group, row));
      const bool paused = !stored.paused().empty();
      const bool failing = cursor.failing_since_us() != 0;
      admin::Webhook& webhook = *response->add_webhooks();
      webhook.set_name(row.name);
      *webhook.mutable_settings() = stored.settings();
      webhook.set_state(paused ? "paused" : failing ? "failing" : "active");
      webhook.set_problem(paused ? stored.paused() : cursor.last_error());
      webhook.set_node_id(parts_.groups.LeaderOf(group).node.value());
      webhook.set_events_sent(cursor.events_sent());
      if (cursor.last_success_us() != 0) {
        SetTimestamp(absl::FromUnixMicros(cursor.last_success_us()),
                     webhook.mutable_last_success());
      }
      if (failing) {
        SetTimestamp(absl::FromUnixMicros(cursor.failing_since_us()),
                     webhook.mutable_failing_since());
      }
    }
    return absl::OkStatus();
  }

  absl::Status Change(const AdminCall& call, const admin::WebhookChangeRequest& request) {
    HOLDFAST_RETURN_IF_ERROR(CheckReason(request.reason(), /*required=*/false));
    const std::shared_ptr<const RecordSnapshot> records = parts_.records.Current();
    const RecordRow* const row = records->Find(kWebhookKind, request.name());
    if (row == nullptr) {
      return MakeStatus(absl::StatusCode::kNotFound, "no webhook `{}`; see `holdfast webhook list`",
                        smtp::Printable(request.name(), 100));
    }
    const std::string& action = request.action();
    const ChangeNote note{call.Audited(), format("webhook {}", action), request.reason(),
                          row->name};
    if (action == "remove") return Remove(*row, note, call.deadline);
    admin::WebhookRecord webhook = WebhookOf(*row);
    if (action == "pause") {
      webhook.set_paused(request.reason().empty() ? "paused by an operator" : request.reason());
    } else if (action == "resume") {
      webhook.clear_paused();
    } else if (action == "replay") {
      const absl::Time since = absl::FromUnixSeconds(request.since().seconds());
      if (!request.has_since() || since < absl::UnixEpoch() || since > parts_.clock.Now()) {
        return absl::InvalidArgumentError("invalid start of the replay: expected a past time");
      }
      BeginEpoch(since, webhook);
    } else {
      return absl::InvalidArgumentError("invalid action: expected remove, pause, resume or replay");
    }
    return SaveWebhook(parts_.records, *row, webhook, note, call.deadline);
  }

  absl::Status Remove(const RecordRow& row, const ChangeNote& note, absl::Time deadline) {
    HOLDFAST_RETURN_IF_ERROR(
        parts_.records.Change({{row.kind, row.name, row.version, true, "", ""}}, note, deadline));
    const GroupId group = WebhookGroup(row.name, parts_.queue_groups);
    absl::StatusOr<command::WebhookCursor> cursor = LoadWebhookCursor(parts_.groups, group, row);
    if (!cursor.ok() || cursor->version() == 0) return absl::OkStatus();
    cursor->set_remove(true);
    // A cursor that stays behind is harmless: a new webhook of this name has another epoch.
    (void)CommitWebhookCursor(parts_.groups, parts_.clock, group, *cursor);
    return absl::OkStatus();
  }

  const WebhookServiceParts parts_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeWebhookService(const WebhookServiceParts& parts) {
  return std::make_unique<WebhookService>(parts);
}

}  // namespace holdfast::node
