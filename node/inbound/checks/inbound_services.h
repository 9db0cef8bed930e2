// node/inbound/checks/inbound_services.h
// InboundServices owns the checks of this directory, and completes the node's chain with them.
// Lifetime: create it after all other sources are set. Destroy it after the io contexts have
//           stopped, and before they are destroyed.
#pragma once

#include "node/inbound/checks/access_checks.h"
#include "node/inbound/checks/blocklists.h"
#include "node/inbound/checks/client_names.h"
#include "node/inbound/checks/inbound_checks.h"
#include "node/inbound/checks/sender_spf.h"

namespace holdfast::node {

class InboundServices {
 public:
  InboundServices(InboundChecks& checks, const Blocklists::Parts& parts);

 private:
  AccessChecks access_;
  Blocklists blocklists_;
  SenderSpf sender_spf_;
  ClientNames client_names_;
};

}  // namespace holdfast::node
