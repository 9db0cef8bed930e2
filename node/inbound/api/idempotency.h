// node/inbound/api/idempotency.h
// Idempotency keys. The hash of user and key chooses a queue group, and the command that has the
// request's effect carries the key. Apply stores key, request digest and answer with that effect,
// or refuses the whole command if the key is known (queue/state/idempotency_rows.h).
//
//   std::optional<IdempotencyClaim> claim;
//   if (auto problem = keys.ReadClaim(request, &claim)) return *std::move(problem);
//   answer = keys.Find(*claim, deadline);       // A repeat ends here, before it counts for limits.
//   AttachIdempotencyKey(*claim, id, now, &command);  // Propose it to claim->group only.
//   if (IsAlreadyExists(result.status)) answer = keys.Find(*claim, deadline);
//
// Threads:  thread-safe. Find() blocks.
// Lifetime: everything in Parts outlives it and its lookups.
// Errors:   kInvalidArgument (see KeyReused()): the key is known with another digest.
//           kUnavailable: the group has no leader.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/status.h"
#include "base/strong_id.h"
#include "node/inbound/api/request.h"
#include "node/inbound/api/response.h"
#include "node/replication/env/node_env.h"

namespace holdfast::command {
class Command;
}

namespace holdfast::node {

class Groups;
class Peers;

inline constexpr size_t kIdempotencyKeyBytesMax = 255;

struct IdempotencyClaim {
  std::string key;     // A hash of user and key.
  std::string digest;  // A hash of the request.
  GroupId group;
  absl::Duration keep_for;
};

// The first request's answer, as given to AttachIdempotencyKey(); nullopt if the key is not known.
using FirstAnswer = absl::StatusOr<std::optional<std::string>>;

class IdempotencyKeys {
 public:
  struct Parts : NodeEnv {
    absl::Duration keep_for = absl::Hours(24);
  };

  // Find() without blocking: call Poll(), and wait for NextPause(), until there is a result.
  class Lookup {
   public:
    // `until`: by Clock::SinceBoot().
    Lookup(const IdempotencyKeys& keys, IdempotencyClaim claim, absl::Duration until);
    std::optional<FirstAnswer> Poll();
    absl::Duration NextPause();

   private:
    struct ReadIndex;

    const Parts& parts_;
    const IdempotencyClaim claim_;
    const absl::Duration until_;
    const std::shared_ptr<ReadIndex> index_;
    absl::Duration asked_ = -absl::InfiniteDuration();
    absl::Duration pause_;
  };

  explicit IdempotencyKeys(const Parts& parts) : parts_(parts) {}

  // Reads the Idempotency-Key field. `claim` stays empty without one. The digest covers method,
  // path, query, media type and body.
  std::optional<ApiProblem> ReadClaim(const ApiRequest& request,
                                      std::optional<IdempotencyClaim>* claim) const;
  // For other sources of keys. `content` is hashed. The caller may change `keep_for`.
  IdempotencyClaim Claim(std::string_view user, std::string_view key,
                         std::string_view content) const;

  // Sees every command that was committed before the call. Waits for a leader until `deadline`.
  FirstAnswer Find(const IdempotencyClaim& claim, absl::Time deadline) const;

  // Proposes the removal of some expired keys in each group that this node leads. Call it about
  // once a second from one thread, while the clock is reliable.
  void Sweep();

 private:
  const Parts parts_;
  // Used only by Sweep().
  std::map<GroupId, int64_t> swept_until_us_;
  absl::Duration next_full_sweep_;
};

// `answer` is opaque, at most 4 KiB. It is stored only if apply accepts the command.
void AttachIdempotencyKey(const IdempotencyClaim& claim, std::string answer, absl::Time now,
                          command::Command* command);

// The 422 for a Find() that returned kInvalidArgument.
ApiProblem KeyReused();

}  // namespace holdfast::node
