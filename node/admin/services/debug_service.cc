#include "node/admin/services/debug_service.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "base/random.h"
#include "base/text.h"
#include "node/admin/core/admin_methods.h"
#include "node/admin/core/audit_note.h"
#include "node/common/error_detail.h"
#include "node/runtime/history/mail_events.h"
#include "proto/debug.grpc.pb.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

constexpr uint32_t kDebugSecondsMax = 600;
constexpr std::chrono::milliseconds kDebugPollInterval(200);
constexpr absl::Duration kDebugPollTimeout = absl::Seconds(2);

using DebugPoll = absl::StatusOr<peer_call::Answer>;

absl::StatusOr<DialogueWatches::Selector> DebugSelectorOf(const peer_call::Dialogues& poll) {
  if (poll.client().empty() == poll.destination().empty()) {
    return absl::InvalidArgumentError("specify either a client or a destination");
  }
  DialogueWatches::Selector selector;
  selector.client = smtp::IpNetwork::Parse(poll.client());
  selector.destination = smtp::DomainKey(poll.destination()).value_or("");
  if (selector.client || !selector.destination.empty()) return selector;
  return AtField(
      poll.client().empty() ? "destination" : "client",
      absl::InvalidArgumentError(
          poll.client().empty()
              ? "the destination is not a domain name; expected one like example.com"
              : "the client is not an IP address or network; expected 192.0.2.7 or 192.0.2.0/24"));
}

DebugPoll AnswerDebugPoll(DialogueWatches& watches, const peer_call::Dialogues& poll) {
  HOLDFAST_ASSIGN_OR_RETURN(const DialogueWatches::Selector selector, DebugSelectorOf(poll));
  HOLDFAST_ASSIGN_OR_RETURN(const DialogueWatches::Polled polled,
                            watches.Poll(poll.watch_id(), selector));
  if (poll.last()) watches.End(poll.watch_id());
  peer_call::Answer answer;
  answer.mutable_dialogues()->set_lines_total(polled.lines_total);
  for (const WatchedLine& watched : polled.lines) {
    using Kind = smtp::Transcript::Kind;
    admin::DialogueLine line;
    SetTime(watched.time, line.mutable_time());
    line.set_dialogue(watched.dialogue);
    line.set_type(watched.kind == Kind::kCommand ? "command"
                  : watched.kind == Kind::kReply ? "reply"
                                                 : "note");
    line.set_text(watched.text);
    answer.mutable_dialogues()->add_lines(line.SerializeAsString());
  }
  return answer;
}

// One call of the service.
class DebugViewer {
 public:
  DebugViewer(const DebugServiceParts& parts, grpc::ServerWriter<admin::DialogueLine>& writer)
      : parts_(parts), writer_(writer) {}

  // Polls all nodes at once, and writes what they have.
  void PollAll(const peer_call::Dialogues& poll) {
    peer_call::Request request;
    *request.mutable_dialogues() = poll;
    const NodeCalls calls = parts_.peers.CallAll(
        parts_.peers.nodes(), request, kDebugPollTimeout, parts_.clock, parts_.self,
        [&](const PeerAnswer& reply) { reply(AnswerDebugPoll(parts_.watches, poll)); });
    for (const auto& [node, answer] : calls.Wait()) Show(node, answer);
  }

 private:
  struct FollowedNode {
    std::string status;
    uint64_t lines_total = 0;
  };

  void Show(NodeId node, const DebugPoll& answer) {
    FollowedNode& followed = nodes_[node];
    const std::string status =
        answer.ok() ? "following this node" : "cannot follow this node; trying again";
    if (std::exchange(followed.status, status) != status) {
      ShowStatus(node, answer.ok() ? status : format("{}: {}", status, Message(answer.status())));
    }
    if (!answer.ok()) return;
    const peer_call::Dialogues& polled = answer->dialogues();
    uint64_t shown = 0;
    for (const std::string& bytes : polled.lines()) {
      admin::DialogueLine line;
      if (!line.ParseFromString(bytes)) continue;
      line.set_node_id(node.value());
      writer_.Write(line);
      ++shown;
    }
    const uint64_t expected = std::exchange(followed.lines_total, polled.lines_total()) + shown;
    if (polled.lines_total() > expected) {
      ShowStatus(node, format("{} lines were dropped, because they came faster than they were read",
                              polled.lines_total() - expected));
    } else if (polled.lines_total() < expected) {
      ShowStatus(node, "following was interrupted; lines may be missing");
    }
  }

  void ShowStatus(NodeId node, const std::string& text) {
    admin::DialogueLine line;
    SetTime(parts_.clock.Now(), line.mutable_time());
    line.set_node_id(node.value());
    line.set_type("status");
    line.set_text(text);
    writer_.Write(line);
  }

  const DebugServiceParts& parts_;
  grpc::ServerWriter<admin::DialogueLine>& writer_;
  std::map<NodeId, FollowedNode> nodes_;
};

class DebugService final : public AdminMethods<admin::Debug> {
 public:
  explicit DebugService(const DebugServiceParts& parts) : parts_(parts) {}

  HOLDFAST_ADMIN_METHOD(Dialogues, Follow);

 private:
  absl::Status Follow(const AdminCall& call, const admin::DialoguesRequest& request,
                      grpc::ServerWriter<admin::DialogueLine>& writer) const {
    if (request.seconds() > kDebugSecondsMax) {
      return absl::InvalidArgumentError("dialogues can be followed for at most ten minutes");
    }
    peer_call::Dialogues poll;
    poll.set_watch_id(Random::FromKernel().Next());
    poll.set_client(request.client());
    poll.set_destination(request.destination());
    HOLDFAST_ASSIGN_OR_RETURN(const DialogueWatches::Selector selector, DebugSelectorOf(poll));
    HOLDFAST_RETURN_IF_ERROR(Audit(call, selector));
    // This also limits the number of gRPC threads that wait here.
    HOLDFAST_RETURN_IF_ERROR(parts_.watches.Poll(poll.watch_id(), selector).status());
    const absl::Duration end =
        parts_.clock.SinceBoot() +
        absl::Seconds(request.seconds() == 0 ? kDebugSecondsMax : request.seconds());
    DebugViewer viewer(parts_, writer);
    while (!call.context->IsCancelled() && parts_.clock.SinceBoot() < end) {
      viewer.PollAll(poll);
      std::this_thread::sleep_for(kDebugPollInterval);
    }
    poll.set_last(true);
    viewer.PollAll(poll);
    return absl::OkStatus();
  }

  absl::Status Audit(const AdminCall& call, const DialogueWatches::Selector& selector) const {
    const AuditNote note{call.Audited(), call.action, call.reason,
                         selector.client ? format("--client {}", selector.client->ToString())
                                         : format("--destination {}", selector.destination),
                         parts_.clock.Now()};
    const absl::Time deadline = std::min(call.deadline, note.begun + kAdminCallTimeoutDefault);
    return Annotate(WriteAudit(parts_.groups, parts_.clock, note, deadline),
                    "no dialogue is shown, because the audit log cannot be written");
  }

  const DebugServiceParts parts_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeDebugService(const DebugServiceParts& parts, PeerGate& gate) {
  gate.Serve(
      peer_call::Request::kDialogues,
      [&watches = parts.watches](NodeId, const peer_call::Request& request, const auto& reply) {
        reply(AnswerDebugPoll(watches, request.dialogues()));
      });
  return std::make_unique<DebugService>(parts);
}

}  // namespace holdfast::node
