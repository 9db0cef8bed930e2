#include "node/security/domains/domain_check.h"

#include <absl/strings/escaping.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <optional>
#include <utility>

#include "base/characters.h"
#include "base/text.h"
#include "node/config/network_address.h"
#include "node/security/domains/dmarc_check.h"
#include "node/security/domains/spf_advice.h"
#include "smtp/dns/mta_sts_policy.h"
#include "smtp/dns/spf_check.h"
#include "smtp/dns/spf_record.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

using record::DkimKey;
using smtp::SpfResult;

// RFC 6698 and 7672 3.1: other certificate usages do not apply to SMTP.
constexpr uint8_t kIssuer = 2;
constexpr uint8_t kOwn = 3;
constexpr uint8_t kWhole = 0;  // Selects the full certificate, not only its key.
constexpr uint8_t kSha256 = 1;
// RFC 8301 3.2.
constexpr uint32_t kDkimBitsAdvised = 2048;

std::string AddressList(const std::vector<smtp::IpAddress>& addresses) {
  return absl::StrJoin(addresses, ", ", [](std::string* text, const smtp::IpAddress& one) {
    text->append(one.ToString());
  });
}

bool IsReachable(const smtp::IpAddress& address) {
  const auto bytes = ParseIpAddress(address.ToString());
  return bytes && !IsPrivate(*bytes) && !IsLoopback(*bytes);
}

// A node behind NAT is assumed to send from the public address of its host name, if there is
// exactly one of that family.
ClusterIdentity WithNamedAddresses(ClusterIdentity identity, smtp::DnsNotes& dns) {
  for (RelayNode& node : identity.nodes) {
    for (smtp::IpAddress& own : node.addresses) {
      const auto bytes = ParseIpAddress(own.ToString());
      if (!bytes || IsLoopback(*bytes) || IsReachable(own) || !IsQualifiedName(node.name)) continue;
      const smtp::AddressAnswer* const named = own.is_v4() ? dns.A(node.name) : dns.Aaaa(node.name);
      if (named != nullptr && named->records.size() == 1 && IsReachable(named->records[0]))
        own = named->records[0];
    }
  }
  return identity;
}

// An outbound address and the EHLO names used from it.
struct Outgoing {
  smtp::IpAddress address;
  std::vector<std::string> names;
};

std::vector<Outgoing> OutgoingOf(const ClusterIdentity& identity) {
  std::vector<Outgoing> all;
  std::vector<std::string> names;
  for (const RelayNode& node : identity.nodes) names.push_back(node.name);
  for (const smtp::IpAddress& address : identity.public_addresses) {
    std::vector<std::string> owners;
    for (const RelayNode& node : identity.nodes) {
      if (std::ranges::contains(node.addresses, address)) owners.push_back(node.name);
    }
    if (owners.empty()) {
      all.push_back({address, names});
      continue;
    }
    // A node that has none of the listed addresses may use any of them.
    for (const RelayNode& node : identity.nodes) {
      if (std::ranges::find_first_of(node.addresses, identity.public_addresses) ==
          node.addresses.end())
        owners.push_back(node.name);
    }
    all.push_back({address, owners});
  }
  if (!all.empty()) return all;
  for (const RelayNode& node : identity.nodes) {
    for (const smtp::IpAddress& address : node.addresses) {
      if (!IsReachable(address)) continue;
      // Nodes can share an address, for example while one replaces the other.
      auto known = std::ranges::find(all, address, &Outgoing::address);
      if (known == all.end()) known = all.insert(known, {address, {}});
      known->names.push_back(node.name);
    }
  }
  return all;
}

std::vector<smtp::IpAddress> AddressesOf(const std::vector<Outgoing>& all) {
  std::vector<smtp::IpAddress> addresses;
  for (const Outgoing& one : all) addresses.push_back(one.address);
  return addresses;
}

// Why some outbound addresses are unknown. Empty if all are known.
std::string WhatIsHidden(const ClusterIdentity& identity) {
  if (!identity.public_addresses.empty()) return "";
  constexpr std::string_view kAdvice =
      "set the public addresses in the policy: outbound { public_addresses: \"...\" }";
  for (const RelayNode& node : identity.nodes) {
    if (node.addresses.empty()) {
      return format("the outbound address of node {} is unknown: {}", node.id, kAdvice);
    }
    for (const smtp::IpAddress& address : node.addresses) {
      if (IsReachable(address)) continue;
      return format("node {} connects from {}, which is not a public address: {}", node.id,
                    address.ToString(), kAdvice);
    }
  }
  return "";
}

