// node/http/webhooks/events_route.h
// GET /v1/events: the events of the API key's user, in pages. openapi.json describes it.
// Threads: as for all handlers of the router. Lifetime: the history and the clock outlive it.
#pragma once

#include "base/clock.h"
#include "node/inbound/api/router.h"

namespace holdfast::node {

class History;

// `history` is null if it is disabled.
void AddEventsRoute(ApiRouter& router, History* history, const Clock& clock);

}  // namespace holdfast::node
