#include "smtp/dkim/dkim_key.h"

#include <absl/strings/escaping.h>
#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <openssl/x509.h>

#include <algorithm>

#include "base/ascii.h"
#include "base/check.h"
#include "base/text.h"
#include "smtp/dkim/dkim_canonical.h"

namespace holdfast::smtp {
namespace {

constexpr size_t kZoneStringBytes = 255;
constexpr uint32_t kEd25519Bytes = 32;

struct FreeBio {
  void operator()(BIO* bio) const { BIO_free(bio); }
};
using Bio = std::unique_ptr<BIO, FreeBio>;
struct FreeDigest {
  void operator()(EVP_MD_CTX* context) const { EVP_MD_CTX_free(context); }
};
using DigestContext = std::unique_ptr<EVP_MD_CTX, FreeDigest>;

std::string TextIn(const Bio& bio) {
  char* text = nullptr;
  const long bytes = BIO_get_mem_data(bio.get(), &text);
  return std::string(text, static_cast<size_t>(std::max(0L, bytes)));
}

std::string WithoutBlanks(std::string_view text) {
  std::string out;
  for (const char c : text) {
    if (c != ' ' && c != '\t' && c != '\r' && c != '\n') out.push_back(c);
  }
  return out;
}

// With EVP_sha256() OpenSSL would search its providers at each use.
const EVP_MD* Sha256Method() {
  static const EVP_MD* const kMethod = EVP_MD_fetch(nullptr, "SHA256", nullptr);
  return kMethod;
}

std::string Sha256(std::string_view text) {
  std::string hash(EVP_MAX_MD_SIZE, '\0');
  unsigned int size = 0;
  HOLDFAST_CHECK(EVP_Digest(text.data(), text.size(), reinterpret_cast<unsigned char*>(hash.data()),
                            &size, Sha256Method(), nullptr) == 1)
      << "SHA-256";
  hash.resize(size);
  return hash;
}

struct FreeKeyContext {
  void operator()(EVP_PKEY_CTX* context) const { EVP_PKEY_CTX_free(context); }
};
using KeyContext = std::unique_ptr<EVP_PKEY_CTX, FreeKeyContext>;

KeyContext NewRsaSigner(EVP_PKEY* key) {
  if (EVP_PKEY_get_base_id(key) != EVP_PKEY_RSA) return nullptr;
  KeyContext context(EVP_PKEY_CTX_new_from_pkey(nullptr, key, nullptr));
  const bool ready = context != nullptr && EVP_PKEY_sign_init(context.get()) == 1 &&
                     EVP_PKEY_CTX_set_rsa_padding(context.get(), RSA_PKCS1_PADDING) == 1 &&
                     EVP_PKEY_CTX_set_signature_md(context.get(), Sha256Method()) == 1;
  ERR_clear_error();
  return ready ? std::move(context) : nullptr;
}

// Keeps OpenSSL from prompting for the passphrase of an encrypted key.
int NoPassphrase(char*, int, int, void*) { return -1; }

EVP_PKEY* ReadPem(std::string_view text) {
  const Bio bio(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
  return PEM_read_bio_PrivateKey(bio.get(), nullptr, &NoPassphrase, nullptr);
}

// Empty if the text is not Base64.
std::string KeyOctets(std::string_view base64) {
  std::string octets;
  return absl::Base64Unescape(ToAbsl(WithoutBlanks(base64)), &octets) ? octets : "";
}

EVP_PKEY* ReadDer(std::string_view der) {
  const auto* bytes = reinterpret_cast<const unsigned char*>(der.data());
  return d2i_AutoPrivateKey(nullptr, &bytes, static_cast<long>(der.size()));
}

EVP_PKEY* ReadEd25519Seed(std::string_view seed) {
  return EVP_PKEY_new_raw_private_key(
      EVP_PKEY_ED25519, nullptr, reinterpret_cast<const unsigned char*>(seed.data()), seed.size());
}

}  // namespace

struct DkimKey::Key {
  explicit Key(EVP_PKEY* of) : pkey(of) {}
  ~Key() { EVP_PKEY_free(pkey); }
  Key(const Key&) = delete;
  Key& operator=(const Key&) = delete;

