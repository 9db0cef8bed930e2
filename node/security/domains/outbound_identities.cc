#include "node/security/domains/outbound_identities.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "node/config/pool_settings.h"
#include "node/replication/peers/member_ports.h"
#include "node/security/domains/route_source.h"

namespace holdfast::node {
namespace {

constexpr size_t kCertificatesMax = 8;

ServedCertificate Described(const X509* certificate) {
  std::string whole(EVP_MAX_MD_SIZE, '\0');
  std::string key = whole;
  unsigned int size = 0;
  if (X509_digest(certificate, EVP_sha256(), reinterpret_cast<unsigned char*>(whole.data()),
                  &size) != 1) {
    size = 0;
  }
  whole.resize(size);
  // RFC 6698 2.1.2: the whole SubjectPublicKeyInfo, not the key's bits alone.
  unsigned char* der = nullptr;
  const int bytes = i2d_X509_PUBKEY(X509_get_X509_PUBKEY(certificate), &der);
  size = 0;
  if (bytes > 0 &&
      EVP_Digest(der, static_cast<size_t>(bytes), reinterpret_cast<unsigned char*>(key.data()),
                 &size, EVP_sha256(), nullptr) != 1) {
    size = 0;
  }
  OPENSSL_free(der);
  key.resize(size);
  struct tm end{};
  const bool known = ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) == 1;
  return {std::move(whole), std::move(key),
          known ? absl::FromTM(end, absl::UTCTimeZone()) : absl::InfiniteFuture()};
}

RelayNode NodeOf(const peer_call::Beat& beat) {
  RelayNode node;
  node.id = beat.node_id();
  node.name = beat.hostname();
  node.receives = !beat.has_ports() || HasExposedPort(beat.ports(), peer_call::Port::MX);
  for (const std::string& text : beat.outgoing_addresses()) {
    if (const auto address = smtp::IpAddress::Parse(text)) node.addresses.push_back(*address);
  }
  for (const peer_call::ServedCertificate& one : beat.certificates()) {
    node.certificates.push_back(
        {one.certificate_sha256(), one.key_sha256(), absl::FromUnixMicros(one.ends_us())});
  }
  return node;
}

}  // namespace

std::vector<ServedCertificate> CertificatesOf(const smtp::TlsContext& tls) {
  std::vector<ServedCertificate> all;
  const X509* const own = SSL_CTX_get0_certificate(tls.native());
  if (own != nullptr) all.push_back(Described(own));
  STACK_OF(X509)* issuers = nullptr;
  if (SSL_CTX_get0_chain_certs(tls.native(), &issuers) == 1) {
    for (int i = 0; i < sk_X509_num(issuers) && all.size() < kCertificatesMax; ++i) {
      all.push_back(Described(sk_X509_value(issuers, i)));
    }
  }
  ERR_clear_error();  // Later callers must not find these errors in OpenSSL's queue.
  return all;
}

std::vector<smtp::IpAddress> OutboundIdentities::OwnAddresses() {
  const AttemptSettings& attempts = parts_.settings.attempts;
  const absl::Duration now = parts_.clock.SinceBoot();
  MutexLock lock(mutex_);
  if (now - read_ < kReadInterval) return addresses_;
  read_ = now;
  addresses_.clear();
  for (const bool v4 : {true, false}) {
    if (!(v4 ? attempts.use_ipv4 : attempts.use_ipv6)) continue;
    const std::string& given = v4 ? attempts.source_ipv4 : attempts.source_ipv6;
    const std::optional<smtp::IpAddress> address =
        given.empty() ? RouteSource(v4) : smtp::IpAddress::Parse(given);
    if (address) addresses_.push_back(*address);
  }
  return addresses_;
}

void OutboundIdentities::AddToBeat(peer_call::Beat* beat) {
  for (const smtp::IpAddress& address : OwnAddresses()) {
    beat->add_outgoing_addresses(address.ToString());
  }
  const smtp::TlsSource* const tls = parts_.certificates.tls();
  const std::shared_ptr<const smtp::TlsContext> current = tls == nullptr ? nullptr : tls->Current();
  if (current == nullptr) return;
  for (const ServedCertificate& one : CertificatesOf(*current)) {
    peer_call::ServedCertificate& served = *beat->add_certificates();
    served.set_certificate_sha256(one.certificate_sha256);
    served.set_key_sha256(one.key_sha256);
    served.set_ends_us(absl::ToUnixMicros(one.ends));
  }
}

ClusterIdentity OutboundIdentities::Current() {
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  ClusterIdentity identity;
  peer_call::Beat own;
  own.set_node_id(parts_.settings.node_id.value());
  own.set_hostname(parts_.settings.hostname);
  AddToBeat(&own);
  *own.mutable_ports() = PortsOf(parts_.settings);
  if (!parts_.settings.store_only) identity.nodes.push_back(NodeOf(own));
  for (const NodeId id : parts_.peers.peers()) {
    const std::optional<HeardBeat> heard = parts_.peers.beats().Of(id);
    if (heard && heard->beat.store_only()) continue;  // It neither sends nor receives mail.
    identity.nodes.push_back(heard ? NodeOf(heard->beat) : RelayNode{id.value(), "", {}, {}});
  }
  std::sort(identity.nodes.begin(), identity.nodes.end(),
            [](const RelayNode& a, const RelayNode& b) { return a.id < b.id; });
  identity.mx_names = policy->settings().own_names;
  for (const RelayNode& node : identity.nodes) {
    if (!node.name.empty()) identity.mx_names.insert(smtp::NormalName(node.name));
  }
  for (const std::string& text : policy->settings().public_addresses) {
    if (const auto address = smtp::IpAddress::Parse(text))
      identity.public_addresses.push_back(*address);
  }
  if (policy->settings().pools == nullptr) return identity;
  for (const auto& [name, pool] : policy->settings().pools->by_name) {
    for (const PoolAddress& one : pool.addresses) {
      identity.pooled.push_back({name, one.ip, one.ehlo_name});
    }
  }
  return identity;
}

}  // namespace holdfast::node
