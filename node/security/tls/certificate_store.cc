#include "node/security/tls/certificate_store.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "node/replication/records/peer_keys.h"
#include "proto/record.pb.h"

namespace holdfast::node {
namespace {

absl::Status NoSuchCertificate(std::string_view name) {
  return MakeStatus(absl::StatusCode::kNotFound, "no certificate `{}`; see `holdfast tls list`",
                    name);
}

}  // namespace

StoredCertificate StoredCertificateOf(const RecordRow& row) {
  record::Certificate open;
  // An unparsable record covers no name and has expired.
  (void)open.ParseFromString(RecordStore::OpenPart(row));
  CertificateFacts facts;
  facts.names.assign(open.names().begin(), open.names().end());
  facts.issuer = open.issuer();
  facts.not_before = absl::FromUnixMicros(open.not_before_us());
  facts.not_after = absl::FromUnixMicros(open.not_after_us());
  facts.self_signed = open.self_signed();
  facts.sha256 = open.sha256();
  return {row.name, open.chain(), std::move(facts), RecordStore::AuthorOf(row)};
}

std::string CertificateOpenPart(const CertifiedKey& certified) {
  const CertificateFacts& facts = certified.facts;
  record::Certificate open;
  open.set_chain(certified.chain_pem);
  open.mutable_names()->Assign(facts.names.begin(), facts.names.end());
  open.set_issuer(facts.issuer);
  open.set_not_before_us(absl::ToUnixMicros(facts.not_before));
  open.set_not_after_us(absl::ToUnixMicros(facts.not_after));
  open.set_self_signed(facts.self_signed);
  open.set_sha256(facts.sha256);
  return open.SerializeAsString();
}

std::vector<StoredCertificate> CertificateStore::All() const {
  const std::shared_ptr<const RecordSnapshot> records = parts_.records.Current();
  std::vector<StoredCertificate> all;
  for (const RecordRow& row : records->All(kCertificateKind))
    all.push_back(StoredCertificateOf(row));
  return all;
}

std::optional<StoredCertificate> CertificateStore::Find(std::string_view name) const {
  const std::shared_ptr<const RecordSnapshot> records = parts_.records.Current();
  const RecordRow* const row = records->Find(kCertificateKind, name);
  if (row == nullptr) return std::nullopt;
  return StoredCertificateOf(*row);
}

absl::StatusOr<std::string> CertificateStore::PrivateKey(std::string_view name) const {
  const std::shared_ptr<const RecordSnapshot> records = parts_.records.Current();
  const RecordRow* const row = records->Find(kCertificateKind, name);
  if (row == nullptr) return NoSuchCertificate(name);
  return parts_.records.Secret(*row);
}

absl::Status CertificateStore::CheckSecretsKey() const {
  HOLDFAST_ASSIGN_OR_RETURN(const std::string key_id, parts_.records.SealingKeyId());
  return CheckPeersHaveKey(parts_.peers.peers(), parts_.peers.beats(), key_id);
}

absl::Status CertificateStore::Put(std::string_view name, const CertifiedKey& certified,
                                   const ChangeNote& note, absl::Time deadline, bool force) {
  const CertificateFacts& facts = certified.facts;
  if (const absl::Time now = parts_.clock.Now(); facts.not_after <= now) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "the certificate for {} {}; renew it first", fmt::join(facts.names, ", "),
                      facts.ExpiryText(now));
  }
  RecordEdit edit = parts_.records.EditOf(kCertificateKind, name);
  if (edit.expected_version == 0) {
    if (parts_.records.Current()->All(kCertificateKind).size() >= kStoredCertificatesMax) {
      return MakeStatus(absl::StatusCode::kResourceExhausted,
                        "the cluster stores at most {} certificates; remove one first",
                        kStoredCertificatesMax);
    }
    if (!force) HOLDFAST_RETURN_IF_ERROR(CheckSecretsKey());
  }
  edit.open = CertificateOpenPart(certified);
  edit.secret = certified.key_pem;
  edit.peers_checked = true;
  return parts_.records.Change({std::move(edit)}, note, deadline);
}

absl::Status CertificateStore::Remove(std::string_view name, const ChangeNote& note,
                                      absl::Time deadline) {
  RecordEdit edit = parts_.records.EditOf(kCertificateKind, name);
  if (edit.expected_version == 0) return NoSuchCertificate(name);
  edit.remove = true;
  return parts_.records.Change({std::move(edit)}, note, deadline);
}

}  // namespace holdfast::node
