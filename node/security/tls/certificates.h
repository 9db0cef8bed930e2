// node/security/tls/certificates.h
// Certificates holds the certificate selectors of SMTP, the HTTP API and the console, reloads their
// files, and reports certificates of any kind that are missing or expire. Renewed files take effect
// within seconds. While the two do not match, the previous pair stays in use and the error is
// logged once.
// Threads:  thread-safe, except that Look() must always be called from the same thread.
// Lifetime: everything in Parts outlives it.
#pragma once

#include <absl/time/time.h>

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/status.h"
#include "node/common/metrics.h"
#include "node/common/problem.h"
#include "node/config/settings.h"
#include "node/replication/control/policy.h"
#include "node/security/tls/certificate_selector.h"
#include "smtp/dns/followed_file.h"

namespace holdfast::node {

struct PresentedCertificate {
  std::string use;                        // "smtp", "api" or "console".
  std::optional<CertificateFacts> facts;  // Nullopt: the service has no certificate yet.
  std::string origin;                     // The file's path, or the stored certificate's name.
  bool is_file = false;
};

class Certificates {
 public:
  struct Parts {
    const NodeSettings& settings;
    const RecordHolder& records;
    SecretKeys& keys;
    const PolicyHolder& policy;
    const Clock& clock;
    std::function<bool()> has_users;  // For SMTP AUTH.
  };
  // Reads nothing yet.
  explicit Certificates(Parts parts);

  // For the listeners, the HTTP API and the console. nullptr if it is off or has no TLS.
  const smtp::TlsSource* tls() const { return SelectorOf("smtp"); }
  const smtp::TlsSource* api_tls() const { return SelectorOf("api"); }
  const smtp::TlsSource* console_tls() const { return SelectorOf("console"); }
  // Reloads the servers' files unconditionally. On failure the previous pair stays in use.
  absl::Status Reload();
  // Checks for changes. Call about once a second.
  void Look();

  // What each service with TLS presents to a client that asks for `host`, or for no name.
  std::vector<PresentedCertificate> Served(std::string_view host = "") const;
  // About this node: a missing certificate, and files that have expired or expire soon.
  std::vector<Problem> Problems() const;
  // The same on all nodes: the expiry of stored certificates and of routes' client certificates.
  std::vector<Problem> ClusterProblems() const;
  // Registers holdfast_certificate_*. The registry must not read them after destruction.
  void AddGauges(MetricRegistry& registry) const;

 private:
  struct Server {
    std::string use;    // For metrics.
    std::string whose;  // For warnings.
    std::unique_ptr<CertificateSelector> selector;
    smtp::FollowedFile file;  // Its path is empty if there are no files.
    smtp::FollowedFile key;
    int tries = 0;  // Remaining attempts to load the changed pair.
    bool followed = false;
  };
  // A cluster or admin certificate, which its user loads itself.
  struct Watched {
    std::string use;
    smtp::FollowedFile file;
    smtp::FollowedFile key;
    int failures = 0;  // Consecutive looks at which the pair was unusable.
    // These two are guarded by mutex_.
    CertificateFacts facts = {};  // Of the last usable pair. It never expires while it is unknown.
    std::string problem = {};
  };
  struct Expiry {
    std::string use;
    std::string subject;
    std::string advice;  // Empty: only for metrics.
    CertificateFacts facts;
    absl::Duration warning_max = kCertificateWarning;
    Remedy remedy = {};
  };

  const CertificateSelector* SelectorOf(std::string_view use) const;
  void InspectPair(Server& server);
  void InspectPair(Watched& watched);
  void InspectClientCertificates();
  // Why clients cannot use or verify TLS on this node; empty if they can.
  std::string MissingWarning() const;
  std::vector<Expiry> NodeExpiries() const;
  std::vector<Expiry> ClusterExpiries() const;
  std::vector<Problem> ProblemsOf(Problem::Kind kind, const std::vector<Expiry>& expiries) const;
  // For each use, `value` in days of its most urgent certificate.
  std::vector<MetricSample> Samples(
      const std::function<absl::Duration(const Expiry&)>& value) const;
  void LogWarnings();

  const Parts parts_;
  const CertificateIndex stored_;
  // No element is added to these two after construction.
  std::deque<Server> servers_;
  std::deque<Watched> watched_;
  // These four belong to Look().
  absl::Duration next_warning_;
  std::string logged_missing_;
  std::optional<uint64_t> inspected_policy_;
  std::map<std::string, uint64_t> client_secrets_;  // The version of each that was last read.
  mutable Mutex mutex_;
  std::map<std::string, CertificateFacts> clients_ ABSL_GUARDED_BY(mutex_);  // By secret.
};

}  // namespace holdfast::node
