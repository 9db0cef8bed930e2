#include "node/inbound/streams/streams.h"

#include <memory>

#include "base/text.h"
#include "node/config/config_values.h"
#include "node/replication/groups/group_tables.h"
#include "node/replication/groups/groups.h"
#include "queue/state/subqueue_rows.h"

namespace holdfast::node {
namespace {

const StreamSettings* DefaultStreamOf(const PolicySettings& policy, std::string_view user,
                                      bool bulk) {
  if (user.empty() || policy.streams == nullptr) return nullptr;
  for (const auto& [name, stream] : policy.streams->by_name) {
    if (stream.bulk == bulk && stream.default_for.contains(user)) return &stream;
  }
  return nullptr;
}

}  // namespace

absl::StatusOr<const StreamSettings*> ChooseStream(const PolicySettings& policy,
                                                   const StreamRequest& request) {
  std::string_view name = request.stream;
  if (name.empty()) {
    const StreamSettings* stream =
        request.is_mailing ? nullptr : DefaultStreamOf(policy, request.user, /*bulk=*/false);
    if (stream == nullptr) stream = DefaultStreamOf(policy, request.user, /*bulk=*/true);
    if (stream != nullptr || !request.is_mailing) return stream;
    name = kBulkStream;
  }
  if (!IsPlainName(name)) {
    return absl::NotFoundError(
        "the stream name is not valid; expected 1 to 64 characters of a-z A-Z 0-9 - _ .");
  }
  const StreamSettings* const stream = FindStream(policy, name);
  if (stream == nullptr) {
    return MakeStatus(absl::StatusCode::kNotFound,
                      "the stream `{}` does not exist; see `streams` in the policy", name);
  }
  if (request.is_operator || stream->users.empty() || stream->users.contains(request.user)) {
    return stream;
  }
  return MakeStatus(absl::StatusCode::kPermissionDenied,
                    "the stream `{}` is only for the users that the policy lists for it", name);
}

absl::StatusOr<uint64_t> QueuedRecipients(const Groups& groups, std::string_view stream) {
  uint64_t sum = 0;
  for (const raft::GroupStatus& status : groups.Statuses()) {
    if (status.group == kControlGroup) continue;
    const std::unique_ptr<raft::StateReader> rows = groups.Rows(status.group);
    if (rows == nullptr) continue;
    HOLDFAST_ASSIGN_OR_RETURN(const uint64_t recipients,
                              queue::ReadStreamRecipients(GroupReader(*rows), stream));
    sum += recipients;
  }
  return sum;
}

absl::Status CheckStreamRoom(const Groups& groups, const StreamSettings& stream,
                             uint64_t recipients) {
  if (stream.queued_recipients_max == 0) return absl::OkStatus();
  HOLDFAST_ASSIGN_OR_RETURN(const uint64_t queued, QueuedRecipients(groups, stream.name));
  if (queued + recipients <= stream.queued_recipients_max) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kResourceExhausted,
                    "the stream `{}` has no room for {} more of at most {} queued recipients; try "
                    "again later",
                    stream.name, recipients, stream.queued_recipients_max);
}

absl::Status CheckRemovedStreams(const Groups& groups, const PolicySettings& current,
                                 const PolicySettings& next) {
  if (current.streams == nullptr) return absl::OkStatus();
  for (const auto& [name, stream] : current.streams->by_name) {
    if (FindStream(next, name) != nullptr) continue;
    HOLDFAST_ASSIGN_OR_RETURN(const uint64_t queued, QueuedRecipients(groups, name));
    if (queued == 0) continue;
    return MakeStatus(absl::StatusCode::kFailedPrecondition,
                      "the stream `{}` cannot be removed, because it has queued recipients ({}); "
                      "wait until they are delivered, or cancel or remove their mail",
                      name, queued);
  }
  return absl::OkStatus();
}

}  // namespace holdfast::node
