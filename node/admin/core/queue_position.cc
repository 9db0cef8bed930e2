#include "node/admin/core/queue_position.h"

#include "base/text.h"

namespace holdfast::node {

absl::StatusOr<QueuePosition> QueuePosition::Parse(const std::string& text) {
  QueuePosition position;
  if (text.empty()) return position;
  const size_t colon = text.find(':');
  if (colon == 0 || colon == std::string::npos || colon > 6 ||
      text.find_first_not_of("0123456789") != colon) {
    return absl::InvalidArgumentError("invalid page token");
  }
  position.group = static_cast<uint32_t>(std::stoul(text.substr(0, colon)));
  position.token = text.substr(colon + 1);
  return position;
}

std::string QueuePosition::ToString() const { return format("{}:{}", group, token); }

void TellLate(const LateGroup& late, google::protobuf::RepeatedPtrField<admin::LateGroup>* out) {
  admin::LateGroup& one = *out->Add();
  one.set_group(late.group.value());
  one.set_reason(late.reason);
}

void TellLate(const std::vector<LateGroup>& late,
              google::protobuf::RepeatedPtrField<admin::LateGroup>* out) {
  for (const LateGroup& one : late) TellLate(one, out);
}

}  // namespace holdfast::node