// ---- SPF

std::string CoveredText(const ClusterIdentity& identity, const SpfOfAll& spf, size_t addresses) {
  const std::string whose =
      !identity.public_addresses.empty() || identity.nodes.size() == 1
          ? format("{} outgoing address{}", addresses == 1 ? "the" : format("all {}", addresses),
                   addresses == 1 ? "" : "es")
          : format("the outgoing addresses of all {} nodes", identity.nodes.size());
  return format("covers {}, {} of {} lookups used", whose, spf.lookups, smtp::kSpfLookupsMax);
}

Finding Spf(const DomainFacts& facts, const ClusterIdentity& identity, smtp::DnsNotes& dns) {
  if (!facts.smarthost.empty()) return CheckSpfOfAnySender(facts.domain, facts.smarthost, dns);
  const std::vector<smtp::IpAddress> addresses = AddressesOf(OutgoingOf(identity));
  const std::string hidden = WhatIsHidden(identity);
  if (addresses.empty()) return {Verdict::kUnknown, "SPF", hidden, {}};
  const std::string helo = identity.nodes.empty() ? "" : identity.nodes.front().name;
  const SpfOfAll spf = CheckSpfOf(facts.domain, helo, addresses, dns);
  Finding finding{Verdict::kFail, "SPF", "", {}};
  switch (spf.result) {
    case SpfResult::kPass:
      return {hidden.empty() ? Verdict::kOk : Verdict::kUnknown,
              "SPF",
              hidden.empty() ? CoveredText(identity, spf, addresses.size()) : hidden,
              {}};
    case SpfResult::kTempError:
      return {Verdict::kUnknown, "SPF", spf.why, {}};
    case SpfResult::kNone:
      finding.text = "no record that authorizes " + AddressList(spf.not_named);
      break;
    case SpfResult::kPermError:
      finding.text = "invalid record: " + spf.why;
      break;
    default:
      finding.text = format("does not authorize {} ({}: {})", AddressList(spf.not_named),
                            smtp::ToString(spf.result), spf.why);
  }
  // The suggestion keeps existing terms and ends in ~all, since other senders may exist.
  const SpfAdvice advice = AdviseSpfRecord(facts.domain, spf.not_named, "~all", dns);
  finding.text += advice.remark;
  finding.publish = {advice.record};
  return finding;
}

// Only a warning, because the domain may send no mail in the streams that use the pools. The
// suggested record covers the nodes too, so it replaces that of `of_nodes`.
std::optional<Finding> SpfOfPools(const DomainFacts& facts, const ClusterIdentity& identity,
                                  Finding* of_nodes, smtp::DnsNotes& dns) {
  std::vector<smtp::IpAddress> addresses;
  for (const PooledAddress& one : identity.pooled) {
    if (IsReachable(one.address)) addresses.push_back(one.address);
  }
  if (addresses.empty() || !facts.smarthost.empty()) return std::nullopt;
  const std::string& helo = identity.pooled.front().ehlo_name;
  const SpfOfAll spf = CheckSpfOf(facts.domain, helo, addresses, dns);
  if (spf.result == SpfResult::kPass) {
    return Finding{Verdict::kOk, "SPF", "covers the addresses of all pools", {}};
  }
  if (spf.result == SpfResult::kTempError) return Finding{Verdict::kUnknown, "SPF", spf.why, {}};
  for (const smtp::IpAddress& own : AddressesOf(OutgoingOf(identity))) {
    if (std::count(addresses.begin(), addresses.end(), own) == 0) addresses.push_back(own);
  }
  const SpfAdvice advice = AdviseSpfRecord(
      facts.domain, CheckSpfOf(facts.domain, helo, addresses, dns).not_named, "~all", dns);
  of_nodes->publish.clear();
  return Finding{Verdict::kWarn,
                 "SPF",
                 format("does not authorize the pool addresses {}: the domain's mail fails SPF in "
                        "the streams that use them{}",
                        AddressList(spf.not_named), advice.remark),
                 {advice.record}};
}

