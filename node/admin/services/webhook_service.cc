#include "node/admin/services/webhook_service.h"

#include <absl/strings/match.h>

#include <algorithm>
#include <functional>
#include <string>
#include <utility>

#include "base/random.h"
#include "base/text.h"
#include "node/admin/core/admin_methods.h"
#include "node/admin/core/admin_requests.h"
#include "node/admin/core/admin_views.h"
#include "node/admin/core/audit_note.h"
#include "node/common/error_detail.h"
#include "node/config/stream_settings.h"
#include "node/http/webhooks/set_aside_events.h"
#include "node/http/webhooks/webhook_records.h"
#include "node/http/webhooks/webhook_request.h"
#include "node/objects/secret_checks.h"
#include "node/objects/webhook_checks.h"
#include "node/runtime/history/event_reader.h"
#include "node/security/auth/users.h"
#include "proto/webhook.grpc.pb.h"
#include "queue/state/feedback.h"
#include "smtp/protocol/reply.h"

namespace holdfast::node {
namespace {

constexpr uint64_t kOldWebhookSecretSecondsMax = 366 * 86'400;

absl::Status RotateWebhookSecret(const admin::WebhookUpdateRequest& request, absl::Time now,
                                 admin::WebhookRecord& webhook, WebhookSecrets& secrets) {
  const std::string old = std::exchange(
      secrets.signing, request.secret().empty() ? NewWebhookSecret() : request.secret());
  secrets.previous.clear();
  webhook.clear_previous_secret_until();
  if (request.keep_old_seconds() == 0) return absl::OkStatus();
  if (ParseWebhookFormat(webhook.settings().format()) != WebhookFormat::kStandard ||
      !CheckWebhookSecret(WebhookFormat::kStandard, old).ok()) {
    return WithCliHint(
        InvalidInput("keep_old_seconds", "only the standard format can carry two signatures"),
        "; rotate without --keep-old");
  }
  if (request.keep_old_seconds() > kOldWebhookSecretSecondsMax) {
    return InvalidInput("keep_old_seconds", "the old secret can be kept for a year at most");
  }
  secrets.previous = old;
  SetTimestamp(now + absl::Seconds(request.keep_old_seconds()),
               webhook.mutable_previous_secret_until());
  return absl::OkStatus();
}

absl::Status NoSuchWebhook(const std::string& name) {
  return WithRemedy(
      MakeStatus(absl::StatusCode::kNotFound, "no webhook `{}`", smtp::Printable(name, 100)),
      {"webhook list"});
}

class WebhookService final : public AdminMethods<admin::Webhooks> {
 public:
  explicit WebhookService(const WebhookServiceParts& parts) : parts_(parts) {}

  HOLDFAST_ADMIN_METHOD(WebhookAdd, Add);
  HOLDFAST_ADMIN_METHOD(WebhookList, List);
  HOLDFAST_ADMIN_METHOD(WebhookChange, Change);
  HOLDFAST_ADMIN_METHOD(WebhookUpdate, Update);
  HOLDFAST_ADMIN_METHOD(WebhookResend, Resend);

 private:
  absl::Status CheckFilters(const admin::WebhookSettings& settings) const {
    if (!settings.user().empty() && !FindUser(*parts_.record_store.Current(), settings.user())) {
      return UnknownUserError(settings.user());
    }
    if (!settings.stream().empty() &&
        FindStream(parts_.policy.Current()->settings(), settings.stream()) == nullptr) {
      return AtField("stream",
                     MakeStatus(absl::StatusCode::kNotFound, "the policy has no stream `{}`",
                                smtp::Printable(settings.stream(), 100)));
    }
    return absl::OkStatus();
  }

  // Checks the webhook, and stores it in place of that version of its record.
  absl::Status Store(const std::string& name, uint64_t version, admin::WebhookRecord webhook,
                     WebhookSecrets secrets, const ChangeNote& note, absl::Time deadline) {
    admin::WebhookSettings& settings = *webhook.mutable_settings();
    if (std::string in_url = TakeUrlCredentials(*settings.mutable_url()); !in_url.empty()) {
      secrets.basic_auth = std::move(in_url);
    }
    webhook.set_basic_auth(!secrets.basic_auth.empty());
    HOLDFAST_RETURN_IF_ERROR(CheckWebhookUrl(settings));
    HOLDFAST_ASSIGN_OR_RETURN(settings, CheckedWebhook(settings, webhook.basic_auth()));
    HOLDFAST_RETURN_IF_ERROR(CheckFilters(settings));
    const WebhookFormat kind = FormatOf(webhook);
    if (webhook.basic_auth())
      HOLDFAST_RETURN_IF_ERROR(AtField("basic_auth", CheckBasicAuth(secrets.basic_auth)));
    HOLDFAST_RETURN_IF_ERROR(AtField("secret", CheckWebhookSecret(kind, secrets.signing)));
    secrets.url = settings.url();
    return parts_.record_store.Change({WebhookEdit(name, version, webhook, secrets, parts_.level)},
                                      note, deadline);
  }

