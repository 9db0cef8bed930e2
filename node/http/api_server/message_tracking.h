// node/http/api_server/message_tracking.h
// Adds open and click tracking to a single message of the HTTP API, before it is submitted, so that
// filters and signatures see its final content.
//
// All recipients of a message share its content. It is therefore tracked only if it has one
// recipient, for whom no rule makes an archive copy or a redirect.
//
// Threads: thread-safe. It may block while the cluster's first token key is created.
// Errors:  none. A message that cannot be tracked stays as it is.
#pragma once

#include "node/inbound/api/message_submitter.h"
#include "node/replication/env/node_env.h"

namespace holdfast::node {

class SubmitPath;
class SuppressionFrontend;

// For a message with a draft, which it removes.
void AddTracking(const NodeEnv& env, SuppressionFrontend& suppression, SubmitPath& path,
                 const smtp::ClientFacts& client, ApiMessage& message);

}  // namespace holdfast::node
