#include "node/security/tls/certificates.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509.h>

#include <algorithm>
#include <ctime>
#include <utility>

#include "base/log.h"
#include "base/text.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kLookInterval = absl::Seconds(1);
constexpr absl::Duration kWarnInterval = absl::Hours(24);
// A renewal writes two files in sequence, so a brief mismatch is not an error.
constexpr int kTries = 3;

// A date of the first certificate in `pem`; infinite if there is none.
absl::Time CertificateDate(const std::string& pem, const ASN1_TIME* (*field)(const X509*)) {
  BIO* const text = BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size()));
  X509* const certificate =
      text == nullptr ? nullptr : PEM_read_bio_X509(text, nullptr, nullptr, nullptr);
  BIO_free(text);
  ERR_clear_error();  // Later callers must not find these errors in OpenSSL's queue.
  struct tm date {};
  const bool known = certificate != nullptr && ASN1_TIME_to_tm(field(certificate), &date) == 1;
  X509_free(certificate);
  return known ? absl::FromTM(date, absl::UTCTimeZone()) : absl::InfiniteFuture();
}

std::string DayOf(absl::Time time) {
  return absl::FormatTime("%Y-%m-%d %H:%M UTC", time, absl::UTCTimeZone());
}

}  // namespace

Certificates::Certificates(const NodeSettings& settings, const Clock& clock) : clock_(clock) {
  const auto watch = [this](const char* use, const char* whose, const std::string& file) {
    watched_.push_back({use, whose, smtp::FollowedFile(file, kLookInterval)});
  };
  const auto serve = [&](const char* use, const char* whose, const TlsFileSettings& files) {
    watch(use, whose, files.certificate_file);
    Watched& served = watched_.back();
    served.tls = std::make_unique<smtp::ReloadableTls>(
        smtp::TlsServerOptions{files.certificate_file, files.key_file});
    served.key.emplace(files.key_file, kLookInterval);
    return served.tls.get();
  };
  if (settings.tls) tls_ = serve("smtp", "SMTP", *settings.tls);
  if (settings.api && settings.api->tls) api_tls_ = serve("api", "HTTP API", *settings.api->tls);
  if (settings.console && settings.console->tls) {
    console_tls_ = serve("console", "console", *settings.console->tls);
  }
  if (settings.cluster && settings.cluster->tls) {
    watch("cluster", "cluster", settings.cluster->tls->certificate_file);
  }
  if (settings.admin.tcp) {
    watch("admin", "admin", settings.admin.tcp->tls.certificate_file);
  }
}

absl::Status Certificates::Reload() {
  absl::Status status;
  for (Watched& watched : watched_) {
    if (watched.tls != nullptr) status.Update(Reload(watched));
  }
  return status;
}

absl::Status Certificates::Reload(Watched& served) {
  HOLDFAST_RETURN_IF_ERROR(served.tls->Reload());
  SetEnd(served, CertificateDate(served.file.text(), X509_get0_notAfter), kCertificateWarning);
  return absl::OkStatus();
}

void Certificates::SetEnd(Watched& watched, absl::Time ends, absl::Duration warning) {
  MutexLock lock(mutex_);
  watched.ends = ends;
  watched.warning = warning;
}

void Certificates::Look() {
  const absl::Duration now = clock_.SinceBoot();
  for (Watched& watched : watched_) {
    if (watched.tls != nullptr) {
      InspectPair(watched);
    } else if (watched.file.Look(now)) {
      const absl::Time begins = CertificateDate(watched.file.text(), X509_get0_notBefore);
      const absl::Time ends = CertificateDate(watched.file.text(), X509_get0_notAfter);
      SetEnd(watched, ends,
             std::clamp((ends - begins) / 4, kCertificateWarning, kClusterCertificateWarning));
    }
  }
  WarnDaily();
}

void Certificates::InspectPair(Watched& served) {
  const absl::Duration now = clock_.SinceBoot();
  smtp::FollowedFile& certificate = served.file;
  const bool first = !std::exchange(served.followed, true);
  const bool certificate_changed = certificate.Look(now);
  if (served.key->Look(now) || certificate_changed) served.tries = kTries;
  if (served.tries == 0) return;
  --served.tries;
  const absl::Time before = CertificateDate(served.file.text(), X509_get0_notAfter);
  const absl::Status read = Reload(served);
  if (read.ok()) {
    served.tries = 0;
    if (first) return;  // The pair was already loaded at startup.
    next_warning_ = now;
    Log(LogLevel::kInfo, "certificate_renewed",
        {{"file", certificate.path()},
         {"ends", DayOf(CertificateDate(served.file.text(), X509_get0_notAfter))}});
  } else if (served.tries == 0) {
    Log(LogLevel::kError, "certificate_not_taken",
        {{"reason", Message(read)},
         {"advice", format("the previous certificate, which expires {}, stays in use; write both "
                           "files and make them readable by this process",
                           DayOf(before))}});
  }
}

void Certificates::WarnDaily() {
  const absl::Duration now = clock_.SinceBoot();
  if (now < next_warning_) return;
  next_warning_ = now + kWarnInterval;
  for (const std::string& warning : Warnings()) {
    Log(LogLevel::kWarn, "certificate_ends", {{"reason", warning}});
  }
}

std::vector<std::string> Certificates::Warnings() const {
  const absl::Time now = clock_.Now();
  std::vector<std::string> warnings;
  MutexLock lock(mutex_);
  for (const Watched& watched : watched_) {
    if (watched.ends > now + watched.warning) continue;
    const int64_t days = absl::ToInt64Hours(watched.ends - now) / 24;
    const std::string when =
        watched.ends <= now
            ? "expired on " + DayOf(watched.ends)
            : format("expires in {} day{}, on {}", days, days == 1 ? "" : "s", DayOf(watched.ends));
    warnings.push_back(
        format("the {} certificate {}: renew {}", watched.whose, when, watched.file.path()));
  }
  return warnings;
}

void Certificates::AddGauges(MetricRegistry& registry) const {
  for (const Watched& watched : watched_) {
    registry.AddGaugeFunction("holdfast_certificate_days_left",
                              "Days until a certificate of this node expires.",
                              [this, &watched] {
                                MutexLock lock(mutex_);
                                return absl::ToDoubleHours(watched.ends - clock_.Now()) / 24;
                              },
                              {{"use", watched.use}});
  }
}

}  // namespace holdfast::node
