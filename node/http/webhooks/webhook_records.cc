#include "node/http/webhooks/webhook_records.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/crc32c.h"
#include "node/http/webhooks/event_json.h"
#include "node/replication/env/node_health.h"
#include "node/replication/groups/group_tables.h"
#include "node/replication/groups/propose_and_wait.h"
#include "node/replication/peers/peers.h"
#include "proto/command.pb.h"
#include "queue/state/feedback.h"
#include "queue/state/queue_types.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kCursorCommitTimeout = absl::Seconds(5);

bool IsReadyNode(const NodeEnv& env, NodeId node) {
  if (node == env.self) return env.health.Ready().ok();
  const std::optional<HeardBeat> last = env.peers.beats().Of(node);
  return last && last->beat.ready() && env.clock.SinceBoot() - last->heard <= Peers::kSilentAfter;
}

}  // namespace

admin::WebhookRecord WebhookOf(const RecordRow& row) {
  admin::WebhookRecord webhook;
  if (!webhook.ParseFromString(RecordStore::OpenPart(row))) {
    webhook.set_paused("its record cannot be read; remove it and add it again");
  }
  return webhook;
}

absl::StatusOr<WebhookSecrets> SecretsOfWebhook(const RecordStore& records, const RecordRow& row) {
  HOLDFAST_ASSIGN_OR_RETURN(const std::string sealed, records.Secret(row));
  WebhookSecrets secrets = WebhookSecrets::Decode(sealed);
  if (secrets.url.empty()) secrets.url = WebhookOf(row).settings().url();
  return secrets;
}

RecordEdit WebhookEdit(std::string name, uint64_t expected_version, admin::WebhookRecord webhook,
                       WebhookSecrets secrets, const FeatureLevel& level) {
  webhook.mutable_settings()->set_url(
      level.Has(Feature::kSealedWebhookUrls) ? "" : std::exchange(secrets.url, ""));
  return {std::string(kWebhookKind),   std::move(name), expected_version, false,
          webhook.SerializeAsString(), secrets.Encode()};
}

absl::Status SaveWebhook(RecordStore& records, const RecordRow& row,
                         const admin::WebhookRecord& webhook, const ChangeNote& note,
                         absl::Time deadline) {
  RecordEdit edit{row.kind, row.name, row.version, false, webhook.SerializeAsString(), ""};
  HOLDFAST_ASSIGN_OR_RETURN(edit.secret, records.Secret(row));
  return records.Change({std::move(edit)}, note, deadline);
}

absl::Status SealWebhookUrls(RecordStore& records, const FeatureLevel& level, absl::Time deadline) {
  const std::shared_ptr<const RecordSnapshot> all = records.Current();
  const ChangeNote note{std::string(queue::kQueueActor), std::string(kUpkeepVerb), "", ""};
  for (const RecordRow& row : all->All(kWebhookKind)) {
    const admin::WebhookRecord webhook = WebhookOf(row);
    if (webhook.settings().url().empty()) continue;
    // The node reports a key that it lacks.
    const absl::StatusOr<WebhookSecrets> secrets = SecretsOfWebhook(records, row);
    if (!secrets.ok()) continue;
    RecordEdit edit = WebhookEdit(row.name, row.version, webhook, *secrets, level);
    edit.author = RecordStore::AuthorOf(row);
    HOLDFAST_RETURN_IF_ERROR(records.Change({std::move(edit)}, note, deadline));
  }
  return absl::OkStatus();
}

WebhookFormat FormatOf(const admin::WebhookRecord& webhook) {
  return ParseWebhookFormat(webhook.settings().format()).value_or(WebhookFormat::kStandard);
}

EventFilter FilterOf(const admin::WebhookRecord& webhook) {
  const admin::WebhookSettings& settings = webhook.settings();
  EventFilter filter;
  if (!settings.user().empty()) filter.user = settings.user();
  filter.types.assign(settings.types().begin(), settings.types().end());
  filter.stream = settings.stream();
  return filter;
}

HttpsRequest WebhookPost(const admin::WebhookRecord& webhook, const WebhookMessage& message,
                         WebhookSecrets secrets, absl::Time now) {
  constexpr size_t kAnswerBytesMax = 1 << 20;
  if (now >= TimeOfStamp(webhook.previous_secret_until())) secrets.previous.clear();
  HttpsRequest request = SignWebhookMessage(FormatOf(webhook), message, secrets, now);
  request.url = secrets.url;
  request.authority = webhook.settings().authority();
  request.timeout = kWebhookTimeout;
  request.answer_bytes_max = kAnswerBytesMax;
  request.plain_on_loopback = true;
  request.plain_anywhere = webhook.settings().allow_http();
  return request;
}

absl::Status WebhookFailureOf(const absl::StatusOr<HttpsAnswer>& answer) {
  if (!answer.ok() || answer->code / 100 == 2) return answer.status();
  return MakeStatus(absl::StatusCode::kUnavailable, "the receiver answered {}{}", answer->code,
                    answer->code / 100 == 3 ? ", a redirect" : "");
}

GroupId WebhookGroup(std::string_view name, uint32_t queue_groups) {
  return GroupId{Crc32c(name) % queue_groups + 1};
}

absl::StatusOr<command::WebhookCursor> LoadWebhookCursor(const Groups& groups, GroupId group,
                                                         const RecordRow& row) {
  const std::unique_ptr<raft::StateReader> rows = groups.Rows(group);
  HOLDFAST_ASSIGN_OR_RETURN(command::WebhookCursor stored,
                            queue::ReadWebhookCursor(GroupReader(*rows), row.name));
  const uint64_t epoch = WebhookOf(row).epoch();
  if (stored.version() != 0 && stored.epoch() == epoch) return stored;
  command::WebhookCursor cursor;
  cursor.set_name(row.name);
  cursor.set_version(stored.version());
  cursor.set_epoch(epoch);
  return cursor;
}

absl::Status CommitWebhookCursor(Groups& groups, const Clock& clock, GroupId group,
                                 command::WebhookCursor& cursor) {
  command::Command command;
  *command.mutable_webhook_cursor() = cursor;
  command.mutable_webhook_cursor()->set_version(cursor.version() + 1);
  const absl::Time deadline = clock.Now() + kCursorCommitTimeout;
  const raft::ProposeResult result =
      ProposeAndWait(groups, clock, group, std::move(command), {}, deadline);
  if (result.status.ok()) cursor.set_version(cursor.version() + 1);
  return result.status;
}

NodeId WebhookNode(const NodeEnv& env, GroupId group, const command::WebhookCursor& cursor) {
  const KnownLeader leader = env.groups.LeaderOf(group);
  if (leader.node == NodeId{}) return {};
  const NodeId named{cursor.node_id()};
  if (named != NodeId{} && IsReadyNode(env, named)) return named;
  return leader.node != env.self || leader.here ? leader.node : NodeId{};
}

NodeId NextWebhookNode(const NodeEnv& env) {
  std::vector<NodeId> peers = env.peers.peers();
  std::rotate(peers.begin(), std::ranges::upper_bound(peers, env.self), peers.end());
  const auto next = std::ranges::find_if(peers, [&](NodeId one) { return IsReadyNode(env, one); });
  return next == peers.end() ? NodeId{} : *next;
}

}  // namespace holdfast::node
