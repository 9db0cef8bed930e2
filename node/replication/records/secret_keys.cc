#include "node/replication/records/secret_keys.h"

#include <openssl/evp.h>
#include <openssl/rand.h>
#include <openssl/sha.h>
#include <unistd.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "base/ascii.h"
#include "base/characters.h"
#include "base/check.h"
#include "base/saved_text.h"
#include "base/text.h"
#include "node/common/error_detail.h"

namespace holdfast::node {
namespace {

// Each use checks the file, with one stat(). With any delay, `secret renew` right after a rotation
// would encrypt with the old key, which the operator then deletes.
constexpr absl::Duration kLookInterval = absl::ZeroDuration();
// Copying over the file truncates it first, and it may be read at that moment.
constexpr absl::Duration kKeptFor = absl::Seconds(3);
constexpr char kFormat = 1;
constexpr size_t kNonceBytes = 12;
constexpr size_t kTagBytes = 16;
constexpr size_t kKeysMax = 100;

struct FreeCipher {
  void operator()(EVP_CIPHER_CTX* context) const { EVP_CIPHER_CTX_free(context); }
};
using Cipher = std::unique_ptr<EVP_CIPHER_CTX, FreeCipher>;

const unsigned char* Bytes(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}
unsigned char* Bytes(std::string& text) { return reinterpret_cast<unsigned char*>(text.data()); }

template <size_t N>
bool FromHex(std::string_view text, std::array<unsigned char, N>& out) {
  if (text.size() != 2 * N) return false;
  for (size_t i = 0; i < N; ++i) {
    const int high = HexDigitValue(text[2 * i]);
    const int low = HexDigitValue(text[2 * i + 1]);
    if (high < 0 || low < 0) return false;
    out[i] = static_cast<unsigned char>(high << 4 | low);
  }
  return true;
}

}  // namespace

SecretKeys::SecretKeys(std::string path, const Clock& clock)
    : clock_(clock), file_(std::move(path), kLookInterval) {}

void SecretKeys::Look() {
  const absl::Duration now = clock_.SinceBoot();
  if (file_.Look(now)) {
    Found found = ReadKeys();
    if (found.keys.empty() && !keys_.empty()) {
      gone_at_ = now + kKeptFor;
    } else {
      keys_ = std::move(found.keys);
      gone_at_.reset();
    }
    problem_ = std::move(found.problem);
  }
  if (gone_at_ && now >= *gone_at_) {
    keys_.clear();
    gone_at_.reset();
  }
}

SecretKeys::Found SecretKeys::ReadKeys() const {
  Found found;
  const auto saved = SavedTextOf(file_.path(), file_.text(), SavedFormat::kCommentLines);
  if (!saved.ok()) return {{}, std::string(Message(saved.status()))};
  std::string_view rest = *saved;
  for (int line = 1; !rest.empty() && found.keys.size() < kKeysMax; ++line) {
    const size_t end = rest.find('\n');
    const std::string_view text = Trimmed(rest.substr(0, end));
    rest.remove_prefix(end == std::string_view::npos ? rest.size() : end + 1);
    if (text.empty() || text.starts_with('#')) continue;
    Key key;
    if (!FromHex(text, key.bytes)) {
      return {{},
              format("line {} of {} is not a key of 64 hexadecimal digits", line, file_.path())};
    }
    unsigned char digest[SHA256_DIGEST_LENGTH];
    SHA256(key.bytes.data(), key.bytes.size(), digest);
    std::copy_n(digest, kIdBytes, key.id.begin());
    found.keys.push_back(key);
  }
  const bool hidden =
      access(file_.path().c_str(), F_OK) == 0 && access(file_.path().c_str(), R_OK) != 0;
  found.problem =
      hidden ? format("this node has no permission to read the secrets key in {}", file_.path())
             : format("this node has no secrets key in {}", file_.path());
  return found;
}

absl::StatusOr<std::string> SecretKeys::Seal(std::string_view plain, std::string_view name,
                                             std::string_view like) {
  Key key;
  {
    MutexLock lock(mutex_);
    Look();
    // With a stored secret, a new key would be the wrong remedy.
    if (keys_.empty() && like.empty()) {
      return WithRemedy(
          MakeStatus(absl::StatusCode::kFailedPrecondition,
                     "{}: copy the file from another node, or create the cluster's first key",
                     problem_),
          {"secret key create", {}, {{"file", file_.path()}}}, " with {}");
    }
    if (like.empty()) {
      key = keys_.front();
    } else {
      HOLDFAST_ASSIGN_OR_RETURN(key, Find(like));
    }
  }
  std::string nonce(kNonceBytes, '\0');
  HOLDFAST_CHECK(RAND_bytes(Bytes(nonce), kNonceBytes) == 1) << "no randomness";
  std::string text(plain.size(), '\0');
  std::string tag(kTagBytes, '\0');
  const Cipher cipher(EVP_CIPHER_CTX_new());
  int size = 0;
  const bool done =
      EVP_EncryptInit_ex(cipher.get(), EVP_aes_256_gcm(), nullptr, key.bytes.data(),
                         Bytes(nonce)) == 1 &&
      EVP_EncryptUpdate(cipher.get(), nullptr, &size, Bytes(name), static_cast<int>(name.size())) ==
          1 &&
      EVP_EncryptUpdate(cipher.get(), Bytes(text), &size, Bytes(plain),
                        static_cast<int>(plain.size())) == 1 &&
      EVP_EncryptFinal_ex(cipher.get(), nullptr, &size) == 1 &&
      EVP_CIPHER_CTX_ctrl(cipher.get(), EVP_CTRL_GCM_GET_TAG, kTagBytes, Bytes(tag)) == 1;
  HOLDFAST_CHECK(done) << "OpenSSL cannot encrypt";
  std::string sealed(1, kFormat);
  sealed.append(key.id.begin(), key.id.end());
  return sealed + nonce + tag + text;
}

absl::StatusOr<SecretKeys::Key> SecretKeys::Find(std::string_view sealed) {
  Look();
  if (sealed.size() < 1 + kIdBytes + kNonceBytes + kTagBytes || sealed[0] != kFormat) {
    return absl::DataLossError("a secret of the cluster is damaged, or a newer build wrote it");
  }
  if (keys_.empty()) {
    return MakeStatus(absl::StatusCode::kFailedPrecondition, "{}: copy the file from another node",
                      problem_);
  }
  const unsigned char* const id = Bytes(sealed) + 1;
  const auto found = std::find_if(keys_.begin(), keys_.end(), [id](const Key& key) {
    return std::equal(key.id.begin(), key.id.end(), id);
  });
  if (found == keys_.end()) {
    return WithRemedy(MakeStatus(absl::StatusCode::kFailedPrecondition,
                                 "{} does not contain the key that encrypted the cluster's "
                                 "secrets: add it from another node's file or a copy",
                                 file_.path()),
                      {"secret key add", {"FILE"}}, ", with {}");
  }
  return *found;
}

std::string SecretKeys::NameOf(std::string_view key_id) {
  std::string digits;
  // The first byte is the format.
  for (size_t i = 1; i < key_id.size(); ++i) {
    digits += format("{:02x}", static_cast<unsigned char>(key_id[i]));
  }
  return digits;
}

std::string SecretKeys::path() {
  MutexLock lock(mutex_);
  return file_.path();
}

std::vector<std::string> SecretKeys::Ids() {
  MutexLock lock(mutex_);
  Look();
  std::vector<std::string> ids;
  for (const Key& key : keys_) ids.emplace_back(1, kFormat).append(key.id.begin(), key.id.end());
  return ids;
}

absl::Status SecretKeys::MayOpen(std::string_view sealed) {
  MutexLock lock(mutex_);
  return Find(sealed).status();
}

absl::StatusOr<std::string> SecretKeys::Open(std::string_view sealed, std::string_view name) {
  absl::StatusOr<Key> key;
  {
    MutexLock lock(mutex_);
    key = Find(sealed);
  }
  HOLDFAST_RETURN_IF_ERROR(key.status());
  const std::string nonce(sealed.substr(1 + kIdBytes, kNonceBytes));
  std::string tag(sealed.substr(1 + kIdBytes + kNonceBytes, kTagBytes));
  const std::string_view text = sealed.substr(1 + kIdBytes + kNonceBytes + kTagBytes);
  std::string plain(text.size(), '\0');
  const Cipher cipher(EVP_CIPHER_CTX_new());
  int size = 0;
  const bool done =
      EVP_DecryptInit_ex(cipher.get(), EVP_aes_256_gcm(), nullptr, key->bytes.data(),
                         Bytes(nonce)) == 1 &&
      EVP_DecryptUpdate(cipher.get(), nullptr, &size, Bytes(name), static_cast<int>(name.size())) ==
          1 &&
      EVP_DecryptUpdate(cipher.get(), Bytes(plain), &size, Bytes(text),
                        static_cast<int>(text.size())) == 1 &&
      EVP_CIPHER_CTX_ctrl(cipher.get(), EVP_CTRL_GCM_SET_TAG, kTagBytes, Bytes(tag)) == 1 &&
      EVP_DecryptFinal_ex(cipher.get(), nullptr, &size) == 1;
  if (!done) return absl::DataLossError("a secret of the cluster is damaged");
  return plain;
}

}  // namespace holdfast::node
