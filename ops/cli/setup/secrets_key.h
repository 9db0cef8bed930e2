// ops/cli/setup/secrets_key.h
// The file with the keys that encrypt the cluster's secrets (node/replication/records/secret_keys.h
// reads it):
// one key per line, in 64 hexadecimal digits. The first key encrypts new secrets.
// Threads: any. Errors: as WriteNewFile().
#pragma once

#include <string>
#include <vector>

#include "base/status.h"
#include "node/common/key_file.h"

namespace holdfast::cli {

// Inserts a new key before the existing ones.
absl::Status RotateSecretsKey(const std::string& path);
// Appends those keys of the file `source` that `path` lacks, and returns their number. It creates
// `path` if necessary, and never removes a key.
absl::StatusOr<size_t> AddSecretsKeys(const std::string& source, const std::string& path);
// The ids of the keys in a file, in its order: eight digits of their SHA-256, which reveal nothing
// about a key.
absl::StatusOr<std::vector<std::string>> SecretsKeyNames(const std::string& path);

}  // namespace holdfast::cli