  EVP_PKEY* const pkey;
  // Each signature uses a copy, which is much cheaper than a new one. Null for other kinds of key.
  const KeyContext rsa_signer = NewRsaSigner(pkey);
};

absl::StatusOr<DkimKey> DkimKey::Check(std::shared_ptr<const Key> key) {
  const int kind = EVP_PKEY_get_base_id(key->pkey);
  DkimKey made(std::move(key));
  if (kind == EVP_PKEY_ED25519) return made;
  if (kind != EVP_PKEY_RSA) return absl::InvalidArgumentError("it is not an RSA or Ed25519 key");
  if (made.bits() < kDkimBitsLeast) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "the key has {} bits: receivers require at least {}", made.bits(),
                      kDkimBitsLeast);
  }
  if (made.bits() > kDkimBitsMax) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "the key has {} bits: many receivers support at most {}", made.bits(),
                      kDkimBitsMax);
  }
  return made;
}

absl::StatusOr<DkimKey> DkimKey::Generate(uint32_t bits) {
  if (bits < kDkimBitsLeast || bits > kDkimBitsMax) {
    return MakeStatus(absl::StatusCode::kInvalidArgument, "a key must have {} to {} bits",
                      kDkimBitsLeast, kDkimBitsMax);
  }
  EVP_PKEY* const pkey = EVP_RSA_gen(bits);
  ERR_clear_error();
  if (pkey == nullptr) return absl::InternalError("OpenSSL failed to generate an RSA key");
  return Check(std::make_shared<const Key>(pkey));
}

absl::StatusOr<DkimKey> DkimKey::GenerateEd25519() {
  EVP_PKEY* const pkey = EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519");
  ERR_clear_error();
  if (pkey == nullptr) return absl::InternalError("OpenSSL failed to generate an Ed25519 key");
  return Check(std::make_shared<const Key>(pkey));
}

absl::StatusOr<DkimKey> DkimKey::Parse(std::string_view text) {
  EVP_PKEY* pkey = ReadPem(text);
  const std::string octets = pkey == nullptr ? KeyOctets(text) : "";
  if (pkey == nullptr) pkey = ReadDer(octets);
  const bool has_public_key = pkey == nullptr && octets.size() == size_t{2} * kEd25519Bytes;
  if (has_public_key || (pkey == nullptr && octets.size() == kEd25519Bytes)) {
    pkey = ReadEd25519Seed(std::string_view(octets).substr(0, kEd25519Bytes));
  }
  ERR_clear_error();
  if (pkey != nullptr) {
    absl::StatusOr<DkimKey> key = Check(std::make_shared<const Key>(pkey));
    if (key.ok() && has_public_key && key->PublicKey() != Base64(octets.substr(kEd25519Bytes))) {
      return absl::InvalidArgumentError(
          "the Ed25519 key is damaged: its public half does not match its private half");
    }
    return key;
  }
  if (text.contains("ENCRYPTED")) {
    return absl::InvalidArgumentError(
        "the key has a passphrase: remove it with `openssl pkey -in FILE -out PLAIN`");
  }
  return absl::InvalidArgumentError("it is not a private key in PEM or Base64");
}

std::string DkimKey::Pem() const {
  const Bio bio(BIO_new(BIO_s_mem()));
  HOLDFAST_CHECK(bio != nullptr && PEM_write_bio_PKCS8PrivateKey(bio.get(), key_->pkey, nullptr,
                                                                 nullptr, 0, nullptr, nullptr) == 1)
      << "PEM";
  return TextIn(bio);
}

std::string DkimKey::PublicKey() const {
  if (is_ed25519()) {
    std::string raw(kEd25519Bytes, '\0');
    size_t size = raw.size();
    HOLDFAST_CHECK(EVP_PKEY_get_raw_public_key(
                       key_->pkey, reinterpret_cast<unsigned char*>(raw.data()), &size) == 1 &&
                   size == raw.size())
        << "Ed25519";
    return absl::Base64Escape(raw);
  }
  const Bio bio(BIO_new(BIO_s_mem()));
  HOLDFAST_CHECK(bio != nullptr && i2d_PUBKEY_bio(bio.get(), key_->pkey) == 1) << "DER";
  return absl::Base64Escape(TextIn(bio));
}

