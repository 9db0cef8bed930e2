#include "ops/cli/provision/setup_services.h"

#include <absl/time/time.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>

#include "base/text.h"
#include "node/config/config_reader.h"
#include "node/config/listen_check.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/provision/member_files.h"
#include "ops/cli/setup/certificates.h"
#include "ops/cli/setup/grow_plan.h"
#include "proto/acme.grpc.pb.h"
#include "proto/acme_records.pb.h"
#include "proto/dkim.grpc.pb.h"
#include "proto/record.pb.h"
#include "proto/tls.grpc.pb.h"

namespace holdfast::cli {
namespace {

constexpr const char* kSetupReason = "holdfast setup";
constexpr std::chrono::seconds kFirstOrderTime(120);
constexpr useconds_t kOrderPollMicroseconds = 200'000;

// By the policy's own rules, before there is a cluster to ask.
absl::Status CheckStreamOptions(const ServiceOptions& options) {
  HOLDFAST_ASSIGN_OR_RETURN(const std::string text, PolicyWithServices("", options));
  const auto read = node::ReadPolicy(text);
  if (read.ok()) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kInvalidArgument, "--return-domain or --unsubscribe-url: {}",
                    read.problems.front().text);
}

admin::AcmeName AcmeNameOf(const admin::AcmeStatusResponse& status, const std::string& name) {
  for (const admin::AcmeName& one : status.names()) {
    if (one.name() == name) return one;
  }
  return {};
}

// Whether a record of this kind, whose name begins with `prefix`, has a plaintext part that `fits`.
template <typename Open, typename Fits>
bool HasStoredRecord(const admin::Backup& stored, std::string_view kind, std::string_view prefix,
                     const Fits& fits) {
  return std::ranges::any_of(stored.records(), [&](const admin::BackupRecord& one) {
    record::Value value;
    Open open;
    return one.kind() == kind && one.name().starts_with(prefix) &&
           value.ParseFromString(one.value()) && open.ParseFromString(value.open()) && fits(open);
  });
}

}  // namespace

bool SetupServices::Accept(const absl::Status& status) {
  return status.ok() || session_.Check(Annotate(status, "nothing was changed"));
}

bool SetupServices::Prepare(bool node_runs) {
  node_ran_ = node_runs;
  if (options_.empty()) return true;
  for (const std::string& path : options_.tls_files) {
    admin::TlsImportRequest::File& file = *certificate_.add_files();
    file.set_name(path);
    if (!session_.ReadBytes(path, file.mutable_content())) return false;
  }
  const std::string& authority = options_.acme_authority_file;
  if (!authority.empty() && !session_.ReadPem(authority, &acme_authority_)) return false;
  return Accept(ReadServiceOptions(options_)) && Accept(CheckStreamOptions(options_)) &&
         Accept(CheckCluster());
}

// A call that fails here fails again in Enable(), which reports it.
absl::Status SetupServices::CheckCluster() {
  admin::AcmeStatusResponse acme;
  admin::ClusterStatusResponse cluster;
  admin::PolicyShowResponse policy;
  if (node_ran_) {
    session_.Ask(&admin::Acme::Stub::AcmeStatus, admin::AcmeStatusRequest(), &acme);
    session_.Ask(&admin::Tls::Stub::TlsList, admin::TlsListRequest(), &stored_);
    session_.Ask(&admin::Admin::Stub::ClusterStatus, admin::ClusterStatusRequest(), &cluster);
    session_.Ask(&admin::Admin::Stub::PolicyShow, admin::PolicyShowRequest(), &policy);
  }
  stored_certificates_ = acme.enabled() || !stored_.certificates().empty();
  for (const admin::ClusterNode& one : cluster.nodes())
    has_admin_port_ |= one.node_id() == cluster.node_id() && one.admin_port() != 0;
  if (options_.acme && !options_.accept_terms && !acme.enabled()) {
    return MakeStatus(
        absl::StatusCode::kInvalidArgument,
        "ACME needs --accept-terms, by which you accept the CA's terms of service{}",
        options_.acme_directory.empty() ? ": https://letsencrypt.org/repository/" : "");
  }
  return PolicyWithServices(policy.policy_text(), options_).status();
}

