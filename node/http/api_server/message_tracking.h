// node/http/api_server/message_tracking.h
// Adds the unsubscribe link and tracking to a single message of the HTTP API, before it is
// submitted, so that filters and signatures see its final content.
//
// All recipients of a message share its content, so it gets links only if it has one recipient. It
// is tracked only if no rule makes an archive copy or a redirect for that recipient.
//
// The unsubscribe link is that of the message's stream. If that has no unsubscribe_url, it is the
// link of the user's bulk mail. Opt-outs stop a message with a link, whatever its stream.
//
// Threads: thread-safe. It may block while a token key or the token's origin is stored.
// Errors:  kInvalidArgument names the tag that needs a link, and why there is none. kUnavailable:
//          try again. A message that cannot be tracked gets an ignored option instead.
#pragma once

#include "node/inbound/api/message_submitter.h"
#include "node/replication/env/node_env.h"

namespace holdfast::node {

class SubmitPath;
class SuppressionFrontend;

// Removes the message's `draft` and `link`.
absl::Status AddLinks(const NodeEnv& env, SuppressionFrontend& suppression, SubmitPath& path,
                      const smtp::ClientFacts& client, ApiMessage& message);

}  // namespace holdfast::node