  static void BeginEpoch(absl::Time since, admin::WebhookRecord& webhook) {
    SetTimestamp(since, webhook.mutable_since());
    webhook.set_epoch(Random::FromKernel().Next());
  }

  absl::Status Add(const AdminCall& call, const admin::WebhookAddRequest& request,
                   admin::WebhookAddResponse* response) {
    HOLDFAST_RETURN_IF_ERROR(CheckObjectName("webhook", request.name()));
    admin::WebhookRecord webhook;
    *webhook.mutable_settings() = request.settings();
    if (parts_.record_store.EditOf(kWebhookKind, request.name()).expected_version != 0) {
      return WithRemedy(AtField("name", MakeStatus(absl::StatusCode::kAlreadyExists,
                                                   "webhook `{}` already exists", request.name())),
                        {"webhook change", {request.name()}});
    }
    HOLDFAST_RETURN_IF_ERROR(
        CheckWebhookCount(parts_.record_store.Current()->All(kWebhookKind).size() + 1));
    const std::string secret = request.secret().empty() ? NewWebhookSecret() : request.secret();
    BeginEpoch(parts_.clock.Now(), webhook);
    HOLDFAST_RETURN_IF_ERROR(Store(request.name(), 0, webhook, {secret, "", request.basic_auth()},
                                   NoteOf(call, request.name()), call.deadline));
    response->set_name(request.name());
    if (request.secret().empty()) response->set_secret(secret);
    return absl::OkStatus();
  }

  absl::Status Update(const AdminCall& call, const admin::WebhookUpdateRequest& request,
                      admin::WebhookAddResponse* response) {
    const std::shared_ptr<const RecordSnapshot> records = parts_.record_store.Current();
    const RecordRow* const row = records->Find(kWebhookKind, request.name());
    if (row == nullptr) return NoSuchWebhook(request.name());
    if (request.fields().empty()) return absl::InvalidArgumentError("no change was given");
    admin::WebhookRecord webhook = WebhookOf(*row);
    HOLDFAST_ASSIGN_OR_RETURN(WebhookSecrets secrets, SecretsOfWebhook(parts_.record_store, *row));
    webhook.mutable_settings()->set_url(secrets.url);
    bool rotates = false;
    for (const std::string& name : request.fields()) {
      if (const auto* const field = admin::WebhookSettings::descriptor()->FindFieldByName(name)) {
        admin::WebhookSettings given = request.settings();
        given.GetReflection()->SwapFields(&given, webhook.mutable_settings(), {field});
      } else if (name == "basic_auth") {
        secrets.basic_auth = request.basic_auth();
      } else if (name == "secret") {
        rotates = true;
      } else {
        return MakeStatus(absl::StatusCode::kInvalidArgument, "a webhook has no field `{}`",
                          smtp::Printable(name, 100));
      }
    }
    if (rotates) {
      HOLDFAST_RETURN_IF_ERROR(RotateWebhookSecret(request, parts_.clock.Now(), webhook, secrets));
    }
    ChangeNote note = NoteOf(call, row->name);
    if (rotates && request.fields_size() == 1) note.verb = "webhook rotate";
    HOLDFAST_RETURN_IF_ERROR(Store(row->name, row->version, webhook, secrets, note, call.deadline));
    response->set_name(row->name);
    if (rotates && request.secret().empty()) response->set_secret(secrets.signing);
    return absl::OkStatus();
  }

  // A webhook whose key is lost stays listed, so that it can be replaced.
  void AddUrl(const RecordRow& row, admin::Webhook* webhook) const {
    if (!webhook->settings().url().empty()) return;
    const absl::StatusOr<WebhookSecrets> secrets = SecretsOfWebhook(parts_.record_store, row);
    if (secrets.ok()) {
      webhook->mutable_settings()->set_url(secrets->url);
    } else if (webhook->problem().empty()) {
      webhook->set_problem(format("this node cannot read its URL: {}", Message(secrets.status())));
    }
  }

