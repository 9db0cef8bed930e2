#include "smtp/stream/tls_session_cache.h"

#include <openssl/ssl.h>
#include <openssl/x509.h>

#include <algorithm>
#include <ctime>
#include <utility>

#include "base/text.h"

namespace holdfast::smtp {
namespace {

constexpr size_t kSessionBytesMax = size_t{16} * 1024;

// OpenSSL invalidates the session of a connection that ends without close_notify, as SMTP
// connections do. So no connection gets the cached object itself.
std::shared_ptr<SSL_SESSION> CopyOfSession(const SSL_SESSION* session) {
  return {SSL_SESSION_dup(session), &SSL_SESSION_free};
}

size_t SessionBytes(SSL* ssl) {
  size_t bytes = 0;
  SSL_SESSION_get0_ticket(SSL_get0_session(ssl), nullptr, &bytes);
  const STACK_OF(X509)* const chain = SSL_get_peer_cert_chain(ssl);
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    bytes += static_cast<size_t>(std::max(0, i2d_X509(sk_X509_value(chain, i), nullptr)));
  }
  return bytes;
}

}  // namespace

std::string TlsSessionCache::KeyOf(std::string_view host, const IpAddress& source,
                                   const Endpoint& peer, const HostDemand* demand) {
  // Texts have their length in front, so that different inputs never give one key.
  std::string key = format("{} {} {}:{}", source.ToString(), peer.ToString(), host.size(), host);
  if (demand == nullptr) return key;
  key += format(" kind {}", static_cast<int>(demand->kind));
  for (const std::string& name : demand->names) key += format(" name {}:{}", name.size(), name);
  std::vector<std::string> records;  // DNS returns them in any order.
  records.reserve(demand->tlsa.size());
  for (const TlsaRecord& one : demand->tlsa) {
    records.push_back(format(" tlsa {} {} {} {}:{}", one.usage, one.selector, one.matching_type,
                             one.association.size(), one.association));
  }
  std::sort(records.begin(), records.end());
  for (const std::string& record : records) key += record;
  return key;
}

absl::Time TlsSessionCache::ExpiryOf(SSL* ssl, absl::Time now) {
  absl::Time expiry = now + kLifetime;
  if (SSL_get_verify_result(ssl) != X509_V_OK) return expiry;
  const STACK_OF(X509)* const chain = SSL_get0_verified_chain(ssl);
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    struct tm parts{};
    if (ASN1_TIME_to_tm(X509_get0_notAfter(sk_X509_value(chain, i)), &parts) != 1) return now;
    expiry = std::min(expiry, absl::FromTM(parts, absl::UTCTimeZone()));
  }
  return expiry;
}

std::optional<absl::Time> TlsSessionCache::Offer(const std::string& key, SSL* ssl, absl::Time now) {
  MutexLock lock(mutex_);
  const auto found = by_key_.find(key);
  if (found == by_key_.end()) return std::nullopt;
  const Entry& entry = *found->second;
  // The second case means that the clock was set back.
  if (now >= entry.expiry || now < entry.expiry - kLifetime - absl::Minutes(1)) {
    Erase(key);
    return std::nullopt;
  }
  if (entry.session == nullptr) return std::nullopt;
  if (SSL_set_session(ssl, CopyOfSession(entry.session.get()).get()) != 1) return std::nullopt;
  return entry.expiry;
}

bool TlsSessionCache::Store(const std::string& key, SSL* ssl, absl::Time expiry) {
  const SSL_SESSION* const current = SSL_get0_session(ssl);
  if (current == nullptr || SSL_SESSION_is_resumable(current) != 1) return false;
  if (key.size() + SessionBytes(ssl) > kSessionBytesMax) return true;
  Entry entry{key, CopyOfSession(current), expiry};
  if (entry.session == nullptr) return true;
  MutexLock lock(mutex_);
  const auto found = by_key_.find(key);
  if (found == by_key_.end() || found->second->session != nullptr) Put(std::move(entry));
  return true;
}

void TlsSessionCache::Disable(const std::string& key, absl::Time now) {
  MutexLock lock(mutex_);
  Put({key, nullptr, now + kLifetime});
}

void TlsSessionCache::Put(Entry entry) {
  Erase(entry.key);
  if (entries_.size() == kSessionsMax) Erase(entries_.front().key);
  const auto added = entries_.insert(entries_.end(), std::move(entry));
  by_key_.emplace(added->key, added);
}

void TlsSessionCache::Erase(std::string_view key) {
  if (const auto node = by_key_.extract(key)) entries_.erase(node.mapped());
}

}  // namespace holdfast::smtp
