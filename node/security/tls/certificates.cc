#include "node/security/tls/certificates.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/text.h"
#include "node/config/tls_files.h"
#include "node/security/tls/certificate_store.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kLookInterval = absl::Seconds(1);
constexpr absl::Duration kWarnInterval = absl::Hours(24);
// A renewal writes two files in sequence, so a brief mismatch is not an error.
constexpr int kTries = 3;
constexpr std::string_view kGetCertificate =
    "run `holdfast tls import`, or see `holdfast acme status`";

bool IsForAuth(const ListenerSettings& listener) {
  return listener.submission && !listener.mx && !listener.trusted &&
         (!listener.address.IsLoopback() || listener.ignore_trusted_networks);
}

// The file, unless stored certificates have taken its place for all names.
std::shared_ptr<const ServerCertificate> FileInUse(const CertificateSelector& selector) {
  std::shared_ptr<const ServerCertificate> file = selector.file();
  if (file == nullptr || selector.Default() == file) return file;
  for (const std::string& name : file->facts().names) {
    if (selector.Covering(name) == file) return file;
  }
  return nullptr;
}

// Whether each of its names has a certificate that can take over when it expires.
bool IsSuperseded(const CertificateFacts& facts, const CertificateIndex& stored, absl::Time now) {
  return std::ranges::all_of(facts.names, [&](const std::string& name) {
    return std::ranges::any_of(stored.Covering(name), [&](const auto& other) {
      return other->facts().ValidAt(std::max(now, facts.not_after)) &&
             (!other->facts().self_signed || facts.self_signed);
    });
  });
}

}  // namespace

Certificates::Certificates(Parts parts)
    : parts_(std::move(parts)), stored_(parts_.records, parts_.keys) {
  const NodeSettings& settings = parts_.settings;
  const auto serve = [&](const char* use, const char* whose, const TlsFileSettings& tls) {
    servers_.push_back({use, whose,
                        std::make_unique<CertificateSelector>(
                            settings.hostname, tls.stored ? &stored_ : nullptr, parts_.clock),
                        smtp::FollowedFile(tls.certificate_file, kLookInterval),
                        smtp::FollowedFile(tls.key_file, kLookInterval)});
  };
  const auto watch = [this](const char* use, const MutualTlsSettings& tls) {
    watched_.push_back({use, smtp::FollowedFile(tls.certificate_file, kLookInterval),
                        smtp::FollowedFile(tls.key_file, kLookInterval)});
  };
  if (settings.tls) serve("smtp", "SMTP", *settings.tls);
  if (settings.api && settings.api->tls) serve("api", "HTTP API", *settings.api->tls);
  if (settings.console && settings.console->tls)
    serve("console", "console", *settings.console->tls);
  if (settings.cluster && settings.cluster->tls) watch("cluster", *settings.cluster->tls);
  if (settings.admin.tcp) watch("admin", settings.admin.tcp->tls);
}

const CertificateSelector* Certificates::SelectorOf(std::string_view use) const {
  for (const Server& server : servers_) {
    if (server.use == use) return server.selector.get();
  }
  return nullptr;
}

absl::Status Certificates::Reload() {
  absl::Status status;
  for (const Server& server : servers_) {
    if (server.file.path().empty()) continue;
    status.Update(server.selector->LoadFile({server.file.path(), server.key.path()}));
  }
  return status;
}

void Certificates::Look() {
  for (Server& server : servers_) {
    if (server.selector->file() != nullptr) InspectPair(server);
  }
  for (Watched& watched : watched_) InspectPair(watched);
  InspectClientCertificates();
  LogWarnings();
}

void Certificates::InspectPair(Server& server) {
  const absl::Duration now = parts_.clock.SinceBoot();
  const bool first = !std::exchange(server.followed, true);
  const bool certificate_changed = server.file.Look(now);
  if (server.key.Look(now) || certificate_changed) server.tries = kTries;
  if (server.tries == 0) return;
  --server.tries;
  const absl::Status read = server.selector->LoadFile({server.file.path(), server.key.path()});
  const std::string ends = CertificateDate(server.selector->file()->facts().not_after);
  if (read.ok()) {
    server.tries = 0;
    if (first) return;  // The pair was already loaded at startup.
    next_warning_ = now;
    Log(LogLevel::kInfo, "certificate_renewed", {{"file", server.file.path()}, {"ends", ends}});
  } else if (server.tries == 0) {
    Log(LogLevel::kError, "certificate_not_taken",
        {{"reason", Message(read)},
         {"advice", format("the previous certificate, which expires {}, stays in use; write both "
                           "files and make them readable by this process",
                           ends)}});
  }
}

