// node/http/webhooks/webhook_request.h
// What a webhook posts, in each format:
//
//   standard   a batch of events in one request, signed per Standard Webhooks
//   mailgun    one request for each event and recipient, with Mailgun's signature in the body
//   listmonk   one request for each bounce or complaint, with Basic authentication
//
// Threads: pure functions, except for NewWebhookSecret().
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "node/common/https_client.h"
#include "node/http/webhooks/webhook_secrets.h"
#include "node/objects/webhook_checks.h"
#include "proto/history.pb.h"

namespace holdfast::node {

std::string NewWebhookSecret();

// The content of one request, which stays the same when it is retried.
struct WebhookMessage {
  std::string id;
  std::string content;
};

// Events that the format cannot express are left out. `epoch` gives a replay new message ids.
std::vector<WebhookMessage> WebhookMessages(WebhookFormat kind, uint64_t epoch,
                                            std::span<const admin::MailEvent> events);

// The request without its URL. Each retry needs a new one, because verifiers refuse old timestamps.
HttpsRequest SignWebhookMessage(WebhookFormat kind, const WebhookMessage& message,
                                const WebhookSecrets& secrets, absl::Time now);

// Whether this status means that the receiver will never take the message, but may take the next.
bool RefusesWebhookMessage(WebhookFormat kind, int status);

}  // namespace holdfast::node
