// queue/state/idempotency_rows.h
// The idempotency keys of a queue group, from state version 3 on. Any command may carry one
// (command::Idempotency). It is stored in the same Apply as the command's effect, and until it
// expires, every other command with that key is refused whole.
//
//   i  key            the command::Idempotency that was applied
//   j  expiry, key    empty: the keys in order of expiry
//
// Threads: any; pure.
// Errors:  a row that cannot be parsed ends the process in apply, and is an error for readers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "proto/command.pb.h"
#include "queue/state/tables.h"

namespace holdfast::queue {

// Part of the replicated state machine.
inline constexpr uint32_t kIdempotencyStateVersion = 3;
inline constexpr size_t kIdempotencyHashBytes = 16;
inline constexpr size_t kIdempotencyAnswerBytesMax = 4096;
inline constexpr size_t kKeysExpiredPerCommandMax = 1000;

// Before the command is applied. OK if it has no key. kAlreadyExists: the key is known.
absl::Status CheckIdempotencyKey(const command::Command& command, const TablesReader& tables);
// After the command was accepted.
void StoreIdempotencyKey(const command::Command& command, Tables& tables);
absl::Status ExpireIdempotencyKeys(const command::ExpireIdempotencyKeys& expire, Tables& tables);

// The stored key, which may have expired; nullopt if there is none.
absl::StatusOr<std::optional<command::Idempotency>> ReadIdempotencyKey(const TablesReader& tables,
                                                                       std::string_view key);
// The earliest expiry at or after `from_us`; nullopt if there is none.
std::optional<int64_t> FirstIdempotencyExpiry(const TablesReader& tables, int64_t from_us);

// For CheckInvariants(): each key has exactly one entry in the order of expiry.
std::vector<std::string> CheckIdempotencyInvariants(const TablesReader& tables);

}  // namespace holdfast::queue
