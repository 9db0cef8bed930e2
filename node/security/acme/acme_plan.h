// node/security/acme/acme_plan.h
// Decides which names need a certificate, when each is ordered and by which node, and what follows
// from the result of an attempt.
// Threads: values and pure functions.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "node/security/tls/certificate_facts.h"
#include "proto/acme_records.pb.h"

namespace holdfast::node {

struct AcmeMember {
  uint64_t id = 0;
  std::string hostname;  // Empty if this node has not heard from it since its own start.
  bool live = false;
  bool ready = false;  // It accepts mail, so it has a quorum, the secrets key and a good clock.
  bool store_only = false;
  bool listens = false;  // It has a challenge listener.
  bool answers = false;  // It is live, listens, and has applied the account's record.
};

struct AcmeCertificate {
  std::string record;
  std::string ordered_for;  // Empty if it was imported.
  CertificateFacts facts;
  absl::Time stored;
};

struct AcmeCluster {
  record::AcmeAccount account;
  std::map<std::string, record::AcmeOrder> orders;
  std::vector<AcmeCertificate> certificates;
  std::vector<AcmeMember> members;
  absl::Time now;
};

struct AcmeNamePlan {
  uint64_t node_id = 0;  // 0: a shared name.
  // A valid imported one, else the one that was ordered, else an expired imported one.
  std::optional<AcmeCertificate> certificate;
  bool imported = false;                     // A valid imported certificate covers the name.
  bool needed = false;                       // An order is open or due, perhaps after a backoff.
  std::string obstacle;                      // Why the needed order cannot be placed.
  absl::Time next = absl::InfiniteFuture();  // When the CA is to be contacted.
  record::AcmeOrder order;
};
using AcmePlan = std::map<std::string, AcmeNamePlan>;

// Empty while ACME is off.
AcmePlan PlanAcme(const AcmeCluster& cluster);

// The records that have no use any more.
struct AcmeLeftovers {
  std::vector<std::string> orders;
  std::vector<std::string> certificates;
};
AcmeLeftovers LeftoversOf(const AcmeCluster& cluster, const AcmePlan& plan);

// Whether node `self` works on this order. `leads`: it leads the control group.
bool IsOrderer(const record::AcmeOrder& order, const AcmeCluster& cluster, uint64_t self,
               bool leads);

// The result of one exchange with the CA.
struct AcmeStep {
  enum class Kind {
    kPlaced,       // `text` is the new order's URL.
    kWaiting,      // The CA is validating or issuing.
    kIssued,       // `text` is the chain in PEM.
    kUnreachable,  // This node got no answer from the CA. From here on, `text` is the reason.
    kDeferred,     // An error that leaves an open order usable.
    kRefused,      // The order was refused or is gone.
    kInvalid,      // The validation failed.
  };
  Kind kind = Kind::kWaiting;
  std::string text = {};
  absl::Time retry_after = absl::UnixEpoch();
  bool for_all_names = false;  // The failure is that of the CA or the account.
  bool account_lost = false;   // The CA no longer knows a registered account.
};

// The record to commit before an order is placed, and after a step of node `self` other than
// kIssued.
record::AcmeOrder BeforePlacing(record::AcmeOrder order, const AcmeCluster& cluster);
record::AcmeOrder AfterStep(record::AcmeOrder order, AcmeStep step, const AcmeCluster& cluster,
                            uint64_t self);

}  // namespace holdfast::node