bool SetupServices::ExtendNodeFile(const std::string& existing, std::string& text,
                                   bool dual_stack) {
  const absl::StatusOr<std::string> lines = ServiceLines(
      text, options_,
      {.ipv6 = HasIpv6(), .stored_certificates = stored_certificates_, .dual_stack = dual_stack});
  if (!Accept(lines.status())) return false;
  text += *lines;
  if (text == existing) return true;
  const auto next = node::ReadNodeConfig(text, {.check_files = false});
  if (!next.ok()) {
    return Accept(MakeStatus(absl::StatusCode::kInvalidArgument,
                             "the settings would be invalid: {}", next.problems.front().text));
  }
  if (lines->empty()) return true;
  const auto running = node::ReadNodeConfig(existing, {.check_files = false});
  const absl::Status bound =
      node::CheckListenAddresses(next.settings, node_ran_ ? &running.settings : nullptr);
  return bound.ok() ||
         Accept(MakeStatus(bound.code(),
                           "{}. Free the port, or choose another with --listen, --acme-address, "
                           "--api-address or --console-address",
                           Message(bound)));
}

bool SetupServices::Enable(const std::string& config, const std::string& text, bool awaits_start) {
  if (options_.empty()) return true;
  const node::NodeSettings node = node::ReadNodeConfig(text, {.check_files = false}).settings;
  if (!ImportCertificate() || !ExtendPolicy()) return false;
  if (options_.acme && awaits_start && !steps_.dry_run()) {
    session_.Fail(
        "not finished: ACME needs its port. Restart holdfastd, then run this command again");
    return false;
  }
  if (!steps_.dry_run()) SayPorts(node);
  // These do not depend on each other.
  bool ok = !options_.acme || EnableAcme(node.hostname);
  for (const std::string& domain : options_.dkim_domains) ok = AddDkimKey(domain) && ok;
  if (!options_.remote_admin) return ok;
  if (!has_admin_port_) steps_.BeginChange("Administration", "open the admin port");
  if (steps_.dry_run()) return ok;
  if (!EnableRemoteAdministration(session_, config)) return false;
  steps_.Say("Administration",
             format("on your own machine, run: holdfast context add NAME --ssh --host {} --ca ca",
                    node.hostname));
  return ok;
}

bool SetupServices::IsStored(const std::string& sha256) const {
  return std::ranges::contains(stored_.certificates(), sha256, &admin::TlsCertificate::sha256);
}

std::vector<std::string> SetupServices::GivenCertificates() const {
  std::vector<std::string> all;
  for (const admin::TlsImportRequest::File& file : certificate_.files()) {
    const auto read = ReadCertificates(file.content(), absl::UnixEpoch());
    if (read.ok()) all.push_back(read->certificates(0).sha256());
  }
  return all;
}

bool SetupServices::HasAcme(const admin::Backup& stored) const {
  return HasStoredRecord<record::AcmeAccount>(stored, "acme", "account", [this](const auto& acme) {
    const auto is_shared = [&acme](const std::string& name) {
      return std::ranges::contains(acme.shared_names(), name);
    };
    return acme.enabled() && std::ranges::all_of(options_.shared_names, is_shared) &&
           (options_.acme_directory.empty() || options_.acme_directory == acme.directory()) &&
           (acme_authority_.empty() || acme_authority_ == acme.authority());
  });
}

