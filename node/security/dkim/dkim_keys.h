// node/security/dkim/dkim_keys.h
// DkimKeys provides delivery attempts with the current signing keys of a domain.
// Threads:  thread-safe; each call costs a binary search. A key is parsed once per record version.
// Lifetime: `records` and `secrets` outlive it.
// Limits:   caches up to kReadMax keys and kToldMax queue ids.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "base/status.h"
#include "node/replication/control/records.h"
#include "node/replication/records/secret_keys.h"
#include "smtp/dkim/dkim_key.h"
#include "smtp/dkim/dkim_signature.h"

namespace holdfast::node {

struct DkimSigningKey {
  smtp::DkimName name;
  smtp::DkimKey key;
};

class DkimKeys {
 public:
  static constexpr size_t kReadMax = 5'000;
  static constexpr size_t kToldMax = 10'000;

  DkimKeys(const RecordHolder& records, SecretKeys& secrets)
      : records_(records), secrets_(secrets) {}

  // Whether any domain has a key. If not, messages need no inspection.
  bool any() const;
  // Whether mail from this domain is signed.
  bool Has(std::string_view domain) const;
  // All keys that sign the domain's mail: the RSA key of the domain or its nearest parent, its
  // Ed25519 companion, and the keys of `also`, the relay's own domain, and of `cfbl` (both may be
  // empty). An error says why this node cannot read a key, and what to do.
  absl::StatusOr<std::vector<std::shared_ptr<const DkimSigningKey>>> For(
      std::string_view domain, std::string_view also, std::string_view cfbl = "");
  // True on the first call for a message, so that sending it unsigned is logged once. May be true
  // again after kToldMax other messages.
  bool IsFirstReport(const std::string& queue_id);

 private:
  absl::StatusOr<std::shared_ptr<const DkimSigningKey>> ReadKey(const RecordRow& row);

  struct Read {
    uint64_t version = 0;  // The record's version.
    std::shared_ptr<const DkimSigningKey> key;
  };

  const RecordHolder& records_;
  SecretKeys& secrets_;
  Mutex mutex_;
  std::map<std::string, Read, std::less<>> read_ ABSL_GUARDED_BY(mutex_);  // By record.
  std::set<std::string> told_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
