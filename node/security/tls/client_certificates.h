// node/security/tls/client_certificates.h
// ClientCertificates caches TLS contexts for routes that present a client certificate. Loading the
// system's CA certificates takes milliseconds, so it is done once per version of a secret.
// Threads: thread-safe. Errors: messages say what to do.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>

#include "base/mutex.h"
#include "base/status.h"
#include "node/replication/records/token_source.h"
#include "smtp/stream/tls_context.h"

namespace holdfast::node {

class ClientCertificates {
 public:
  explicit ClientCertificates(ReadSecret read) : read_(std::move(read)) {}

  // `secret`: the name of the secret. `verify`: whether to verify the server's certificate.
  absl::StatusOr<std::shared_ptr<const smtp::TlsContext>> TlsWith(const std::string& secret,
                                                                  bool verify);

 private:
  struct Made {
    uint64_t version = 0;
    std::shared_ptr<const smtp::TlsContext> tls;
  };

  const ReadSecret read_;
  Mutex mutex_;
  std::map<std::pair<std::string, bool>, Made> made_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
