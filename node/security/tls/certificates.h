// node/security/tls/certificates.h
// Certificates holds the server certificates of SMTP and the HTTP API, and tracks their expiry and
// that of the cluster and admin certificates. A renewed certificate and key take effect within
// seconds. While the two files do not match, the previous pair stays in use and the error is logged
// once.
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
#include "node/security/tls/certificate_facts.h"
#include "smtp/dns/followed_file.h"
#include "smtp/stream/tls_context.h"

namespace holdfast::node {

class Certificates {
 public:
  // Reads nothing yet.
  Certificates(const NodeSettings& settings, const Clock& clock);

  // For the listeners. nullptr if TLS is not configured.
  const smtp::ReloadableTls* tls() const { return tls_; }
  // For the HTTP API. nullptr if it is off or has no TLS.
  const smtp::ReloadableTls* api_tls() const { return api_tls_; }
  const smtp::ReloadableTls* console_tls() const { return console_tls_; }
  // Reloads the server certificates unconditionally. On failure the previous one stays in use.
  absl::Status Reload();
  // Checks the files for changes. Call about once a second.
  void Look();

  // One warning for each certificate that has expired or expires soon.
  std::vector<std::string> Warnings() const;
  // Registers holdfast_certificate_days_left. The registry must not read it after destruction.
  void AddGauges(MetricRegistry& registry) const;

 private:
  struct Watched {
    std::string use;    // For the metric: "smtp", "api", "cluster" or "admin".
    std::string whose;  // For warnings.
    smtp::FollowedFile file;
    absl::Time ends = absl::InfiniteFuture();      // Guarded by mutex_; infinite if unknown.
    absl::Duration warning = kCertificateWarning;  // Guarded by mutex_.
    // The rest is only for server certificates.
    std::unique_ptr<smtp::ReloadableTls> tls = nullptr;
    std::optional<smtp::FollowedFile> key = std::nullopt;
    int tries = 0;  // Remaining attempts to load the changed pair.
    bool followed = false;
  };

  absl::Status Reload(Watched& served);
  void InspectPair(Watched& served);
  void SetEnd(Watched& watched, absl::Time ends, absl::Duration warning);
  void WarnDaily();

  const Clock& clock_;
  const smtp::ReloadableTls* tls_ = nullptr;
  const smtp::ReloadableTls* api_tls_ = nullptr;
  const smtp::ReloadableTls* console_tls_ = nullptr;
  absl::Duration next_warning_;
  mutable Mutex mutex_;
  std::deque<Watched> watched_;  // No element is added after construction.
};

}  // namespace holdfast::node
