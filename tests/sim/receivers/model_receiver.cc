#include "tests/sim/receivers/model_receiver.h"

#include <algorithm>
#include <cmath>

#include "base/text.h"

namespace holdfast::raft_test {

ReceiverModel ReceiverModel::Draw(Kind kind, Random& random) {
  const auto between = [&](double low, double high) {
    return low * std::pow(high / low, random.Unit());
  };
  ReceiverModel model;
  model.kind = kind;
  const bool defers = kind == Kind::kGreylists || kind == Kind::kDefersOnce;
  model.round_trip = between(0.01, 0.2);
  model.dot = between(0.1, 2);
  model.connections = static_cast<uint32_t>(between(1, 101));
  model.messages_per_connection = random.OneIn(3) ? static_cast<uint32_t>(between(5, 100)) : 100;
  model.has_many_names = random.OneIn(5);
  model.rate = random.OneIn(5) || defers ? 1000 : between(0.3, 30);
  model.burst_seconds = between(1, 30);
  model.debt_seconds = random.OneIn(2) ? 2 : 0;
  model.change_at = between(60, 300);
  if (kind == Kind::kFalls) model.factor = 1 / between(2, 5);
  if (kind == Kind::kRises) model.factor = between(2, 5);
  if (defers) model.greylisted = between(0.02, 0.9);
  model.too_many_connections = {random.OneIn(3) ? Step::kMail : Step::kGreeting, random.OneIn(2),
                                true};
  model.too_fast = {static_cast<Step>(random.Between(kind == Kind::kCloses ? 0 : 1, 3)),
                    random.OneIn(2), random.OneIn(2)};
  if (model.too_fast.step == Step::kGreeting) model.rate = 1000;
  return model;
}

std::string ReceiverModel::NameOf(Kind kind) {
  constexpr const char* kNames[] = {"steady",         "falls",       "rises",
                                    "counts minutes", "punishes",    "behind NAT",
                                    "greylists",      "defers once", "closes"};
  return kNames[static_cast<int>(kind)];
}

std::string ReceiverModel::Describe() const {
  const auto text = [](const Reply& reply) {
    constexpr const char* kSteps[] = {"greeting", "MAIL", "RCPT", "dot"};
    return format("{} {} at {}", reply.is_known ? "known" : "unknown",
                  reply.ends_session ? 421 : 451, kSteps[static_cast<int>(reply.step)]);
  };
  return format(
      "{}, factor {:.2f}, {:.0f} % greylisted: {} connections ({}), {} messages on one, {:.2f} a "
      "second ({}), burst {:.0f} s, {:.2f} s a message",
      NameOf(kind), factor, 100 * greylisted, connections, text(too_many_connections),
      has_many_names ? 1 : messages_per_connection, rate, text(too_fast), burst_seconds,
      2 * round_trip + dot);
}

uint32_t ReceiverModel::ConnectionsAt(double now) const {
  return now < change_at ? connections : static_cast<uint32_t>(std::ceil(connections * factor));
}

double ReceiverModel::AllowedAt(double now) const {
  const double opening = 6 * round_trip / (has_many_names ? 1 : messages_per_connection);
  const double seconds = opening + 2 * round_trip + dot + greylisted * 7 * round_trip;
  return std::min(RateAt(now), std::min(ConnectionsAt(now), kCeiling) / seconds);
}

bool ModelReceiver::TakesMessage(double now) {
  const double rate = model_.RateAt(now);
  if (model_.kind != ReceiverModel::Kind::kCountsMinutes) {
    tokens_ = std::min(tokens_ + rate * (now - tokens_at_), 1 + rate * model_.burst_seconds);
  } else if (std::floor(now / 60) > std::floor(tokens_at_ / 60)) {
    tokens_ = rate * 60;
  }
  tokens_at_ = now;
  const bool takes = tokens_ >= 1;
  if (takes || model_.debt_seconds > 0)
    tokens_ = std::max(tokens_ - 1, -rate * model_.debt_seconds);
  return takes;
}

queue::Deferral ModelReceiver::Throttle(const ReceiverModel::Reply& reply, uint64_t signature,
                                        double now) {
  using Words = queue::Deferral::Words;
  ++throttling_replies_;
  refusals_.push_back(now);
  while (refusals_.front() < now - 60) refusals_.pop_front();
  if (model_.kind == ReceiverModel::Kind::kPunishes &&
      (refusals_.size() >= 10 || now < punished_until_)) {
    punished_until_ = now + 120;
  }
  return {.stage = static_cast<queue::Deferral::Stage>(std::min(static_cast<int>(reply.step), 2)),
          .words = reply.is_known ? Words::kLimit : Words::kUnknown,
          .ends_session = reply.ends_session,
          .signature = signature,
          .text = "throttled"};
}

std::optional<queue::Deferral> ModelReceiver::Answer(const Command& command, double now) {
  using Step = ReceiverModel::Step;
  if (command.step == model_.too_many_connections.step && command.messages_before == 0 &&
      command.sessions >= model_.ConnectionsAt(now)) {
    return Throttle(model_.too_many_connections, 1, now);
  }
  if (command.step == Step::kMail && command.messages_before >= model_.messages_per_connection) {
    return Throttle({Step::kMail, model_.too_fast.is_known, true}, 2, now);
  }
  const bool is_closed = model_.kind == ReceiverModel::Kind::kCloses && now >= model_.change_at &&
                         now < model_.change_at + 3600;
  if (command.step == model_.too_fast.step &&
      (is_closed || now < punished_until_ || !TakesMessage(now))) {
    return Throttle(model_.too_fast, 3, now);
  }
  if (is_closed && model_.too_fast.step == Step::kGreeting) {
    return Throttle({command.step, model_.too_fast.is_known, true}, 5, now);
  }
  const double delay = model_.kind == ReceiverModel::Kind::kGreylists ? 300 : 0.001;
  if (command.step == Step::kRcpt && Random(command.mailbox).Unit() < model_.greylisted &&
      now < first_seen_.try_emplace(command.mailbox, now).first->second + delay) {
    return queue::Deferral{.signature = 4, .text = "later"};
  }
  return std::nullopt;
}

}  // namespace holdfast::raft_test
