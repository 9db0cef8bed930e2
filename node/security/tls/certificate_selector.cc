#include "node/security/tls/certificate_selector.h"

#include <algorithm>

#include "base/log.h"
#include "base/text.h"
#include "node/security/tls/certificate_store.h"

namespace holdfast::node {
namespace {

template <typename Rank>
std::shared_ptr<const ServerCertificate> BestLoadable(const ServerCertificates& candidates,
                                                      const Rank& rank) {
  std::shared_ptr<const ServerCertificate> best;
  for (const auto& one : candidates) {
    if ((best == nullptr || rank(*best) < rank(*one)) && one->Tls() != nullptr) best = one;
  }
  return best;
}

// The lengths of the ending and of the beginning that `host` shares with the most similar name.
std::pair<ptrdiff_t, ptrdiff_t> Similarity(const CertificateFacts& facts, const std::string& host) {
  std::pair<ptrdiff_t, ptrdiff_t> longest;
  for (const std::string& name : facts.names) {
    const auto differs = std::mismatch(host.rbegin(), host.rend(), name.rbegin(), name.rend());
    longest = std::max(longest, std::pair(differs.first - host.rbegin(),
                                          std::ranges::mismatch(host, name).in1 - host.begin()));
  }
  return longest;
}

}  // namespace

ServerCertificate::ServerCertificate(std::string path,
                                     std::shared_ptr<const smtp::TlsContext> loaded)
    : origin_(std::move(path)),
      facts_(ReadCertificateFacts(*loaded).value_or(CertificateFacts())),
      tls_(std::move(loaded)) {}

ServerCertificate::ServerCertificate(const RecordRow& row, SecretKeys& keys)
    : origin_(row.name), facts_(StoredCertificateOf(row).facts), row_(row), keys_(&keys) {}

std::shared_ptr<const smtp::TlsContext> ServerCertificate::Tls() const {
  {
    MutexLock lock(mutex_);
    if (tls_ != nullptr || unloadable_) return tls_;
  }
  const absl::StatusOr<std::string> key = RecordStore::Secret(row_, *keys_);
  if (!key.ok()) return nullptr;  // The node reports a missing secrets key.
  const auto loaded = smtp::TlsContext::ServerFromPem(StoredCertificateOf(row_).chain_pem + *key);
  if (!loaded.ok()) {
    // This system's OpenSSL may be stricter than that of the node that stored it.
    Log(LogLevel::kError, "certificate_not_taken",
        {{"reason", format("stored certificate {}: {}", origin_, Message(loaded.status()))},
         {"advice", "replace it with `holdfast tls import`"}});
  }
  MutexLock lock(mutex_);
  unloadable_ = !loaded.ok();
  tls_ = loaded.value_or(nullptr);
  return tls_;
}

void CertificateIndex::Refresh() const {
  std::shared_ptr<const RecordSnapshot> records = records_.Current();
  if (records == indexed_) return;
  indexed_ = std::move(records);
  ServerCertificates all;
  auto known = all_.begin();
  for (const RecordRow& row : indexed_->All(kCertificateKind)) {
    while (known != all_.end() && (*known)->origin() < row.name) ++known;
    const bool is_same = known != all_.end() && (*known)->IsOf(row);
    all.push_back(is_same ? *known : std::make_shared<const ServerCertificate>(row, keys_));
  }
  if (all == all_) return;
  all_ = std::move(all);
  by_host_.clear();
  for (const auto& one : all_) {
    for (const std::string& name : one->facts().names) by_host_[name].push_back(one);
  }
}

ServerCertificates CertificateIndex::All() const {
  MutexLock lock(mutex_);
  Refresh();
  return all_;
}

ServerCertificates CertificateIndex::Covering(std::string_view host) const {
  ServerCertificates covering;
  MutexLock lock(mutex_);
  Refresh();
  for (const std::string& name : CoveringNames(host)) {
    const auto found = by_host_.find(name);
    if (found == by_host_.end()) continue;
    covering.insert(covering.end(), found->second.begin(), found->second.end());
  }
  return covering;
}

absl::Status CertificateSelector::LoadFile(const smtp::TlsServerOptions& files) {
  HOLDFAST_ASSIGN_OR_RETURN(auto loaded, smtp::TlsContext::LoadServer(files));
  auto read = std::make_shared<const ServerCertificate>(files.certificate_file, std::move(loaded));
  MutexLock lock(mutex_);
  file_ = std::move(read);
  return absl::OkStatus();
}

std::shared_ptr<const ServerCertificate> CertificateSelector::file() const {
  MutexLock lock(mutex_);
  return file_;
}

std::shared_ptr<const ServerCertificate> CertificateSelector::Covering(
    std::string_view host) const {
  ServerCertificates candidates;
  if (stored_ != nullptr) candidates = stored_->Covering(host);
  if (auto own = file(); own != nullptr && own->facts().Covers(host))
    candidates.push_back(std::move(own));
  return BestLoadable(candidates, [host, now = clock_.Now()](const ServerCertificate& one) {
    return RankOf(one.facts(), one.is_file(), host, now);
  });
}

std::shared_ptr<const ServerCertificate> CertificateSelector::Default() const {
  if (auto covering = Covering(hostname_)) return covering;
  if (auto own = file(); own != nullptr || stored_ == nullptr) return own;
  return BestLoadable(stored_->All(), [this, now = clock_.Now()](const ServerCertificate& one) {
    return std::pair(one.facts().ValidAt(now), Similarity(one.facts(), hostname_));
  });
}

std::shared_ptr<const smtp::TlsContext> CertificateSelector::Current() const {
  const std::shared_ptr<const ServerCertificate> fallback = Default();
  if (fallback == nullptr) return nullptr;
  return smtp::TlsContext::Selecting(*fallback->Tls(), [this](std::string_view host) {
    const std::shared_ptr<const ServerCertificate> covering = Covering(host);
    return covering == nullptr ? nullptr : covering->Tls();
  });
}

}  // namespace holdfast::node
