#include "node/security/auth/password.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>
#include <openssl/sha.h>

#include "base/check.h"

namespace holdfast::node {
namespace {

constexpr size_t kHashBytes = 32;

const unsigned char* Bytes(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}
unsigned char* Bytes(std::string& text) { return reinterpret_cast<unsigned char*>(text.data()); }

std::string Sha256(std::string_view text) {
  std::string hash(kHashBytes, '\0');
  SHA256(Bytes(text), text.size(), Bytes(hash));
  return hash;
}

}  // namespace

ScramKeys KeysOf(const std::string& password, std::string_view salt, uint32_t iterations) {
  std::string salted(kHashBytes, '\0');
  const bool done =
      PKCS5_PBKDF2_HMAC(password.data(), static_cast<int>(password.size()), Bytes(salt),
                        static_cast<int>(salt.size()), static_cast<int>(iterations), EVP_sha256(),
                        static_cast<int>(kHashBytes), Bytes(salted)) == 1;
  HOLDFAST_CHECK(done) << "OpenSSL can't hash";
  return {Sha256(HmacSha256(salted, "Client Key")), HmacSha256(salted, "Server Key")};
}

bool SameBytes(std::string_view a, std::string_view b) {
  return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

std::string HmacSha256(std::string_view key, std::string_view text) {
  std::string hash(kHashBytes, '\0');
  HOLDFAST_CHECK(HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), Bytes(text),
                      text.size(), Bytes(hash), nullptr) != nullptr)
      << "OpenSSL can't hash";
  return hash;
}

bool ProofFits(std::string_view proof, std::string_view messages, std::string_view stored_key) {
  std::string client_key = HmacSha256(stored_key, messages);
  if (proof.size() != client_key.size()) return false;
  for (size_t i = 0; i < proof.size(); ++i) client_key[i] ^= proof[i];
  return SameBytes(Sha256(client_key), stored_key);
}

std::string RandomBytes(size_t count) {
  std::string bytes(count, '\0');
  HOLDFAST_CHECK(RAND_bytes(Bytes(bytes), static_cast<int>(count)) == 1) << "no randomness";
  return bytes;
}

}  // namespace holdfast::node
