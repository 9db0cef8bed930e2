// node/admin/core/admin_views.h
// The queue's views as the messages of the admin service.
// Threads: pure functions.
#pragma once

#include "base/strong_id.h"
#include "node/admin/core/attempt_makers.h"
#include "node/config/settings.h"
#include "node/replication/control/policy.h"
#include "proto/admin.pb.h"
#include "queue/queue_view.h"

namespace holdfast::node {

queue::MessageState StateOf(admin::MessageState state);
queue::QueueFilter FilterOf(const admin::QueueFilter& filter, const PolicySettings& policy);
void FillEntry(const queue::MessageView& view, GroupId group, const AttemptMakers& makers,
               admin::QueueEntry* entry);
// Fills QueueEntry.pending if that takes at most `*bytes_left`, which it reduces.
void FillPending(const queue::MessageView& view, size_t* bytes_left, admin::QueueEntry* entry);
void FillShow(const queue::MessageView& view, GroupId group, const AttemptMakers& makers,
              const PolicySnapshot& policy, admin::QueueShowResponse* response);
void SetTimestamp(absl::Time time, google::protobuf::Timestamp* out);

}  // namespace holdfast::node