// ---- DKIM

const DomainKey* KeyIn(const std::vector<DomainKey>& keys, DkimKey::State state) {
  const auto found = std::find_if(keys.begin(), keys.end(), [state](const DomainKey& one) {
    return one.key.state() == state && one.key.algorithm() == DkimKey::RSA;
  });
  return found == keys.end() ? nullptr : &*found;
}

// RFC 6376 3.6.1: with the flag t=y, verifiers treat signed mail like unsigned mail.
bool IsDkimTestRecord(std::string record) {
  std::erase_if(record, IsBlankOrLineEnd);
  for (const absl::string_view tag : absl::StrSplit(record, ';')) {
    if (!FromAbsl(tag).starts_with("t=")) continue;
    const std::vector<std::string> flags = absl::StrSplit(tag.substr(2), ':');
    return std::find(flags.begin(), flags.end(), "y") != flags.end();
  }
  return false;
}

Finding Dkim(const DomainFacts& facts, absl::Time now, smtp::DnsNotes& dns) {
  const DomainKey* const signing = KeyIn(facts.keys, DkimKey::SIGNING);
  const DomainKey* const waiting = KeyIn(facts.keys, DkimKey::WAITING);
  const DomainKey* const key = signing != nullptr ? signing : waiting;
  if (key == nullptr) {
    if (!facts.smarthost.empty()) {
      return {Verdict::kUnknown,
              "DKIM",
              format("no key in this cluster: {} must sign", facts.smarthost),
              {}};
    }
    return {Verdict::kFail,
            "DKIM",
            "its mail is not signed, because it has no key",
            {},
            "",
            {"dkim add", {facts.domain}}};
  }
  const std::string of = facts.signer == facts.domain ? "" : " of " + facts.signer;
  Finding finding{Verdict::kOk, "DKIM", "", {}};
  if (key->key.shown_us() == 0) {
    finding.verdict = Verdict::kFail;
    finding.text = format("{}{}: {}", key->selector, of, DescribeKey(*key, facts.keys, now));
    finding.publish = RecordsToPublish({facts.signer, key->selector}, key->key);
    for (DnsRecord& record : finding.publish) record.replaces = !key->key.found().empty();
    return finding;
  }
  finding.text = format("{}{}, {} bits", key->selector, of, key->key.bits());
  if (key->key.bits() < kDkimBitsAdvised) {
    finding.verdict = Verdict::kWarn;
    finding.text += format("; {} are recommended", kDkimBitsAdvised);
    finding.remedy = {"dkim rotate", {facts.signer}};
  }
  const smtp::TextAnswer* const texts =
      dns.Txt(format("{}._domainkey.{}", key->selector, facts.signer));
  if (texts != nullptr &&
      std::any_of(texts->records.begin(), texts->records.end(), IsDkimTestRecord)) {
    finding.verdict = Verdict::kWarn;
    finding.text += "; remove t=y from its record, or receivers may treat the mail as unsigned";
  }
  return finding;
}

// ---- Return domains

Finding SpfOfReturns(const DomainFacts& facts, const ReturnDomainFacts& returns,
                     ClusterIdentity identity, smtp::DnsNotes& dns) {
  std::vector<smtp::IpAddress> addresses;
  const bool is_from_domain = returns.domain == facts.domain && facts.sends;
  for (const PooledAddress& one : identity.pooled) {
    if (returns.pools.contains(one.pool) && IsReachable(one.address)) {
      addresses.push_back(one.address);
    }
  }
  if (!addresses.empty()) {
    for (const smtp::IpAddress& own : AddressesOf(OutgoingOf(identity))) {
      const bool is_used = returns.pools.contains("") || is_from_domain;
      if (is_used && !std::ranges::contains(addresses, own)) addresses.push_back(own);
    }
    identity.public_addresses = std::move(addresses);
  }
  DomainFacts envelope;
  envelope.domain = returns.domain;
  envelope.smarthost = facts.smarthost;
  return Spf(envelope, identity, dns);
}

