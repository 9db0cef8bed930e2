#include "node/admin/services/stored_mail.h"

#include <chrono>
#include <memory>
#include <string>
#include <thread>

#include "base/awaited.h"
#include "node/config/stream_settings.h"
#include "node/outbound/render/templated_mail.h"
#include "node/outbound/suppression/send_check.h"
#include "node/outbound/suppression/token_keys.h"
#include "node/replication/groups/body_compression.h"
#include "node/replication/groups/group_tables.h"
#include "node/runtime/dispatch/queue_groups.h"
#include "queue/state/kept_copies.h"
#include "queue/state/rows.h"

namespace holdfast::node {
namespace {

constexpr std::string_view kHeaderEnd = "\r\n\r\n";
// An unreachable member may be back soon.
constexpr absl::Duration kRepairWaitMax = absl::Seconds(10);
constexpr std::chrono::milliseconds kAskAgain(300);

bool IsUnreadable(const absl::Status& status) {
  return absl::IsDataLoss(status) || absl::IsNotFound(status);
}

// Messages of mailings are never kept, so such content is that of a queued message.
FoundMessage QueuedMessageOf(GroupId group, const queue::rows::SharedContentRow& content) {
  FoundMessage message{group, {}};
  message.view.queue_id = queue::QueueId::Parse(content.queue_id()).value_or(queue::QueueId());
  *message.view.row.mutable_envelope() = content.envelope();
  *message.view.row.mutable_bodies() = content.bodies();
  message.view.row.set_accepted_us(content.accepted_us());
  return message;
}

}  // namespace

UnsubscribeUrls UnsubscribeUrlsOf(QueueGroups& queues, const PolicyHolder& policy) {
  return [&queues, &policy](const queue::MessageView& message) -> absl::StatusOr<std::string> {
    const command::Envelope& envelope = message.row.envelope();
    const std::shared_ptr<const PolicySnapshot> current = policy.Current();
    const StreamSettings* const stream = FindStream(current->settings(), envelope.stream());
    const SendCheck* const check = queues.send_check();
    if (stream == nullptr || check == nullptr || check->keys() == nullptr) return "";
    const MailOrigin origin{envelope.auth_user(), envelope.stream(), envelope.mailing(),
                            envelope.bulk()};
    Token token = TokenFor(message.queue_id, origin, envelope.recipients(0).address());
    token.sender = CanonicalDomainOf(envelope.sender());
    return check->keys()->UnsubscribeUrl(stream->unsubscribe_url, token);
  };
}

absl::StatusOr<raft::Body> StoredMail::ReadBody(const raft::BodyRef& ref, const IsNeeded& is_needed,
                                                absl::Time deadline) const {
  absl::StatusOr<raft::Body> body = parts_.store.ReadBody(ref.key);
  const absl::Time until = std::min(deadline, parts_.clock.Now() + kRepairWaitMax);
  while (!body.ok() && IsUnreadable(body.status())) {
    const Awaited<absl::Status> repaired;
    // Runs on the apply context, possibly after this call.
    const auto is_wanted = [&groups = parts_.groups, group = ref.key.group, is_needed] {
      const std::unique_ptr<raft::StateReader> rows = groups.Rows(group);
      return is_needed(GroupReader(*rows));
    };
    parts_.host.MendBody(ref, is_wanted, repaired.Callback());
    const std::optional<absl::Status> answer = repaired.Wait(until - parts_.clock.Now());
    if (!answer) {
      return absl::UnavailableError(
          "the content is damaged on this node, and no other node responds; try again");
    }
    const absl::Status& status = *answer;
    if (absl::IsNotFound(status)) {
      return MakeStatus(absl::StatusCode::kDataLoss, "its content is lost: {}", Message(status));
    }
    if (absl::IsAborted(status)) return absl::NotFoundError("the message has just left the queue");
    if (!status.ok()) {
      if (parts_.clock.Now() >= until) {
        return MakeStatus(absl::StatusCode::kUnavailable, "the content is damaged on this node: {}",
                          Message(status));
      }
      std::this_thread::sleep_for(kAskAgain);
    }
    body = parts_.store.ReadBody(ref.key);
  }
  return body;
}

absl::Status StoredMail::ReadBodies(
    GroupId group, const google::protobuf::RepeatedPtrField<queue::rows::BodyRefRow>& bodies,
    const IsNeeded& is_needed, absl::Time deadline,
    const std::function<bool(std::string_view)>& take) const {
  for (const queue::rows::BodyRefRow& row : bodies) {
    const raft::BodyRef ref{
        {group, row.index(), row.term(), row.ordinal()}, row.bytes(), row.crc32c()};
    HOLDFAST_ASSIGN_OR_RETURN(raft::Body body, ReadBody(ref, is_needed, deadline));
    HOLDFAST_ASSIGN_OR_RETURN(body, DecompressBody(std::move(body), row.uncompressed_bytes()));
    if (!take(*body)) break;
  }
  return absl::OkStatus();
}

absl::Status StoredMail::Read(const FoundMessage& message, absl::Time deadline,
                              const std::function<bool(std::string_view)>& take) const {
  const auto is_queued = [id = message.view.queue_id](const queue::TablesReader& rows) {
    return queue::ReadMessage(rows, id).ok();
  };
  const queue::rows::MessageRow& row = message.view.row;
  const auto templated = TemplatedMailOf(message.view.queue_id.text(), row);
  if (!templated) return ReadBodies(message.group, row.bodies(), is_queued, deadline, take);
  std::string serialized;
  HOLDFAST_RETURN_IF_ERROR(
      ReadBodies(message.group, row.bodies(), is_queued, deadline, [&](std::string_view piece) {
        serialized += piece;
        return true;
      }));
  HOLDFAST_ASSIGN_OR_RETURN(const auto source, smtp::MessageTemplate::Parse(serialized));
  std::string url;
  if (source.uses_unsubscribe_url()) {
    HOLDFAST_ASSIGN_OR_RETURN(url, parts_.unsubscribe_url(message.view));
  }
  const absl::StatusOr<smtp::RenderedMessage> rendered = RenderMail(source, *templated, url);
  if (!rendered.ok()) {
    return MakeStatus(absl::StatusCode::kFailedPrecondition, "the message cannot be rendered: {}",
                      Message(rendered.status()));
  }
  for (const auto& piece : rendered->pieces) {
    if (!take(*piece)) break;
  }
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> StoredMail::Size(const FoundMessage& message, absl::Time deadline) const {
  const command::Envelope& envelope = message.view.row.envelope();
  if (!envelope.has_variables()) return envelope.content_bytes();
  uint64_t bytes = 0;
  HOLDFAST_RETURN_IF_ERROR(Read(message, deadline, [&bytes](std::string_view piece) {
    bytes += piece.size();
    return true;
  }));
  return bytes;
}

absl::Status StoredMail::Read(GroupId group, const queue::rows::SharedContentRow& content,
                              absl::Time deadline,
                              const std::function<bool(std::string_view)>& take) const {
  if (content.envelope().has_variables()) {
    return Read(QueuedMessageOf(group, content), deadline, take);
  }
  const auto is_needed = [id = queue::QueueId::Parse(content.queue_id()),
                          first = content.bodies(0)](const queue::TablesReader& rows) {
    return queue::ReadSharedContent(rows, first).ok() || (id && queue::ReadMessage(rows, *id).ok());
  };
  return ReadBodies(group, content.bodies(), is_needed, deadline, take);
}

absl::StatusOr<uint64_t> StoredMail::Size(GroupId group,
                                          const queue::rows::SharedContentRow& content,
                                          absl::Time deadline) const {
  return Size(QueuedMessageOf(group, content), deadline);
}

absl::Status StoredMail::ReadHeader(const FoundMessage& message, absl::Time deadline,
                                    std::string* header) const {
  size_t end = std::string::npos;
  HOLDFAST_RETURN_IF_ERROR(Read(message, deadline, [&](std::string_view piece) {
    const size_t from = header->size() - std::min(header->size(), kHeaderEnd.size());
    header->append(piece);
    end = header->find(kHeaderEnd, from);
    return end == std::string::npos;
  }));
  // Without an empty line, the whole content is the header.
  if (end != std::string::npos) header->resize(end + kHeaderEnd.size());
  return absl::OkStatus();
}

}  // namespace holdfast::node
