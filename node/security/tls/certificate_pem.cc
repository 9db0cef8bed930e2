#include "node/security/tls/certificate_pem.h"

#include <absl/cleanup/cleanup.h>
#include <absl/strings/escaping.h>
#include <fmt/ranges.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/sha.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <memory>
#include <utility>

#include "base/check.h"
#include "base/saved_text.h"
#include "base/text.h"
#include "smtp/protocol/dns_records.h"
#include "smtp/protocol/reply.h"

namespace holdfast::node {
namespace {

constexpr absl::StatusCode kBadPem = absl::StatusCode::kInvalidArgument;
constexpr std::string_view kPemBegin = "-----BEGIN ";
constexpr std::string_view kPemDashes = "-----";
constexpr size_t kPemCertificatesMax = 300;
constexpr size_t kNameBytesMax = 253;

struct FreeOpenSsl {
  void operator()(X509* object) const { X509_free(object); }
  void operator()(EVP_PKEY* object) const { EVP_PKEY_free(object); }
  void operator()(BIO* object) const { BIO_free(object); }
  void operator()(X509_STORE* object) const { X509_STORE_free(object); }
  void operator()(X509_STORE_CTX* object) const { X509_STORE_CTX_free(object); }
  void operator()(STACK_OF(X509) * object) const { sk_X509_free(object); }
  void operator()(GENERAL_NAMES* object) const { GENERAL_NAMES_free(object); }
};
template <typename Object>
using Owned = std::unique_ptr<Object, FreeOpenSsl>;

std::string Asn1Text(const ASN1_STRING* string) {
  unsigned char* bytes = nullptr;
  const int size = ASN1_STRING_to_UTF8(&bytes, string);
  if (size < 0) return "";
  std::string text = smtp::Printable(
      {reinterpret_cast<const char*>(bytes), static_cast<size_t>(size)}, kNameBytesMax);
  OPENSSL_free(bytes);
  return text;
}

std::string NamePart(const X509_NAME* name, int nid) {
  const int index = X509_NAME_get_index_by_NID(name, nid, -1);
  return index < 0 ? "" : Asn1Text(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, index)));
}

absl::Time Asn1Time(const ASN1_TIME* time) {
  struct tm parts{};
  return ASN1_TIME_to_tm(time, &parts) == 1 ? absl::FromTM(parts, absl::UTCTimeZone())
                                            : absl::UnixEpoch();
}

CertificateFacts FactsOf(X509* certificate) {
  CertificateFacts facts;
  const Owned<GENERAL_NAMES> names(static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* const name = sk_GENERAL_NAME_value(names.get(), i);
    if (name->type == GEN_DNS) facts.names.push_back(smtp::NormalName(Asn1Text(name->d.dNSName)));
  }
  if (facts.names.empty()) {
    facts.names.push_back(
        smtp::NormalName(NamePart(X509_get_subject_name(certificate), NID_commonName)));
  }
  std::erase(facts.names, "");
  facts.issuer = NamePart(X509_get_issuer_name(certificate), NID_organizationName);
  if (facts.issuer.empty())
    facts.issuer = NamePart(X509_get_issuer_name(certificate), NID_commonName);
  facts.not_before = Asn1Time(X509_get0_notBefore(certificate));
  facts.not_after = Asn1Time(X509_get0_notAfter(certificate));
  facts.self_signed = X509_self_signed(certificate, /*verify_signature=*/1) == 1;
  std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
  X509_digest(certificate, EVP_sha256(), digest.data(), nullptr);
  facts.sha256 = format("{:02x}", fmt::join(digest, ""));
  ERR_clear_error();  // Later callers must not find these errors in OpenSSL's queue.
  return facts;
}

template <typename Write>
std::string WrittenPem(const Write& write) {
  const Owned<BIO> out(BIO_new(BIO_s_mem()));
  HOLDFAST_CHECK(out != nullptr) << "out of memory for PEM text";
  if (write(out.get()) != 1) return "";
  char* text = nullptr;
  const auto size = static_cast<size_t>(BIO_get_mem_data(out.get(), &text));
  return {text, size};
}

// The certificates and the key of several files.
class PemContent {
 public:
  absl::Status Add(const PemFile& file);
  // The key's certificate, then its issuers.
  absl::StatusOr<std::vector<X509*>> Chain() const;

  X509* first() const { return certificates_.empty() ? nullptr : certificates_.front().get(); }
  const auto& certificates() const { return certificates_; }
  EVP_PKEY* key() const { return key_.get(); }

