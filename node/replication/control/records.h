// node/replication/control/records.h
// RecordSnapshot is a point-in-time view of the cluster's records: secrets, users, signing keys.
// RecordHolder publishes the current snapshot. A decision uses one snapshot throughout.
//
//   const std::shared_ptr<const RecordSnapshot> records = holder.Current();
//   const RecordRow* const user = records->Find("user", "billing");
//
// Caches of parsed records can be validated by the record's version.
//
// Threads:  snapshots are immutable; RecordHolder is thread-safe.
// Lifetime: pointers into a snapshot live as long as it does.
#pragma once

#include <memory>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "node/replication/control/control_state.h"

namespace holdfast::node {

// The records that decide the rights of administrators. An account is named by its login name. A
// revocation has no value, and is named by the certificate's common name in lower case.
inline constexpr std::string_view kAccountKind = "account";
inline constexpr std::string_view kRevocationKind = "revoked";

class RecordSnapshot {
 public:
  RecordSnapshot() = default;
  // `rows` must be sorted by kind and name, as from ControlState::Records().
  explicit RecordSnapshot(std::vector<RecordRow> rows) : rows_(std::move(rows)) {}

  // nullptr: there is none.
  const RecordRow* Find(std::string_view kind, std::string_view name) const;
  // Sorted by name.
  std::span<const RecordRow> All(std::string_view kind) const;
  std::span<const RecordRow> All() const { return rows_; }

 private:
  std::vector<RecordRow> rows_;
};

class RecordHolder {
 public:
  // Never nullptr.
  std::shared_ptr<const RecordSnapshot> Current() const;
  void Publish(std::shared_ptr<const RecordSnapshot> snapshot);

 private:
  mutable Mutex mutex_;
  std::shared_ptr<const RecordSnapshot> current_ ABSL_GUARDED_BY(mutex_) =
      std::make_shared<const RecordSnapshot>();
};

}  // namespace holdfast::node