std::vector<std::string> SetupServices::OptionsLeft(const admin::Backup& stored,
                                                    const std::string& node_file) const {
  const auto has_certificate = [&stored](const std::string& sha256) {
    return HasStoredRecord<record::Certificate>(
        stored, "certificate", "", [&sha256](const auto& one) { return one.sha256() == sha256; });
  };
  const auto has_key = [&stored](const std::string& domain) {
    return HasStoredRecord<record::DkimKey>(stored, "dkim", domain + "/", [](const auto& key) {
      return key.state() != record::DkimKey::REMOVED;
    });
  };
  const std::string policy = stored.policies().empty() ? "" : stored.policies(0).text();
  const auto lacks = [&](std::string ServiceOptions::* option) {
    ServiceOptions stream;
    stream.*option = options_.*option;
    const absl::StatusOr<std::string> text = PolicyWithServices(policy, stream);
    return !text.ok() || *text != policy;
  };
  const bool has_admin_port =
      ParseMemberFile(node_file).value_or(config::NodeConfig()).admin().has_tcp();
  std::vector<std::string> names;
  for (const auto& [name, is_left] :
       {std::pair{"--acme", options_.acme && !HasAcme(stored)},
        {"--tls-file",
         !options_.tls_files.empty() && std::ranges::none_of(GivenCertificates(), has_certificate)},
        {"--dkim", !std::ranges::all_of(options_.dkim_domains, has_key)},
        {"--return-domain", lacks(&ServiceOptions::return_domain)},
        {"--unsubscribe-url", lacks(&ServiceOptions::unsubscribe_url)},
        {"--remote-admin", options_.remote_admin && !has_admin_port}}) {
    if (is_left) names.emplace_back(name);
  }
  return names;
}

bool SetupServices::ImportCertificate() {
  if (certificate_.files().empty() || std::exchange(imported_, true)) return true;
  if (steps_.dry_run()) {
    for (const std::string& sha256 : GivenCertificates()) {
      if (IsStored(sha256)) return true;
    }
    steps_.BeginChange("Certificate", "be imported");
    return true;
  }
  certificate_.set_reason(kSetupReason);
  admin::TlsImportResponse response;
  if (!session_.Call(&admin::Tls::Stub::TlsImport, certificate_, &response)) return false;
  if (!IsStored(response.certificate().sha256())) steps_.MarkChanged();
  steps_.Say("Certificate", format("{}: valid until {}; renew it with `holdfast tls import`",
                                   fmt::join(response.certificate().hosts(), ", "),
                                   TimeText(response.certificate().not_after())));
  for (const std::string& text : response.warnings()) steps_.Say("Certificate", text, /*ok=*/false);
  return true;
}

bool SetupServices::AddDkimKey(const std::string& domain) {
  admin::DkimListRequest list;
  list.set_domain(domain);
  admin::DkimListResponse present;
  if (session_.Ask(&admin::Dkim::Stub::DkimList, list, &present).ok() && !present.keys().empty()) {
    const bool signs = std::any_of(present.keys().begin(), present.keys().end(),
                                   [](const auto& key) { return key.state() == "signing"; });
    steps_.Say(
        "DKIM",
        signs ? format("mail from {} is signed", domain)
              : format("the key waits for its DNS record; see `holdfast dkim check {}`", domain),
        signs);
    return true;
  }
  if (!steps_.BeginChange("DKIM", "create a key for " + domain)) return true;
  admin::DkimAddRequest request;
  request.set_domain(domain);
  request.set_reason(kSetupReason);
  admin::DkimAddResponse response;
  if (!session_.Call(&admin::Dkim::Stub::DkimAdd, request, &response)) return false;
  steps_.Say("DKIM", format("publish this record, then run `holdfast dkim check {}`", domain),
             /*ok=*/false);
  for (const admin::DkimRecord& record : response.key().records()) {
    steps_.Say("DNS record",
               format("{}. IN {} {}", record.name(), record.type(), record.zone_value()),
               /*ok=*/false);
  }
  steps_.Say("SPF, DMARC", format("`holdfast domain check {}` prints the missing records", domain),
             /*ok=*/false);
  return true;
}

bool SetupServices::ExtendPolicy() {
  admin::PolicyShowResponse current;
  if (!session_.Call(&admin::Admin::Stub::PolicyShow, admin::PolicyShowRequest(), &current)) {
    return false;
  }
  postmaster_ = PostmasterOf(current.policy_text());
  const absl::StatusOr<std::string> text = PolicyWithServices(current.policy_text(), options_);
  if (!session_.Check(text.status())) return false;
  if (*text == current.policy_text()) return true;
  return ApplySetupPolicy(steps_, current, *text, "policy");
}