uint32_t DkimKey::bits() const {
  return is_ed25519() ? 8 * kEd25519Bytes : static_cast<uint32_t>(EVP_PKEY_get_bits(key_->pkey));
}

bool DkimKey::is_ed25519() const { return EVP_PKEY_get_base_id(key_->pkey) == EVP_PKEY_ED25519; }

absl::StatusOr<std::string> DkimKey::Sign(std::string_view text) const {
  const std::string hash = Sha256(text);
  const auto* const in = reinterpret_cast<const unsigned char*>(hash.data());
  std::string signature(static_cast<size_t>(EVP_PKEY_get_size(key_->pkey)), '\0');
  auto* const out = reinterpret_cast<unsigned char*>(signature.data());
  size_t size = signature.size();
  bool signed_now = false;
  if (is_ed25519()) {
    // RFC 8463 3: Ed25519 signs the SHA-256 hash as if that were the text.
    const DigestContext context(EVP_MD_CTX_new());
    signed_now = context != nullptr &&
                 EVP_DigestSignInit(context.get(), nullptr, nullptr, nullptr, key_->pkey) == 1 &&
                 EVP_DigestSign(context.get(), out, &size, in, hash.size()) == 1;
  } else if (key_->rsa_signer != nullptr) {
    const KeyContext context(EVP_PKEY_CTX_dup(key_->rsa_signer.get()));
    signed_now =
        context != nullptr && EVP_PKEY_sign(context.get(), out, &size, in, hash.size()) == 1;
  }
  ERR_clear_error();
  if (!signed_now) return absl::InternalError("OpenSSL could not sign with this key");
  signature.resize(size);
  return signature;
}

std::string DkimRecordText(std::string_view public_key, std::string_view kind) {
  return format("v=DKIM1; k={}; p={}", kind, public_key);
}

std::string DkimZoneText(std::string_view record_text) {
  std::string text;
  while (!record_text.empty()) {
    const std::string_view piece = record_text.substr(0, kZoneStringBytes);
    text += format("{}\"{}\"", text.empty() ? "" : " ", piece);
    record_text.remove_prefix(piece.size());
  }
  return text;
}

std::string PublicKeyIn(std::string_view record_text) {
  const std::string text = WithoutBlanks(record_text);
  for (std::string_view rest = text; !rest.empty();) {
    const std::string_view tag = rest.substr(0, rest.find(';'));
    if (tag.starts_with("p=")) return std::string(tag.substr(2));
    rest.remove_prefix(std::min(tag.size() + 1, rest.size()));
  }
  return "";
}

struct DkimBodyHash::Digest {
  DigestContext context{EVP_MD_CTX_new()};
  RelaxedBody body{[this](std::string_view text) {
    HOLDFAST_CHECK(EVP_DigestUpdate(context.get(), text.data(), text.size()) == 1) << "SHA-256";
  }};
};

DkimBodyHash::DkimBodyHash() : digest_(std::make_unique<Digest>()) {
  HOLDFAST_CHECK(digest_->context != nullptr &&
                 EVP_DigestInit_ex(digest_->context.get(), Sha256Method(), nullptr) == 1)
      << "SHA-256";
}

DkimBodyHash::~DkimBodyHash() = default;

void DkimBodyHash::Feed(std::string_view bytes) { digest_->body.Feed(bytes); }

std::string DkimBodyHash::Finish() {
  digest_->body.Finish();
  std::string sha256(EVP_MAX_MD_SIZE, '\0');
  unsigned int size = 0;
  HOLDFAST_CHECK(EVP_DigestFinal_ex(digest_->context.get(),
                                    reinterpret_cast<unsigned char*>(sha256.data()), &size) == 1)
      << "SHA-256";
  sha256.resize(size);
  return sha256;
}

}  // namespace holdfast::smtp
