// node/security/acme/acme_client.h
// AcmeClient speaks RFC 8555 with one CA, for one account. An order's URL and key are all that it
// needs to continue the order, so another node's client can take over at any point.
// Threads:  one at a time. Calls block in `fetch`, but never wait for the CA to make progress.
// Lifetime: the clock outlives it.
// Errors:   as AcmeStep, with the CA's own words.
#pragma once

#include <google/protobuf/struct.pb.h>

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "node/common/https_client.h"
#include "node/security/acme/acme_keys.h"
#include "node/security/acme/acme_plan.h"

namespace holdfast::node {

using AcmeFetch = std::function<absl::StatusOr<HttpsAnswer>(HttpsRequest)>;

class AcmeClient {
 public:
  AcmeClient(record::AcmeAccount account, AcmeAccountKey key, AcmeFetch fetch, const Clock& clock);

  // Reads the directory, and creates or finds the account and updates its contact. Returns the
  // failure, if any. The other calls do this when necessary.
  std::optional<AcmeStep> Register();
  AcmeStep Place(const std::string& name);
  // Does what the order's state asks for. The nodes must already answer challenges.
  AcmeStep Continue(const std::string& name, const std::string& url, const std::string& key_pem);

 private:
  struct Reply {
    HttpsAnswer http;
    google::protobuf::Value json;
    absl::Time retry_after = absl::UnixEpoch();
    std::string error;  // The problem's type, such as "badNonce".
    std::optional<AcmeStep> failure;
  };

  Reply Send(const std::string& url, std::optional<std::string> body);
  // An empty payload makes it a POST-as-GET.
  Reply Post(const std::string& url, std::string_view payload = "");
  std::optional<AcmeStep> FindAccount();
  AcmeStep Authorize(const std::string& name, const Reply& order);
  AcmeStep Finalize(const std::string& name, const Reply& order, const std::string& key_pem);
  AcmeStep Download(const Reply& order);

  const record::AcmeAccount account_;
  const AcmeAccountKey key_;
  const AcmeFetch fetch_;
  const Clock& clock_;
  google::protobuf::Value directory_;
  std::string account_url_;
  std::string nonce_;
  // By name, the challenge whose validation was requested. Some CAs show it as pending meanwhile.
  std::map<std::string, std::string> requested_;
};

}  // namespace holdfast::node