bool IsClusterHost(const std::string& host, const ClusterIdentity& identity, smtp::DnsNotes& dns) {
  if (identity.mx_names.contains(host)) return true;
  std::vector<smtp::IpAddress> ours = AddressesOf(OutgoingOf(identity));
  for (const std::string& name : identity.mx_names) {
    if (!IsQualifiedName(name)) continue;
    std::ranges::copy(LookUpHost(name, dns).addresses, std::back_inserter(ours));
  }
  return std::ranges::any_of(LookUpHost(host, dns).addresses,
                             [&ours](const auto& one) { return std::ranges::contains(ours, one); });
}

std::vector<DnsRecord> MxRecordsFor(const std::string& domain, const ClusterIdentity& identity,
                                    bool replaces) {
  const bool any = std::ranges::any_of(identity.nodes, &RelayNode::receives);
  std::set<std::string> hosts;
  for (const RelayNode& node : identity.nodes) {
    if (IsQualifiedName(node.name) && (node.receives || !any)) hosts.insert(node.name);
  }
  std::vector<DnsRecord> records;
  for (const std::string& host : hosts) {
    records.push_back({domain, "MX", "10 " + host, replaces && records.empty()});
  }
  return records;
}

Finding MxOfReturns(const std::string& domain, const ClusterIdentity& identity,
                    smtp::DnsNotes& dns) {
  const smtp::MxAnswer* const mx = dns.Mx(domain);
  if (!IsAnswered(mx)) return {Verdict::kUnknown, "MX", "DNS lookup failed", {}};
  std::vector<smtp::MxRecord> hosts = mx->records;
  std::erase_if(hosts, [](const smtp::MxRecord& one) { return one.host.empty(); });
  // RFC 5321 5.1: without MX records, the domain's own address receives its mail.
  if (mx->records.empty() && IsClusterHost(domain, identity, dns)) hosts = {{0, domain}};
  const std::vector<DnsRecord> advice = MxRecordsFor(domain, identity, !mx->records.empty());
  if (hosts.empty()) {
    return {Verdict::kFail, "MX",
            "no MX host: receivers may reject the mail, and late bounces are lost", advice};
  }
  for (const smtp::MxRecord& one : hosts) {
    const HostAddresses found = LookUpHost(one.host, dns);
    if (!found.known) return {Verdict::kUnknown, "MX", "DNS lookup failed for " + one.host, {}};
    if (found.addresses.empty()) {
      return {Verdict::kFail, "MX", format("its MX host {} has no address", one.host),
              identity.mx_names.contains(one.host) ? std::vector<DnsRecord>() : advice};
    }
    if (IsClusterHost(one.host, identity, dns)) continue;
    return {Verdict::kWarn, "MX",
            format("late bounces are lost unless its MX host {} forwards them here; if it is a "
                   "load balancer of this cluster, add it to own_hosts in the policy",
                   one.host),
            advice};
  }
  if (std::ranges::none_of(identity.nodes, &RelayNode::receives)) {
    return {Verdict::kFail,
            "MX",
            "late bounces are lost: no node has a listener with the role MX beyond loopback",
            {}};
  }
  return {Verdict::kOk, "MX", "its MX hosts are this cluster", {}};
}

void CheckReturns(const DomainFacts& facts, const ClusterIdentity& identity, smtp::DnsNotes& dns,
                  std::vector<Finding>* findings) {
  for (const ReturnDomainFacts& returns : facts.return_domains) {
    if (!returns.is_own) continue;
    for (Finding one : {SpfOfReturns(facts, returns, identity, dns),
                        MxOfReturns(returns.domain, identity, dns)}) {
      // A name can have only one SPF record, and this advice includes the nodes.
      for (Finding& other : *findings) {
        const bool same_record = returns.domain == facts.domain && other.subject == one.subject &&
                                 other.return_domain.empty();
        if (same_record && !one.publish.empty()) other.publish.clear();
      }
      one.text =
          format("{} domain {}: {}", returns.is_srs ? "SRS" : "return", returns.domain, one.text);
      one.return_domain = returns.domain;
      findings->push_back(std::move(one));
    }
  }
}

// ---- Domains whose MX is this cluster

std::vector<std::string> OurMxOf(const std::string& domain, const ClusterIdentity& identity,
                                 smtp::DnsNotes& dns) {
  std::vector<std::string> ours;
  const smtp::MxAnswer* const mx = dns.Mx(domain);
  if (mx == nullptr) return ours;
  for (const smtp::MxRecord& one : mx->records) {
    if (identity.mx_names.contains(one.host)) ours.push_back(one.host);
  }
  std::sort(ours.begin(), ours.end());
  return ours;
}

