// The part of Doctor that runs on every node.
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <map>
#include <set>
#include <thread>
#include <utility>

#include "base/awaited.h"
#include "base/shell_word.h"
#include "base/text.h"
#include "node/admin/doctor/directory_checks.h"
#include "node/admin/doctor/doctor.h"
#include "node/admin/doctor/policy_server_check.h"
#include "node/admin/doctor/probes.h"
#include "node/admin/explain/route_question.h"
#include "node/common/peer_reach.h"
#include "node/config/trust_settings.h"
#include "node/outbound/delivery/dnssec_status.h"
#include "node/security/auth/slow_logins.h"
#include "smtp/stream/system_roots.h"

namespace holdfast::node {
namespace {

// Three hosts that do not answer take 30 seconds.
constexpr absl::Duration kOutboundTimeout = absl::Seconds(35);
constexpr absl::Duration kLimitViewsTimeout = absl::Seconds(2);
constexpr size_t kLimitViewsMax = 1000;
constexpr int kConnectionTries = 2;
constexpr absl::Duration kNextHeartbeatWait = absl::Seconds(3);
constexpr std::chrono::milliseconds kProbePoll(10);

void InspectOldDevices(uint64_t node, const ListenerSettings& listener, Diagnosis* out) {
  const auto add = [&](std::string_view what, std::string_view field) {
    out->Add(NodeSubject(node),
             {Verdict::kWarn,
              "old devices",
              format("{} accepts {}; remove {} from the node file when no device needs it",
                     listener.address.ToString(), what, field),
              {}},
             "holdfast node restart");
  };
  std::string networks;
  for (const Network& one : listener.plaintext_auth_from) {
    const bool stays_local = listener.address.IsLoopback() && listener.proxy_from.empty() &&
                             one.prefix_bits == 128 &&
                             ParseIpAddress(listener.address.ip) == one.base;
    if (!stays_local) networks += " " + one.ToString();
  }
  if (!networks.empty()) add("passwords without TLS from" + networks, "plaintext_auth_from");
  if (listener.allows_legacy_tls) add("TLS 1.0 and 1.1", "allow_legacy_tls");
}

// Clients prefer SCRAM, and not all of them try another mechanism after it has failed.
void InspectScram(uint64_t node, const NodeSettings& settings, size_t cleartext_users,
                  Diagnosis* out) {
  if (cleartext_users == 0) return;
  std::vector<std::string> addresses;
  std::set<std::string_view> scram;
  bool all_offer_cleartext = true;
  for (const ListenerSettings& listener : settings.listeners) {
    if (!listener.submission) continue;
    bool offers_scram = false;
    bool offers_cleartext = false;
    for (const std::string_view name : kAuthMechanisms) {
      if (listener.disabled_auth_mechanisms.contains(std::string(name))) continue;
      (name.starts_with("SCRAM") ? offers_scram : offers_cleartext) = true;
      if (name.starts_with("SCRAM")) scram.insert(name);
    }
    if (!offers_scram) continue;
    addresses.push_back(listener.address.ToString());
    all_offer_cleartext &= offers_cleartext;
  }
  if (addresses.empty()) return;
  const bool is_one = addresses.size() == 1;
  out->Add(NodeSubject(node),
           {Verdict::kWarn,
            "login",
            format("{} offer{} SCRAM, which {} imported or directory user{} cannot use; add {} to "
                   "`disabled_auth_mechanisms` of {}{} in the exported cluster file, and apply it",
                   fmt::join(addresses, ", "), is_one ? "s" : "", cleartext_users,
                   cleartext_users == 1 ? "" : "s", format("\"{}\"", fmt::join(scram, "\", \"")),
                   is_one ? "that listener" : "these listeners",
                   all_offer_cleartext ? "" : ", and allow PLAIN,"),
            {}},
           "holdfast export");
}

// A missing root key is among the node's own warnings.
void InspectTrustFiles(uint64_t node, const ResolverSettings& resolver, Diagnosis* out) {
  const auto add = [&](Verdict verdict, std::string text) {
    out->Add(NodeSubject(node), {verdict, "trust", std::move(text), {}}, "holdfast node restart");
  };
  const std::string roots = smtp::SystemRootsFile();
  const char* const directory = secure_getenv("SSL_CERT_DIR");
  if (access(roots.c_str(), R_OK) == 0) {
    add(Verdict::kOk, "CA certificates are in " + roots);
  } else if (directory != nullptr) {
    add(Verdict::kOk, format("CA certificates are in {}", directory));
  } else {
    add(Verdict::kWarn, roots.empty() ? "it has no CA certificates to verify servers with; install "
                                        "ca-certificates, or set SSL_CERT_FILE"
                                      : format("SSL_CERT_FILE {} cannot be read", roots));
  }
  const std::string anchor = TrustAnchorFile(resolver.trust_anchor_file);
  if (!anchor.empty()) add(Verdict::kOk, "the DNSSEC root key is in " + anchor);
}

// Open connections outlive a name, so nothing else shows this before the next restart.
void InspectPeerAddresses(const admin::ClusterStatusResponse& cluster, Diagnosis* out) {
  for (const admin::ClusterNode& peer : cluster.nodes()) {
    if (peer.node_id() == cluster.node_id() ||
        !absl::IsNotFound(ResolvePeer(peer.address()).status()))
      continue;
    out->Add(NodeSubject(peer.node_id()),
             {Verdict::kFail,
              "name",
              format("node {} cannot resolve its peer address {}; restore that name, or set the "
                     "member's peer_address in the cluster file",
                     cluster.node_id(), peer.address()),
              {}},
             "holdfast export");
  }
}

void InspectConnectionLimits(const Doctor::Parts& parts, Diagnosis* out) {
  const auto views = Ask(parts.apply, kLimitViewsTimeout, [&shares = parts.queues.shares()] {
    return shares.Views(kLimitViewsMax);
  });
  if (!views) return;
  for (const ShareExchange::View& view : *views) {
    if (view.demand.wanted.connections > view.allowed.connections) {
      DiagnoseStartingLimit(view.key, view.limits, out);
    }
  }
}

}  // namespace

void Doctor::OnInspect(const peer_call::Inspect& request, const PeerAnswer& reply) {
  peer_call::Answer answer;
  answer.mutable_inspect();
  if (request.has_findings()) {
    admin::DiagnoseResponse problems;
    if (problems.ParseFromString(request.findings())) Keep(std::move(problems));
    return reply(std::move(answer));
  }
  if (!request.destination().empty()) {
    const absl::Status valid = ReadDestination(request.destination()).status();
    if (!valid.ok()) return reply(valid);
  }
  const bool is_posted = inspections_.TryPost([this, request, reply, answer]() mutable {
    Diagnosis found;
    if (!stopping_) Inspect(request.destination(), &found);
    if (stopping_) return reply(absl::UnavailableError("it is stopping"));
    answer.mutable_inspect()->set_findings(found.Response().SerializeAsString());
    reply(std::move(answer));
  });
  if (!is_posted) reply(absl::ResourceExhaustedError("it is busy or stopping"));
}

void Doctor::Inspect(const std::string& destination, Diagnosis* out) const {
  parts_.check_policy_file();
  if (const std::optional<Problem> edit = parts_.health.Find(Problem::kUnappliedPolicy)) {
    out->Add(NodeSubject(self_), {Verdict::kWarn, "policy", edit->text, {}},
             edit->remedy.Command());
  }
  DiagnoseBackup(self_, parts_.health.backup(), parts_.clock.Now(), out);
  admin::ClusterStatusResponse cluster;
  parts_.status.GetCluster(&cluster).IgnoreError();  // Only its list of nodes is needed.
  InspectPeerAddresses(cluster, out);
  for (const Problem& one : restart_watch_.CheckNow())
    out->Add(NodeSubject(self_), {Verdict::kFail, "state", one.text, {}}, one.remedy.Command());
  InspectNewConnections(out);
  if (parts_.settings.store_only) return;
  InspectCertificates(out);
  InspectTrustFiles(self_, parts_.settings.resolver, out);
  for (const ListenerSettings& one : parts_.settings.listeners) InspectOldDevices(self_, one, out);
  const size_t cleartext_users = CountCleartextUsers(*parts_.records.Current());
  InspectScram(self_, parts_.settings, cleartext_users, out);
  InspectConnectionLimits(parts_, out);
  const auto accepts_mail = [](const admin::ClusterNode& one) { return !one.store_only(); };
  CheckPolicyServers(parts_, std::ranges::count_if(cluster.nodes(), accepts_mail) > 1, out);
  DiagnoseDirectoryServers(self_, parts_.policy.Current()->settings(), IsStopping(), out);
  InspectNextMember(out);
  if (!destination.empty()) InspectOutbound(destination, out);
}

void Doctor::InspectCertificates(Diagnosis* out) const {
  const auto inspect = [&](const auto* source, std::string_view use, const std::string& name) {
    if (source == nullptr) return;
    const std::shared_ptr<const smtp::TlsContext> context = source->Current();
    DiagnoseCertificate(self_, format("{}{}{}", use, name.empty() ? "" : " as ", name),
                        context ? PresentedBy(*context, name) : std::nullopt, parts_.clock.Now(),
                        out);
  };
  const Certificates& certificates = parts_.certificates;
  const std::string& hostname = parts_.settings.hostname;
  inspect(certificates.tls(), "SMTP", IsQualifiedName(hostname) ? hostname : "");
  const admin::AcmeStatusResponse acme = parts_.acme();
  for (const admin::AcmeName& one : acme.names()) {
    if (one.node_id() == 0 && one.has_expires()) inspect(certificates.tls(), "SMTP", one.name());
  }
  // Their clients may use any name. That of the unsubscribe links is verified with the link.
  inspect(certificates.api_tls(), "the HTTP API", "");
  inspect(certificates.console_tls(), "the console", "");
  if (certificates.tls() == nullptr && parts_.settings.BeyondLoopback()) {
    out->Add(NodeSubject(self_),
             {Verdict::kWarn,
              "TLS",
              "it has no TLS: mail arrives unencrypted, and users cannot authenticate",
              {}},
             "holdfast setup --acme");
  }
}

// Open connections outlive certificates, firewall rules and the agreement of clocks.
void Doctor::InspectNewConnections(Diagnosis* out) const {
  const Clock& clock = parts_.clock;
  std::map<NodeId, HeardBeat> failing = parts_.peers.beats().All();
  std::erase_if(failing, [&](const auto& one) {
    return clock.SinceBoot() - one.second.heard > kNextHeartbeatWait;
  });
  std::map<NodeId, std::string> errors;
  for (int tries = 0; tries < kConnectionTries && !failing.empty(); ++tries) {
    errors.clear();
    for (const auto& [peer, probe] : parts_.room.ProbePeers()) {
      if (!failing.contains(peer)) continue;
      while (!probe->result() && !stopping_) std::this_thread::sleep_for(kProbePoll);
      if (stopping_) return;
      if (!probe->result()->hello) {
        errors[peer] = probe->result()->error;
        continue;
      }
      out->Add(
          NodeSubject(self_),
          {Verdict::kOk, "peers", format("a new connection to node {} works", peer.value()), {}});
    }
    std::erase_if(failing, [&](const auto& one) { return !errors.contains(one.first); });
  }
  // A peer that has stopped or restarted meanwhile is another matter.
  const absl::Duration ended = clock.SinceBoot();
  for (const auto& [peer, before] : failing) {
    HeardBeat last = before;
    while (last.heard <= ended && clock.SinceBoot() < ended + kNextHeartbeatWait && !stopping_) {
      std::this_thread::sleep_for(kProbePoll);
      last = parts_.peers.beats().Of(peer).value_or(before);
    }
    if (last.heard <= ended || last.beat.started_us() != before.beat.started_us()) continue;
    out->Add(NodeSubject(self_),
             {Verdict::kFail,
              "peers",
              format("node {} is running, but a new connection to it fails: {}; check certificates "
                     "and firewalls before any node is restarted",
                     peer.value(), errors[peer]),
              {}});
  }
}

void Doctor::InspectNextMember(Diagnosis* out) const {
  std::vector<MemberFacts> members = Members();
  std::erase_if(members, [](const MemberFacts& one) { return !one.ports || one.store_only; });
  if (members.empty()) return;
  const auto after =
      std::ranges::find_if(members, [this](const auto& one) { return one.id > self_; });
  const MemberFacts& next = after == members.end() ? members.front() : *after;
  std::vector<PortProbe> probes;
  if (!parts_.domains.watch.Resolve([&](smtp::DnsNotes& dns) { probes = PortsToProbe(next, dns); }))
    return;
  ConnectTo(&probes);
  DiagnosePorts(next.id, self_, probes, out);
}

void Doctor::InspectOutbound(const std::string& destination, Diagnosis* out) const {
  // The default policy would route the mail elsewhere.
  if (stopping_ || !parts_.policy.known()) return;
  RouteProbeTask task{destination, std::nullopt, parts_.policy.Current()};
  const bool has_idle_fallback = task.Route().fallback != nullptr;
  const Awaited<RouteProbeReport> of_route;
  const Awaited<RouteProbeReport> of_fallback;
  parts_.queues.Probe(task, of_route.Callback());
  task.of_fallback = true;
  if (has_idle_fallback) parts_.queues.Probe(task, of_fallback.Callback());
  const absl::Duration deadline = parts_.clock.SinceBoot() + kOutboundTimeout;
  const auto add = [&](const Awaited<RouteProbeReport>& awaited, Verdict failure, const char* hop) {
    const std::optional<RouteProbeReport> report =
        awaited.Wait(deadline - parts_.clock.SinceBoot(), IsStopping());
    Finding finding{failure, "outbound", format("{} did not answer in time", hop), {}};
    if (report && !report->steps.empty()) {
      if (report->ok) finding.verdict = Verdict::kOk;
      finding.text = format("{}: {}", report->route, report->steps.back().what);
    }
    out->Add(NodeSubject(self_), finding, "holdfast route test " + ShellWord(destination));
  };
  add(of_route, Verdict::kFail, "the next hop");
  if (has_idle_fallback) add(of_fallback, Verdict::kWarn, "the fallback");
}

}  // namespace holdfast::node
