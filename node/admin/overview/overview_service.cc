// The gRPC service of the overview (proto/overview.proto).
#include <algorithm>

#include "node/admin/core/admin_methods.h"
#include "node/admin/overview/overview_cache.h"
#include "proto/overview.grpc.pb.h"

namespace holdfast::node {
namespace {

// The answer needs time to travel before the caller's own deadline.
constexpr absl::Duration kAnswerTime = absl::Milliseconds(200);

class OverviewService final : public AdminMethods<admin::Overview> {
 public:
  OverviewService(OverviewCache& cache, const Clock& clock) : cache_(cache), clock_(clock) {}

  HOLDFAST_ADMIN_METHOD(Look, Make);
  HOLDFAST_ADMIN_METHOD(Series, ReadSeries);

 private:
  absl::Status ReadSeries(const AdminCall&, const admin::SeriesRequest& request,
                          admin::SeriesResponse* response) {
    return cache_.Series(request, response);
  }

  absl::Status Make(const AdminCall& call, const admin::OverviewRequest& request,
                    admin::OverviewResponse* response) {
    if (request.destinations_max() > OverviewMaker::kDestinationsMax) {
      return MakeStatus(absl::StatusCode::kInvalidArgument, "destinations_max is at most {}",
                        OverviewMaker::kDestinationsMax);
    }
    const absl::Duration left = call.deadline - clock_.Now() - kAnswerTime;
    HOLDFAST_ASSIGN_OR_RETURN(*response, cache_.Look(request.destinations_max(), left));
    return absl::OkStatus();
  }

  OverviewCache& cache_;
  const Clock& clock_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeOverviewService(OverviewCache& cache, const Clock& clock) {
  return std::make_unique<OverviewService>(cache, clock);
}

}  // namespace holdfast::node