void Certificates::InspectPair(Watched& watched) {
  const absl::Duration now = parts_.clock.SinceBoot();
  const bool certificate_changed = watched.file.Look(now);
  if (!watched.key.Look(now) && !certificate_changed && watched.failures == 0) return;
  const std::vector<TlsFinding> findings =
      InspectTlsFiles(watched.file.path(), watched.key.path(), "", parts_.clock.Now());
  const auto error = std::ranges::find(findings, false, &TlsFinding::warning);
  watched.failures = error == findings.end() ? 0 : std::min(watched.failures, kTries) + 1;
  std::optional<CertificateFacts> facts = ReadCertificateFacts(watched.file.text());
  constexpr std::string_view kAdvice = "write both files and make them readable by the node";
  if (watched.failures == kTries) {
    Log(LogLevel::kError, "certificate_not_taken", {{"reason", error->text}, {"advice", kAdvice}});
  }
  MutexLock lock(mutex_);
  const bool is_unknown = watched.facts.not_after == absl::InfiniteFuture();
  if (facts && (watched.failures == 0 || is_unknown)) watched.facts = *std::move(facts);
  watched.problem = watched.failures < kTries
                        ? ""
                        : format("the {} certificate cannot be reloaded: {}; {}", watched.use,
                                 error->text, kAdvice);
}

void Certificates::InspectClientCertificates() {
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  if (std::exchange(inspected_policy_, policy->version()) != policy->version()) {
    std::map<std::string, uint64_t> used;
    for (const auto& [key, route] : policy->settings().routes) {
      const std::string& name = route.client_certificate;
      if (!name.empty()) used[name] = client_secrets_[name];
    }
    client_secrets_ = std::move(used);
    MutexLock lock(mutex_);
    std::erase_if(clients_,
                  [this](const auto& one) { return !client_secrets_.contains(one.first); });
  }
  const std::shared_ptr<const RecordSnapshot> records = parts_.records.Current();
  for (auto& [name, version] : client_secrets_) {
    const RecordRow* const row = records->Find(kSecretKind, name);
    if (row == nullptr || row->version == version) continue;
    const absl::StatusOr<std::string> pem = RecordStore::Secret(*row, parts_.keys);
    if (!pem.ok()) continue;  // The node reports a missing secrets key.
    version = row->version;
    CertificateFacts facts = ReadCertificateFacts(*pem).value_or(CertificateFacts());
    MutexLock lock(mutex_);
    clients_[name] = std::move(facts);
  }
}

void Certificates::LogWarnings() {
  if (std::string missing = MissingWarning(); missing != logged_missing_) {
    if (!missing.empty()) Log(LogLevel::kWarn, "certificate_missing", {{"reason", missing}});
    logged_missing_ = std::move(missing);
  }
  const absl::Duration now = parts_.clock.SinceBoot();
  if (now < next_warning_) return;
  next_warning_ = now + kWarnInterval;
  for (const std::vector<Problem>& some :
       {ProblemsOf(Problem::kNodeCertificate, NodeExpiries()), ClusterProblems()}) {
    for (const Problem& one : some) {
      Log(LogLevel::kWarn, "certificate_ends", {{"reason", one.text}});
    }
  }
}

std::vector<PresentedCertificate> Certificates::Served(std::string_view host) const {
  std::vector<PresentedCertificate> all;
  for (const Server& server : servers_) {
    std::shared_ptr<const ServerCertificate> one = server.selector->Covering(host);
    if (one == nullptr) one = server.selector->Default();
    if (one == nullptr) {
      all.push_back({server.use, std::nullopt, ""});
    } else {
      all.push_back({server.use, one->facts(), one->origin(), one->is_file()});
    }
  }
  return all;
}

std::string Certificates::MissingWarning() const {
  const NodeSettings& settings = parts_.settings;
  if (settings.store_only) return "";
  for (const Server& server : servers_) {
    const std::shared_ptr<const ServerCertificate> one = server.selector->Default();
    if (one == nullptr) {
      return format(
          "there is no {} certificate yet, so clients that need TLS get temporary errors: {}",
          server.whose, kGetCertificate);
    }
    if (server.use == "smtp" && !one->is_file() && !one->facts().Covers(settings.hostname)) {
      return format("no certificate covers the hostname {}: {}", settings.hostname,
                    kGetCertificate);
    }
  }
  if (settings.tls) return "";
  const bool needs_auth = std::ranges::any_of(settings.listeners, IsForAuth) && parts_.has_users();
  const bool ignores_stored = servers_.empty() && !stored_.All().empty();
  if (!needs_auth && !ignores_stored) return "";
  return "neither STARTTLS nor SMTP AUTH is offered: add `tls { stored: true }` to the services, "
         "and run `holdfast apply`";
}

