// node/http/api_server/message_request.h
// Reads the body of POST /v1/messages: a JSON description, from which MIME is composed, or a
// finished message whose envelope is in the query. openapi.json describes both.
// Threads: pure function, apart from the lookup.
#pragma once

#include <optional>

#include "node/bulk/templates/stored_template.h"
#include "node/inbound/api/message_submitter.h"
#include "node/inbound/api/request.h"
#include "node/inbound/api/response.h"

namespace holdfast::node {

// Returns the problem, or fills all of `message` but its idempotency key.
std::optional<ApiProblem> ReadMessageRequest(const ApiRequest& request, ApiMessage* message,
                                             const TemplateLookup& lookup = UnknownTemplate);

}  // namespace holdfast::node
