#include "node/inbound/checks/inbound_services.h"

namespace holdfast::node {

InboundServices::InboundServices(InboundChecks& checks, const Blocklists::Parts& parts)
    : access_(parts.policy, parts.registry, parts.executor, parts.make_resolver),
      blocklists_(parts),
      sender_spf_(parts.policy, parts.executor, parts.make_resolver),
      client_names_(parts.clock, parts.executor, parts.make_resolver) {
  checks.Set(InboundChecks::kAccess, &access_);
  checks.Set(InboundChecks::kBlocklists, &blocklists_);
  checks.Set(InboundChecks::kSenderSpf, &sender_spf_);
  checks.Start(&client_names_, [&policy = parts.policy] { return policy.known(); });
  parts.duties.AddTicked("blocklists", parts.background, blocklists_, absl::Seconds(1));
}

}  // namespace holdfast::node