  absl::Status List(const AdminCall&, const admin::WebhookListRequest&,
                    admin::WebhookListResponse* response) const {
    const std::shared_ptr<const RecordSnapshot> records = parts_.record_store.Current();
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
      webhook.set_basic_auth(stored.basic_auth());
      if (stored.previous_secret_until().seconds() > absl::ToUnixSeconds(parts_.clock.Now())) {
        *webhook.mutable_previous_secret_until() = stored.previous_secret_until();
      }
      webhook.set_state(paused ? "paused" : failing ? "failing" : "active");
      webhook.set_problem(paused ? stored.paused() : cursor.last_error());
      AddUrl(row, &webhook);
      webhook.set_node_id(WebhookNode(parts_, group, cursor).value());
      webhook.set_events_sent(cursor.events_sent());
      *webhook.mutable_set_aside() = SetAsideEventsOf(*records, row.name);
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

  absl::Status Change(const AdminCall& call, const admin::WebhookChangeRequest& request,
                      admin::WebhookChangeResponse*) {
    const std::shared_ptr<const RecordSnapshot> records = parts_.record_store.Current();
    const RecordRow* const row = records->Find(kWebhookKind, request.name());
    if (row == nullptr) return NoSuchWebhook(request.name());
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
        return InvalidInput("since", "invalid start of the replay: expected a past time");
      }
      BeginEpoch(since, webhook);
    } else {
      return absl::InvalidArgumentError("invalid action: expected remove, pause, resume or replay");
    }
    HOLDFAST_RETURN_IF_ERROR(SaveWebhook(parts_.record_store, *row, webhook, note, call.deadline));
    if (action != "replay") return absl::OkStatus();
    return Forget(row->name, note.actor, call.deadline, [&request](admin::SetAsideEvents& events) {
      const int64_t since = request.since().seconds();
      EraseSetAside(events, [since](const auto& one) { return one.time().seconds() >= since; });
      if (events.earlier_since().seconds() < since) return;
      events.clear_earlier();
      events.clear_earlier_since();
    });
  }

  static void EraseSetAside(admin::SetAsideEvents& events,
                            const std::function<bool(const admin::SetAsideEvents::Event&)>& which) {
    auto& all = *events.mutable_events();
    all.erase(std::remove_if(all.begin(), all.end(), which), all.end());
  }

  // Changes the events that are set aside, after a change that has its own audit entry.
  absl::Status Forget(const std::string& name, const std::string& actor, absl::Time deadline,
                      const std::function<void(admin::SetAsideEvents&)>& change) {
    return ChangeSetAsideEvents(parts_.record_store, name, change,
                                {actor, std::string(kUpkeepVerb), "", ""}, deadline);
  }

  absl::Status Resend(const AdminCall& call, const admin::WebhookResendRequest& request,
                      admin::WebhookChangeResponse*) {
    const std::shared_ptr<const RecordSnapshot> records = parts_.record_store.Current();
    const RecordRow* const row = records->Find(kWebhookKind, request.name());
    if (row == nullptr) return NoSuchWebhook(request.name());
    const std::string& id = request.event_id();
    if (request.discard()) {
      const admin::SetAsideEvents aside = SetAsideEventsOf(*records, row->name);
      if (!id.empty() &&
          !std::ranges::contains(aside.events(), id, &admin::SetAsideEvents::Event::id)) {
        return WithRemedy(absl::NotFoundError("that event is not set aside"), {"webhook list"});
      }
    } else if (parts_.history == nullptr) {
      return absl::FailedPreconditionError("history is disabled on this node; use another node");
    } else {
      HOLDFAST_RETURN_IF_ERROR(
          ResendEvent(parts_.record_store, *row, *parts_.history, id, parts_.clock));
    }
    const AuditNote note{call.Audited(), call.action, request.reason(),
                         format("{} {}{}", row->name, id, request.discard() ? " --discard" : ""),
                         parts_.clock.Now()};
    HOLDFAST_RETURN_IF_ERROR(WriteAudit(parts_.groups, parts_.clock, note, call.deadline));
    return Forget(row->name, note.actor, call.deadline, [&id](admin::SetAsideEvents& events) {
      if (id.empty()) events.Clear();
      EraseSetAside(events, [&id](const auto& one) { return one.id() == id; });
    });
  }

  absl::Status Remove(const RecordRow& row, const ChangeNote& note, absl::Time deadline) {
    HOLDFAST_RETURN_IF_ERROR(Forget(row.name, note.actor, deadline, &admin::SetAsideEvents::Clear));
    HOLDFAST_RETURN_IF_ERROR(parts_.record_store.Change(
        {{row.kind, row.name, row.version, true, "", ""}}, note, deadline));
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
