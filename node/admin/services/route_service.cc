#include "node/admin/services/route_service.h"

#include <string>
#include <utility>

#include "base/awaited.h"
#include "node/admin/core/admin_methods.h"
#include "node/admin/explain/route_question.h"
#include "node/common/error_detail.h"
#include "node/outbound/delivery/route_probe.h"
#include "proto/routes.grpc.pb.h"
#include "smtp/protocol/written_address.h"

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
    task.policy = parts_.policy.Current()->WithoutPauses();
    if (const auto address = smtp::ReadAddress(request.destination()); address.ok())
      task.destination = task.policy->DestinationOf(address->path.mailbox(), task.destination);
    response->set_node_id(parts_.self.value());
    response->set_ok(true);
    HOLDFAST_RETURN_IF_ERROR(AddProbe(call, task, response));
    task.of_fallback = task.Route().fallback != nullptr;
    return task.of_fallback ? AddProbe(call, task, response) : absl::OkStatus();
  }

  absl::Status AddProbe(const AdminCall& call, const RouteProbeTask& task,
                        admin::RouteTestResponse* response) {
    const Awaited<RouteProbeReport> probed;
    parts_.queues.Probe(task, probed.Callback());
    std::optional<RouteProbeReport> report = probed.Wait(call.deadline - parts_.clock.Now());
    if (!report)
      return WithCliHint(absl::DeadlineExceededError("the route test timed out"),
                         "; increase --timeout");
    if (task.of_fallback) {
      for (RouteProbeStep& step : report->steps) step.what.insert(0, "fallback: ");
    } else {
      response->set_route(report->route);
    }
    response->set_ok(response->ok() && report->ok);
    for (const RouteProbeStep& step : report->steps) {
      admin::RouteStep& one = *response->add_steps();
      one.set_ok(step.ok);
      one.set_what(step.what);
      one.set_is_connection(step.is_connection);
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
