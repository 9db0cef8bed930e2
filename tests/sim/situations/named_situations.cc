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

// Each of the first senders has a backlog and a limit of its own, the first of them a closure.
Situation BesideThrottledSenders(std::string name, size_t senders) {
  Situation situation{.name = std::move(name),
                      .flows = {{.sender = senders, .is_bulk = true, .messages = 500, .start = 20},
                                {.sender = senders, .messages = 60, .start = 1, .gap = 2}}};
  for (size_t sender = 0; sender < senders; ++sender) {
    situation.flows.push_back({.sender = sender, .is_bulk = true, .messages = 300});
    situation.limits.push_back({.scope = ReceiverLimit::Scope::kSenderDomain,
                                .subject = sender,
                                .reply = "421 4.7.28 Unusual rate of mail from your IP address",
                                .rate = static_cast<double>(sender),
                                .burst = 10,
                                .until = sender > 0 ? INFINITY : 120});
  }
  return situation;
}

// Ten senders write to a limited domain, and to another one of the same receiver.
Situation BesideThrottledDomain() {
  Situation situation{.name = "throttled-domain",
                      .limits = {{.scope = ReceiverLimit::Scope::kRecipientDomain,
                                  .stage = RemoteStep::Stage::kRcpt,
                                  .reply = "450 4.7.1 Rate limit exceeded",
                                  .rate = 3,
                                  .burst = 20}}};
  for (size_t sender = 0; sender < 10; ++sender) {
    situation.flows.push_back({.sender = sender, .is_bulk = true, .messages = 60});
    situation.flows.push_back(
        {.sender = sender, .domain = 1, .messages = 20, .start = 2, .gap = 5});
  }
  return situation;
}

// A hosting company's 200 senders share the limit of each address.
Situation WithManySenders() {
  Situation situation{.name = "many-senders",
                      .limits = {{.reply = "421 4.7.28 Unusual rate of mail from your IP address",
                                  .rate = 2,
                                  .burst = 20}}};
  for (size_t sender = 0; sender < 200; ++sender) {
    situation.flows.push_back({.sender = sender,
                               .domain = sender % 3,
                               .is_bulk = true,
                               .messages = 6,
                               .start = 0.0025 * static_cast<double>(sender),
                               .gap = 0.5});
  }
  return situation;
}

Situation WithHighRate() {
  return {.name = "high-rate",
          .nodes = 1,
          .receivers = {{.dot = 0.5}},
          .flows = {{.messages = 4000}},
          .limits = {{.scope = ReceiverLimit::Scope::kAccount,
                      .reply = "450 4.7.1 Rate limit exceeded",
                      .rate = 200,
                      .burst = 200}},
          .connections_max = 200};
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

Situation WithGreylisting(std::string name, double delay, double part) {
  return {.name = std::move(name),
          .flows = {{.messages = 400}},
          .limits = {{.kind = ReceiverLimit::Kind::kGreylisting,
                      .stage = RemoteStep::Stage::kRcpt,
                      .reply = "451 4.7.1 Please try again later",
                      .delay = delay,
                      .part = part}}};
}

}  // namespace

std::vector<Situation> Situation::Named() {
  return {BesideThrottledSender("throttled-sender", /*is_bulk=*/false, 1, 10),
          BesideThrottledSender("throttled-bulk", /*is_bulk=*/true, 1, 10),
          BesideThrottledSender("deferred-bulk", /*is_bulk=*/true, 0, 100),
          WithFailingDkim(),
          BesideThrottledSenders("two-senders", 2),
          BesideThrottledSenders("four-senders", 4),
          BesideThrottledDomain(),
          WithManySenders(),
          WithEndingLimit("ending-rate", 3000, {.rate = 0.2, .burst = 2, .until = 120}),
          WithEndingLimit("closure", 3000, {.from = 10, .until = 130}),
          WithEndingLimit("quota", 1100, {.burst = 200, .until = 150}),
          WithHighRate(),
          WithAccountLimits(),
          WithoutLimit("start-50", 50, {.round_trip = 0.1}),
          WithoutLimit("start-200", 200, {.round_trip = 0.1}),
          WithoutLimit("ceiling", 4000, {.dot = 0.5}),
          WithGreylisting("greylisting", /*delay=*/300, /*part=*/1),
          WithGreylisting("some-deferred", /*delay=*/0.1, /*part=*/0.04)};
}

}  // namespace holdfast::raft_test
