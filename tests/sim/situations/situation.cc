#include "tests/sim/situations/situation.h"

#include <algorithm>
#include <array>

#include "base/random.h"
#include "base/text.h"

namespace holdfast::raft_test {
namespace {

using Kind = ReceiverLimit::Kind;
using Scope = ReceiverLimit::Scope;
using Stage = RemoteStep::Stage;

// Words that name another scope than the true one are drawn too.
constexpr std::array kRateReplies = {
    "421 4.7.28 Unusual rate of mail from your DKIM domain",
    "421 4.7.28 Unusual rate of mail from your IP address",
    "421 4.4.2 Message submission rate for this client has exceeded the configured limit",
    "450 4.7.1 Rate limit exceeded",
    "451 4.7.500 Server busy",
    "421 Zukalo",
    ReceiverLimit::kUnknownDeferral,
};
constexpr std::array kConnectionReplies = {"421 4.7.0 Too many connections", "421 Wenadi"};
constexpr std::array kGreylistingReplies = {"450 4.2.0 Greylisted",
                                            "451 4.7.1 Please try again later"};

// Its logarithm is uniform.
double DrawBetween(Random& random, double low, double high) {
  return low * std::pow(high / low, random.Unit());
}

template <typename Values>
auto DrawOneOf(Random& random, const Values& values) {
  return values.at(random.Below(values.size()));
}

Flow DrawFlow(Random& random, size_t sender, size_t receivers) {
  Flow flow{sender, random.Below(receivers) * Flow::kDomainsPerReceiver + random.Below(3)};
  flow.start = sender == 0 ? 0 : 40 * random.Unit();
  // The first senders have the backlogs.
  const bool is_large = sender == 0 || (sender < 3 && random.OneIn(2));
  flow.is_bulk = is_large && !random.OneIn(3);
  flow.messages =
      static_cast<size_t>(is_large ? DrawBetween(random, 100, 1500) : DrawBetween(random, 3, 40));
  if (!is_large && !random.OneIn(3)) flow.gap = DrawBetween(random, 0.5, 4);
  return flow;
}

// A lasting limit lets its mail pass within minutes. One that ends may allow almost nothing.
void DrawRate(Random& random, const Situation& situation, ReceiverLimit* limit) {
  limit->reply = DrawOneOf(random, kRateReplies);
  double messages = 0;
  for (const Flow& flow : situation.flows) {
    if (limit->Covers(flow)) messages += static_cast<double>(flow.messages);
  }
  if (limit->scope == Scope::kAddress) messages /= situation.nodes;
  limit->rate = messages / DrawBetween(random, 30, 240);
  if (random.OneIn(2)) {
    limit->from = random.OneIn(2) ? 0 : 10 * random.Unit();
    limit->until = limit->from + DrawBetween(random, 20, 180);
    const double fastest =
        Situation::kConnectionsMax / situation.receivers[limit->receiver].message_seconds();
    limit->rate = random.OneIn(3) ? 0 : fastest / DrawBetween(random, 10, 1000);
  }
  limit->burst = limit->rate == 0 ? 0 : 1 + limit->rate * DrawBetween(random, 1, 20);
}

// It covers the flow `large`, so that it is reached.
ReceiverLimit DrawLimit(Random& random, const Situation& situation, const Flow& large) {
  ReceiverLimit limit{.receiver = large.receiver()};
  limit.scope = situation.has_smarthost ? Scope::kAccount : Scope::kAddress;
  if (random.OneIn(5)) {
    limit.kind = Kind::kConnections;
    limit.stage = DrawOneOf(random, std::array{Stage::kGreeting, Stage::kMail});
    limit.reply = DrawOneOf(random, kConnectionReplies);
    limit.connections = static_cast<uint32_t>(DrawBetween(random, 2, 16));
    return limit;
  }
  if (!situation.has_smarthost && random.OneIn(8)) {
    limit.kind = Kind::kGreylisting;
    limit.stage = Stage::kRcpt;
    limit.reply = DrawOneOf(random, kGreylistingReplies);
    limit.delay = DrawBetween(random, 60, 300);
    return limit;
  }
  limit.stage = DrawOneOf(random, std::array{Stage::kMail, Stage::kRcpt, Stage::kDot});
  if (random.OneIn(2)) {
    limit.scope = Scope::kSenderDomain;
    limit.subject = large.sender;
  } else if (limit.stage != Stage::kMail && random.OneIn(2)) {
    limit.scope = Scope::kRecipientDomain;
    limit.subject = large.domain;
  }
  DrawRate(random, situation, &limit);
  return limit;
}

std::string DescribeLimit(const ReceiverLimit& limit) {
  constexpr std::array kStages = {"the greeting", "EHLO", "MAIL", "RCPT", "DATA", "the dot"};
  const std::array<std::string, 4> scopes = {"each address", "the account",
                                             format("sender {}", limit.subject),
                                             format("domain {}", limit.subject)};
  const std::array<std::string, 3> kinds = {
      format("{:.3g} a second after a burst of {:.0f}", limit.rate, limit.burst),
      format("{} connections", limit.connections),
      format("nothing new for {:.0f} s to {:.0f} % of the mailboxes", limit.delay,
             100 * limit.part)};
  return format("receiver {} allows {} {}, from {:.0f} s to {:.0f} s; at {}: {}", limit.receiver,
                scopes.at(static_cast<size_t>(limit.scope)),
                kinds.at(static_cast<size_t>(limit.kind)), limit.from, limit.until,
                kStages.at(static_cast<size_t>(limit.stage)), limit.reply);
}

}  // namespace

bool ReceiverLimit::Covers(const Flow& flow) const {
  return flow.receiver() == receiver && (scope != Scope::kSenderDomain || flow.sender == subject) &&
         (scope != Scope::kRecipientDomain || flow.domain == subject);
}

Situation Situation::Draw(uint64_t seed) {
  Random random(seed);
  Situation situation{format("seed {}", seed), seed, random.OneIn(5), random.OneIn(3) ? 1U : 3U};
  situation.receivers.resize(situation.has_smarthost ? 1 : random.Between(1, 2));
  for (ReceiverSpeed& speed : situation.receivers) {
    speed = {DrawBetween(random, 0.01, 0.15), DrawBetween(random, 0.1, 0.8)};
  }
  const auto senders = static_cast<size_t>(DrawBetween(random, 1, 21));
  for (size_t sender = 0; sender < senders; ++sender) {
    situation.flows.push_back(DrawFlow(random, sender, situation.receivers.size()));
  }
  for (const Flow& flow : situation.flows) {
    if (flow.messages >= 100 && !random.OneIn(6)) {
      situation.limits.push_back(DrawLimit(random, situation, flow));
    }
  }
  // The first sender's other mail, which its limit may or may not cover.
  if (random.OneIn(3)) {
    situation.flows.push_back(DrawFlow(random, senders + 3, situation.receivers.size()));
    Flow& other = situation.flows.back();
    other.sender = 0;
    // One sender's mail for one domain leaves in order.
    if (other.domain == situation.flows[0].domain) other.domain += 3;
  }
  return situation;
}

std::string Situation::Describe() const {
  std::string text =
      format("{}: {} nodes get mail{}\n", name, nodes, has_smarthost ? " for a smarthost" : "");
  for (size_t number = 0; number < receivers.size(); ++number) {
    text += format("  receiver {} has a round trip of {:.0f} ms, and takes {:.2f} s at the dot\n",
                   number, 1000 * receivers[number].round_trip, receivers[number].dot);
  }
  for (const ReceiverLimit& limit : limits) text += format("  {}\n", DescribeLimit(limit));
  return text;
}

}  // namespace holdfast::raft_test
