// node/outbound/suppression/suppression_routes.h
// /v1/suppressions: a user's own rows of the suppression table. openapi.json describes the routes,
// and those of unsubscribe_routes.h.
// Threads: see ApiRouter. Lifetime: `suppressions` and `policy` outlive the server.
#pragma once

namespace holdfast::node {

class ApiRouter;
class PolicyHolder;
class Suppressions;

void AddSuppressionRoutes(ApiRouter& router, Suppressions& suppressions,
                          const PolicyHolder& policy);

}  // namespace holdfast::node