Finding MtaStsOf(const DomainFacts& facts, const std::vector<std::string>& hosts) {
  Finding finding{Verdict::kWarn, "MTA-STS", "", {}};
  const std::string url = MtaStsUrl(facts.domain);
  const absl::StatusOr<std::string>& text = *facts.mta_sts_policy;
  if (!text.ok()) {
    finding.text =
        format("cannot fetch the domain's policy from {}: {}", url, Message(text.status()));
    return finding;
  }
  const absl::StatusOr<smtp::MtaStsPolicy> policy = smtp::ParseMtaStsPolicy(*text);
  if (!policy.ok()) {
    finding.text = format("the domain's policy is invalid: {}", Message(policy.status()));
    return finding;
  }
  for (const std::string& host : hosts) {
    if (policy->mode == smtp::MtaStsPolicy::kNone || policy->Lists(host)) continue;
    finding.text = format(
        "the domain's policy does not list its MX {0}: Gmail and others {1} deliver here. Add the "
        "line `mx: {0}` to {2}, and change the id in the TXT record _mta-sts.{3}",
        host, policy->mode == smtp::MtaStsPolicy::kEnforce ? "do not" : "will soon not", url,
        facts.domain);
    return finding;
  }
  finding.verdict = Verdict::kOk;
  finding.text = "the domain's policy lists this cluster";
  return finding;
}

// kUnknown: the record is not a SHA-256 hash, the only kind that nodes exchange.
enum class Fit { kNo, kUnknown, kUntilRenewed, kYes };

Fit FitOf(const smtp::TlsaRecord& record, const std::vector<ServedCertificate>& served) {
  if (record.usage != kOwn && record.usage != kIssuer) return Fit::kNo;
  if (record.matching_type != kSha256) return Fit::kUnknown;
  // A trust anchor record may also match the node's own certificate.
  const size_t end = record.usage == kOwn ? std::min<size_t>(served.size(), 1) : served.size();
  for (size_t i = 0; i < end; ++i) {
    const std::string& hash =
        record.selector == kWhole ? served[i].certificate_sha256 : served[i].key_sha256;
    if (record.association != hash) continue;
    return record.usage == kOwn && record.selector == kWhole ? Fit::kUntilRenewed : Fit::kYes;
  }
  return Fit::kNo;
}

DnsRecord TlsaFor(const std::string& name, const std::string& key_sha256) {
  return {name, "TLSA", format("3 1 1 {}", FromAbsl(absl::BytesToHexString(ToAbsl(key_sha256)))),
          true};
}

std::optional<Finding> DaneOf(const std::string& host, const ClusterIdentity& identity,
                              smtp::DnsNotes& dns) {
  const std::string name = "_25._tcp." + host;
  const smtp::TlsaAnswer* const records = dns.Tlsa(name);
  if (records == nullptr || records->records.empty()) return std::nullopt;
  Finding finding{Verdict::kOk, "DANE", format("the TLSA record of {} matches", host), {}};
  std::set<std::string> keys;
  for (const RelayNode& node : identity.nodes) {
    const bool named = std::any_of(identity.nodes.begin(), identity.nodes.end(),
                                   [&](const RelayNode& one) { return one.name == host; });
    if ((named && node.name != host) || node.certificates.empty()) continue;
    keys.insert(node.certificates.front().key_sha256);
    Fit best = Fit::kNo;
    for (const smtp::TlsaRecord& one : records->records) {
      best = std::max(best, FitOf(one, node.certificates));
    }
    if (best == Fit::kNo) {
      finding.verdict = Verdict::kFail;
      finding.text = format(
          "the TLSA record of {} does not match the certificate of node {}: senders that "
          "enforce DANE cannot deliver here",
          host, node.id);
    } else if (best == Fit::kUnknown && finding.verdict == Verdict::kOk) {
      finding.verdict = Verdict::kUnknown;
      finding.text = format("the TLSA record of {} has no SHA-256 hash, and is not compared", host);
    } else if (best == Fit::kUntilRenewed && finding.verdict == Verdict::kOk) {
      finding.verdict = Verdict::kWarn;
      finding.text = format(
          "the TLSA record of {} matches only until the certificate is renewed, before {}: "
          "publish the hash of the key, and renew with the same key (certbot: --reuse-key)",
          host, absl::FormatTime("%d %b %Y", node.certificates.front().ends, absl::UTCTimeZone()));
    }
  }
  if (keys.empty()) return std::nullopt;
  if (finding.verdict == Verdict::kOk || finding.verdict == Verdict::kUnknown) return finding;
  for (const std::string& key : keys) finding.publish.push_back(TlsaFor(name, key));
  return finding;
}

