#include "node/backup_mx/readiness/readiness_findings.h"

#include <absl/strings/str_join.h>

#include <algorithm>
#include <utility>

#include "base/text.h"

namespace holdfast::node {
namespace {

using NodeIds = std::vector<uint64_t>;
using AddressSet = std::set<smtp::IpAddress>;

// The owner of a domain chooses its records.
constexpr size_t kMxHostsMax = 20;
constexpr size_t kTestedAddressesMax = 8;  // Of one node.
constexpr int kPreferenceStep = 10;
constexpr int kPreferenceMax = 65535;
constexpr std::string_view kDeclareAdvice =
    "If a load balancer, NAT or a filter is in front, add its name or address to own_hosts in the "
    "policy";

ReadinessFinding MakeFinding(Verdict verdict, std::string subject, const std::string& text,
                             NodeIds nodes = {}) {
  return {{verdict, std::move(subject), text, {}}, text, std::move(nodes)};
}

std::string NamesOfNodes(const MxCluster& cluster, const NodeIds& ids) {
  std::vector<std::string> names;
  for (const MxNode& node : cluster.nodes) {
    if (!std::ranges::contains(ids, node.id)) continue;
    names.push_back(IsQualifiedName(node.name) ? node.name : format("node {}", node.id));
  }
  return absl::StrJoin(names, ", ");
}

bool LacksMxListener(const MxNode& node) { return node.listeners && node.listeners->empty(); }

AddressSet AddressesOfName(const MxNode& node, smtp::DnsNotes& dns) {
  if (!IsQualifiedName(node.name)) return {};
  const HostAddresses found = LookUpHost(node.name, dns);
  return {found.addresses.begin(), found.addresses.end()};
}

AddressSet BoundAddresses(const MxNode& node) {
  AddressSet all;
  for (const MxListener& one : node.listeners.value_or(std::vector<MxListener>())) {
    if (!one.address.IsUnspecified() && !one.address.IsLoopback()) all.insert(one.address);
  }
  return all;
}

AddressSet AllAddressesOf(const MxNode& node, smtp::DnsNotes& dns) {
  AddressSet all = AddressesOfName(node, dns);
  all.merge(BoundAddresses(node));
  all.insert(node.addresses.begin(), node.addresses.end());
  return all;
}

void AddAccess(const std::string& host, const AddressSet& addresses, const MxCluster& cluster,
               MxAccess* access) {
  if (cluster.own_names.contains(host)) {
    access->declared = true;
    return;
  }
  for (const smtp::IpAddress& one : addresses) {
    if (cluster.own_addresses.contains(one)) {
      access->declared = true;
    } else if (access->addresses.size() < kTestedAddressesMax) {
      access->addresses.insert(one);
    }
  }
}

// Notes the nodes to which an MX host leads. False: there are none.
bool FollowMxHost(const std::string& host, const std::vector<smtp::IpAddress>& addresses,
                  const MxCluster& cluster, smtp::DnsNotes& dns, MxCheck* check) {
  bool is_node = false;
  for (const MxNode& node : cluster.nodes) {
    AddressSet common = AllAddressesOf(node, dns);
    std::erase_if(common, [&](const auto& one) { return !std::ranges::contains(addresses, one); });
    if (common.empty()) continue;
    is_node = check->access[node.id].published = true;
    AddAccess(host, common, cluster, &check->access[node.id]);
  }
  if (is_node) return true;
  const auto is_own = [&](const auto& one) { return cluster.own_addresses.contains(one); };
  if (!cluster.own_names.contains(host) && std::ranges::none_of(addresses, is_own)) return false;
  for (auto& [id, access] : check->access) access.published = access.declared = true;
  return true;
}

// A port can be tested before any MX record is published.
void AddUnpublishedAccess(const MxCluster& cluster, smtp::DnsNotes& dns, MxCheck* check) {
  for (const MxNode& node : cluster.nodes) {
    MxAccess& access = check->access[node.id];
    if (access.published) continue;
    AddressSet addresses = AddressesOfName(node, dns);
    if (addresses.empty()) addresses = BoundAddresses(node);
    if (addresses.empty()) addresses.insert(node.addresses.begin(), node.addresses.end());
    AddAccess(smtp::NormalName(node.name), addresses, cluster, &access);
    // The missing record may well name one of these hosts.
    access.declared |= !cluster.own_names.empty() || !cluster.own_addresses.empty();
  }
}

// What the MX records of a domain say.
struct MxSurvey {
  std::set<std::string> hosts;
  std::optional<int> own_preference;    // The highest of the hosts that lead to the cluster.
  std::optional<int> other_preference;  // The highest of the others.
  bool is_null = false;                 // RFC 7505.
  std::string unresolved;               // A host whose lookup failed.
};

void AdviseMxRecords(const std::string& domain, const MxCluster& cluster, const NodeIds& missing,
                     const MxSurvey& survey, Finding* finding) {
  const int preference = survey.own_preference.value_or(std::min(
      survey.other_preference.value_or(kPreferenceStep) + kPreferenceStep, kPreferenceMax));
  for (const MxNode& node : cluster.nodes) {
    if (!std::ranges::contains(missing, node.id) || !IsQualifiedName(node.name)) continue;
    finding->publish.push_back({domain, "MX", format("{} {}", preference, node.name),
                                survey.is_null && finding->publish.empty()});
  }
}

ReadinessFinding JudgeMxRecords(const std::string& domain, const MxCluster& cluster,
                                const MxSurvey& survey, const MxCheck& check) {
  const bool none_listens = std::ranges::all_of(cluster.nodes, LacksMxListener);
  NodeIds published;
  NodeIds missing;
  for (const MxNode& node : cluster.nodes) {
    if (check.access.at(node.id).published) {
      published.push_back(node.id);
    } else if ((!LacksMxListener(node) || none_listens) && (node.listeners || !node.name.empty()) &&
               !survey.hosts.contains(smtp::NormalName(node.name))) {
      missing.push_back(node.id);
    }
  }
  if (!survey.unresolved.empty() && published.size() < cluster.nodes.size())
    return MakeFinding(Verdict::kUnknown, "MX", "DNS lookup failed for " + survey.unresolved);
  if (missing.empty() && !published.empty()) {
    return MakeFinding(Verdict::kOk, "MX",
                       "its MX records lead to " + NamesOfNodes(cluster, published));
  }
  std::string text = "no MX record leads to this cluster, so it gets no mail for the domain";
  if (!published.empty()) {
    text = format("no MX record leads to {}", NamesOfNodes(cluster, missing));
  } else if (survey.other_preference) {
    text += format(". {}", kDeclareAdvice);
  } else if (!missing.empty()) {
    text += ". For a backup MX, the primary also needs a record, with a lower number";
  }
  ReadinessFinding finding =
      MakeFinding(published.empty() ? Verdict::kFail : Verdict::kWarn, "MX", text);
  finding.cause = "no MX record";
  AdviseMxRecords(domain, cluster, missing, survey, &finding);
  if (finding.publish.size() < missing.size())
    finding.text += ". A node needs a fully qualified `hostname` for its record";
  return finding;
}

// Nodes with equal states share a finding, whose text has their names between the two parts.
struct PortState {
  Verdict verdict = Verdict::kOk;
  std::string before;
  std::string after;
  auto operator<=>(const PortState&) const = default;
};

PortState StateOfConnections(const MxAccess& access, const ConnectErrors& errors) {
  std::vector<std::string> failed;
  for (const smtp::IpAddress& address : access.addresses) {
    const auto found = errors.find(address);
    if (found == errors.end()) return {Verdict::kUnknown, "no node could test port 25 of ", ""};
    if (!found->second.empty())
      failed.push_back(format("{}: {}", address.ToString(), found->second));
  }
  if (access.addresses.empty()) return {Verdict::kUnknown, "no address is known for ", ""};
  if (failed.empty()) return {Verdict::kOk, "port 25 is open on ", ""};
  // Senders try the other addresses, and the testing node may lack IPv6.
  const bool is_closed = failed.size() == access.addresses.size() && !access.declared;
  return {is_closed ? Verdict::kFail : Verdict::kWarn, "cannot connect to port 25 of ",
          format(" at {}. Check its firewall and its address in DNS. {}",
                 absl::StrJoin(failed, "; "), kDeclareAdvice)};
}

PortState StateOfPort(const MxNode& node, const MxAccess& access, bool is_needed,
                      const ConnectErrors& errors) {
  if (!node.listeners) return {Verdict::kUnknown, "not tested on ", ", which sent no heartbeat"};
  const std::vector<MxListener>& listeners = *node.listeners;
  const Verdict failure = is_needed ? Verdict::kFail : Verdict::kWarn;
  if (listeners.empty()) return {failure, "no listener has the role MX on ", ""};
  const bool is_public = HasPublicMxPort(node);
  if (!is_public || (access.declared && access.addresses.empty())) {
    if (access.declared || std::ranges::any_of(listeners, &MxListener::proxied))
      return {Verdict::kOk, "an MX listener is behind a load balancer, NAT or filter on ", ""};
    return {failure, "no MX listener is on port 25 beyond loopback on ",
            format(". {}", kDeclareAdvice)};
  }
  PortState state = StateOfConnections(access, errors);
  if (state.verdict == Verdict::kFail) state.verdict = failure;
  return state;
}

ReadinessFinding DescribeProbe(const readiness::Probe& probe, const std::string& nodes) {
  using Probe = readiness::Probe;
  const auto say = [&](Verdict verdict, const std::string& what, std::string_view advice) {
    return MakeFinding(verdict, "primary", format("{}: {}{}", what, probe.text(), advice));
  };
  const std::string& primary = probe.primary();
  const std::string request = format("{} from {}", probe.recipient(), nodes);
  switch (probe.result()) {
    case Probe::ACCEPTED:
      return MakeFinding(Verdict::kOk, "primary", format("{} accepts {}", primary, request));
    case Probe::UNREACHABLE:
      return say(Verdict::kFail, format("{} cannot deliver to {}", nodes, primary),
                 ". Check the name and port of the primary, and its firewall");
    case Probe::REFUSED:
      return say(Verdict::kFail, format("{} refuses {}", primary, request),
                 ". It must know the domain, and admit each node");
    case Probe::DEFERRED:
      return say(Verdict::kWarn, format("{} defers {}", primary, request),
                 ". Exempt the nodes from greylisting and rate limits there");
    case Probe::SENDER_REFUSED:
      return say(Verdict::kWarn,
                 format("{} refuses the sender of the test from {}", primary, nodes),
                 ". Exempt the nodes from SPF checks there, or set the profile's verify_sender");
    case Probe::KNOWN_REFUSED:
      return say(Verdict::kFail,
                 format("{} refuses known recipients, such as {}", primary, request),
                 ". Check that it has the domain's mailboxes");
    case Probe::MAILBOX_REFUSED:
      return say(Verdict::kWarn, format("{} refuses {}", primary, request),
                 ". Create or repair that mailbox, or import other recipients");
    default:
      return say(Verdict::kUnknown, format("not tested from {}", nodes), "");
  }
}

}  // namespace

bool HasPublicMxPort(const MxNode& node) {
  return node.listeners && std::ranges::any_of(*node.listeners, [](const MxListener& one) {
           return one.port == kMxPort && !one.proxied && !one.address.IsLoopback();
         });
}

MxCheck CheckMxRecords(const std::string& domain, const MxCluster& cluster, smtp::DnsNotes& dns,
                       bool is_primary_by_mx) {
  MxCheck check;
  std::multimap<int, std::string> others;  // Their addresses, by preference.
  int first_own = kPreferenceMax + 1;
  MxSurvey survey;
  const smtp::MxAnswer* const mx = dns.Mx(domain);
  std::vector<smtp::MxRecord> records = mx == nullptr ? std::vector<smtp::MxRecord>() : mx->records;
  // RFC 5321 5.1: without MX records, the domain's own address receives its mail.
  const bool is_implicit = IsAnswered(mx) && records.empty();
  if (is_implicit) records = {{0, domain}};
  if (records.size() > kMxHostsMax) records.resize(kMxHostsMax);
  if (!IsAnswered(mx)) survey.unresolved = "its MX records";
  for (const MxNode& node : cluster.nodes) {
    check.access[node.id] = {};
    if (IsQualifiedName(node.name) && !LookUpHost(node.name, dns).known)
      survey.unresolved = node.name;
  }
  for (const smtp::MxRecord& one : records) {
    survey.is_null |= one.host.empty();
    if (one.host.empty() || !survey.hosts.insert(one.host).second) continue;
    const HostAddresses found = LookUpHost(one.host, dns);
    const auto is_named = [&](const MxNode& node) {
      return smtp::NormalName(node.name) == one.host;
    };
    bool is_own =
        cluster.own_names.contains(one.host) || std::ranges::any_of(cluster.nodes, is_named);
    if (!found.known) {
      survey.unresolved = one.host;
    } else if (!found.addresses.empty()) {
      is_own = FollowMxHost(one.host, found.addresses, cluster, dns, &check);
    } else if (is_own) {
      check.findings.push_back(MakeFinding(
          Verdict::kFail, "MX", format("its MX host {} has no address in DNS", one.host)));
    }
    if (is_own) first_own = std::min<int>(first_own, one.preference);
    for (size_t i = 0; !is_own && i < found.addresses.size(); ++i)
      others.emplace(one.preference, found.addresses[i].ToString());
    std::optional<int>& highest = is_own ? survey.own_preference : survey.other_preference;
    if (!is_implicit) highest = std::max<int>(highest.value_or(0), one.preference);
  }
  ReadinessFinding overall = JudgeMxRecords(domain, cluster, survey, check);
  // A host without an address is the cause already, unless other records are missing too.
  if (check.findings.empty() || !overall.publish.empty())
    check.findings.push_back(std::move(overall));
  std::set<std::string> preferred;
  for (const auto& [preference, address] : others) {
    if (preference < first_own) preferred.insert(address);
  }
  check.preferred_hosts = absl::StrJoin(preferred, " ");
  if (is_primary_by_mx && preferred.empty() && survey.unresolved.empty()) {
    check.findings.push_back(MakeFinding(
        Verdict::kFail, "MX",
        "no MX host is preferred to this cluster, so it finds no primary. Give the primary's "
        "record a lower number, or name the primary in brackets"));
  }
  AddUnpublishedAccess(cluster, dns, &check);
  return check;
}

std::vector<ReadinessFinding> CheckMxPorts(const MxCluster& cluster, const MxCheck& mx,
                                           const ConnectErrors& errors) {
  const bool any_published =
      std::ranges::any_of(mx.access, [](const auto& one) { return one.second.published; });
  std::map<PortState, NodeIds> by_state;
  for (const MxNode& node : cluster.nodes) {
    const MxAccess& access = mx.access.at(node.id);
    // A node that senders never try cannot keep the others from being a backup.
    by_state[StateOfPort(node, access, access.published || !any_published, errors)].push_back(
        node.id);
  }
  std::vector<ReadinessFinding> findings;
  for (const auto& [state, nodes] : by_state) {
    findings.push_back(MakeFinding(
        state.verdict, "port", state.before + NamesOfNodes(cluster, nodes) + state.after, nodes));
  }
  return findings;
}

std::vector<ReadinessFinding> CheckAdmission(const MxCluster& cluster,
                                             const std::map<uint64_t, std::string>& reasons) {
  NodeIds refusing;
  for (const auto& [node, reason] : reasons) {
    if (!reason.empty()) refusing.push_back(node);
  }
  if (refusing.empty()) return {};
  // Senders try the other nodes.
  return {MakeFinding(refusing.size() == reasons.size() ? Verdict::kFail : Verdict::kWarn, "port",
                      format("no mail is accepted by {}: {}", NamesOfNodes(cluster, refusing),
                             reasons.at(refusing.front())),
                      refusing)};
}

std::vector<ReadinessFinding> CheckPrimary(const std::string& domain, const MxCluster& cluster,
                                           const std::map<uint64_t, readiness::Probe>& probes,
                                           bool in_outage, const std::string& mx_hosts) {
  using Probe = readiness::Probe;
  // Replies may quote the client, so the first one stands for all with that result.
  std::map<std::pair<int, std::string>, NodeIds> by_result;
  for (const auto& [node, probe] : probes) {
    by_result[{probe.result(), probe.result() == Probe::NOT_ASKED ? probe.text() : ""}].push_back(
        node);
  }
  const bool is_away =
      in_outage && std::ranges::all_of(probes, [](const auto& one) {
        return one.second.result() == Probe::UNREACHABLE || one.second.result() == Probe::NOT_ASKED;
      });
  std::vector<ReadinessFinding> findings;
  for (const auto& [result, nodes] : by_result) {
    const Probe& probe = probes.at(nodes.front());
    ReadinessFinding finding = DescribeProbe(probe, NamesOfNodes(cluster, nodes));
    if (is_away && probe.result() == Probe::UNREACHABLE) {
      finding = MakeFinding(Verdict::kUnknown, "primary",
                            format("not tested during the outage of {}", probe.primary()));
      finding.remedy = {"hosted show", {domain}};
    }
    finding.cause = format("{} {} {}", mx_hosts.empty() ? probe.primary() : mx_hosts, result.first,
                           absl::StrJoin(nodes, ","));
    finding.nodes = nodes;
    finding.is_unreachable = probe.result() == Probe::UNREACHABLE;
    findings.push_back(std::move(finding));
  }
  return findings;
}

}  // namespace holdfast::node
