#include "node/security/auth/imported_password.h"

#include <crypt.h>
#include <openssl/evp.h>

#include <cerrno>
#include <memory>

#include "base/ascii.h"
#include "node/objects/password_hash.h"
#include "node/security/auth/password.h"
#include "node/security/auth/user_keys.h"

namespace holdfast::node {
namespace {

constexpr size_t kImportSaltBytes = 16;

absl::StatusOr<std::string> CryptOf(const std::string& password, const std::string& setting) {
  const auto memory = std::make_unique<crypt_data>();
  const char* const result =
      crypt_rn(password.c_str(), setting.c_str(), memory.get(), sizeof(crypt_data));
  if (result != nullptr) return std::string(result);
  if (errno == ERANGE) return std::string();  // No hash has a password as long as this.
  return absl::UnavailableError("libcrypt cannot compute the imported hash");
}

absl::StatusOr<std::string> DigestOf(const std::string& password, const PasswordHash& like) {
  const EVP_MD* const digest = EVP_get_digestbyname(like.digest);
  const std::string input = password + like.salt;
  unsigned char bytes[EVP_MAX_MD_SIZE];
  auto size = static_cast<unsigned int>(like.value.size());
  const bool done =
      digest != nullptr &&
      1 == (like.method == PasswordHash::Method::kPbkdf2
                ? PKCS5_PBKDF2_HMAC(password.data(), static_cast<int>(password.size()),
                                    reinterpret_cast<const unsigned char*>(like.salt.data()),
                                    static_cast<int>(like.salt.size()),
                                    static_cast<int>(like.iterations), digest,
                                    static_cast<int>(size), bytes)
                : EVP_Digest(input.data(), input.size(), bytes, &size, digest, nullptr));
  if (!done) return absl::UnavailableError("OpenSSL cannot compute the imported hash");
  return std::string(reinterpret_cast<const char*>(bytes), size);
}

record::PasswordKeys NewPasswordKeys(const ScramKeys& made, absl::Time now) {
  record::PasswordKeys keys;
  keys.set_stored_key(made.stored_key);
  keys.set_server_key(made.server_key);
  keys.set_set_us(absl::ToUnixMicros(now));
  return keys;
}

}  // namespace

absl::Status ImportPassword(std::string_view text, absl::Time now, record::User* user,
                            record::UserKeys* keys) {
  HOLDFAST_ASSIGN_OR_RETURN(PasswordHash hash, ReadPasswordHash(text));
  if (hash.method == PasswordHash::Method::kScram) {
    keys->set_salt(hash.salt);
    keys->set_iterations(hash.iterations);
    *keys->add_passwords() = NewPasswordKeys({hash.value, hash.server_key}, now);
    return absl::OkStatus();
  }
  if (hash.method == PasswordHash::Method::kCleartext) {
    if (SetPassword(hash.value, now, absl::ZeroDuration(), keys).ok()) return absl::OkStatus();
    // SASLprep excludes it, but PLAIN and LOGIN can carry it.
    hash.salt = RandomBytes(kImportSaltBytes);
    hash.digest = "SHA512";
    HOLDFAST_ASSIGN_OR_RETURN(const std::string digest, DigestOf(hash.value, hash));
    return ImportPassword("{SSHA512}" + Base64(digest + hash.salt), now, user, keys);
  }
  user->set_imported_scheme(std::string(hash.scheme));
  keys->set_imported_hash(std::string(text));
  keys->set_salt(RandomBytes(kImportSaltBytes));
  keys->set_iterations(kScramIterations);
  return absl::OkStatus();
}

absl::Status CheckImportedPassword(const std::string& password, const record::UserKeys& keys) {
  HOLDFAST_ASSIGN_OR_RETURN(const PasswordHash hash, ReadPasswordHash(keys.imported_hash()));
  const bool is_crypt = hash.method == PasswordHash::Method::kCrypt;
  if (!is_crypt && hash.digest == nullptr) return absl::DataLossError("the hash is damaged");
  HOLDFAST_ASSIGN_OR_RETURN(const std::string computed,
                            is_crypt ? CryptOf(password, hash.value) : DigestOf(password, hash));
  const bool fits =
      SameBytes(computed, hash.value) && !password.empty() && !password.contains('\0');
  return fits ? absl::OkStatus() : absl::UnauthenticatedError("wrong password");
}

std::optional<record::PasswordKeys> ConvertedPassword(const std::string& password,
                                                      const record::UserKeys& keys,
                                                      absl::Time now) {
  const absl::StatusOr<PasswordHash> hash = ReadPasswordHash(keys.imported_hash());
  const absl::StatusOr<std::string> prepared = PreparedPassword(password);
  if (!hash.ok() || !prepared.ok() || password.size() >= hash->significant_bytes) return {};
  return NewPasswordKeys(KeysOf(*prepared, keys.salt(), keys.iterations()), now);
}

}  // namespace holdfast::node
