#include "node/replication/groups/groups.h"

#include "base/log.h"
#include "proto/command.pb.h"
#include "queue/state/command_codec.h"

namespace holdfast::node {
namespace {

// Input is validated before it becomes a command, so a failure is a bug. Many proposers ignore the
// result and would only try again.
absl::StatusOr<std::string> EncodeOrLog(GroupId group, command::Command command) {
  const int kind = command.kind_case();
  absl::StatusOr<std::string> bytes = queue::EncodeCommand(std::move(command));
  if (!bytes.ok()) {
    Log(LogLevel::kError, "command_invalid",
        {{"group", group.value()}, {"kind", kind}, {"reason", Message(bytes.status())}});
  }
  return bytes;
}

}  // namespace

std::vector<raft::Body> BodiesOf(std::string content) {
  if (content.empty()) return {};
  return {std::make_shared<const std::string>(std::move(content))};
}

std::vector<raft::Body> BodiesOf(std::vector<std::string> contents) {
  std::vector<raft::Body> bodies;
  bodies.reserve(contents.size());
  for (std::string& content : contents) {
    bodies.push_back(std::make_shared<const std::string>(std::move(content)));
  }
  return bodies;
}

void Groups::Propose(GroupId group, command::Command command, std::vector<raft::Body> bodies,
                     raft::ProposeCallback done, absl::Duration until) {
  absl::StatusOr<std::string> bytes = EncodeOrLog(group, std::move(command));
  if (!bytes.ok()) return done({bytes.status()});
  ProposeEncoded(group, {*std::move(bytes), std::move(bodies)}, until, std::move(done));
}

void Groups::ProposeHere(GroupId group, command::Command command, std::vector<raft::Body> bodies,
                         raft::ProposeCallback done) {
  absl::StatusOr<std::string> bytes = EncodeOrLog(group, std::move(command));
  if (!bytes.ok()) return done({bytes.status()});
  ProposeEncodedHere(group, {*std::move(bytes), std::move(bodies)}, std::move(done));
}

}  // namespace holdfast::node
