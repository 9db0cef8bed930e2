#include "node/admin/doctor/restart_watch.h"

#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <sys/auxv.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <memory>
#include <optional>
#include <utility>

#include "base/text.h"
#include "node/admin/maintenance/member_file.h"
#include "node/common/program_file.h"
#include "node/config/config_reader.h"
#include "node/config/listen_check.h"
#include "node/config/tls_files.h"
#include "node/replication/env/duties.h"
#include "node/replication/env/node_health.h"
#include "node/runtime/cluster/cluster_view.h"
#include "raft/transport/grpc_transport.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kPeerTlsInterval = absl::Seconds(2);
constexpr absl::Duration kNextStartInterval = absl::Seconds(10);
// Certificates expire without a change of the files.
constexpr absl::Duration kAcceptedFor = absl::Seconds(30);
constexpr int kConfirmations = 3;
constexpr size_t kChainBytesMax = 8 << 10;

using OwnedX509 = std::unique_ptr<X509, decltype(&X509_free)>;

std::string ChainOfFile(const std::string& path) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> file(BIO_new_file(path.c_str(), "r"), BIO_free);
  std::string chain;
  while (file != nullptr) {
    const OwnedX509 one(PEM_read_bio_X509(file.get(), nullptr, nullptr, nullptr), X509_free);
    unsigned char* der = nullptr;
    const int size = one == nullptr ? 0 : i2d_X509(one.get(), &der);
    if (size <= 0) break;
    chain.append(der, der + size);
    OPENSSL_free(der);
  }
  return chain;
}

// Empty if the chain is good for both ends of a connection.
std::string WhyRejected(const std::string& chain, X509_STORE* trusted, absl::Time now) {
  const auto free_all = [](STACK_OF(X509) * all) { sk_X509_pop_free(all, X509_free); };
  const std::unique_ptr<STACK_OF(X509), decltype(free_all)> parsed(sk_X509_new_null(), free_all);
  const std::vector<unsigned char> bytes(chain.begin(), chain.end());
  const unsigned char* next = bytes.data();
  for (const unsigned char* const end = next + bytes.size(); next < end;) {
    X509* const one = d2i_X509(nullptr, &next, end - next);
    if (one == nullptr) return "it is malformed";
    sk_X509_push(parsed.get(), one);
  }
  for (const int purpose : {X509_PURPOSE_SSL_CLIENT, X509_PURPOSE_SSL_SERVER}) {
    const std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)> check(
        X509_STORE_CTX_new(), X509_STORE_CTX_free);
    X509_STORE_CTX_init(check.get(), trusted, sk_X509_value(parsed.get(), 0), parsed.get());
    X509_STORE_CTX_set_purpose(check.get(), purpose);
    X509_STORE_CTX_set_time(check.get(), 0, absl::ToTimeT(now));
    if (X509_verify_cert(check.get()) != 1)
      return X509_verify_cert_error_string(X509_STORE_CTX_get_error(check.get()));
  }
  return "";
}

// Dates are left to the verification: an expired CA beside a valid one does no harm.
std::string WhyUnusable(const MutualTlsSettings& files, absl::Time now) {
  for (const TlsFinding& one :
       InspectTlsFiles(files.certificate_file, files.key_file, files.authority_file, now)) {
    if (!one.warning) return one.text;
  }
  return "";
}

PeerTlsVerdict VerifyChains(const MutualTlsSettings& files,
                            const std::map<NodeId, std::string>& peers, absl::Time now) {
  const std::string& authority = files.authority_file;
  const std::unique_ptr<X509_STORE, decltype(&X509_STORE_free)> trusted(X509_STORE_new(),
                                                                        X509_STORE_free);
  if (X509_STORE_load_file(trusted.get(), authority.c_str()) != 1)
    return {format("{} is damaged", authority), ""};
  // As in raft/transport/frame_tls.cc.
  X509_STORE_set_flags(trusted.get(), X509_V_FLAG_PARTIAL_CHAIN | X509_V_FLAG_TRUSTED_FIRST);
  std::string own = ChainOfFile(files.certificate_file);
  if (const std::string why = WhyRejected(own, trusted.get(), now); !why.empty())
    return {format("{} does not accept {}: {}", authority, files.certificate_file, why), ""};
  if (own.size() > kChainBytesMax) own.clear();
  for (const auto& [peer, chain] : peers) {
    if (chain.empty() || chain.size() > kChainBytesMax) continue;
    if (const std::string why = WhyRejected(chain, trusted.get(), now); !why.empty()) {
      return {
          format("{} does not accept the certificate of node {}: {}", authority, peer.value(), why),
          own};
    }
  }
  return {"", own};
}

// Without one, every file and every address would look unusable.
bool HasSpareDescriptor() {
  const int spare = open("/", O_PATH | O_CLOEXEC);
  return spare >= 0 && close(spare) == 0;
}