 private:
  absl::Status AddBlock(std::string_view label, std::string_view body);
  // The matching certificate that expires last, or null.
  template <typename Matches>
  X509* Latest(const Matches& matches) const {
    X509* found = nullptr;
    for (const Owned<X509>& one : certificates_) {
      if (!matches(one.get())) continue;
      if (found == nullptr ||
          ASN1_TIME_compare(X509_get0_notAfter(one.get()), X509_get0_notAfter(found)) > 0) {
        found = one.get();
      }
    }
    return found;
  }

  std::vector<Owned<X509>> certificates_;
  Owned<EVP_PKEY> key_;
  std::string key_file_;
  std::vector<std::string> files_;
};

// OpenSSL's own reader skips a block whose first line is indented or follows other text.
absl::Status PemContent::Add(const PemFile& file) {
  files_.push_back(file.name);
  const SavedText saved = DecodeSavedText(file.text, SavedFormat::kPem);
  if (!saved.problem.empty() && !saved.is_binary)
    return MakeStatus(kBadPem, "{}:{}: {}", file.name, saved.line, saved.problem);
  const std::string& text = saved.text;
  size_t at = text.find(kPemBegin);
  if (at == std::string::npos) {
    if (file.text.empty()) return MakeStatus(kBadPem, "{} is empty", file.name);
    return MakeStatus(kBadPem,
                      "{} is not in PEM format; convert PKCS #12 with `openssl pkcs12 -noenc -in "
                      "FILE`, and DER with `openssl x509 -inform der -in FILE`",
                      file.name);
  }
  while (at != std::string::npos) {
    const std::string_view rest = std::string_view(text).substr(at + kPemBegin.size());
    const std::string_view label = rest.substr(0, rest.find(kPemDashes));
    const size_t body = label.size() + kPemDashes.size();
    const size_t end = rest.find(format("-----END {}-----", label), body);
    const absl::Status added =
        end == std::string_view::npos
            ? absl::InvalidArgumentError("the block has no END line; the file is incomplete")
            : AddBlock(label, rest.substr(body, end - body));
    if (!added.ok()) {
      return MakeStatus(kBadPem, "{}:{}: {}", file.name,
                        std::ranges::count(text.substr(0, at), '\n') + 1, Message(added));
    }
    at = text.find(kPemBegin, at + kPemBegin.size() + end);
  }
  return absl::OkStatus();
}

