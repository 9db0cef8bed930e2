#include "node/replication/groups/proposal_guard.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>

#include <string>
#include <utility>
#include <vector>

#include "node/replication/control/audit.h"
#include "proto/command.pb.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

// The first field `actor` in the message or below it.
std::string ActorIn(const google::protobuf::Message& message) {
  const google::protobuf::Reflection& access = *message.GetReflection();
  std::vector<const google::protobuf::FieldDescriptor*> fields;
  access.ListFields(message, &fields);
  for (const google::protobuf::FieldDescriptor* const field : fields) {
    if (field->is_repeated()) continue;
    if (field->name() == "actor") return access.GetString(message, field);
    if (field->message_type() == nullptr) continue;
    std::string actor = ActorIn(access.GetMessage(message, field));
    if (!actor.empty()) return actor;
  }
  return "";
}

}  // namespace

// Reads only the tags, because every message passes through here several times.
bool ProposalGuard::HandlesMail(std::string_view command) {
  using Command = command::Command;
  using Wire = google::protobuf::internal::WireFormatLite;
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const uint8_t*>(command.data()),
                                            static_cast<int>(command.size()));
  for (uint32_t tag = in.ReadTag(); tag != 0 && Wire::SkipField(&in, tag); tag = in.ReadTag()) {
    for (const int kind : {Command::kEnqueue, Command::kChunk, Command::kAbandon, Command::kConfirm,
                           Command::kIntents, Command::kOutcomes, Command::kWarn}) {
      if (Wire::GetTagFieldNumber(tag) == kind) return true;
    }
  }
  return false;
}

void ProposalGuard::SetRemoved(std::set<NodeId> removed) {
  const MutexLock lock(mutex_);
  removed_ = std::move(removed);
}

bool ProposalGuard::IsRemoved(NodeId node) const {
  const MutexLock lock(mutex_);
  return removed_.contains(node);
}

absl::StatusOr<std::optional<uint64_t>> ProposalGuard::CheckOwn(NodeId self,
                                                                std::string_view command) const {
  if (HandlesMail(command)) return std::nullopt;
  if (IsRemoved(self)) {
    return MakeStatus(absl::StatusCode::kPermissionDenied,
                      "node {} was removed from the cluster, and can change nothing; use another "
                      "node",
                      self.value());
  }
  command::Command parsed;
  if (!parsed.ParseFromArray(command.data(), static_cast<int>(command.size()))) return std::nullopt;
  const std::string audited = ActorIn(parsed);
  const std::string_view actor = SaidActor(audited);
  const std::string name = smtp::ToLowerAscii(actor.substr(actor.find(':') + 1));
  const std::shared_ptr<const RecordSnapshot> records = records_.Current();
  if (actor.starts_with("tls:") && records->Find(kRevocationKind, name) != nullptr) {
    return MakeStatus(absl::StatusCode::kPermissionDenied,
                      "permission denied: the certificate of {} was revoked", name);
  }
  if (!actor.starts_with("web:") && !actor.starts_with("sso:")) return std::nullopt;
  const RecordRow* const account = records->Find(kAccountKind, name);
  return account == nullptr ? 0 : account->version;
}

absl::Status ProposalGuard::CheckForwarded(NodeId peer, std::string_view command,
                                           std::optional<uint64_t> account_version,
                                           uint64_t control_applied) const {
  HOLDFAST_ASSIGN_OR_RETURN(const std::optional<uint64_t> own, CheckOwn(peer, command));
  // A version is a log index, so this node can tell whether it is the one that lags.
  if (!own || !account_version || *own == *account_version || control_applied < *account_version) {
    return absl::OkStatus();
  }
  return MakeStatus(absl::StatusCode::kPermissionDenied,
                    "permission denied: your account was changed or removed, and node {} did not "
                    "know that yet; try again",
                    peer.value());
}

}  // namespace holdfast::node
