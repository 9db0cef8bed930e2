#include "node/security/acme/acme_keys.h"

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/sha.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <memory>
#include <utility>

#include "base/check.h"

namespace holdfast::node {
namespace {

constexpr int kCoordinateBytes = 32;
constexpr size_t kRsaBits = 2048;
constexpr size_t kCommonNameBytesMax = 64;

template <typename T>
using Owned = std::unique_ptr<T, void (*)(T*)>;

std::string WebSafe(std::string_view bytes) { return absl::WebSafeBase64Escape(ToAbsl(bytes)); }

const unsigned char* Octets(const std::string& text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

absl::Status KeyError(const char* text) {
  ERR_clear_error();  // Later callers must not find these errors in OpenSSL's queue.
  return absl::InvalidArgumentError(text);
}

Owned<EVP_PKEY> ReadKey(const std::string& pem) {
  const Owned<BIO> bio(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())), BIO_free_all);
  const auto no_passphrase = [](char*, int, int, void*) { return -1; };
  return {PEM_read_bio_PrivateKey(bio.get(), nullptr, no_passphrase, nullptr), EVP_PKEY_free};
}

std::string PemOf(const Owned<EVP_PKEY>& key) {
  const Owned<BIO> bio(BIO_new(BIO_s_mem()), BIO_free_all);
  HOLDFAST_CHECK(key != nullptr && bio != nullptr);
  HOLDFAST_CHECK(
      PEM_write_bio_PrivateKey(bio.get(), key.get(), nullptr, nullptr, 0, nullptr, nullptr) == 1);
  char* text = nullptr;
  const long size = BIO_get_mem_data(bio.get(), &text);
  return {text, static_cast<size_t>(size)};
}

// Leading zeros stay, in keys and in signatures (RFC 7518 3.4, 6.2.1.2). Empty if it is too large.
std::string FixedWidth(const BIGNUM* number) {
  std::array<unsigned char, kCoordinateBytes> bytes{};
  if (BN_bn2binpad(number, bytes.data(), kCoordinateBytes) < 0) return "";
  return {bytes.begin(), bytes.end()};
}

std::string Coordinate(const EVP_PKEY* key, const char* name) {
  BIGNUM* number = nullptr;
  if (key == nullptr || EVP_PKEY_get_bn_param(key, name, &number) != 1) return "";
  return WebSafe(FixedWidth(Owned<BIGNUM>(number, BN_free).get()));
}

bool AddNames(const std::string& name, X509_REQ* request) {
  // Old mail clients compare only the common name.
  if (name.size() <= kCommonNameBytesMax &&
      X509_NAME_add_entry_by_NID(X509_REQ_get_subject_name(request), NID_commonName, MBSTRING_ASC,
                                 Octets(name), -1, -1, 0) != 1) {
    return false;
  }
  const Owned<X509_EXTENSION> names(
      X509V3_EXT_conf_nid(nullptr, nullptr, NID_subject_alt_name, format("DNS:{}", name).c_str()),
      X509_EXTENSION_free);
  STACK_OF(X509_EXTENSION)* const extensions = sk_X509_EXTENSION_new_null();
  const bool added = names != nullptr && sk_X509_EXTENSION_push(extensions, names.get()) > 0 &&
                     X509_REQ_add_extensions(request, extensions) == 1;
  sk_X509_EXTENSION_free(extensions);
  return added;
}

}  // namespace

AcmeAccountKey AcmeAccountKey::Generate() {
  return Read(PemOf({EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"), EVP_PKEY_free})).value();
}

absl::StatusOr<AcmeAccountKey> AcmeAccountKey::Read(std::string pem) {
  const Owned<EVP_PKEY> key = ReadKey(pem);
  const std::string x = Coordinate(key.get(), OSSL_PKEY_PARAM_EC_PUB_X);
  const std::string y = Coordinate(key.get(), OSSL_PKEY_PARAM_EC_PUB_Y);
  if (x.empty() || y.empty()) {
    return KeyError("the ACME account's key is damaged; run `holdfast acme enable --new-key`");
  }
  AcmeAccountKey read;
  read.pem_ = std::move(pem);
  read.jwk_ = format(R"({{"crv":"P-256","kty":"EC","x":"{}","y":"{}"}})", x, y);
  return read;
}

std::string AcmeAccountKey::Thumbprint() const {
  std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
  SHA256(Octets(jwk_), jwk_.size(), digest.data());
  return WebSafe(std::string(digest.begin(), digest.end()));
}

std::string AcmeAccountKey::Sign(std::string_view header, std::string_view payload) const {
  const std::string input = format("{}.{}", WebSafe(header), WebSafe(payload));
  const Owned<EVP_PKEY> key = ReadKey(pem_);
  const Owned<EVP_MD_CTX> context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  std::array<unsigned char, 128> der{};
  size_t size = der.size();
  HOLDFAST_CHECK(EVP_DigestSignInit(context.get(), nullptr, EVP_sha256(), nullptr, key.get()) == 1);
  HOLDFAST_CHECK(EVP_DigestSign(context.get(), der.data(), &size, Octets(input), input.size()) ==
                 1);
  const unsigned char* at = der.data();
  const Owned<ECDSA_SIG> pair(d2i_ECDSA_SIG(nullptr, &at, static_cast<long>(size)), ECDSA_SIG_free);
  HOLDFAST_CHECK(pair != nullptr);
  const std::string signature =
      FixedWidth(ECDSA_SIG_get0_r(pair.get())) + FixedWidth(ECDSA_SIG_get0_s(pair.get()));
  return format(R"({{"protected":"{}","payload":"{}","signature":"{}"}})", WebSafe(header),
                WebSafe(payload), WebSafe(signature));
}

std::string GenerateCertificateKey() {
  return PemOf({EVP_PKEY_Q_keygen(nullptr, nullptr, "RSA", kRsaBits), EVP_PKEY_free});
}

absl::StatusOr<std::string> SigningRequest(const std::string& name, const std::string& key_pem) {
  const Owned<EVP_PKEY> key = ReadKey(key_pem);
  const Owned<X509_REQ> request(X509_REQ_new(), X509_REQ_free);
  // Without a digest, OpenSSL chooses the one for the key's type.
  if (key == nullptr || !AddNames(name, request.get()) ||
      X509_REQ_set_pubkey(request.get(), key.get()) != 1 ||
      X509_REQ_sign(request.get(), key.get(), nullptr) <= 0) {
    return KeyError("the private key cannot sign a request; renew with --new-key");
  }
  unsigned char* der = nullptr;
  const int size = i2d_X509_REQ(request.get(), &der);
  HOLDFAST_CHECK(size > 0);
  std::string text = WebSafe({reinterpret_cast<const char*>(der), static_cast<size_t>(size)});
  OPENSSL_free(der);
  return text;
}

bool IsBase64Url(std::string_view text) {
  return !text.empty() && std::all_of(text.begin(), text.end(), [](unsigned char c) {
    return absl::ascii_isalnum(c) || c == '-' || c == '_';
  });
}

}  // namespace holdfast::node
