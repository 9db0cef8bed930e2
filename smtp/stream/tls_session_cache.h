// smtp/stream/tls_session_cache.h
// TlsSessionCache holds a client's TLS sessions for resumption (RFC 8446 2.2, RFC 5077).
//
// A resumed handshake shows no certificate, and repeats the verdict of the full one. So a cache
// belongs to one TlsContext (roots, verification, client certificate), its key has every other
// input of that verdict, and a session expires with the first certificate of a verified chain.
//
// Threads: thread-safe.
// Limits:  kSessionsMax sessions, of which the one stored longest ago is evicted. A session whose
//          certificates and ticket exceed 16 KiB is not stored.
#pragma once

#include <absl/time/time.h>

#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/mutex.h"
#include "smtp/protocol/ip_address.h"
#include "smtp/stream/host_demand.h"

struct ssl_st;  // OpenSSL's SSL and SSL_SESSION; its headers stay out of ours.
struct ssl_session_st;

namespace holdfast::smtp {

class TlsSessionCache {
 public:
  static constexpr size_t kSessionsMax = 1024;
  // Counted from the full handshake. Resumption does not extend it.
  static constexpr absl::Duration kLifetime = absl::Hours(1);

  // `demand` may be null. `source` keeps a receiver from linking the addresses of a pool.
  static std::string KeyOf(std::string_view host, const IpAddress& source, const Endpoint& peer,
                           const HostDemand* demand);
  // For a connection that has just completed a full handshake.
  static absl::Time ExpiryOf(ssl_st* ssl, absl::Time now);

  // Before the handshake: gives `ssl` the session to offer, if any, and returns its expiry.
  std::optional<absl::Time> Offer(const std::string& key, ssl_st* ssl, absl::Time now);
  // Returns false if the server has not issued a session yet; TLS 1.3 does so after the handshake.
  bool Store(const std::string& key, ssl_st* ssl, absl::Time expiry);
  // No session is offered or stored under this key for kLifetime.
  void Disable(const std::string& key, absl::Time now);

 private:
  struct Entry {
    std::string key;
    std::shared_ptr<const ssl_session_st> session;  // Null: disabled.
    absl::Time expiry;
  };

  void Put(Entry entry) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Erase(std::string_view key) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  Mutex mutex_;
  std::list<Entry> entries_ ABSL_GUARDED_BY(mutex_);  // Oldest first.
  std::map<std::string_view, std::list<Entry>::iterator> by_key_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::smtp
