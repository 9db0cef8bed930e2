#include "node/replication/control/records.h"

#include <algorithm>

namespace holdfast::node {

std::span<const RecordRow> RecordSnapshot::All(std::string_view kind) const {
  const auto begin = std::partition_point(rows_.begin(), rows_.end(),
                                          [kind](const RecordRow& row) { return row.kind < kind; });
  const auto end = std::partition_point(begin, rows_.end(),
                                        [kind](const RecordRow& row) { return row.kind == kind; });
  return {begin, end};
}

const RecordRow* RecordSnapshot::Find(std::string_view kind, std::string_view name) const {
  const std::span<const RecordRow> rows = All(kind);
  const auto found = std::partition_point(rows.begin(), rows.end(),
                                          [name](const RecordRow& row) { return row.name < name; });
  return found != rows.end() && found->name == name ? &*found : nullptr;
}

std::shared_ptr<const RecordSnapshot> RecordHolder::Current() const {
  MutexLock lock(mutex_);
  return current_;
}

void RecordHolder::Publish(std::shared_ptr<const RecordSnapshot> snapshot) {
  MutexLock lock(mutex_);
  current_ = std::move(snapshot);
}

}  // namespace holdfast::node
