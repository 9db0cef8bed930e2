#include "node/config/tls_files.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509.h>

#include <ctime>
#include <memory>

#include "base/saved_text.h"
#include "base/text.h"
#include "node/config/config_reader.h"

namespace holdfast::node {
namespace {

template <auto kFree>
struct Freed {
  template <typename Object>
  void operator()(Object* object) const {
    kFree(object);
  }
};
using Certificate = std::unique_ptr<X509, Freed<X509_free>>;
using Key = std::unique_ptr<EVP_PKEY, Freed<EVP_PKEY_free>>;
using File = std::unique_ptr<BIO, Freed<BIO_free>>;

constexpr int kAuthoritiesMax = 100;

// A node starts unattended, so a key that needs a passphrase fails instead of prompting.
int RefusePassphrase(char*, int, int, void*) { return -1; }

absl::Time TimeOf(const ASN1_TIME* time) {
  struct tm parts{};
  if (ASN1_TIME_to_tm(time, &parts) != 1) return absl::InfinitePast();
  return absl::FromTM(parts, absl::UTCTimeZone());
}

std::string DateText(absl::Time time) {
  return absl::FormatTime("%Y-%m-%d %H:%M UTC", time, absl::UTCTimeZone());
}

class Look {
 public:
  explicit Look(absl::Time now) : now_(now) {}

  Certificate ReadCertificate(const std::string& field, const std::string& path) {
    const File file(BIO_new_file(path.c_str(), "r"));
    Certificate certificate(
        file == nullptr ? nullptr : PEM_read_bio_X509(file.get(), nullptr, nullptr, nullptr));
    if (certificate == nullptr) {
      Add(field, format("{} `{}` has no certificate in PEM format", field, path));
    } else {
      CheckDates(*certificate, field, path);
    }
    return certificate;
  }

  void ReadAuthorities(const std::string& path) {
    const File file(BIO_new_file(path.c_str(), "r"));
    int count = 0;
    while (file != nullptr && count < kAuthoritiesMax) {
      const Certificate one(PEM_read_bio_X509(file.get(), nullptr, nullptr, nullptr));
      if (one == nullptr) break;
      CheckDates(*one, "authority_file", path);
      ++count;
    }
    if (count > 0) return;
    Add("authority_file", format("authority_file `{}` has no certificate in PEM format", path));
  }

  void CheckKey(X509* certificate, const std::string& certificate_path, const std::string& path) {
    const File file(BIO_new_file(path.c_str(), "r"));
    const Key key(file == nullptr
                      ? nullptr
                      : PEM_read_bio_PrivateKey(file.get(), nullptr, RefusePassphrase, nullptr));
    if (key == nullptr) {
      Add("key_file", format("key_file `{}` has no private key in PEM format that can be read "
                             "without a passphrase",
                             path));
    } else if (certificate != nullptr && X509_check_private_key(certificate, key.get()) != 1) {
      Add("key_file", format("key_file `{}` is not the key of the certificate in `{}`", path,
                             certificate_path));
    }
  }

  // OpenSSL and gRPC open these files themselves.
  bool IsReadableText(const std::string& field, const std::string& path) {
    const std::string bytes = ReadWholeFile(path).text;
    if (!bytes.contains('\0') || DecodeSavedText(bytes, SavedFormat::kPem).text.empty())
      return true;
    Add(field, format("{} `{}` is saved as UTF-16 or UTF-32; save it as UTF-8", field, path));
    return false;
  }

  std::vector<TlsFinding> Take() {
    ERR_clear_error();  // Other callers read OpenSSL's error queue for their own calls.
    return std::move(findings_);
  }

 private:
  void CheckDates(const X509& certificate, const std::string& field, const std::string& path) {
    const absl::Time begin = TimeOf(X509_get0_notBefore(&certificate));
    const absl::Time end = TimeOf(X509_get0_notAfter(&certificate));
    if (end < now_) {
      Add(field, format("the certificate in `{}` expired on {}", path, DateText(end)), true);
    } else if (begin > now_) {
      Add(field, format("the certificate in `{}` is not valid before {}", path, DateText(begin)),
          true);
    }
  }

  void Add(const std::string& field, std::string text, bool warning = false) {
    findings_.push_back({field, std::move(text), warning});
  }

  const absl::Time now_;
  std::vector<TlsFinding> findings_;
};

}  // namespace

std::vector<TlsFinding> InspectTlsFiles(const std::string& certificate_file,
                                        const std::string& key_file,
                                        const std::string& authority_file, absl::Time now) {
  Look look(now);
  Certificate certificate;
  if (!certificate_file.empty() && look.IsReadableText("certificate_file", certificate_file)) {
    certificate = look.ReadCertificate("certificate_file", certificate_file);
  }
  if (!key_file.empty() && look.IsReadableText("key_file", key_file))
    look.CheckKey(certificate.get(), certificate_file, key_file);
  if (!authority_file.empty() && look.IsReadableText("authority_file", authority_file))
    look.ReadAuthorities(authority_file);
  return look.Take();
}

}  // namespace holdfast::node
