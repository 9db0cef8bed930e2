// node/bulk/mailing/mailing_routes.h
// The routes under /v1/mailings; openapi.json describes them.
// Lifetime: `mailings` and `keys` outlive the API server.
// Threads: the handlers block, and run on the HTTP API's worker threads.
#pragma once

namespace holdfast::node {

class ApiRouter;
class IdempotencyKeys;
class Mailings;
class TemplateStore;

void AddMailingRoutes(Mailings& mailings, const IdempotencyKeys& keys,
                      const TemplateStore& templates, ApiRouter& router);

}  // namespace holdfast::node
