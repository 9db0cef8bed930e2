// node/tls/certificates.h
// Certificates holds the SMTP server certificate, and tracks the expiry of this node's SMTP,
// cluster and admin certificates. A renewed certificate and key take effect within seconds. While
// the two files do not match, the previous pair stays in use and the error is logged once.
// Threads:  thread-safe, except that Look() must always be called from the same thread.
// Lifetime: the clock outlives it.
#pragma once

#include <absl/time/time.h>

#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/status.h"
#include "node/common/metrics.h"
#include "node/config/settings.h"
#include "smtp/dns/followed_file.h"
#include "smtp/stream/tls_context.h"

namespace holdfast::node {

// Warnings begin this long before a certificate expires.
inline constexpr absl::Duration kCertificateWarning = absl::Hours(14 * 24);

class Certificates {
 public:
  // Reads nothing yet.
  Certificates(const NodeSettings& settings, const Clock& clock);

  // For the listeners. nullptr if TLS is not configured.
  const smtp::ReloadableTls* tls() const { return tls_.get(); }
  // Reloads the SMTP certificate unconditionally. On failure the previous one stays in use.
  absl::Status Reload();
  // Checks the files for changes. Call about once a second.
  void Look();

  // One warning for each certificate that has expired or expires soon.
  std::vector<std::string> Warnings() const;
  // Registers holdfast_certificate_days_left. The registry must not read it after destruction.
  void AddGauges(MetricRegistry& registry) const;

 private:
  struct Watched {
    std::string use;    // For the metric: "smtp", "cluster" or "admin".
    std::string whose;  // For warnings.
    smtp::FollowedFile file;
    absl::Time ends = absl::InfiniteFuture();  // Guarded by mutex_; infinite if unknown.
  };

  void InspectPair();
  void SetEnd(Watched& watched, absl::Time ends);
  void WarnDaily();

  const Clock& clock_;
  std::unique_ptr<smtp::ReloadableTls> tls_;
  std::optional<smtp::FollowedFile> key_;
  int tries_ = 0;  // Remaining attempts to load the changed pair.
  bool followed_ = false;
  absl::Duration next_warning_;
  mutable Mutex mutex_;
  std::deque<Watched> watched_;  // `tls_` first. Constant except for `ends`.
};

}  // namespace holdfast::node