bool SetupServices::EnableAcme(const std::string& hostname) {
  using Acme = admin::Acme::Stub;
  admin::AcmeStatusResponse status;
  if (!session_.Call(&Acme::AcmeStatus, admin::AcmeStatusRequest(), &status)) return false;
  const auto is_new = [&status](const std::string& name) {
    return AcmeNameOf(status, name).name().empty();
  };
  if (!status.enabled() || std::ranges::any_of(options_.shared_names, is_new) ||
      (!options_.acme_directory.empty() && options_.acme_directory != status.directory()))
    steps_.BeginChange("ACME", "order certificates");
  if (steps_.dry_run()) return true;
  admin::AcmeEnableRequest request;
  request.set_accept_terms(options_.accept_terms);
  request.set_directory(options_.acme_directory);
  request.set_authority(acme_authority_);
  if (!status.enabled() && !postmaster_.empty()) request.set_contact(postmaster_);
  for (const std::string& name : options_.shared_names) request.add_names(name);
  request.set_reason(kSetupReason);
  if (!session_.Call(&Acme::AcmeEnable, request, &status)) return false;
  if (AcmeNameOf(status, hostname).state() == admin::AcmeName::FAILED) {
    admin::AcmeRenewRequest again;
    again.add_names(hostname);
    again.set_reason(kSetupReason);
    if (!session_.Call(&Acme::AcmeRenew, again, &status)) return false;
  }
  const auto until = std::chrono::steady_clock::now() + kFirstOrderTime;
  while (AcmeNameOf(status, hostname).state() == admin::AcmeName::ORDERING &&
         std::chrono::steady_clock::now() < until) {
    usleep(kOrderPollMicroseconds);
    if (!session_.Call(&Acme::AcmeStatus, admin::AcmeStatusRequest(), &status)) return false;
  }
  for (const std::string& text : status.warnings()) steps_.Say("ACME", text, /*ok=*/false);
  for (const admin::AcmeName& name : status.names()) {
    std::string state = "being ordered; see `holdfast acme status`";
    if (name.has_expires()) {
      state = "valid until " + TimeText(name.expires());
    } else if (name.state() == admin::AcmeName::FAILED) {
      state = "none yet; it needs a node on each of its addresses. See `holdfast acme status`";
    }
    steps_.Say("Certificate", format("{}: {}", name.name(), state), name.has_expires());
  }
  const admin::AcmeName own = AcmeNameOf(status, hostname);
  if (own.name().empty() || own.has_expires()) return true;
  session_.Fail(format(
      "no certificate for {}: {}. The node keeps trying; to try at once, run this command again",
      hostname, own.problem().empty() ? "the order is still open" : own.problem()));
  return false;
}

void SetupServices::SayPorts(const node::NodeSettings& node) {
  if (options_.submission) {
    steps_.Say("Submission", "on ports 587 and 465; `holdfast user add NAME` creates a login");
  }
  if (options_.api && node.api) {
    steps_.Say("HTTP API", format("on {}; `holdfast user key add NAME` creates a key",
                                  node.api->address.ToString()));
  }
  if (options_.console && node.console) {
    const auto& shared = options_.shared_names;
    const std::string own = format("https://{}:{}/", shared.empty() ? node.hostname : shared[0],
                                   node.console->address.port);
    const std::string direct =
        node.console->tls ? own : format("http://{}/", node.console->address.ToString());
    steps_.Say("Console", node.console->url.empty() ? direct : node.console->url);
    steps_.Say("Console login",
               "`holdfast console` prints a link; `holdfast admin add` creates an account");
  }
  if (options_.return_domain.empty()) return;
  const bool receives =
      std::any_of(node.listeners.begin(), node.listeners.end(),
                  [](const auto& one) { return one.mx && !one.address.IsLoopback(); });
  steps_.Say("Return domain",
             receives
                 ? format("{} needs MX and SPF records that name the nodes", options_.return_domain)
                 : "this node receives no bounces until it has a listener with `roles: "
                   "MX` on a public address",
             receives);
}

}  // namespace holdfast::cli