std::vector<Certificates::Expiry> Certificates::NodeExpiries() const {
  std::vector<Expiry> all;
  for (const Server& server : servers_) {
    if (const auto file = FileInUse(*server.selector)) {
      all.push_back({server.use, format("the {} certificate", server.whose),
                     format("renew {}", file->origin()), file->facts()});
    } else if (const auto stored = server.selector->Default()) {
      all.push_back({server.use, "", "", stored->facts()});
    }
  }
  MutexLock lock(mutex_);
  for (const Watched& watched : watched_) {
    all.push_back({watched.use, format("the {} certificate", watched.use),
                   format("renew {}", watched.file.path()), watched.facts,
                   kClusterCertificateWarning});
  }
  return all;
}

std::vector<Certificates::Expiry> Certificates::ClusterExpiries() const {
  std::vector<Expiry> all;
  for (const auto& one : stored_.All()) {
    if (IsSuperseded(one->facts(), stored_, parts_.clock.Now())) continue;
    const bool is_acme = one->origin().starts_with(kAcmePrefix);
    const Remedy remedy{is_acme ? "acme status" : "tls import"};
    all.push_back({"stored", format("the stored certificate {}", one->origin()),
                   format("{} `{}`", is_acme ? "see" : "renew it and run", remedy.Command()),
                   one->facts(), kCertificateWarning, remedy});
  }
  MutexLock lock(mutex_);
  for (const auto& [name, facts] : clients_) {
    const Remedy remedy{"secret set", {name}};
    all.push_back({"client", format("the client certificate {}", name),
                   format("renew it and run `{}`", remedy.Command()), facts, kCertificateWarning,
                   remedy});
  }
  return all;
}

std::vector<Problem> Certificates::ProblemsOf(Problem::Kind kind,
                                              const std::vector<Expiry>& expiries) const {
  const absl::Time now = parts_.clock.Now();
  std::vector<Problem> problems;
  for (const Expiry& one : expiries) {
    if (one.advice.empty() || !one.facts.ExpiresSoon(now, one.warning_max)) continue;
    problems.push_back({kind, "",
                        format("{} {}: {}", one.subject, one.facts.ExpiryText(now), one.advice),
                        one.remedy, ""});
  }
  return problems;
}

std::vector<Problem> Certificates::Problems() const {
  std::vector<Problem> problems = ProblemsOf(Problem::kNodeCertificate, NodeExpiries());
  if (const std::string missing = MissingWarning(); !missing.empty()) {
    const char* const obtain =
        parts_.settings.acme_addresses.empty() ? "tls import" : "acme status";
    problems.push_back(
        {Problem::kNodeCertificate, "", missing, {servers_.empty() ? "" : obtain}, ""});
  }
  MutexLock lock(mutex_);
  for (const Watched& watched : watched_) {
    if (!watched.problem.empty())
      problems.push_back({Problem::kNodeCertificate, "", watched.problem});
  }
  return problems;
}

std::vector<Problem> Certificates::ClusterProblems() const {
  return ProblemsOf(Problem::kCertificateExpires, ClusterExpiries());
}

std::vector<MetricSample> Certificates::Samples(
    const std::function<absl::Duration(const Expiry&)>& value) const {
  const auto urgency = [now = parts_.clock.Now()](const Expiry& one) {
    return std::pair(!one.facts.ExpiresSoon(now, one.warning_max), one.facts.not_after);
  };
  std::map<std::string, Expiry> by_use;
  for (const std::vector<Expiry>& some : {NodeExpiries(), ClusterExpiries()}) {
    for (const Expiry& one : some) {
      Expiry& first = by_use.try_emplace(one.use, one).first->second;
      if (urgency(one) < urgency(first)) first = one;
    }
  }
  std::vector<MetricSample> samples;
  samples.reserve(by_use.size());
  for (const auto& [use, one] : by_use)
    samples.push_back({{{"use", use}}, absl::ToDoubleHours(value(one)) / 24});
  return samples;
}

void Certificates::AddGauges(MetricRegistry& registry) const {
  registry.AddSeriesFunction(
      "holdfast_certificate_days_left",
      "Days until a certificate expires. For the uses stored and client, the most urgent one.",
      MetricKind::kGauge, [this] {
        return Samples(
            [this](const Expiry& one) { return one.facts.not_after - parts_.clock.Now(); });
      });
  registry.AddSeriesFunction(
      "holdfast_certificate_warning_days",
      "The value of holdfast_certificate_days_left below which renewal is overdue.",
      MetricKind::kGauge, [this] {
        return Samples([](const Expiry& one) { return one.facts.WarningPeriod(one.warning_max); });
      });
  registry.AddGaugeFunction(
      "holdfast_certificate_missing",
      "1 if this node needs a server certificate and has none for its hostname.",
      [this] { return MissingWarning().empty() ? 0.0 : 1.0; });
}

}  // namespace holdfast::node
