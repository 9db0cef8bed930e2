#include "node/admin/maintenance/scrub_file.h"

#include <algorithm>

#include "base/crc32c.h"
#include "base/text.h"

namespace holdfast::node {
namespace {

std::string WithScrubChecksum(const std::string& bytes) {
  return format("1 {:08x}\n{}", Crc32c(bytes), bytes);
}

}  // namespace

std::string EncodeScrubFile(const admin::NodeScrub& scrub) {
  return WithScrubChecksum(scrub.SerializeAsString());
}

admin::NodeScrub ScrubAtStartup(const std::optional<std::string>& file, NodeId node, absl::Time now,
                                absl::Duration interval) {
  admin::NodeScrub scrub;
  absl::Time next = now + absl::Hours(1 + node.value() % 24);
  if (file) {
    const std::string bytes = file->substr(file->find('\n') + 1);
    if (WithScrubChecksum(bytes) != *file || !scrub.ParseFromString(bytes)) scrub.Clear();
    next = scrub.has_next() ? absl::FromUnixSeconds(scrub.next().seconds()) : now;
  }
  scrub.set_node_id(node.value());
  scrub.mutable_next()->set_seconds(absl::ToUnixSeconds(std::min(next, now + interval)));
  return scrub;
}

}  // namespace holdfast::node
