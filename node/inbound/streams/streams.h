// node/inbound/streams/streams.h
// Decides which stream a submission is in, and whether that stream has room for it.
//
//   HOLDFAST_ASSIGN_OR_RETURN(const StreamSettings* stream, ChooseStream(settings, request));
//   if (stream != nullptr) HOLDFAST_RETURN_IF_ERROR(CheckStreamRoom(groups, *stream, recipients));
//
// Threads: any.
// Errors:  the message of each status is meant for the sender.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/status.h"
#include "node/config/stream_settings.h"

namespace holdfast::node {

class Groups;

struct StreamRequest {
  std::string_view stream = {};  // The name that the sender gave; empty: its default.
  std::string_view user = {};    // Empty: the operator, or a client that is trusted by address.
  bool is_operator = false;      // May use every stream.
  bool is_mailing = false;       // A mailing or campaign, whose default is a bulk stream.
};

// Without a name, a mailing takes the user's default BULK stream, or else `bulk`. Other mail takes
// the user's default TRANSACTIONAL stream, or else the BULK one, or else none (nullptr). The result
// lives as long as `policy`.
// kNotFound: there is no such stream. kPermissionDenied: the user may not use it.
absl::StatusOr<const StreamSettings*> ChooseStream(const PolicySettings& policy,
                                                   const StreamRequest& request);

// The stream's recipients in all groups, according to this node's replicas. Reads a row for each.
absl::StatusOr<uint64_t> QueuedRecipients(const Groups& groups, std::string_view stream);

// kResourceExhausted: `recipients` more would exceed queued_recipients_max. Concurrent submissions
// do not see each other. Reads nothing if the stream has no such limit.
absl::Status CheckStreamRoom(const Groups& groups, const StreamSettings& stream,
                             uint64_t recipients);

// kFailedPrecondition: `next` lacks a stream of `current` that has queued mail.
absl::Status CheckRemovedStreams(const Groups& groups, const PolicySettings& current,
                                 const PolicySettings& next);

}  // namespace holdfast::node
