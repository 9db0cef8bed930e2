// node/http/webhooks/mailgun_events.h
// Mail events as Mailgun's Events API and webhooks write them.
// Threads: pure functions.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "proto/history.pb.h"

namespace holdfast::node {

// "accepted", "delivered", "failed", "complained", "unsubscribed", "opened" or "clicked". Empty:
// Mailgun has no such event.
std::string_view MailgunEventName(const admin::MailEvent& event);

// One JSON object for each recipient; none if the name is empty or the recipient is unknown.
std::vector<std::string> MailgunEvents(const admin::MailEvent& event);

}  // namespace holdfast::node
