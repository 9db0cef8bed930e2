// node/replication/peers/forming_file.h
// The file in which a node keeps its FormingRecord, "forming" in its data directory. The store has
// a copy, so that its incarnation is known without that file, and in another data directory.
// Threads: any; one writer at a time.
// Errors:  kUnavailable: the system's reason; kDataLoss: not such a file.
#pragma once

#include <optional>
#include <string>

#include "base/status.h"
#include "node/replication/peers/forming.h"

namespace holdfast::node {

std::string FormingFile(const std::string& data_dir);

// For a new directory: 32 random hexadecimal digits.
std::string NewFormingToken();

// nullopt: there is none.
absl::StatusOr<std::optional<FormingRecord>> ReadFormingRecord(const std::string& data_dir);

// For hellos. The store's age is that of the file.
peer_call::StoreOrigin OriginOfStore(const std::string& data_dir, const FormingRecord& record);

// After a recovery: adds the `former` incarnation to the file "recovered_from", by which the nodes
// of that incarnation recognize their successor.
absl::Status RecordRecovery(const std::string& data_dir, const std::string& former);

// Writes the file and the copy of a node that has a store, where they differ from `record`.
absl::Status SaveFormedRecord(const std::string& data_dir, const FormingRecord& record);

// In one piece, and on disk when this returns.
absl::Status WriteFormingRecord(const std::string& data_dir, const FormingRecord& record);

}  // namespace holdfast::node
