// node/replication/records/stored_secret.h
// Reads and replaces named secrets, for authentication at providers.
// Threads: thread-safe.
#pragma once

#include <string>

#include "base/status.h"
#include "node/replication/records/record_store.h"
#include "node/replication/records/token_source.h"

namespace holdfast::node {

// The author of a secret after ReplaceSecret().
inline constexpr const char* kTokenServerActor = "token server";

// Errors say what to do: kNotFound, or as RecordStore::Secret().
absl::StatusOr<LoginSecret> StoredSecret(const RecordStore& records, const std::string& name);

// Replaces the value and waits for the commit. kAborted if the version is no longer `version`.
absl::Status ReplaceSecret(RecordStore& records, const std::string& name, uint64_t version,
                           const std::string& value, absl::Time deadline);

}  // namespace holdfast::node
