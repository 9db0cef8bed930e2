// ops/cli/setup/authority_files.h
// The file names of a cluster's certificate authority (CA), and default validity periods.
// Threads: any.
#pragma once

#include "base/clock.h"
#include "ops/cli/setup/certificates.h"

namespace holdfast::cli {

inline constexpr const char* kAuthorityFile = "ca.pem";
inline constexpr const char* kAuthorityKeyFile = "ca.key";
inline constexpr const char* kAdminAuthorityFile = "admin-ca.pem";
inline constexpr const char* kAdminAuthorityKeyFile = "admin-ca.key";
// Beside the node file, until `holdfast context add --ssh` moves it off the node.
inline constexpr const char* kAuthorityDirectory = "ca";
inline constexpr int kAuthorityDays = 3650;
inline constexpr int kNodeDays = 730;
inline constexpr int kAdminDays = 365;
// For a certificate that the holder of the CA uses for admin calls. No member has this id.
inline constexpr uint64_t kTransientNodeId = UINT32_MAX;

inline Validity FromNow(int days) {
  const absl::Time now = SystemClock().Now();
  // Backdated, for nodes whose clock is slightly behind.
  return {now - absl::Hours(1), now + absl::Hours(24) * days};
}

// Nodes that are set up together expire a week apart, so that a missed renewal stops only one.
inline Validity NodeValidity(uint64_t node_id) {
  constexpr int kStepDays = 7;
  constexpr uint64_t kSteps = 7;  // The largest cluster.
  Validity validity = FromNow(kNodeDays - kStepDays * static_cast<int>((node_id - 1) % kSteps));
  validity.may_shorten = true;
  return validity;
}

}  // namespace holdfast::cli
