// node/replication/records/secret_keys.h
// SecretKeys encrypts the secrets in the log, in snapshots and in backups, such as provider
// passwords and signing keys. The keys are in a file next to the node file, identical on all nodes
// and never in the data directory:
//
//   # made by `holdfast secret key create`
//   8f0c...   64 hexadecimal digits: the current key, used to encrypt
//   77ab...   older keys, used to decrypt existing values
//
// A sealed value identifies its key, and can be opened only under the name it was sealed for.
// The cipher is AES-256-GCM, with a new nonce for each value.
//
// Threads: thread-safe. A changed file takes effect at once, an empty one after a few seconds.
// Errors:  kFailedPrecondition: a key is missing; the message says what to do. kDataLoss: the value
//          is damaged, or was sealed for another name.
#pragma once

#include <absl/time/time.h>

#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/status.h"
#include "smtp/dns/followed_file.h"

namespace holdfast::node {

class SecretKeys {
 public:
  // `clock` outlives it.
  SecretKeys(std::string path, const Clock& clock);

  // `name`: the value's record, for example "secret/ses-eu". `like`: a sealed value whose key to
  // use; if empty, the newest key is used.
  absl::StatusOr<std::string> Seal(std::string_view plain, std::string_view name,
                                   std::string_view like = {});
  absl::StatusOr<std::string> Open(std::string_view sealed, std::string_view name);
  // OK if this value's key is available.
  absl::Status MayOpen(std::string_view sealed);
  // Equal for values that have the same key.
  static std::string KeyOf(std::string_view sealed) {
    return std::string(sealed.substr(0, 1 + kIdBytes));
  }
  // A KeyOf() as `holdfast secret key list` shows it.
  static std::string NameOf(std::string_view key_id);
  std::string path();
  // The KeyOf() of each key in the file. They reveal nothing about the keys.
  std::vector<std::string> Ids();

 private:
  static constexpr size_t kKeyBytes = 32;
  static constexpr size_t kIdBytes = 4;
  struct Key {
    std::array<unsigned char, kIdBytes> id;  // The beginning of its SHA-256.
    std::array<unsigned char, kKeyBytes> bytes;
  };

  void Look() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  struct Found {
    std::vector<Key> keys;
    std::string problem;  // Why there are no keys.
  };
  Found ReadKeys() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::StatusOr<Key> Find(std::string_view sealed) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const Clock& clock_;
  Mutex mutex_;
  smtp::FollowedFile file_ ABSL_GUARDED_BY(mutex_);
  std::vector<Key> keys_ ABSL_GUARDED_BY(mutex_);
  std::string problem_ ABSL_GUARDED_BY(mutex_);  // Why there are no keys.
  // Set when the file has lost its keys: the previous keys remain usable until then.
  std::optional<absl::Duration> gone_at_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
