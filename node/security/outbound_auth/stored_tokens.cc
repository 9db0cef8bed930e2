#include "node/security/outbound_auth/stored_tokens.h"

#include <string>
#include <utility>

#include "node/replication/records/stored_secret.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kStoreTimeout = absl::Seconds(10);

Tokens::Parts PartsOf(const Clock& clock, HttpsClient& https,
                      const std::unique_ptr<RecordStore>& records, std::function<size_t()> nodes) {
  return {clock,
          [&https](HttpsRequest request, HttpsClient::Done done) {
            https.Fetch(std::move(request), std::move(done));
          },
          [&records](const std::string& name) { return StoredSecret(*records, name); },
          [&records, &clock](const std::string& name, uint64_t version, const std::string& value) {
            return ReplaceSecret(*records, name, version, value, clock.Now() + kStoreTimeout);
          },
          std::move(nodes)};
}

}  // namespace

StoredTokens::StoredTokens(const Clock& clock, const std::unique_ptr<RecordStore>& records,
                           std::function<size_t()> nodes)
    : tokens_(PartsOf(clock, https_, records, std::move(nodes))) {}

void StoredTokens::Stop() {
  https_.Stop();
  tokens_.Stop();
}

}  // namespace holdfast::node
