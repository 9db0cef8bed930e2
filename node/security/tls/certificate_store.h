// node/security/tls/certificate_store.h
// CertificateStore reads and changes the server certificates in the cluster's records. Their
// private keys are encrypted with the secrets key.
// Threads:  thread-safe; changes wait for the commit.
// Lifetime: everything in Parts outlives it.
// Errors:   as RecordStore; messages say what to do.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/replication/peers/peers.h"
#include "node/replication/records/record_store.h"
#include "node/security/tls/certificate_pem.h"

namespace holdfast::node {

inline constexpr std::string_view kCertificateKind = "certificate";
// Begins the name of each certificate that the cluster orders and renews itself.
inline constexpr std::string_view kAcmePrefix = "acme:";
inline constexpr size_t kStoredCertificatesMax = 1000;

struct StoredCertificate {
  std::string name;
  std::string chain_pem;
  CertificateFacts facts;
  RecordAuthor author;
};

StoredCertificate StoredCertificateOf(const RecordRow& row);
// For RecordEdit::open.
std::string CertificateOpenPart(const CertifiedKey& certified);

class CertificateStore {
 public:
  struct Parts {
    RecordStore& records;
    const Peers& peers;
    const Clock& clock;
  };
  explicit CertificateStore(const Parts& parts) : parts_(parts) {}

  // Sorted by name.
  std::vector<StoredCertificate> All() const;
  std::optional<StoredCertificate> Find(std::string_view name) const;
  // In PEM. kNotFound: no such certificate.
  absl::StatusOr<std::string> PrivateKey(std::string_view name) const;

  // Whether the feature level allows certificates, and every node could decrypt a new record. A
  // node that cannot would stop accepting mail.
  absl::Status CheckSecretsKey() const;
  // Adds or replaces a certificate, unless it has expired. A new name needs CheckSecretsKey() or
  // `force`. A renewal does not, so that one failed node cannot let it expire on all others.
  absl::Status Put(std::string_view name, const CertifiedKey& certified, const ChangeNote& note,
                   absl::Time deadline, bool force = false);
  absl::Status Remove(std::string_view name, const ChangeNote& note, absl::Time deadline);

 private:
  const Parts parts_;
};

}  // namespace holdfast::node
