#include "node/common/campaign_id.h"

#include <openssl/sha.h>

#include "base/text.h"

namespace holdfast::node {

std::string CampaignId(std::string_view owner, std::string_view name) {
  constexpr std::string_view kCrockfordDigits = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";
  const std::string text = format("{}:{}{}", owner.size(), owner, name);
  unsigned char digest[SHA256_DIGEST_LENGTH];
  SHA256(reinterpret_cast<const unsigned char*>(text.data()), text.size(), digest);
  std::string id = "Z";
  for (int i = 0; i < 15; ++i) id.push_back(kCrockfordDigits[digest[i] % 32]);
  return id;
}

}  // namespace holdfast::node