// ---- Nodes

bool LeadsTo(const smtp::AddressAnswer* answer, const smtp::IpAddress& address) {
  return answer != nullptr &&
         std::count(answer->records.begin(), answer->records.end(), address) > 0;
}

DnsRecord AddressRecord(const std::string& name, const smtp::IpAddress& address) {
  return {name, address.is_v4() ? "A" : "AAAA", address.ToString(), false};
}

Finding PtrOf(const Outgoing& one, smtp::DnsNotes& dns) {
  const std::string address = one.address.ToString();
  const smtp::NameAnswer* const names = dns.Ptr(one.address);
  if (!IsAnswered(names)) {
    return {Verdict::kUnknown, "PTR", "reverse DNS lookup failed for " + address, {}};
  }
  std::string other;
  for (const std::string& name : names->records) {
    if (LeadsTo(dns.Addresses(name, one.address), one.address)) {
      return {Verdict::kOk, "PTR", format("{} is {} (forward-confirmed)", address, name), {}};
    }
    other = name;
  }
  Finding finding{Verdict::kFail, "PTR", "", {}};
  finding.text =
      other.empty() ? format("{} has no PTR record: receivers may reject its mail", address)
                    : format("{} is {}, which does not resolve back: receivers may reject its mail",
                             address, other);
  const auto name = std::find_if(one.names.begin(), one.names.end(), IsQualifiedName);
  if (name == one.names.end()) return finding;
  finding.text += ". Ask the provider of the address to set the PTR record";
  finding.publish.push_back({smtp::ReverseName(one.address), "PTR", *name, !other.empty()});
  if (!LeadsTo(dns.Addresses(*name, one.address), one.address)) {
    finding.publish.push_back(AddressRecord(*name, one.address));
  }
  return finding;
}

Finding PtrOfPooled(const PooledAddress& one, smtp::DnsNotes& dns) {
  Finding finding = PtrOf({one.address, {one.ehlo_name}}, dns);
  finding.text = format("pool {}: {}", one.pool, finding.text);
  if (finding.verdict != Verdict::kOk) return finding;
  const std::vector<std::string>& names = dns.Ptr(one.address)->records;
  if (std::count(names.begin(), names.end(), one.ehlo_name) > 0) return finding;
  finding.verdict = Verdict::kWarn;
  finding.text += format(", but its ehlo_name is {}: make them equal", one.ehlo_name);
  return finding;
}

Finding EhloOf(const std::string& name, const std::vector<smtp::IpAddress>& addresses,
               smtp::DnsNotes& dns) {
  if (!IsQualifiedName(name)) {
    return {Verdict::kWarn,
            "EHLO",
            format("a node uses {} as its EHLO name: set `hostname` in its node file", name),
            {}};
  }
  const SpfOfAll spf = CheckSpfOf(name, name, addresses, dns);
  if (spf.result == SpfResult::kPass) {
    return {Verdict::kOk, "EHLO", name + " passes SPF, which applies to bounces", {}};
  }
  if (spf.result == SpfResult::kTempError) return {Verdict::kUnknown, "EHLO", spf.why, {}};
  const bool none = spf.result == SpfResult::kNone;
  // No other host may use this name.
  const SpfAdvice advice = AdviseSpfRecord(name, spf.not_named, "-all", dns);
  const std::string text =
      none ? name + " has no SPF record, which applies to bounces"
           : format("bounces fail SPF: the record of {} does not authorize {} ({})", name,
                    AddressList(spf.not_named), spf.why);
  return {none ? Verdict::kWarn : Verdict::kFail, "EHLO", text + advice.remark, {advice.record}};
}

}  // namespace

bool IsQualifiedName(const std::string& name) {
  const std::optional<std::string> key = smtp::DomainKey(name);
  return key && !key->starts_with('[') && name.contains('.');
}

