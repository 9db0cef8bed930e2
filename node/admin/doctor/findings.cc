#include "node/admin/doctor/findings.h"

#include <absl/strings/str_join.h>

#include <algorithm>
#include <map>
#include <set>
#include <tuple>

#include "base/text.h"
#include "base/utf8.h"
#include "node/admin/core/problem_kinds.h"
#include "node/admin/overview/cluster_summary.h"
#include "node/admin/overview/overview_text.h"
#include "node/admin/overview/standing_concerns.h"
#include "node/admin/services/domain_service.h"
#include "node/config/milter_settings.h"
#include "node/outbound/suppression/unsubscribe_routes.h"
#include "node/replication/peers/member_ports.h"
#include "node/replication/records/record_store.h"
#include "node/security/tls/certificate_facts.h"
#include "raft/transport/peer_address.h"

namespace holdfast::node {
namespace {

using peer_call::Port;

constexpr size_t kProbedAddressesMax = 16;  // Of one name.
// A day, a change to or from daylight saving time, and the time to write it.
constexpr absl::Duration kBackupAgeMax = absl::Hours(26);
constexpr const char* kRestartCommand = "holdfast node restart";
constexpr const char* kServicesCommand = "holdfast export";

// Something that clients expect of every node behind a shared name.
struct Offer {
  std::string_view name;
  std::string_view command;
  bool (*matches)(const Port&);
};

constexpr Offer kOffers[] = {
    {"listener with the role MX", kServicesCommand,
     [](const Port& port) { return port.use() == Port::MX; }},
    {"listener with the role TRUSTED", kServicesCommand,
     [](const Port& port) { return port.use() == Port::TRUSTED; }},
    {"listener with the role SUBMISSION", "holdfast setup --submission",
     [](const Port& port) { return port.use() == Port::SUBMISSION; }},
    {"port 465", "holdfast setup --submission",
     [](const Port& port) { return port.port() == 465; }},
    {"port 587", "holdfast setup --submission",
     [](const Port& port) { return port.port() == 587; }},
    {"HTTP API", "holdfast setup --api", [](const Port& port) { return port.use() == Port::API; }},
    {"console", "holdfast setup --console",
     [](const Port& port) { return port.use() == Port::CONSOLE; }},
    {"admin port", kRestartCommand, [](const Port& port) { return port.use() == Port::ADMIN; }},
};

template <typename Predicate>
bool Exposes(const MemberFacts& member, const Predicate& matches) {
  return member.ports && !member.store_only &&
         std::any_of(member.ports->all().begin(), member.ports->all().end(),
                     [&](const Port& port) { return IsExposed(port) && matches(port); });
}

// The first member that exposes such a port, or nullptr.
template <typename Predicate>
const MemberFacts* FindExposing(const std::vector<MemberFacts>& members, const Predicate& matches) {
  const auto found =
      std::ranges::find_if(members, [&](const auto& one) { return Exposes(one, matches); });
  return found == members.end() ? nullptr : &*found;
}

void CompareTls(const MemberFacts& member, const std::vector<MemberFacts>& members,
                Diagnosis* out) {
  for (const PortUse use : {Port::SUBMISSION, Port::MX}) {
    for (const Port& plain : member.ports->all()) {
      if (plain.use() != use || plain.tls() || !IsExposed(plain)) continue;
      const auto has_tls = [use](const Port& port) { return port.use() == use && port.tls(); };
      // A node that has TLS elsewhere may have a plain port on purpose.
      const bool any_port = !Exposes(member, has_tls);
      const MemberFacts* const other = FindExposing(members, [&](const Port& port) {
        return has_tls(port) && (any_port || port.port() == plain.port());
      });
      const auto is_same = [&](const Port& port) {
        return has_tls(port) && port.port() == plain.port();
      };
      if (other == nullptr || Exposes(member, is_same)) continue;
      const bool submission = use == Port::SUBMISSION;
      out->Add(NodeSubject(member.id),
               {submission ? Verdict::kFail : Verdict::kWarn,
                "TLS",
                format("port {} offers {}, unlike node {}: set `tls` in its services", plain.port(),
                       submission ? "neither STARTTLS nor AUTH" : "no STARTTLS", other->id),
                {}},
               kServicesCommand);
      return;
    }
  }
}

// Records that point `name` to the member, as far as its public addresses are known.
void AdviseAddresses(const std::string& name, const MemberFacts& member, std::optional<PortUse> use,
                     const ClusterIdentity& identity, Finding* finding) {
  if (!member.ports) return;
  std::set<std::string> addresses;
  for (const Port& port : member.ports->all()) {
    if (port.use() != use.value_or(port.use()) || port.proxied()) continue;
    if (port.ip() != "0.0.0.0" && port.ip() != "::") {
      addresses.insert(port.ip());
      continue;
    }
    for (const RelayNode& node : identity.nodes) {
      for (const smtp::IpAddress& own : node.addresses) {
        if (node.id == member.id && own.is_v4() == (port.ip() != "::"))
          addresses.insert(own.ToString());
      }
    }
  }
  for (const std::string& address : addresses) {
    const std::optional<AddressBytes> bytes = ParseIpAddress(address);
    if (!bytes || IsPrivate(*bytes) || IsLoopback(*bytes)) continue;
    const bool is_v6 = address.contains(':');
    finding->publish.push_back({name, is_v6 ? "AAAA" : "A", address, false});
  }
}

// Whether it serves other machines, has a peer on one, or has lost its listeners to the default.
bool IsBeyondTrial(const MemberFacts& member, bool has_peers) {
  const std::optional<raft::HostAndPort> address = raft::ReadHostAndPort(member.peer_address);
  const bool is_wildcard = address && (address->host == "0.0.0.0" || address->host == "::");
  if (has_peers && address && !is_wildcard && !address->IsLoopback()) return true;
  return std::ranges::any_of(member.ports->all(), [&](const Port& port) {
    if (port.use() != Port::MX && port.use() != Port::SUBMISSION && port.use() != Port::TRUSTED)
      return false;
    const SocketAddress listener{port.ip(), static_cast<uint16_t>(port.port())};
    return IsExposed(port) ||
           (listener == ListenerSettings().address && IsQualifiedName(member.hostname));
  });
}

std::string TextWithAdvice(const admin::Concern& concern) {
  // Advice that ends in a colon only introduces the command.
  if (!concern.advice().ends_with('.')) return concern.text();
  return format("{}. {}", concern.text(), concern.advice());
}

std::string StreamSubject(const StreamSettings& stream) { return "stream " + stream.name; }

auto SubjectOrder(const admin::DoctorFinding& finding) {
  const std::string_view subject = finding.subject();
  const bool is_node = subject.starts_with("node ");
  return std::tuple(subject != "cluster", !is_node, !subject.starts_with("stream "),
                    is_node ? subject.size() : 0, subject);
}

// DoctorFinding.subject is "cluster", "node ID", "stream NAME" or a domain, in every version.
admin::ConcernTarget TargetOfSubject(const std::string& subject) {
  admin::ConcernTarget target;
  target.set_kind(admin::ConcernTarget::CLUSTER);
  if (subject == "cluster") return target;
  target.set_kind(admin::ConcernTarget::SENDING_DOMAIN);
  if (subject.starts_with("node ")) target.set_kind(admin::ConcernTarget::NODE);
  if (subject.starts_with("stream ")) target.set_kind(admin::ConcernTarget::STREAM);
  target.set_name(subject.substr(subject.find(' ') + 1));
  return target;
}

void AddConcerns(const Diagnosis& diagnosis, Verdict verdict, admin::OverviewResponse* overview) {
  for (const admin::DoctorFinding& one : diagnosis.findings()) {
    if (one.verdict() != ToString(verdict)) continue;
    admin::Concern& concern =
        AddConcern({Problem::kDoctorFinding, one.subject(), one.text()}, overview);
    concern.set_command(one.command());
    concern.set_check(one.check());
    *concern.mutable_target() = TargetOfSubject(one.subject());
    for (const admin::DomainRecord& record : one.publish()) {
      *concern.mutable_advice() +=
          format("{} {}. IN {} {}", concern.advice().empty() ? "Publish" : ";", record.name(),
                 record.type(), record.zone_value());
    }
  }
}

}  // namespace

void Diagnosis::Add(std::string_view subject, const Finding& finding, std::string_view command) {
  admin::DoctorFinding one;
  one.set_verdict(std::string(ToString(finding.verdict)));
  one.set_check(finding.subject);
  one.set_subject(std::string(subject));
  one.set_text(MendUtf8(finding.text));
  if (command.empty()) command = "holdfast doctor";
  if (finding.verdict != Verdict::kOk) one.set_command(std::string(command));
  for (DnsRecord record : finding.publish) {
    record.value = MendUtf8(record.value);
    *one.add_publish() = DomainRecordOf(record);
  }
  Add(one);
}

void Diagnosis::Add(const admin::DoctorFinding& finding) {
  const auto is_same = [&finding](const admin::DoctorFinding& one) {
    return one.subject() == finding.subject() && one.check() == finding.check() &&
           one.text() == finding.text();
  };
  if (std::ranges::none_of(findings_, is_same)) findings_.push_back(finding);
}

void Diagnosis::Add(const admin::DiagnoseResponse& response) {
  for (const admin::DoctorFinding& one : response.findings()) Add(one);
}

admin::DiagnoseResponse Diagnosis::Response() const {
  std::vector<admin::DoctorFinding> sorted = findings_;
  std::ranges::stable_sort(sorted, {}, SubjectOrder);
  admin::DiagnoseResponse response;
  response.mutable_findings()->Assign(sorted.begin(), sorted.end());
  response.set_verdict("ok");
  for (const Verdict verdict : {Verdict::kUnknown, Verdict::kWarn, Verdict::kFail}) {
    for (const admin::DoctorFinding& one : sorted) {
      if (one.verdict() == ToString(verdict)) response.set_verdict(one.verdict());
    }
  }
  return response;
}

std::string NodeSubject(uint64_t node_id) { return format("node {}", node_id); }

void DiagnoseCluster(const admin::ClusterStatusResponse& cluster, absl::Time now, Diagnosis* out) {
  const auto verdict_of = [](admin::Mood mood) {
    if (mood == admin::WELL) return Verdict::kOk;
    return mood == admin::TROUBLE ? Verdict::kFail : Verdict::kWarn;
  };
  const Headline headline = HeadlineOf(cluster, now);
  out->Add("cluster", {verdict_of(headline.mood), "state", headline.text, {}},
           "holdfast cluster status");
  if (cluster.feature_level_possible() > cluster.feature_level()) {
    out->Add("cluster",
             {Verdict::kWarn,
              "level",
              format("all nodes support feature level {}, but the cluster is at {} and lacks the "
                     "newer features; raise it when you are sure that you will not downgrade",
                     cluster.feature_level_possible(), cluster.feature_level()),
              {}},
             "holdfast cluster raise-level");
  }
  admin::OverviewResponse view;
  SummarizeNodes(cluster, now, &view);
  std::set<std::string> down;
  for (const admin::ClusterNode& node : cluster.nodes()) {
    if (node.state() == admin::SILENT || (node.state() == admin::NOT_READY && !node.store_only())) {
      down.insert(NodeSubject(node.node_id()));
    }
  }
  for (const admin::Concern& one : view.concerns()) {
    // The policy file is compared anew by each node.
    if (one.kind() == TraitsOf(Problem::kUnappliedPolicy).name) continue;
    out->Add(one.subject(),
             {down.contains(one.subject()) ? Verdict::kFail : verdict_of(one.mood()),
              "state",
              TextWithAdvice(one),
              {}},
             one.command());
  }
}

void DiagnoseDifferences(const std::vector<MemberFacts>& members, Diagnosis* out) {
  std::map<std::string, std::vector<uint64_t>> by_version;
  for (const MemberFacts& member : members) {
    if (!member.silent) by_version[member.version].push_back(member.id);
    if (!member.ports || member.store_only) continue;
    CompareTls(member, members, out);
    for (const Offer& offer : kOffers) {
      const MemberFacts* const other = FindExposing(members, offer.matches);
      if (other == nullptr || Exposes(member, offer.matches)) continue;
      out->Add(
          NodeSubject(member.id),
          {Verdict::kWarn,
           "ports",
           format("it has no {}, unlike node {}: compare their settings", offer.name, other->id),
           {}},
          offer.command);
    }
  }
  if (by_version.size() < 2) return;
  std::vector<std::string> texts;
  for (const auto& [version, nodes] : by_version) {
    texts.push_back(format("{} on node {}", version, absl::StrJoin(nodes, ", ")));
  }
  out->Add("cluster",
           {Verdict::kWarn, "version", "the versions differ: " + absl::StrJoin(texts, "; "), {}},
           "holdfast cluster upgrade --help");
}

void DiagnoseTrustedNetworks(const PolicySettings& policy, const NodeSettings& settings,
                             Diagnosis* out) {
  std::vector<Network> networks = policy.trusted_networks;
  for (const ClientSettings& one : policy.clients)
    networks.insert(networks.end(), one.networks.begin(), one.networks.end());
  std::erase_if(networks, [](const Network& one) { return IsLoopback(one.base); });
  if (networks.empty()) return;
  const std::string more = networks.size() > 1 ? format(" and {} more", networks.size() - 1) : "";
  const std::string text =
      LoopbackOnlyText(settings, "the trusted network " + networks.front().ToString() + more);
  if (text.empty()) return;
  out->Add("cluster",
           {Verdict::kWarn, "ports", text + "; change the listener with `holdfast apply`", {}},
           kServicesCommand);
}

std::optional<Problem> FindMissingMx(const std::vector<MemberFacts>& members) {
  bool on_loopback = false;
  bool is_trial = true;
  for (const MemberFacts& member : members) {
    if (!member.ports) return std::nullopt;
    is_trial &= !IsBeyondTrial(member, members.size() > 1);
    if (member.store_only) continue;
    if (HasExposedPort(*member.ports, Port::MX)) return std::nullopt;
    on_loopback |= HasPort(*member.ports, Port::MX);
  }
  if (members.empty() || (on_loopback && is_trial)) return std::nullopt;
  return Problem{Problem::kNoMxListener,
                 "",
                 format("no mail for the hosted domains can arrive: no node has an MX listener{}",
                        on_loopback ? ", except on loopback" : ""),
                 {"export"}};
}

void DiagnoseStoppedMail(const admin::OverviewResponse& overview, Diagnosis* out) {
  for (const admin::Concern& one : overview.concerns()) {
    for (const Problem::Kind kind : {Problem::kNoMxListener, Problem::kDnsFails,
                                     Problem::kMxHostsUnreachable, Problem::kNextHopFails}) {
      if (one.kind() != TraitsOf(kind).name || one.mood() != admin::TROUBLE) continue;
      const std::string hop = kind == Problem::kNextHopFails ? one.subject() + ": " : "";
      out->Add("cluster",
               {Verdict::kFail,
                kind == Problem::kNoMxListener ? "ports" : "outbound",
                hop + TextWithAdvice(one),
                {}},
               one.command());
    }
  }
}

void DiagnoseDeadLinks(const Streams& streams, Diagnosis* out) {
  for (const auto& [name, stream] : streams.by_name) {
    if (stream.unsubscribe_url.empty()) continue;
    out->Add(StreamSubject(stream), {Verdict::kFail, "unsubscribe", DeadLinkText(name), {}},
             "holdfast setup --api");
  }
}

void DiagnoseForwarding(const PolicySettings& policy, const RecordSnapshot& records,
                        Diagnosis* out) {
  if (!policy.forwarding) return;
  const std::string& secret = policy.forwarding->secret;
  if (records.Find(kSecretKind, secret) == nullptr) {
    out->Add("cluster",
             {Verdict::kFail,
              "forwarding",
              format("there is no secret `{}`, so mail to be forwarded is deferred", secret),
              {}},
             "holdfast secret set " + secret);
  }
  const auto filters = [](const MilterEntry& one) { return one.AppliesTo(/*trusted=*/false); };
  if (policy.milters != nullptr && std::ranges::any_of(policy.milters->milters, filters)) return;
  out->Add("cluster",
           {Verdict::kWarn,
            "forwarding",
            "no milter filters incoming mail, and forwarded spam harms the reputation of this "
            "cluster's addresses; add one to `milters` (docs/guides/spam-filtering.md)",
            {}},
           "holdfast policy edit");
}

void DiagnoseAcme(const admin::AcmeStatusResponse& acme, absl::Time now, Diagnosis* out) {
  for (const std::string& warning : acme.warnings()) {
    out->Add("cluster", {Verdict::kWarn, "TLS", warning, {}}, "holdfast acme status");
  }
  for (const admin::AcmeName& one : acme.names()) {
    if (one.state() == admin::AcmeName::FAILED) {
      const bool is_served = absl::FromUnixSeconds(one.expires().seconds()) > now;
      out->Add(one.name(),
               {is_served ? Verdict::kWarn : Verdict::kFail,
                "TLS",
                "the ACME order failed: " + one.problem(),
                {}},
               format("holdfast acme renew {} --wait 2m", one.name()));
    } else if (one.state() == admin::AcmeName::ORDERING && !one.has_expires()) {
      out->Add(one.name(), {Verdict::kUnknown, "TLS", "its first certificate is being ordered", {}},
               "holdfast acme status --wait 2m");
    }
  }
}

void DiagnoseNames(const std::vector<MemberFacts>& members, const ClusterIdentity& identity,
                   smtp::DnsNotes& dns, Diagnosis* out) {
  for (const MemberFacts& member : members) {
    const std::string& name = member.hostname;
    if (!IsQualifiedName(name) || !Exposes(member, [](const Port&) { return true; })) continue;
    const HostAddresses found = LookUpHost(name, dns);
    Finding finding{Verdict::kOk, "name", name + " has an address in DNS", {}};
    if (!found.known) {
      finding = {Verdict::kUnknown, "name", "DNS lookup failed for " + name, {}};
    } else if (found.addresses.empty()) {
      finding = {Verdict::kWarn, "name", name + " has no address in DNS", {}};
      AdviseAddresses(name, member, std::nullopt, identity, &finding);
    }
    out->Add(NodeSubject(member.id), finding);
  }
}

void DiagnoseDomain(const DomainReport& report, bool with_passes, Diagnosis* out) {
  const Remedy check{"domain check", {report.domain}};
  for (const Finding& one : report.findings) {
    const bool has_own_report =
        !one.return_domain.empty() && one.return_domain != report.domain && one.subject != "DMARC";
    if (has_own_report || (one.verdict == Verdict::kOk && !with_passes)) continue;
    out->Add(report.domain, one, (one.remedy.verb.empty() ? check : one.remedy).Command());
  }
}

void DiagnoseStartingLimit(const queue::LimitKey& key, const queue::DestinationLimits& limits,
                           Diagnosis* out) {
  constexpr std::pair<std::string_view, int> kWritten[] = {{".google.com", 5},
                                                           {".googlemail.com", 5},
                                                           {".olc.protection.outlook.com", 5},
                                                           {".mail.protection.outlook.com", 5},
                                                           {".mx.microsoft", 5},
                                                           {".yahoodns.net", 10},
                                                           {".icloud.com", 10},
                                                           {".orange.fr", 2},
                                                           {".gmx.net", 4},
                                                           {".web.de", 4},
                                                           {".mimecast.com", 10}};
  const int connections = static_cast<int>(limits.concurrency_max);
  const bool is_general = connections == 10 && limits.messages_per_connection_max == 50;
  std::string setting = is_general ? "connections_per_destination_max: 10 in `limits`" : "";
  for (const auto& [host, written] : kWritten) {
    // Release 0.3.0 wrote 10 where later ones wrote 5.
    if (key.name() != host || (connections != written && !(written == 5 && is_general))) continue;
    setting = format("connections_max: {} of the next hop {}", connections, host);
  }
  if (setting.empty() || limits.per_address) return;
  out->Add("cluster",
           {Verdict::kWarn,
            "policy",
            format("mail waits for {}, a starting limit of an earlier `holdfast setup` that counts "
                   "for the whole cluster; remove it, and connections adapt to each receiver",
                   setting),
            {}},
           "holdfast policy edit");
}

void DiagnoseBackup(uint64_t node_id, const BackupHealth& backup, absl::Time now, Diagnosis* out) {
  Finding finding{Verdict::kOk, "backup", "the first nightly backup is not due yet", {}};
  if (!backup.enabled) {
    finding = {Verdict::kUnknown,
               "backup",
               "the daemon writes no backups: they are disabled or left to a systemd timer",
               {}};
  } else if (backup.newest) {
    const absl::Duration age = std::max(now - *backup.newest, absl::ZeroDuration());
    if (age > kBackupAgeMax) finding.verdict = Verdict::kFail;
    finding.text = format("the last backup is {} old", FormatAge(age));
  } else if (!backup.warning.empty()) {
    finding = {Verdict::kFail, "backup", "no backup could be written yet", {}};
  }
  out->Add(NodeSubject(node_id), finding, "holdfast status");
}

std::vector<PortProbe> PortsToProbe(const MemberFacts& member, smtp::DnsNotes& dns) {
  std::vector<PortProbe> probes;
  if (!member.ports) return probes;
  for (const Port& port : member.ports->all()) {
    if (port.proxied() || !IsExposed(port) || port.port() == 0) continue;
    const auto add = [&](const std::string& ip) {
      const SocketAddress address{ip, static_cast<uint16_t>(port.port())};
      if (!std::ranges::contains(probes, address, &PortProbe::address))
        probes.push_back({address, ""});
    };
    if (port.ip() != "0.0.0.0" && port.ip() != "::") {
      add(port.ip());
    } else if (IsQualifiedName(member.hostname)) {
      const smtp::AddressAnswer* const found =
          port.ip() == "::" ? dns.Aaaa(member.hostname) : dns.A(member.hostname);
      if (found == nullptr) continue;
      for (size_t i = 0; i < std::min(found->records.size(), kProbedAddressesMax); ++i) {
        add(found->records[i].ToString());
      }
    }
  }
  return probes;
}

void DiagnosePorts(uint64_t node_id, uint64_t from_node_id, const std::vector<PortProbe>& probes,
                   Diagnosis* out) {
  std::map<std::string, std::vector<std::string>> by_error;
  for (const PortProbe& one : probes) by_error[one.error].push_back(one.address.ToString());
  for (const auto& [error, addresses] : by_error) {
    const std::string list = absl::StrJoin(addresses, ", ");
    // A firewall may admit the clients and not the other nodes.
    out->Add(
        NodeSubject(node_id),
        {error.empty() ? Verdict::kOk : Verdict::kWarn,
         "ports",
         error.empty() ? format("node {} connects to {}", from_node_id, list)
                       : format("node {} cannot connect to {}: {}; check the firewalls and DNS",
                                from_node_id, list, error),
         {}});
  }
}

void DiagnoseCertificate(uint64_t node_id, std::string_view use,
                         const std::optional<ObservedCertificate>& presented, absl::Time now,
                         Diagnosis* out) {
  Verdict verdict = Verdict::kFail;
  std::string state;
  if (!presented) {
    state = "is missing";
  } else if (presented->not_after <= now) {
    state = "expired on " + CertificateDate(presented->not_after);
  } else if (presented->not_before > now) {
    state = "is not valid before " + CertificateDate(presented->not_before);
  } else if (!presented->verify_error.empty()) {
    verdict = Verdict::kWarn;  // Clients may have a private CA, and most MTAs do not verify.
    state = "is rejected by clients that verify it: " + presented->verify_error;
  } else {
    verdict = Verdict::kOk;
    state = "is valid until " + CertificateDate(presented->not_after);
  }
  out->Add(NodeSubject(node_id),
           {verdict, "TLS", format("the certificate for {} {}", use, state), {}},
           "holdfast tls list");
}

std::string LinkHost(std::string_view url) {
  url.remove_prefix(std::min(url.size(), std::string_view("https://").size()));
  if (url.starts_with('[')) return std::string(url.substr(1, url.find(']') - 1));
  return smtp::NormalName(url.substr(0, url.find_first_of(":/")));
}

std::vector<smtp::IpAddress> LinkAddresses(const StreamSettings& stream,
                                           const std::vector<MemberFacts>& members,
                                           const ClusterIdentity& identity, smtp::DnsNotes& dns,
                                           Diagnosis* out) {
  if (!stream.unsubscribe_url.starts_with("https://")) {
    out->Add(StreamSubject(stream),
             {Verdict::kWarn,
              "unsubscribe",
              format("{} is only for tests: recipients need an https URL", stream.unsubscribe_url),
              {}},
             "holdfast policy edit");
    return {};
  }
  const std::string host = LinkHost(stream.unsubscribe_url);
  if (const auto literal = smtp::IpAddress::Parse(host)) return {*literal};
  HostAddresses found = LookUpHost(host, dns);
  if (!found.known) {
    out->Add(StreamSubject(stream),
             {Verdict::kUnknown, "unsubscribe", "DNS lookup failed for " + host, {}});
  } else if (found.addresses.empty()) {
    Finding finding{Verdict::kFail,
                    "unsubscribe",
                    format("the unsubscribe links cannot work: {} has no address in DNS", host),
                    {}};
    for (const MemberFacts& one : members)
      AdviseAddresses(host, one, Port::API, identity, &finding);
    out->Add(StreamSubject(stream), finding);
  }
  while (found.addresses.size() > kProbedAddressesMax) found.addresses.pop_back();
  return found.addresses;
}

void DiagnoseLink(const StreamSettings& stream, const std::vector<LinkProbe>& probes,
                  Diagnosis* out, const std::string& check) {
  std::map<std::string, std::set<std::string>> by_problem;
  for (const LinkProbe& one : probes) {
    std::string problem(Message(one.status));
    if (one.status.ok() && !one.body.contains(kInvalidLinkTitle)) {
      problem = format("HTTP status {} without the {} page; the URL must lead to the HTTP API",
                       one.code, check);
    }
    by_problem[problem].insert(one.address);
  }
  for (const auto& [problem, addresses] : by_problem) {
    const std::string list = absl::StrJoin(addresses, ", ");
    out->Add(StreamSubject(stream),
             {problem.empty() ? Verdict::kOk : Verdict::kFail,
              check,
              problem.empty() ? format("{} works at {}", stream.unsubscribe_url, list)
                              : format("{} fails at {}: {}", stream.unsubscribe_url, list, problem),
              {}},
             "holdfast doctor");
  }
}

void ShowInOverview(const Diagnosis& diagnosis, admin::OverviewResponse* overview) {
  AddConcerns(diagnosis, Verdict::kFail, overview);
  RankConcerns(overview);
  AddConcerns(diagnosis, Verdict::kWarn, overview);
}

}  // namespace holdfast::node
