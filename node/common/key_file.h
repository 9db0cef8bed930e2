// node/common/key_file.h
// New files with the key that encrypts a cluster's secrets. See
// node/replication/records/secret_keys.h for their format.
// Threads: any. Errors: as WriteNewFile().
#pragma once

#include <string>
#include <string_view>

#include "base/status.h"

namespace holdfast {

// The key of a node without a node file, beside its data directory.
inline constexpr char kStandaloneKeyFile[] = "holdfast-secrets.key";

inline constexpr std::string_view kKeyFileHeader =
    "# The key that encrypts the cluster's secrets. It must be the same on all nodes. Keep a copy "
    "in\n"
    "# a safe place: without it the cluster's passwords and signing keys are lost.\n";

// A random key, as a line of the file.
std::string NewKeyLine();

// Creates a file with one key. With `for_group`, if root creates it, the directory's group, which
// the node's user is in, may read it.
absl::Status CreateSecretsKey(const std::string& path, bool for_group = true);

}  // namespace holdfast
