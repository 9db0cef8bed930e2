// node/http/compat/mailgun_feedback.h
// Mailgun's events, from the message history, and its three suppression lists, from the rows of the
// suppression table that the key's user owns.
// Threads: thread-safe. The handlers block.
#pragma once

#include <functional>
#include <string_view>

#include "node/http/compat/provider_routes.h"
#include "node/inbound/api/request.h"
#include "node/inbound/api/response.h"

namespace holdfast::node {

// The route's parameter "page", if any, is a cursor from an earlier answer.
ApiResponse GetMailgunEvents(const ProviderParts& parts, const ApiRequest& request);

// Whether Mailgun's filter expression is true, given which values are. It has the form
// "a AND b OR NOT c", optionally in parentheses. An empty expression is true.
bool MatchesMailgunFilter(std::string_view expression,
                          const std::function<bool(std::string_view)>& has);

// `list` is "bounces", "complaints" or "unsubscribes". The last two take the parameter "address".
ApiResponse ListMailgunSuppressions(const ProviderParts& parts, std::string_view list,
                                    const ApiRequest& request);
ApiResponse AddMailgunSuppressions(const ProviderParts& parts, std::string_view list,
                                   const ApiRequest& request);
ApiResponse GetMailgunSuppression(const ProviderParts& parts, std::string_view list,
                                  const ApiRequest& request);
ApiResponse RemoveMailgunSuppression(const ProviderParts& parts, std::string_view list,
                                     const ApiRequest& request);

}  // namespace holdfast::node
