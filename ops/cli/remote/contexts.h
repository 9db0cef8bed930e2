// ops/cli/remote/contexts.h
// Administrators' bundles, and contexts: bundles that are saved under a name, one file each, in
// ${XDG_CONFIG_HOME:-~/.config}/holdfast/contexts.
// Threads: any. Files are replaced atomically.
// Errors:  each message names the context or the address, and what to do.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "ops/cli/setup/certificates.h"
#include "proto/bundle.pb.h"

namespace holdfast::cli {

inline constexpr uint16_t kAdminPort = 7027;

admin::AdminBundle CredentialsOf(const KeyedCertificate& own, const std::string& authority);
std::string AdminBundleText(const admin::AdminBundle& bundle);
absl::StatusOr<admin::AdminBundle> ReadAdminBundle(std::string_view bytes);
// Replaces the bundle's addresses, unless `nodes` is empty. A node is "host" or "host:port".
absl::Status SetAdminAddresses(const std::vector<std::string>& nodes, admin::AdminBundle* bundle);
// Those that the user gave, then the discovered ones, each once.
std::vector<std::string> AdminAddresses(const admin::AdminBundle& bundle);

// Sorted.
std::vector<std::string> ContextNames();
absl::StatusOr<admin::AdminBundle> LoadContext(const std::string& name);
absl::Status SaveContext(const std::string& name, const admin::AdminBundle& bundle, bool replace);
// If it was current, none is afterwards.
absl::Status RemoveContext(const std::string& name);

// The name that UseContext() has stored; empty if there is none.
std::string CurrentContext();
absl::Status UseContext(const std::string& name);
absl::Status UnsetCurrentContext();

}  // namespace holdfast::cli