// Why the settings in `config_file` would be refused; empty if they would not, or if only the next
// process can know. Sets `next` if they are valid.
std::string WhyRefused(const std::string& config_file, NodeSettings* next, absl::Time now) {
  // A pipe cannot be read again.
  if (std::error_code error; std::filesystem::is_other(config_file, error)) return "";
  // The next process is root again, and this one cannot tell which files root may read.
  const bool has_same_rights = geteuid() == getauxval(AT_EUID);
  if (!has_same_rights && access(config_file.c_str(), R_OK) != 0 && errno == EACCES) return "";
  const FileText file = ReadConfigFile(config_file);
  if (!file.problems.empty()) return file.problems.front().ToString(config_file);
  const std::string text = WithSavedSettings(file.text, config_file);
  NodeReadOptions options{.check_files = false,
                          .to_run = true,
                          .memory_limit_bytes = next->memory_limit_bytes,
                          .waits_for_storage = true};
  ConfigResult<NodeSettings> config = ReadNodeConfig(text, options);
  // The installed program may know more fields.
  if (!config.ok() && ProgramWasReplaced()) return "";
  // As root, the reader would switch the whole process to `user` for a moment.
  options.check_files = has_same_rights && (geteuid() != 0 || config.settings.user.empty());
  if (config.ok() && options.check_files) config = ReadNodeConfig(text, options);
  if (!config.ok()) return config.problems.front().ToString(config_file);
  *next = std::move(config.settings);
  if (!options.check_files) return "";
  // The reader only warns of these.
  for (const std::optional<TlsFileSettings>& tls :
       {next->tls, next->api ? next->api->tls : std::nullopt,
        next->console ? next->console->tls : std::nullopt}) {
    std::string why = tls ? WhyUnusable({tls->certificate_file, tls->key_file, ""}, now) : "";
    if (!why.empty()) return why;
  }
  return "";
}

}  // namespace

PeerTlsVerdict CheckPeerTls(const MutualTlsSettings& files, const std::string& identity,
                            const std::map<NodeId, std::string>& peers, absl::Time now) {
  PeerTlsVerdict verdict{WhyUnusable(files, now), ""};
  if (!verdict.fault.empty()) return verdict;
  const auto named = raft::IdentityOfCertificateFile(files.certificate_file);
  if (named.ok() && raft::IdentityUri(*named) == identity) {
    verdict = VerifyChains(files, peers, now);
  } else {
    verdict.fault = format("{} is not the certificate of {}", files.certificate_file, identity);
  }
  ERR_clear_error();  // Later callers must not find these errors in OpenSSL's queue.
  return verdict;
}

RestartWatch::RestartWatch(Parts parts) : parts_(std::move(parts)) {
  const std::optional<ClusterSettings>& cluster = parts_.settings.cluster;
  if (cluster && cluster->tls) {
    files_ = *cluster->tls;
    Watch("peer_certificates", kPeerTlsInterval, [this] { return CheckCertificates(); });
  }
  Watch("next_start", kNextStartInterval, [this] { return CheckStart(); });
}

void RestartWatch::Watch(const char* name, absl::Duration interval,
                         std::function<Problem()> check) {
  const auto pass = [this, check = std::move(check), faults = 0](const DutyPass& run) mutable {
    if (!HasSpareDescriptor()) return;
    Problem problem = check();
    faults = problem.text.empty() ? 0 : std::min(faults + 1, kConfirmations);
    if (faults > 0) run.RunAgainIn(kPeerTlsInterval);
    if (faults == 0 || faults == kConfirmations) parts_.health.Report(std::move(problem));
  };
  parts_.duties.Add(
      {.name = name, .context = parts_.background, .interval = interval, .pass = pass});
}

std::vector<Problem> RestartWatch::CheckNow() {
  std::vector<Problem> found;
  if (!HasSpareDescriptor()) return found;
  for (const Problem& one : {CheckStart(), CheckCertificates()}) {
    if (one.text.empty()) {
      parts_.health.Report(one);
    } else {
      found.push_back(one);
    }
  }
  return found;
}

Problem RestartWatch::CheckCertificates() {
  Problem problem{Problem::kPeerCertificate, "", "", {"doctor"}};
  MutexLock lock(mutex_);
  const std::vector<NodeId> peers = parts_.peers.peers();
  if (files_.certificate_file.empty() || peers.empty()) return problem;
  const absl::Duration now = parts_.clock.SinceBoot();
  std::string inputs;
  for (const std::string& path : {files_.certificate_file, files_.key_file, files_.authority_file})
    inputs += format("{} ", std::hash<std::string>()(ReadWholeFile(path).text));
  std::map<NodeId, std::string> chains;
  for (const NodeId peer : peers) {
    // The files of a silent node may have been replaced since.
    const std::optional<HeardBeat> last = parts_.peers.beats().Of(peer);
    if (last && now - last->heard < kSilentAfter) chains[peer] = last->beat.next_certificate();
    inputs += chains[peer];
  }
  if (inputs == accepted_ && now - accepted_at_ < kAcceptedFor) return problem;
  PeerTlsVerdict verdict =
      CheckPeerTls(files_, raft::IdentityUri({parts_.room.cluster_id(), parts_.self}), chains,
                   parts_.clock.Now());
  parts_.room.SetNextCertificate(std::move(verdict.chain));
  accepted_ = verdict.fault.empty() ? inputs : "";
  accepted_at_ = now;
  if (verdict.fault.empty()) return problem;
  problem.text = format(
      "it could not reconnect to the other nodes: {}. Correct that before any node is restarted "
      "(docs/guides/cluster-certificates.md#mismatched-files)",
      verdict.fault);
  return problem;
}

Problem RestartWatch::CheckStart() {
  NodeSettings next = parts_.settings;
  std::string why;
  if (!parts_.config_file.empty()) why = WhyRefused(parts_.config_file, &next, parts_.clock.Now());
  if (why.empty()) why = Message(CheckListenAddresses(next, &parts_.settings));
  MutexLock lock(mutex_);
  if (!files_.certificate_file.empty() && next.cluster && next.cluster->tls)
    files_ = *next.cluster->tls;
  return {Problem::kNextStartFails,
          "",
          why.empty() ? "" : "its next start would fail: " + why,
          {"doctor"}};
}

}  // namespace holdfast::node
