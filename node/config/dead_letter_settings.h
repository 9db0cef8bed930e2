// node/config/dead_letter_settings.h
// The policy's `dead_letters`. proto/config.proto describes each field.
// Threads: values.
#pragma once

#include <absl/time/time.h>

#include <cstdint>

namespace holdfast::node {

struct DeadLetterSettings {
  absl::Duration keep_failed = absl::Hours(7 * 24);
  absl::Duration keep_removed = absl::Hours(24);
  absl::Duration quarantine_expiry = absl::Hours(30 * 24);
  uint64_t spam_bytes_max = uint64_t{1} << 30;
  bool digest = true;
  absl::Duration digest_delay = absl::Minutes(10);
  absl::Duration digest_interval = absl::Hours(24);

  // The retention periods as commands carry them.
  uint32_t failed_seconds() const { return static_cast<uint32_t>(keep_failed / absl::Seconds(1)); }
  uint32_t removed_seconds() const {
    return static_cast<uint32_t>(keep_removed / absl::Seconds(1));
  }
};

}  // namespace holdfast::node
