#include "tests/sim/situations/situation.h"

namespace holdfast::raft_test {
namespace {

// Sender 0 has 1,000 messages and a limit. Sender 1 follows with a mailing and password resets.
Situation BesideThrottledSender(std::string name, bool is_bulk, double rate, double burst) {
  return {.name = std::move(name),
          .flows = {{.is_bulk = is_bulk, .messages = 1000},
                    {.sender = 1, .is_bulk = true, .messages = 500, .start = 20},
                    {.sender = 1, .messages = 30, .start = 20, .gap = 1}},
          .limits = {{.scope = ReceiverLimit::Scope::kSenderDomain,
                      .reply = "421 4.7.28 Unusual rate of mail from your DKIM domain",
                      .rate = rate,
                      .burst = burst,
                      .until = rate > 0 ? INFINITY : 180}}};
}

Situation WithEndingLimit(std::string name, size_t messages, ReceiverLimit limit) {
  limit.reply = "421 4.7.28 Unusual rate of mail from your IP address";
  return {.name = std::move(name),
          .flows = {{.is_bulk = true, .messages = messages}},
          .limits = {std::move(limit)}};
}

Situation WithoutLimit(std::string name, size_t messages, ReceiverSpeed speed) {
  return {
      .name = std::move(name), .nodes = 1, .receivers = {speed}, .flows = {{.messages = messages}}};
}

Situation WithFailingDkim() {
  return {.name = "failing-dkim",
          .flows = {{.messages = 40}, {.sender = 1, .messages = 60, .start = 10, .gap = 3}},
          .limits = {{.scope = ReceiverLimit::Scope::kSenderDomain,
                      .reply = "421 4.7.30 Rate limited because DKIM did not pass",
                      .until = 180}}};
}

Situation WithAccountLimits() {
  return {.name = "account",
          .has_smarthost = true,
          .flows = {{.messages = 85}},
          .limits = {{.scope = ReceiverLimit::Scope::kAccount,
                      .stage = RemoteStep::Stage::kMail,
                      .reply = "421 4.4.2 Message submission rate for this client has exceeded the "
                               "configured limit",
                      .rate = 0.5,
                      .burst = 30},
                     {.kind = ReceiverLimit::Kind::kConnections,
                      .scope = ReceiverLimit::Scope::kAccount,
                      .reply = "432 4.3.2 Concurrent connections limit exceeded",
                      .connections = 3}},
          .replies_per_100_max = 30};
}

Situation WithGreylisting() {
  return {.name = "greylisting",
          .flows = {{.messages = 400}},
          .limits = {{.kind = ReceiverLimit::Kind::kGreylisting,
                      .stage = RemoteStep::Stage::kRcpt,
                      .reply = "451 4.7.1 Please try again later",
                      .delay = 300}}};
}

}  // namespace

std::vector<Situation> Situation::Named() {
  return {BesideThrottledSender("throttled-sender", /*is_bulk=*/false, 1, 10),
          BesideThrottledSender("throttled-bulk", /*is_bulk=*/true, 1, 10),
          BesideThrottledSender("deferred-bulk", /*is_bulk=*/true, 0, 100),
          WithFailingDkim(),
          WithEndingLimit("ending-rate", 3000, {.rate = 0.2, .burst = 2, .until = 120}),
          WithEndingLimit("closure", 3000, {.from = 10, .until = 130}),
          WithEndingLimit("quota", 1100, {.burst = 200, .until = 150}),
          WithAccountLimits(),
          WithoutLimit("start-50", 50, {.round_trip = 0.1}),
          WithoutLimit("start-200", 200, {.round_trip = 0.1}),
          WithoutLimit("ceiling", 4000, {.dot = 0.5}),
          WithGreylisting()};
}

}  // namespace holdfast::raft_test