HostAddresses LookUpHost(const std::string& name, smtp::DnsNotes& dns) {
  HostAddresses found;
  for (const smtp::AddressAnswer* const answer : {dns.A(name), dns.Aaaa(name)}) {
    found.known &= IsAnswered(answer);
    if (answer != nullptr) std::ranges::copy(answer->records, std::back_inserter(found.addresses));
  }
  found.known |= !found.addresses.empty();
  return found;
}

std::string_view ToString(Verdict verdict) {
  switch (verdict) {
    case Verdict::kOk:
      return "ok";
    case Verdict::kUnknown:
      return "unknown";
    case Verdict::kWarn:
      return "warn";
    case Verdict::kFail:
      return "fail";
  }
  return "?";
}

std::vector<Finding> CheckDomain(const DomainFacts& facts, ClusterIdentity identity, absl::Time now,
                                 smtp::DnsNotes& dns) {
  identity = WithNamedAddresses(std::move(identity), dns);
  std::vector<Finding> findings;
  if (facts.sends) {
    Finding spf = Spf(facts, identity, dns);
    const Finding dkim = Dkim(facts, now, dns);
    Finding dmarc = DmarcOf(facts, spf, dkim, dns);
    std::optional<Finding> pools = SpfOfPools(facts, identity, &spf, dns);
    findings = {std::move(spf), dkim, std::move(dmarc)};
    if (pools) findings.insert(findings.begin() + 1, *std::move(pools));
    for (const ReturnDomainFacts& returns : facts.return_domains) {
      if (auto one = AlignmentOf(facts, returns, dkim, dns)) findings.push_back(*std::move(one));
    }
  }
  CheckReturns(facts, identity, dns, &findings);
  const std::vector<std::string> hosts = OurMxOf(facts.domain, identity, dns);
  if (facts.mta_sts_policy && !hosts.empty()) findings.push_back(MtaStsOf(facts, hosts));
  for (const std::string& host : hosts) {
    if (std::optional<Finding> dane = DaneOf(host, identity, dns))
      findings.push_back(*std::move(dane));
  }
  return findings;
}

Finding CheckSpfOfNodes(const std::string& domain, ClusterIdentity identity, smtp::DnsNotes& dns) {
  DomainFacts facts;
  facts.domain = domain;
  return Spf(facts, WithNamedAddresses(std::move(identity), dns), dns);
}

bool WantsMtaStsPolicy(const std::string& domain, const ClusterIdentity& identity,
                       smtp::DnsNotes& dns) {
  if (OurMxOf(domain, identity, dns).empty()) return false;
  const smtp::TextAnswer* const texts = dns.Txt("_mta-sts." + domain);
  return texts != nullptr &&
         std::any_of(texts->records.begin(), texts->records.end(),
                     [](const std::string& text) { return smtp::IsMtaStsRecord(text); });
}

std::string MtaStsUrl(const std::string& domain) { return smtp::MtaStsUrl(domain); }

std::vector<Finding> CheckNodes(ClusterIdentity identity, smtp::DnsNotes& dns) {
  identity = WithNamedAddresses(std::move(identity), dns);
  std::vector<Finding> findings;
  std::map<std::string, std::vector<smtp::IpAddress>> by_name;
  for (const Outgoing& one : OutgoingOf(identity)) {
    findings.push_back(PtrOf(one, dns));
    for (const std::string& name : one.names) {
      if (!std::ranges::contains(by_name[name], one.address)) by_name[name].push_back(one.address);
    }
  }
  for (const PooledAddress& one : identity.pooled) {
    if (IsReachable(one.address)) findings.push_back(PtrOfPooled(one, dns));
  }
  by_name.erase("");  // Of nodes that have sent no heartbeat.
  for (const auto& [name, addresses] : by_name) findings.push_back(EhloOf(name, addresses, dns));
  if (std::string hidden = WhatIsHidden(identity); !hidden.empty()) {
    findings.push_back({Verdict::kWarn, "PTR", std::move(hidden), {}});
  }
  return findings;
}

Verdict WorstOf(const std::vector<Finding>& findings) {
  Verdict worst = Verdict::kOk;
  for (const Finding& one : findings) worst = std::max(worst, one.verdict);
  return worst;
}

}  // namespace holdfast::node