absl::Status PemContent::AddBlock(std::string_view label, std::string_view body) {
  if (label == "ENCRYPTED PRIVATE KEY" || body.contains(",ENCRYPTED")) {
    return absl::InvalidArgumentError(
        "the private key is encrypted; remove the passphrase with `openssl pkey -in FILE`");
  }
  if (label == "PKCS7") {
    return absl::InvalidArgumentError("convert PKCS #7 with `openssl pkcs7 -print_certs -in FILE`");
  }
  std::string der;
  if (!absl::Base64Unescape(ToAbsl(body), &der)) der.clear();
  const auto* bytes = reinterpret_cast<const unsigned char*>(der.data());
  if (label.ends_with("CERTIFICATE")) {
    Owned<X509> certificate(d2i_X509(nullptr, &bytes, std::ssize(der)));
    if (certificate == nullptr) return absl::InvalidArgumentError("the certificate is damaged");
    if (certificates_.size() == kPemCertificatesMax) {
      return MakeStatus(kBadPem, "more than {} certificates", kPemCertificatesMax);
    }
    certificates_.push_back(std::move(certificate));
  } else if (label.ends_with("PRIVATE KEY")) {
    Owned<EVP_PKEY> key(d2i_AutoPrivateKey(nullptr, &bytes, std::ssize(der)));
    if (key == nullptr)
      return absl::InvalidArgumentError("the private key is damaged, or is not a TLS key");
    if (key_ != nullptr && EVP_PKEY_eq(key.get(), key_.get()) != 1) {
      return MakeStatus(kBadPem,
                        "a second private key, after that in {}; import one certificate at a time",
                        key_file_);
    }
    key_ = std::move(key);
    key_file_ = files_.back();
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<X509*>> PemContent::Chain() const {
  if (first() == nullptr || key_ == nullptr) {
    return MakeStatus(kBadPem, "no {} in {}; add its file",
                      first() == nullptr ? "certificate" : "private key", fmt::join(files_, ", "));
  }
  X509* next = Latest([this](X509* one) { return X509_check_private_key(one, key()) == 1; });
  if (next == nullptr) {
    X509* const leaf = Latest([](X509* one) { return X509_check_ca(one) == 0; });
    const CertificateFacts facts = FactsOf(leaf != nullptr ? leaf : first());
    return MakeStatus(kBadPem, "the private key in {} does not match the certificate for {}",
                      key_file_, fmt::join(facts.names, ", "));
  }
  std::vector<X509*> chain;
  while (next != nullptr) {
    chain.push_back(next);
    if (X509_self_signed(next, /*verify_signature=*/0) == 1) break;
    const auto is_issuer = [&](X509* one) {
      return X509_check_issued(one, chain.back()) == X509_V_OK &&
             !std::ranges::contains(chain, one);
    };
    // A cross-signed root also leads to an older root, which more clients trust.
    next = Latest([&](X509* one) { return is_issuer(one) && X509_self_signed(one, 0) != 1; });
    if (next == nullptr) next = Latest(is_issuer);
  }
  return chain;
}

}  // namespace

absl::StatusOr<CertifiedKey> ReadCertificatePem(const std::vector<PemFile>& files) {
  const absl::Cleanup clear_errors = [] { ERR_clear_error(); };
  if (files.empty()) return absl::InvalidArgumentError("no files were given");
  PemContent content;
  size_t bytes = 0;
  for (const PemFile& file : files) {
    bytes += file.text.size();
    if (bytes > kPemBytesMax)
      return MakeStatus(kBadPem, "the files have more than {} bytes", kPemBytesMax);
    HOLDFAST_RETURN_IF_ERROR(content.Add(file));
  }
  HOLDFAST_ASSIGN_OR_RETURN(const std::vector<X509*> chain, content.Chain());
  CertifiedKey read;
  read.facts = FactsOf(chain.front());
  read.lacks_issuer = chain.size() == 1 && !read.facts.self_signed;
  if (read.facts.names.empty())
    return absl::InvalidArgumentError("the certificate has no DNS name");
  const auto unusable = [&read](std::string_view why) {
    return MakeStatus(kBadPem, "a server cannot use the certificate for {}: {}",
                      read.facts.names.front(), why);
  };
  // `openssl req -x509` marks a server's certificate as a CA too, so its name decides.
  const std::string& name = read.facts.names.front();
  if (X509_check_ca(chain.front()) != 0 &&
      X509_get_ext_by_NID(chain.front(), NID_subject_alt_name, -1) < 0 &&
      (!name.contains('.') || name.contains(' '))) {
    return unusable("it is a CA certificate without host names; give the server's own files");
  }
  if ((X509_get_extended_key_usage(chain.front()) & XKU_SSL_SERVER) == 0) {
    return unusable("it lacks the extended key usage serverAuth");
  }
  for (X509* const one : chain) {
    read.chain_pem += WrittenPem([one](BIO* out) { return PEM_write_bio_X509(out, one); });
  }
  if (read.chain_pem.size() > kChainBytesMax)
    return unusable(format("its chain has more than {} bytes", kChainBytesMax));
  read.key_pem = WrittenPem([&content](BIO* out) {
    return PEM_write_bio_PrivateKey(out, content.key(), nullptr, nullptr, 0, nullptr, nullptr);
  });
  const auto loaded = smtp::TlsContext::ServerFromPem(read.chain_pem + read.key_pem);
  if (!loaded.ok()) return unusable(Message(loaded.status()));
  return read;
}

bool IsPubliclyTrusted(std::string_view chain_pem, absl::Time now) {
  const absl::Cleanup clear_errors = [] { ERR_clear_error(); };
  PemContent content;
  if (!content.Add({"", std::string(chain_pem)}).ok() || content.first() == nullptr) return false;
  const Owned<STACK_OF(X509)> chain(sk_X509_new_null());
  for (const auto& one : content.certificates()) sk_X509_push(chain.get(), one.get());
  const Owned<X509_STORE> roots(X509_STORE_new());
  const Owned<X509_STORE_CTX> check(X509_STORE_CTX_new());
  if (X509_STORE_set_default_paths(roots.get()) != 1 ||
      X509_STORE_CTX_init(check.get(), roots.get(), content.first(), chain.get()) != 1) {
    return false;
  }
  X509_STORE_CTX_set_time(check.get(), 0, absl::ToTimeT(now));
  return X509_verify_cert(check.get()) == 1;
}

std::optional<CertificateFacts> ReadCertificateFacts(std::string_view pem) {
  PemContent content;
  content.Add({"", std::string(pem)}).IgnoreError();  // Later blocks do not matter.
  ERR_clear_error();
  if (content.first() == nullptr) return std::nullopt;
  return FactsOf(content.first());
}

std::optional<CertificateFacts> ReadCertificateFacts(const smtp::TlsContext& tls) {
  X509* const certificate = SSL_CTX_get0_certificate(tls.native());
  if (certificate == nullptr) return std::nullopt;
  return FactsOf(certificate);
}

}  // namespace holdfast::node
