// node/outbound/suppression/unsubscribe_routes.h
// The endpoint for one-click unsubscribe (RFC 8058): /unsubscribe/TOKEN, without a key. GET only
// shows a button, because scanners follow links. POST answers after the commit.
//
// Threads:  see ApiRouter. Lifetime: the arguments and what `record` refers to outlive the server.
// Errors:   404 for a wrong token, 503 without a quorum; both as HTML.
#pragma once

#include <absl/time/time.h>

#include <functional>
#include <string_view>

#include "base/status.h"
#include "node/inbound/api/response.h"

namespace holdfast::command {
class Feedback;
}

namespace holdfast::node {

// `holdfast doctor` recognizes the page by it.
inline constexpr const char* kInvalidLinkTitle = "This link is not valid";

class ApiRouter;
class PolicyHolder;
class Suppressions;

// Blocks until the feedback is committed. A repeat is OK.
using CommitFeedback = std::function<absl::Status(const command::Feedback&, absl::Time deadline)>;

void AddUnsubscribeRoutes(ApiRouter& router, Suppressions& suppressions, const PolicyHolder& policy,
                          CommitFeedback record);

// The links of a stream are below the path of its `unsubscribe_url`, which a reverse proxy may or
// may not remove. Returns `path` without that part, or without "/u", if an unsubscribe or tracking
// route follows it. Any other path is returned as it is.
std::string_view WithoutLinkPrefix(const PolicyHolder& policy, std::string_view path);

// For all links in mail. Recipients read the page, so it does not describe the cluster's state.
ApiResponse LinkProblemPage(const ApiProblem& problem);
// 404 if the token is certainly not valid, otherwise 503.
ApiProblem TokenProblem(const absl::Status& status);

}  // namespace holdfast::node
