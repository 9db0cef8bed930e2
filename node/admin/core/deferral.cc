#include "node/admin/core/deferral.h"

#include <cstddef>
#include <optional>

#include "base/text.h"
#include "proto/queue_rows.pb.h"
#include "queue/state/keys.h"
#include "queue/state/rows.h"

namespace holdfast::node {
namespace {

constexpr size_t kDeferredUnitsMax = 5;
// A character that is cut in two is repaired where the text leaves the node.
constexpr size_t kReplyLineBytesMax = 400;

}  // namespace

std::string ReplyLine(uint32_t code, std::string_view text) {
  text = text.substr(0, kReplyLineBytesMax);
  return code == 0 ? std::string(text) : format("{} {}", code, text);
}

Deferral DeferralOf(const queue::Reply& reply, absl::Time at) {
  Deferral deferral{ReplyLine(reply.code, reply.text), reply.remote.substr(0, kReplyLineBytesMax),
                    Deferral::Kind::kReply, at};
  if (reply.code == 0) {
    // RFC 3463 3.5: no answer from host, and directory server failure.
    deferral.kind = reply.enhanced == "4.4.1"   ? Deferral::Kind::kUnreachable
                    : reply.enhanced == "4.4.3" ? Deferral::Kind::kDns
                                                : Deferral::Kind::kNoReply;
  }
  return deferral;
}

Deferral QueuedDeferral(const queue::TablesReader& reader, std::string_view destination) {
  const queue::KeyRange range = queue::ListRange(queue::UnitList::kReady, destination);
  Deferral deferral;
  reader.Scan(range.from, range.to, kDeferredUnitsMax, [&](std::string_view key, std::string_view) {
    const std::optional<queue::ListKey> ready = queue::DecodeListKey(key);
    if (!ready) return true;
    const auto unit = queue::ReadUnit(reader, ready->unit);
    if (!unit.ok()) return true;
    for (const queue::rows::RecipientRow& row : unit->recipients()) {
      if (row.end() != queue::rows::RecipientRow::OPEN || row.text().empty()) continue;
      deferral = DeferralOf({row.code(), row.enhanced(), row.text(), unit->last_remote(), ""},
                            absl::FromUnixMicros(unit->last_ended_us()));
      return false;
    }
    return true;
  });
  return deferral;
}

}  // namespace holdfast::node
