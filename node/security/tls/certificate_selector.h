// node/security/tls/certificate_selector.h
// CertificateSelector chooses the certificate of each connection to a service, among the service's
// file and the cluster's stored certificates. CertificateIndex finds the latter by host name. A
// changed record applies to the next connection.
// Threads:  all are thread-safe.
// Lifetime: the constructors' arguments outlive them, and a selector outlives its handshakes.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "node/replication/control/records.h"
#include "node/replication/records/secret_keys.h"
#include "node/security/tls/certificate_facts.h"
#include "smtp/stream/tls_context.h"

namespace holdfast::node {

class ServerCertificate {
 public:
  ServerCertificate(std::string path, std::shared_ptr<const smtp::TlsContext> loaded);
  ServerCertificate(const RecordRow& row, SecretKeys& keys);

  bool is_file() const { return keys_ == nullptr; }
  // The file's path, or the stored certificate's name.
  const std::string& origin() const { return origin_; }
  const CertificateFacts& facts() const { return facts_; }
  bool IsOf(const RecordRow& row) const { return row.value == row_.value; }
  // A stored certificate is decrypted and loaded on first use. Null while that fails.
  std::shared_ptr<const smtp::TlsContext> Tls() const;

 private:
  const std::string origin_;
  const CertificateFacts facts_;
  const RecordRow row_ = {};
  SecretKeys* const keys_ = nullptr;
  mutable Mutex mutex_;
  mutable std::shared_ptr<const smtp::TlsContext> tls_ ABSL_GUARDED_BY(mutex_);
  mutable bool unloadable_ ABSL_GUARDED_BY(mutex_) = false;
};
using ServerCertificates = std::vector<std::shared_ptr<const ServerCertificate>>;

class CertificateIndex {
 public:
  CertificateIndex(const RecordHolder& records, SecretKeys& keys)
      : records_(records), keys_(keys) {}

  // Sorted by name.
  ServerCertificates All() const;
  ServerCertificates Covering(std::string_view host) const;

 private:
  void Refresh() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const RecordHolder& records_;
  SecretKeys& keys_;
  mutable Mutex mutex_;
  mutable std::shared_ptr<const RecordSnapshot> indexed_ ABSL_GUARDED_BY(mutex_);
  mutable ServerCertificates all_ ABSL_GUARDED_BY(mutex_);
  mutable std::map<std::string, ServerCertificates> by_host_ ABSL_GUARDED_BY(mutex_);
};

class CertificateSelector final : public smtp::TlsSource {
 public:
  // `stored` is null if the service uses only its file.
  CertificateSelector(std::string hostname, const CertificateIndex* stored, const Clock& clock)
      : hostname_(std::move(hostname)), stored_(stored), clock_(clock) {}

  // On failure the previous file stays in use.
  absl::Status LoadFile(const smtp::TlsServerOptions& files);
  // Null if there is none.
  std::shared_ptr<const ServerCertificate> file() const;

  // The best certificate by RankOf() that covers `host` and can be loaded, or null.
  std::shared_ptr<const ServerCertificate> Covering(std::string_view host) const;
  // For clients that ask for no name or an unknown one: that for the node's hostname, else the
  // file, else the stored one with the most similar name. Null if there is none at all.
  std::shared_ptr<const ServerCertificate> Default() const;
  std::shared_ptr<const smtp::TlsContext> Current() const override;

 private:
  const std::string hostname_;
  const CertificateIndex* const stored_;
  const Clock& clock_;
  mutable Mutex mutex_;
  std::shared_ptr<const ServerCertificate> file_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
