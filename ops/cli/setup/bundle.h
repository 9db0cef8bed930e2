// ops/cli/setup/bundle.h
// The text form of a bundle (proto/bundle.proto), and its installation on a new node.
// Threads: any.
// Errors:  kInvalidArgument: not a bundle, or it has an invalid file name.
#pragma once

#include <string>
#include <string_view>

#include "base/status.h"
#include "proto/bundle.pb.h"

namespace holdfast::cli {

// The file of a bundle that has the services, if its node file has none.
inline constexpr const char* kBundledServices = "node.services";

std::string BundleText(const admin::Bundle& bundle);
absl::StatusOr<admin::Bundle> ReadBundle(std::string_view text);

// Writes the files that are missing; the bundle's directory must exist. It completes an earlier
// bundle for the same node. kAlreadyExists: another node's files are there; nothing was written.
absl::Status UnpackBundle(const admin::Bundle& bundle);

}  // namespace holdfast::cli
