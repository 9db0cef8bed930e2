// node/http/webhooks/webhook_records.h
// A webhook's settings are a record of the control group. Its cursor changes with every request, so
// it is a row of the queue group that its name hashes to (queue/state/feedback.h).
//
// Threads: thread-safe. The functions that change a record or a cursor wait for the commit.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/status.h"
#include "node/http/webhooks/webhook_request.h"
#include "node/replication/env/node_env.h"
#include "node/replication/groups/groups.h"
#include "node/replication/records/record_store.h"
#include "node/runtime/history/event_reader.h"
#include "proto/command.pb.h"
#include "proto/webhook.pb.h"

namespace holdfast::node {

inline constexpr std::string_view kWebhookKind = "webhook";
inline constexpr absl::Duration kWebhookTimeout = absl::Seconds(20);

// The unencrypted part, which lacks the URL from Feature::kSealedWebhookUrls on.
admin::WebhookRecord WebhookOf(const RecordRow& row);
// The secrets and the URL, wherever that is stored. Fails if this node lacks the secrets key.
absl::StatusOr<WebhookSecrets> SecretsOfWebhook(const RecordStore& records, const RecordRow& row);
// The stored form at this level. The URL is that of `secrets`.
RecordEdit WebhookEdit(std::string name, uint64_t expected_version, admin::WebhookRecord webhook,
                       WebhookSecrets secrets, const FeatureLevel& level);
// Replaces the record, but not its secrets and URL. kAborted: it has changed since `row` was read.
absl::Status SaveWebhook(RecordStore& records, const RecordRow& row,
                         const admin::WebhookRecord& webhook, const ChangeNote& note,
                         absl::Time deadline);
// Encrypts the URLs that were stored at a lower level, or restored from a backup of that level.
absl::Status SealWebhookUrls(RecordStore& records, const FeatureLevel& level, absl::Time deadline);

WebhookFormat FormatOf(const admin::WebhookRecord& webhook);
EventFilter FilterOf(const admin::WebhookRecord& webhook);
// The signed request for `message`.
HttpsRequest WebhookPost(const admin::WebhookRecord& webhook, const WebhookMessage& message,
                         WebhookSecrets secrets, absl::Time now);
// OK if the receiver has accepted the request.
absl::Status WebhookFailureOf(const absl::StatusOr<HttpsAnswer>& answer);

GroupId WebhookGroup(std::string_view name, uint32_t queue_groups);
// From this node's replica. If the stored cursor is of another epoch, only its version is kept.
absl::StatusOr<command::WebhookCursor> LoadWebhookCursor(const Groups& groups, GroupId group,
                                                         const RecordRow& row);
// Stores `cursor` as the next version, and raises its version on success. kFailedPrecondition: it
// is not based on the stored one.
absl::Status CommitWebhookCursor(Groups& groups, const Clock& clock, GroupId group,
                                 command::WebhookCursor& cursor);

// The node that sends a webhook: the one that its cursor names while that is ready, and otherwise
// the leader of its group. 0 if the group has no leader, because no cursor can be committed then.
NodeId WebhookNode(const NodeEnv& env, GroupId group, const command::WebhookCursor& cursor);
// The ready node that follows this one, in a cycle; 0 if there is none.
NodeId NextWebhookNode(const NodeEnv& env);

}  // namespace holdfast::node
