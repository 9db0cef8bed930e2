// node/outbound/delivery/reply_rules.h
// Rules for rejections that do not concern the message, such as a provider's daily quota or an
// incomplete account. RFC 5321 would bounce the mail on 5yz; these rules defer it instead.
//
// The policy's own rules come first, then the smarthost rows of the reply table
// (smtp/protocol/reply_meaning.h), which apply only to hosts that a route names.
//
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <optional>
#include <string_view>
#include <vector>

#include "node/config/settings.h"
#include "smtp/client/transaction.h"

namespace holdfast::node {

// How long to defer mail after this rejection by `host`; nullopt if no rule matches.
std::optional<absl::Duration> WaitByRule(const std::vector<ReplyRule>& rules, bool by_route,
                                         std::string_view host, const smtp::Answer& answer);

// Applies the rules to all rejections of a transaction, making the matching ones temporary. Returns
// the longest delay, or zero. A smarthost that requires authentication gets a backoff, as if it had
// replied with a rate limit.
absl::Duration ApplyReplyRules(const std::vector<ReplyRule>& rules, bool by_route,
                               smtp::TransactionResult* result);

}  // namespace holdfast::node
