// node/security/acme/acme_records.h
// Reads and edits the records of ACME (proto/acme_records.proto).
// Threads: thread-safe.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "node/replication/records/record_store.h"
#include "proto/acme_records.pb.h"

namespace holdfast::node {

inline constexpr std::string_view kAcmeKind = "acme";
inline constexpr std::string_view kAcmeAccountName = "account";
inline constexpr std::string_view kAcmeOrderKind = "acme-order";

// Empty if ACME was never on.
record::AcmeAccount AcmeAccountOf(const RecordSnapshot& records);

// An edit that keeps the record as `records` has it, secret included, and fails if it has changed
// since. Both parts are empty if the record does not exist.
absl::StatusOr<RecordEdit> AcmeEditOf(const RecordStore& store, const RecordSnapshot& records,
                                      std::string_view kind, std::string_view name);

// The key authorization for an HTTP-01 token (RFC 8555 8.1); nullopt while ACME is off. It depends
// only on the account, so a node answers without knowing the order. It is of no use to anyone who
// lacks the account's private key.
std::optional<std::string> AcmeChallengeResponse(const RecordSnapshot& records,
                                                 std::string_view token);

}  // namespace holdfast::node
