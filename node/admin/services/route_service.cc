#include "node/admin/services/route_service.h"

#include <future>
#include <string>
#include <utility>

#include "node/admin/core/admin_methods.h"
#include "node/admin/explain/route_question.h"
#include "node/outbound/delivery/route_probe.h"
#include "proto/routes.grpc.pb.h"

namespace holdfast::node {
namespace {

class RouteService final : public AdminMethods<admin::Routes> {
 public:
  explicit RouteService(const RouteServiceParts& parts) : parts_(parts) {}

  HOLDFAST_ADMIN_METHOD(RouteTest, Test);

 private:
  absl::Status Test(const AdminCall& call, const admin::RouteTestRequest& request,
                    admin::RouteTestResponse* response) {
    RouteProbeTask task;
    HOLDFAST_ASSIGN_OR_RETURN(task.destination, ReadDestination(request.destination()));
    HOLDFAST_ASSIGN_OR_RETURN(task.sender, ReadSender(request.sender()));
    task.policy = parts_.policy.Current();
    auto promise = std::make_shared<std::promise<RouteProbeReport>>();
    std::future<RouteProbeReport> answer = promise->get_future();
    parts_.queues.Probe(std::move(task), [promise](RouteProbeReport report) {
      promise->set_value(std::move(report));
    });
    const absl::Duration left = call.deadline - parts_.clock.Now();
    if (answer.wait_for(absl::ToChronoMilliseconds(left)) != std::future_status::ready) {
      return absl::DeadlineExceededError("the route test timed out; increase --timeout");
    }
    const RouteProbeReport report = answer.get();
    response->set_node_id(parts_.node.value());
    response->set_route(report.route);
    response->set_ok(report.ok);
    for (const RouteProbeStep& step : report.steps) {
      admin::RouteStep& one = *response->add_steps();
      one.set_ok(step.ok);
      one.set_what(step.what);
    }
    return absl::OkStatus();
  }

  const RouteServiceParts parts_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeRouteService(const RouteServiceParts& parts) {
  return std::make_unique<RouteService>(parts);
}

}  // namespace holdfast::node
