// node/security/dkim/dkim_making.h
// Generates DKIM keys in bulk. An RSA key takes about 0.1 s of CPU time, so the work runs on all
// processors at low priority.
// Threads: any; blocks until its worker threads finish.
#pragma once

#include <cstdint>
#include <vector>

#include "base/status.h"
#include "smtp/dkim/dkim_key.h"

namespace holdfast::node {

struct DkimKeySpec {
  uint32_t bits = smtp::kDkimBitsDefault;
  bool ed25519 = false;
};

// Returns the keys in the order of `specs`.
absl::StatusOr<std::vector<smtp::DkimKey>> MakeDkimKeys(const std::vector<DkimKeySpec>& specs);

}  // namespace holdfast::node
