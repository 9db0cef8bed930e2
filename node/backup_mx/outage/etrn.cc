#include "node/backup_mx/outage/etrn.h"

#include "base/text.h"
#include "node/replication/control/domain_patterns.h"
#include "node/replication/control/hosted_domains.h"

namespace holdfast::node {
namespace {

class EtrnCheck final : public smtp::SessionCheck {
 public:
  EtrnCheck(const PolicyHolder& policy, OutageStatus& status) : policy_(policy), status_(status) {}

  bool OffersEtrn() override { return true; }
  bool Wants(const smtp::CheckQuestion& question) override {
    return question.stage == smtp::CheckStage::kEtrn;
  }
  boost::asio::awaitable<void> Check(smtp::CheckQuestion& question) override {
    question.reply = ReplyFor(question.etrn_domain);
    co_return;
  }

 private:
  smtp::Reply ReplyFor(const std::string& name) {
    const std::shared_ptr<const PolicySnapshot> policy = policy_.Current();
    const HostedDomain* const domain = policy->Hosted(name);
    const bool is_relayed = FindByDomain(policy->settings().relay_domains, name) != nullptr;
    if (!is_relayed && policy->Accepting(name) == nullptr) {
      return {459,
              {4, 7, 1},
              smtp::RefusalReason::kLimits,
              format("ETRN for {} is not allowed: not a hosted domain", name)};
    }
    status_.RequestProbe(domain == nullptr ? name : domain->name);
    return {250, {2, 0, 0}, format("Queuing for {} started", name)};
  }

  const PolicyHolder& policy_;
  OutageStatus& status_;
};

}  // namespace

std::unique_ptr<smtp::SessionCheck> EtrnChecks::Open(const smtp::ClientFacts&, bool,
                                                     const boost::asio::any_io_executor&) {
  const std::shared_ptr<const PolicySnapshot> policy = policy_.Current();
  if (policy->settings().relay_domains.empty() && policy->hosted_domains()->empty()) return nullptr;
  return std::make_unique<EtrnCheck>(policy_, status_);
}

}  // namespace holdfast::node
