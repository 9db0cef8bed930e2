#include "node/domain_services.h"

#include <grpcpp/impl/service_type.h>

#include <algorithm>
#include <utility>

#include "node/admin/maintenance/member_records.h"
#include "node/admin/services/acme_service.h"
#include "node/admin/services/dkim_service.h"
#include "node/admin/services/domain_service.h"
#include "node/admin/services/tls_service.h"
#include "node/outbound/delivery/attempt_edges.h"

namespace holdfast::node {
namespace {

DkimTimes TimesOf(const PolicySettings& policy) {
  DkimTimes times;
  for (const auto& [name, one] : policy.destinations) {
    times.queue_time_max = std::max(times.queue_time_max, one.retry.expiry);
  }
  return times;
}

ClusterIdentity WithSourceAddresses(ClusterIdentity identity, const RecordSnapshot& records) {
  for (RelayNode& node : identity.nodes) {
    const admin::MemberSettings settings = StoredSettingsOf(records, node.id);
    if (!settings.source_addresses().empty()) node.addresses = SourceAddressesOf(settings);
  }
  return identity;
}

}  // namespace

absl::StatusOr<std::unique_ptr<DomainServices>> DomainServices::Open(const Parts& parts) {
  std::vector<std::unique_ptr<smtp::Resolver>> resolvers;
  for (int i = 0; i < 3; ++i) {
    HOLDFAST_ASSIGN_OR_RETURN(auto one, MakeResolver(parts.executor, parts.settings.resolver));
    resolvers.push_back(std::move(one));
  }
  return std::unique_ptr<DomainServices>(new DomainServices(
      parts, std::move(resolvers[0]), std::move(resolvers[1]), std::move(resolvers[2])));
}

DomainServices::DomainServices(const Parts& parts, std::unique_ptr<smtp::Resolver> for_keys,
                               std::unique_ptr<smtp::Resolver> for_zones,
                               std::unique_ptr<smtp::Resolver> for_checks)
    : parts_(parts),
      for_zones_(std::move(for_zones)),
      identities_({parts.settings, parts.policy, parts.certificates, parts.peers, parts.clock}),
      keys_({parts.record_store, parts.clock, parts.executor, std::move(for_keys),
             std::make_unique<smtp::UnboundZoneServers>(parts.executor, *for_zones_),
             [this] { return TimesOf(parts_.policy.Current()->settings()); }}),
      dns_(parts.executor, std::move(for_checks)),
      checks_({parts.record_store, parts.policy, parts.clock, dns_, https_, [this] {
                 return WithSourceAddresses(identities_.Current(), *parts_.record_store.Current());
               }}) {
  keys_.AddDuty(parts.duties);
  checks_.AddDuty(parts.duties);
  acme_.AddDuty(parts.duties);
}

void DomainServices::AddToBeat(peer_call::Beat* beat) {
  identities_.AddToBeat(beat);
  for (const std::string& id : parts_.record_store.KeyIds()) beat->add_secrets_key_ids(id);
}

void DomainServices::AddGauges(MetricRegistry& registry) const {
  registry.AddGaugeFunction(
      "holdfast_acme_names_failing",
      "Names for which ACME fails to obtain or renew a certificate, in the whole cluster.",
      [this] { return static_cast<double>(acme_.Problems().size()); });
  registry.AddGaugeFunction(
      "holdfast_domains_with_problems",
      "Sending domains that failed the last domain check, in the whole cluster.",
      [this] { return static_cast<double>(DomainsWithProblems(*parts_.record_store.Current())); });
}

std::vector<std::unique_ptr<grpc::Service>> DomainServices::Services(Readiness& readiness) {
  std::vector<std::unique_ptr<grpc::Service>> services;
  services.push_back(MakeDkimService({parts_.record_store, keys_, parts_.clock}));
  services.push_back(MakeDomainService({parts_.record_store, keys_, checks_, readiness}));
  services.push_back(MakeTlsService({stored_certificates_, identities_, parts_.clock}));
  services.push_back(MakeAcmeService({parts_, acme_, parts_.record_store, stored_certificates_}));
  return services;
}

void DomainServices::Stop() {
  keys_.Stop();
  acme_.Stop();
  https_.Stop();
  checks_.Stop();
}

}  // namespace holdfast::node
