#include "node/security/tls/client_certificates.h"

namespace holdfast::node {

absl::StatusOr<std::shared_ptr<const smtp::TlsContext>> ClientCertificates::TlsWith(
    const std::string& secret, bool verify) {
  if (!read_) return absl::UnavailableError("this node has no secrets");
  HOLDFAST_ASSIGN_OR_RETURN(const LoginSecret found, read_(secret));
  const std::pair<std::string, bool> key(secret, verify);
  {
    MutexLock lock(mutex_);
    const Made& made = made_[key];
    if (made.version == found.version) return made.tls;
  }
  auto loaded = smtp::TlsContext::LoadClient({verify, "", found.value});
  if (!loaded.ok()) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "the secret `{0}`: {1}; replace it with `holdfast secret set {0} < both.pem`",
                      secret, Message(loaded.status()));
  }
  MutexLock lock(mutex_);
  made_[key] = {found.version, *loaded};
  return loaded;
}

}  // namespace holdfast::node
