// node/replication/records/record_store.h
// RecordStore reads and changes the cluster's records (node/replication/control/records.h). Each
// record has a plaintext part and a part that is encrypted at rest and in the log.
// proto/record.proto defines the kinds and their messages.
//
//   RecordEdit edit = store.EditOf("secret", "ses-eu");
//   edit.open = ...;  edit.secret = password;
//   status = store.Change({edit}, {call.actor, "secret set", "", "ses-eu"}, call.deadline);
//
// Threads:  thread-safe; Change() waits for the commit.
// Lifetime: everything in Parts outlives it.
// Errors:   kAborted: the record was changed concurrently. kFailedPrecondition: the feature level
//           is too low or the secrets key is missing; the message says what to do.
// Limits:   kSecretBytesMax per secret, kChangeBytesMax per call, kRecordsMax records.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/status.h"
#include "node/common/problem.h"
#include "node/objects/secret_checks.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/control/records.h"
#include "node/replication/groups/groups.h"
#include "node/replication/records/secret_keys.h"

namespace holdfast::node {

inline constexpr std::string_view kSecretKind = "secret";
// The value that the SRS secret of this name had before it was last replaced.
inline constexpr std::string_view kPreviousSecretKind = "previous-secret";
inline constexpr size_t kChangeBytesMax = 1 << 20;
inline constexpr size_t kRecordsMax = 50'000;

struct RecordAuthor {
  std::string actor;
  absl::Time changed;
};

struct RecordEdit {
  std::string kind;
  std::string name;
  uint64_t expected_version = 0;  // 0: the record must not exist.
  bool remove = false;
  std::string open;    // A message of proto/record.proto.
  std::string secret;  // Plaintext; empty if the record has no secret.
  // Otherwise the key of the existing records is used, since some nodes may lack the newest.
  bool with_newest_key = false;
  // Set when a record is only re-encrypted, to preserve its last author.
  std::optional<RecordAuthor> author = std::nullopt;
  // The caller has checked that the other nodes have the key, or was told not to.
  bool peers_checked = false;
};

// For the audit log. Must not contain secrets.
struct ChangeNote {
  std::string actor;
  std::string verb;
  std::string reason;
  std::string detail;
};

// A record whose secret this node cannot decrypt, because it lacks the key.
struct UnreadableRecord {
  std::string item;  // "KIND/NAME".
  std::string key_id;
  bool is_lost = false;  // No other node has the key either.
};

class Peers;

class RecordStore {
 public:
  struct Parts {
    const RecordHolder& records;
    SecretKeys& keys;
    Groups& groups;
    const Clock& clock;
    // Whether this node's clock is reliable enough for timestamps (NodeHealth::MayStamp).
    std::function<absl::Status()> may_stamp;
    const Peers* peers = nullptr;  // Null: there are no other nodes.
  };
  explicit RecordStore(Parts parts) : parts_(std::move(parts)) {}

  std::shared_ptr<const RecordSnapshot> Current() const { return parts_.records.Current(); }
  // An edit that expects the record's current version, or its absence.
  RecordEdit EditOf(std::string_view kind, std::string_view name) const;
  absl::Status Change(const std::vector<RecordEdit>& edits, const ChangeNote& note,
                      absl::Time deadline);

  // The plaintext part.
  static std::string OpenPart(const RecordRow& row);
  static bool HasSecret(const RecordRow& row);
  // The last author, ignoring re-encryption.
  static RecordAuthor AuthorOf(const RecordRow& row);
  absl::StatusOr<std::string> Secret(const RecordRow& row) const {
    return Secret(row, parts_.keys);
  }
  static absl::StatusOr<std::string> Secret(const RecordRow& row, SecretKeys& keys);

  // Whether this node has the keys for all stored secrets. Cheap while the records are unchanged.
  absl::Status CheckKeys();
  std::vector<UnreadableRecord> Unreadable();
  // Why this node cannot read some secrets, which, and what to do. No text if it reads all.
  Problem UnreadableProblem();
  // The SecretKeys::KeyOf() with which Change() would encrypt now, and those that this node has.
  absl::StatusOr<std::string> SealingKeyId() const;
  std::vector<std::string> KeyIds() const { return parts_.keys.Ids(); }

 private:
  // Before `edit` becomes the first record with the key of `sealed`.
  absl::Status CheckNewKey(const RecordEdit& edit, std::string_view sealed) const;

  const Parts parts_;
  Mutex mutex_;
  // The snapshot that CheckKeys() last examined, and one sealed value from it per key.
  std::shared_ptr<const RecordSnapshot> checked_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::string> samples_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
