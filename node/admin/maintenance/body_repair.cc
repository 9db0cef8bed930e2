#include "node/admin/maintenance/body_repair.h"

#include <algorithm>
#include <chrono>
#include <memory>

#include "base/awaited.h"
#include "base/log.h"
#include "node/replication/groups/group_tables.h"
#include "node/replication/groups/propose_and_wait.h"
#include "proto/command.pb.h"
#include "proto/queue_rows.pb.h"
#include "queue/state/row_bodies.h"
#include "queue/state/rows.h"

namespace holdfast::node {
namespace {

constexpr char kContentHoldActor[] = "store";  // As when a delivery attempt finds the damage.
constexpr absl::Duration kContentHoldTimeout = absl::Seconds(5);
constexpr size_t kScrubTextBytesMax = 256;

bool MustBeStored(const raft::Store& store, const admin::DamagedBody& body) {
  const GroupId group(body.group());
  const absl::StatusOr<raft::GroupRecord> record = store.LoadGroup(group);
  // A replica that catches up is not sent the bodies that later entries delete.
  if (!record.ok() || record->applied < record->elided_through) return false;
  return queue::RowOwnsBody(GroupReader(*store.Reader(group)), body.row_key(),
                            {body.index(), body.term(), body.ordinal()});
}

}  // namespace

raft::BodyKey KeyOfDamaged(const admin::DamagedBody& body) {
  return {GroupId(body.group()), body.index(), body.term(), body.ordinal()};
}

std::string ScrubText(std::string_view text) {
  std::string out(text.substr(0, kScrubTextBytesMax));
  std::ranges::replace_if(out, [](unsigned char c) { return c < ' ' || c > '~'; }, '?');
  return out;
}

admin::DamagedBody BodyRepair::Describe(GroupId group, const std::string& row_key,
                                        const queue::BodyRef& ref) const {
  admin::DamagedBody body;
  const auto id = queue::MessageOfRow(GroupReader(*parts_.store.Reader(group)), row_key);
  if (id) body.set_queue_id(id->ToString());
  body.set_group(group.value());
  body.set_index(ref.index);
  body.set_term(ref.term);
  body.set_ordinal(ref.ordinal);
  body.set_bytes(ref.bytes);
  body.set_crc32c(ref.crc32c);
  body.set_row_key(row_key);
  return body;
}

BodyRepair::Result BodyRepair::Try(admin::DamagedBody& body, bool fetch) {
  const absl::Status read = parts_.store.ReadBody(KeyOfDamaged(body)).status();
  if (absl::IsNotFound(read) && !MustBeStored(parts_.store, body)) return Result::kGone;
  if (!read.ok() && !fetch) return Result::kPending;
  if (!read.ok() && body.reason().empty()) {
    body.set_reason(ScrubText(Message(read)));
    Log(LogLevel::kWarn, "scrub_found_damage",
        {{"queue_id", body.queue_id()}, {"reason", body.reason()}});
  }
  const absl::Status fetched = read.ok() ? read : Fetch(body);
  if (absl::IsAborted(fetched)) return Result::kGone;
  if (fetched.ok()) return SetHeld(body, false) ? Result::kIntact : Result::kPending;
  body.set_lost(absl::IsNotFound(fetched));
  // Another error, such as too many open files, does not prove that the body is damaged.
  if (body.lost() && (absl::IsDataLoss(read) || absl::IsNotFound(read))) (void)SetHeld(body, true);
  return Result::kPending;
}

absl::Status BodyRepair::Fetch(const admin::DamagedBody& body) {
  const Awaited<absl::Status> fetched;
  parts_.host.MendBody(
      {KeyOfDamaged(body), body.bytes(), body.crc32c()},
      [&store = parts_.store, body] { return MustBeStored(store, body); }, fetched.Callback());
  return fetched.Wait(absl::InfiniteDuration(), parts_.cancelled)
      .value_or(absl::CancelledError("the scrub was cancelled"));
}

bool BodyRepair::SetHeld(admin::DamagedBody& body, bool held) {
  const GroupId group(body.group());
  const std::optional<queue::QueueId> id = queue::QueueId::Parse(body.queue_id());
  if (!id) return true;
  const auto message = queue::ReadMessage(GroupReader(*parts_.store.Reader(group)), *id);
  body.set_held(message.ok() && message->held());
  if (!message.ok() || (held ? message->held() : message->held_by() != kContentHoldActor)) {
    return true;
  }
  command::Command command;
  const auto fill = [&](auto* change, const std::string& reason) {
    change->add_queue_ids(body.queue_id());
    change->set_reason(reason);
    change->set_actor(kContentHoldActor);
    change->set_stamped_us(absl::ToUnixMicros(parts_.clock.Now()));
  };
  if (held) {
    fill(command.mutable_hold(), "its content is lost: " + body.reason());
  } else {
    fill(command.mutable_release(), "its content was repaired");
    command.mutable_release()->set_stamped_us(
        std::max(command.release().stamped_us(), message->envelope().release_us()));
  }
  const absl::Time deadline = parts_.clock.Now() + kContentHoldTimeout;
  const absl::Status status =
      ProposeAndWait(parts_.groups, parts_.clock, group, std::move(command), {}, deadline).status;
  // Another node's scrub may have made the same change first.
  if (!status.ok() && !absl::IsAlreadyExists(status)) return false;
  body.set_held(held);
  if (held) {
    Log(LogLevel::kError, "body_lost",
        {{"queue_id", body.queue_id()},
         {"reason", body.reason()},
         {"advice", "held; inform the sender, then run `holdfast queue remove`"}});
  }
  return true;
}

}  // namespace holdfast::node
