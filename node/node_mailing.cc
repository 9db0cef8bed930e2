// The mailings of a running node.
#include "node/admin/services/mailing_service.h"
#include "node/bulk/mailing/mailing_parts.h"
#include "node/bulk/mailing/mailing_routes.h"
#include "node/bulk/mailing/mailings.h"
#include "node/http/api_server/api_service.h"
#include "node/node_impl.h"

namespace holdfast::node {

void Node::Impl::MakeMailings() {
  mailings_ = std::make_shared<Mailings>(MailingParts{
      relay_->groups(), FreshRows({relay_->groups(), room_, clock_, settings_.node_id}), *store_,
      state_.policy, state_.records, state_.level, state_.health, *rates_, domains_->checks(),
      clock_, settings_.node_id, state_.leaders.queue_groups(),
      [this] { return relay_->submit().NextQueueId(); }});
}

void Node::Impl::ServeMailings() {
  AddMailingRoutes(*mailings_, api_->idempotency(), api_->router());
  services_.push_back(MakeMailingService(*mailings_, relay_->groups(), clock_));
}

void Node::Impl::StopMailings() {
  if (mailings_ == nullptr) return;
  domains_->checks().Stop();  // Ends a check for which a mailing's warnings wait.
  mailings_->Stop();
}

void Node::Impl::AddMailingsTo(admin::OverviewResponse* overview) const {
  mailings_->Recent(overview->mutable_mailings());
}

}  // namespace holdfast::node
