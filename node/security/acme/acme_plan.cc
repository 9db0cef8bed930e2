#include "node/security/acme/acme_plan.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "node/objects/acme_checks.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/ip_address.h"

namespace holdfast::node {
namespace {

// Let's Encrypt allows five failed validations for a name in an hour. The backoff alone uses at
// most three, which leaves two for the moment when the cause is gone.
constexpr int kInvalidPerHourMax = 5;
constexpr int kInvalidPerHourWhileIncomplete = 3;
constexpr absl::Duration kFirstBackoffAfterRefusal = absl::Minutes(5);
constexpr absl::Duration kFirstBackoff = absl::Seconds(10);
constexpr absl::Duration kBackoffMax = absl::Hours(4);
// An import that nobody renews is replaced this long before it expires, or later if short-lived.
constexpr absl::Duration kImportMargin = absl::Hours(7 * 24);
// By its age, an open order is polled less often, then reported, and finally abandoned.
constexpr absl::Duration kOrderQuick = absl::Seconds(20);
constexpr absl::Duration kOrderSlow = absl::Minutes(15);
constexpr absl::Duration kOrderAgeMax = absl::Hours(7 * 24);

bool Lists(const google::protobuf::RepeatedField<uint64_t>& ids, uint64_t id) {
  return std::find(ids.begin(), ids.end(), id) != ids.end();
}

absl::Time RenewalTime(const AcmeCertificate& certificate) {
  const CertificateFacts& facts = certificate.facts;
  // The second term keeps a backdated certificate from being due on arrival.
  return facts.not_after - std::min((facts.not_after - facts.not_before) / 3,
                                    (facts.not_after - certificate.stored) / 2);
}

// From when on fewer than `count` validations have failed in the past hour.
absl::Time BelowInvalid(const record::AcmeOrder& order, int count) {
  if (order.invalid_us_size() < count) return absl::UnixEpoch();
  return absl::FromUnixMicros(order.invalid_us(order.invalid_us_size() - count)) + absl::Hours(1);
}

absl::Time NextAttempt(const record::AcmeOrder& order, const std::vector<AcmeMember>& members) {
  absl::Time next = absl::FromUnixMicros(order.retry_us());
  if (order.url().empty()) {
    bool improved = members.size() < order.members();
    bool complete = true;
    for (const AcmeMember& member : members) {
      improved |= member.answers && !Lists(order.responders(), member.id);
      complete &= member.answers || member.store_only;
    }
    if (improved && order.members() != 0) {
      next = std::min(next, BelowInvalid(order, complete ? kInvalidPerHourMax
                                                         : kInvalidPerHourWhileIncomplete));
    }
    next = std::max(next, BelowInvalid(order, kInvalidPerHourMax));
  }
  return std::max(next, absl::FromUnixMicros(order.retry_after_us()));
}

void FindCertificate(const std::string& name, const AcmeCluster& cluster, AcmeNamePlan* plan) {
  const auto is_valid_import = [&](const AcmeCertificate& one) {
    return one.ordered_for.empty() && one.facts.ValidAt(cluster.now) &&
           one.facts.ValidAt(cluster.now + one.facts.WarningPeriod(kImportMargin));
  };
  // Nodes prefer an ordered certificate to a self-signed one, so it still needs renewal.
  const auto rank = [&](const AcmeCertificate& one) {
    return std::tuple(is_valid_import(one) && !one.facts.self_signed, one.ordered_for == name,
                      is_valid_import(one), one.facts.not_after);
  };
  for (const AcmeCertificate& one : cluster.certificates) {
    if (one.ordered_for.empty() ? !one.facts.Covers(name) : one.ordered_for != name) continue;
    if (!plan->certificate || rank(one) > rank(*plan->certificate)) plan->certificate = one;
  }
  plan->imported = plan->certificate && is_valid_import(*plan->certificate);
}

std::string ObstacleOf(const std::string& name, uint64_t node_id, const AcmeCluster& cluster) {
  if (const absl::Status valid = CertifiableName(name).status(); !valid.ok()) {
    return format("{}; change `hostname` in the node file", Message(valid));
  }
  bool listener = false;
  for (const AcmeMember& member : cluster.members) {
    if (member.id == node_id && !member.live) return format("node {} is down", node_id);
    listener |= member.live && member.listens;
  }
  return listener ? ""
                  : "no node answers challenges; add `acme_addresses: \"0.0.0.0:80\"` to the node "
                    "files and restart the nodes";
}

void Schedule(const std::string& name, const AcmeCluster& cluster, AcmeNamePlan* plan) {
  if (plan->imported) return;
  const auto order = cluster.orders.find(name);
  const bool begun = order != cluster.orders.end();
  if (plan->certificate && plan->certificate->ordered_for == name &&
      !(begun && order->second.requested())) {
    plan->next = RenewalTime(*plan->certificate);
    if (cluster.now < plan->next) return;
  }
  plan->needed = true;
  if (begun) plan->order = order->second;
  if (plan->order.url().empty()) plan->obstacle = ObstacleOf(name, plan->node_id, cluster);
  plan->next = plan->obstacle.empty()
                   ? std::max(cluster.now, NextAttempt(plan->order, cluster.members))
                   : absl::InfiniteFuture();
}

// False if every node that could take over has failed too.
bool Delegate(const AcmeCluster& cluster, uint64_t self, record::AcmeOrder* order) {
  if (!Lists(order->unreachable_from(), self)) order->add_unreachable_from(self);
  for (const AcmeMember& member : cluster.members) {
    if (!member.ready || Lists(order->unreachable_from(), member.id)) continue;
    order->set_delegate(member.id);
    return true;
  }
  order->clear_delegate();
  return false;
}

void NoteInvalid(const AcmeCluster& cluster, record::AcmeOrder* order) {
  auto& times = *order->mutable_invalid_us();
  times.Add(absl::ToUnixMicros(cluster.now));
  if (times.size() > kInvalidPerHourMax) times.erase(times.begin());
  auto& responders = *order->mutable_responders();
  for (const AcmeMember& member : cluster.members) {
    if (member.answers || member.store_only) continue;
    responders.erase(std::remove(responders.begin(), responders.end(), member.id),
                     responders.end());
    *order->mutable_problem() +=
        format("; node {} {}", member.id, member.live ? "does not answer challenges" : "is down");
  }
}

}  // namespace

AcmePlan PlanAcme(const AcmeCluster& cluster) {
  AcmePlan plan;
  if (!cluster.account.enabled()) return plan;
  for (const AcmeMember& member : cluster.members) {
    if (cluster.account.shared_only() || member.hostname.empty()) continue;
    if (member.store_only && !member.listens) continue;
    // A node and its replacement may have the same name.
    uint64_t& id = plan[CertifiableName(member.hostname).value_or(member.hostname)].node_id;
    if (id == 0 || member.live) id = member.id;
  }
  for (const std::string& name : cluster.account.shared_names()) plan[name].node_id = 0;
  for (auto& [name, one] : plan) {
    FindCertificate(name, cluster, &one);
    Schedule(name, cluster, &one);
  }
  return plan;
}

AcmeLeftovers LeftoversOf(const AcmeCluster& cluster, const AcmePlan& plan) {
  AcmeLeftovers left;
  const auto unknown = [](const AcmeMember& member) { return member.hostname.empty(); };
  const bool plan_is_complete =
      cluster.account.enabled() &&
      std::none_of(cluster.members.begin(), cluster.members.end(), unknown);
  for (const auto& [name, order] : cluster.orders) {
    const auto found = plan.find(name);
    // The CA's limits outlast a name that is removed and added again.
    const bool limited = cluster.now < std::max(BelowInvalid(order, 1),
                                                absl::FromUnixMicros(order.retry_after_us()));
    // So does the request to replace a certificate, such as that of another CA.
    const bool outdated =
        order.requested() &&
        std::any_of(cluster.certificates.begin(), cluster.certificates.end(),
                    [&host = name](const AcmeCertificate& one) { return one.ordered_for == host; });
    if (found == plan.end() ? plan_is_complete && !limited && !outdated : !found->second.needed) {
      left.orders.push_back(name);
    }
  }
  for (const AcmeCertificate& one : cluster.certificates) {
    if (one.ordered_for.empty()) continue;
    const auto found = plan.find(one.ordered_for);
    if (found == plan.end() ? plan_is_complete && cluster.now >= one.facts.not_after
                            : found->second.imported && cluster.now >= RenewalTime(one)) {
      left.certificates.push_back(one.record);
    }
  }
  return left;
}

bool IsOrderer(const record::AcmeOrder& order, const AcmeCluster& cluster, uint64_t self,
               bool leads) {
  for (const AcmeMember& member : cluster.members) {
    if (member.id == order.delegate() && member.ready) return member.id == self;
  }
  return leads;
}

record::AcmeOrder BeforePlacing(record::AcmeOrder order, const AcmeCluster& cluster) {
  order.clear_retry_us();
  order.clear_responders();
  order.set_members(static_cast<uint32_t>(cluster.members.size()));
  for (const AcmeMember& member : cluster.members) {
    if (member.answers) order.add_responders(member.id);
  }
  return order;
}

record::AcmeOrder AfterStep(record::AcmeOrder order, AcmeStep step, const AcmeCluster& cluster,
                            uint64_t self) {
  using Kind = AcmeStep::Kind;
  order.set_retry_after_us(absl::ToUnixMicros(step.retry_after));
  if (step.kind == Kind::kUnreachable && Delegate(cluster, self, &order)) return order;
  order.clear_unreachable_from();
  if (step.kind == Kind::kPlaced) {
    order.set_url(step.text);
    order.set_placed_us(absl::ToUnixMicros(cluster.now));
  }
  const absl::Duration age = cluster.now - absl::FromUnixMicros(order.placed_us());
  if (step.kind == Kind::kPlaced || step.kind == Kind::kWaiting) {
    if (age < kOrderSlow && step.retry_after < cluster.now + kOrderSlow) {
      order.clear_problem();
      if (age > kOrderQuick) order.set_retry_us(absl::ToUnixMicros(cluster.now + age / 4));
      return order;
    }
    step.text = format("the CA is slow to complete the order{}{}", step.text.empty() ? "" : ": ",
                       step.text);
  }
  const bool refused = step.kind == Kind::kRefused || step.kind == Kind::kInvalid;
  absl::Duration backoff = refused ? kFirstBackoffAfterRefusal : kFirstBackoff;
  for (uint32_t i = 0; i < order.failures() && backoff < kBackoffMax; ++i) backoff *= 3;
  order.set_retry_us(absl::ToUnixMicros(cluster.now + std::min(backoff, kBackoffMax)));
  order.set_failures(order.failures() + 1);
  order.set_problem(std::move(step.text));
  if ((refused && !step.for_all_names) || age > kOrderAgeMax) order.clear_url();
  if (step.kind == Kind::kInvalid) {
    NoteInvalid(cluster, &order);
  } else if (order.url().empty()) {
    order.clear_members();  // A change of members does not help.
  }
  return order;
}

}  // namespace holdfast::node
