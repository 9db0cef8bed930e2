// node/admin/overview/series_query.h
// QuerySeries answers Overview.Series (proto/overview.proto).
// Threads: pure.
// Errors:  kInvalidArgument names the field.
#pragma once

#include <absl/time/time.h>

#include "base/status.h"
#include "node/admin/overview/traffic_series.h"
#include "proto/overview.pb.h"

namespace holdfast::node {

absl::Status QuerySeries(const TrafficSeries& series, const admin::SeriesRequest& request,
                         absl::Time now, admin::SeriesResponse* response);

}  // namespace holdfast::node
