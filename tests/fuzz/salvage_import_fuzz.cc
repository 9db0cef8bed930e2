// Fuzzes the envelope files of `holdfast queue import`, which an operator may have edited. The
// parts of the input are one message's files from several exports. The queue accepts or refuses the
// result, and its rows stay consistent.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "node/admin/services/mail_import.h"
#include "node/config/config_reader.h"
#include "node/replication/control/features.h"
#include "queue/state/command_codec.h"
#include "queue/state/invariants.h"
#include "queue/state/memory_tables.h"
#include "queue/state/queue_state.h"
#include "tests/fuzz/input_parts.h"

namespace holdfast::node {
namespace {

void Enqueue(const salvage::Mail& mail) {
  static const PolicySettings policy = ReadPolicy("").settings;
  queue::MemoryTables tables;
  command::Command command;
  command.mutable_raise_state_version()->set_version(kMinimumLevel);
  HOLDFAST_CHECK(queue::QueueState().Apply(1, 1, command, {}, tables).verdict.ok());
  command::Enqueue& enqueue = *command.mutable_enqueue();
  enqueue = ImportedMessage(mail, policy, absl::FromUnixSeconds(1'799'150'400));
  enqueue.set_queue_id(mail.queue_id());
  enqueue.set_body_count(1);
  const absl::StatusOr<std::string> bytes = queue::EncodeCommand(command);
  if (!bytes.ok()) return;
  // A committed command that does not decode stops every node.
  const absl::StatusOr<command::Command> decoded = queue::DecodeCommand(*bytes);
  HOLDFAST_CHECK(decoded.ok()) << decoded.status();
  const queue::BodyRef body{2, 1, 0, 10, 0};
  (void)queue::QueueState().Apply(2, 1, *decoded, {&body, 1}, tables);  // Any verdict will do.
  const std::vector<std::string> findings = queue::CheckInvariants(tables);
  HOLDFAST_CHECK(findings.empty()) << findings.front();
}

void Check(std::string_view input) {
  admin::QueueImportRequest request;
  for (const std::string_view file : InputParts(input))
    *(request.envelope().empty() ? request.mutable_envelope() : request.add_other_envelopes()) =
        file;
  const absl::StatusOr<salvage::Mail> mail = MergeSalvagedMail(request);
  if (mail.ok()) return Enqueue(*mail);
  HOLDFAST_CHECK(absl::IsInvalidArgument(mail.status())) << mail.status();
}

}  // namespace
}  // namespace holdfast::node

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  holdfast::node::Check({reinterpret_cast<const char*>(data), size});
  return 0;
}
