#include "tests/sim/receivers/receiver_sim.h"

#include <algorithm>
#include <cmath>
#include <iostream>
#include <memory>
#include <set>

#include "base/text.h"
#include "queue/schedule/attempt_permits.h"
#include "tests/sim/sim_loop.h"

namespace holdfast::raft_test {
namespace {

using Kind = ReceiverModel::Kind;
using Step = ReceiverModel::Step;

double Quantile(std::vector<double> values, double part) {
  std::ranges::sort(values);
  return values.at(static_cast<size_t>(part * static_cast<double>(values.size() - 1)));
}

class ReceiverSim {
 public:
  ReceiverSim(uint64_t seed, const ReceiverModel& model, bool trace)
      : run_{seed, model}, random_(seed), trace_(trace) {
    for (int i = 0; i < (model.kind == Kind::kBehindNat ? 3 : 1); ++i) nodes_.emplace_back();
    route_.receiver.connections_max = ReceiverModel::kCeiling;
  }

  ReceiverRun Run() {
    const double from = model_.kind == Kind::kCloses ? model_.change_at + 3600 + 1200 : 600;
    uint64_t before = 0;
    for (int tick = 0; now() < from + 600; ++tick) {
      if (now() < from) before = run_.delivered;
      if (static_cast<double>(run_.delivered) < model_.AllowedAt(0) * 60)
        run_.time_ratio = now() / 60;
      if (tick % 400 == 0) nodes_.front().queues[0].insert({now(), ++mailboxes_, now()});
      for (Node& node : nodes_) Grant(node);
      while (loop_.RunOne(absl::Milliseconds(50) * (tick + 1))) continue;
    }
    for (const Mail& mail : nodes_.front().queues[0]) latencies_.push_back(now() - mail.accepted);
    run_.share = static_cast<double>(run_.delivered - before) / 600 / model_.AllowedAt(from);
    run_.throttling_replies = receiver_.throttling_replies();
    run_.node_minutes = now() / 60 * static_cast<double>(nodes_.size());
    run_.latency = Quantile(latencies_, 0.95);
    return run_;
  }

 private:
  struct Mail {
    double due = 0;
    uint64_t mailbox = 0;
    double accepted = 0;
    uint32_t attempts = 0;
    uint32_t extra_attempts = 0;
    auto operator<=>(const Mail&) const = default;
  };
  struct Slot {
    bool is_busy = false;
    double open_until = -1;  // As the receiver counts it.
    uint32_t messages = 0;
  };
  struct Node {
    queue::AttemptPermits permits{{}, nullptr};
    std::set<Mail> queues[2];  // Transactional mail, and the retries of the mailing.
    Slot slots[ReceiverModel::kCeiling];
  };
  struct Attempt {
    Node& node;
    Mail mail;
    bool bulk;
    Slot& slot;
    queue::ReceiverLease lease;
    queue::ReceiverFeedback feedback = {};
  };
  using AttemptPtr = std::shared_ptr<Attempt>;

  double now() const { return absl::ToDoubleSeconds(loop_.now()); }

  queue::Scope ScopeOf(uint64_t mailbox) const {
    return {"sender", std::to_string(model_.has_many_names ? mailbox % 400 : 0)};
  }

  void Grant(Node& node) {
    node.permits.Advance(loop_.now());
    for (const bool bulk : {true, false, true}) {
      std::set<Mail>& queue = node.queues[bulk ? 1 : 0];
      const auto has_due = [&] { return !queue.empty() && queue.begin()->due <= now(); };
      const uint32_t asker = bulk ? 2 : 1;
      while (bulk || has_due()) {
        const queue::Scope scope = ScopeOf(has_due() ? queue.begin()->mailbox : mailboxes_ + 1);
        if (node.permits.LackingScope(asker, route_, scope, bulk) ||
            !node.permits.MayReserve(asker, route_, bulk))
          break;
        node.permits.Reserve(asker, route_, scope, bulk);
        node.permits.receivers().Release(route_.receiver.id, scope);
        Start(node, has_due() ? queue.extract(queue.begin()).value() : Mail{0, ++mailboxes_}, bulk);
      }
    }
  }

  void Start(Node& node, Mail mail, bool bulk) {
    const queue::Scope scope = ScopeOf(mail.mailbox);
    const absl::Duration wait = node.permits.receivers().RepeatWait("mx", "", scope, mail.mailbox);
    if (mail.attempts > 0 && wait > absl::ZeroDuration()) {
      mail.due = now() + absl::ToDoubleSeconds(wait) + 0.001;
      node.queues[bulk ? 1 : 0].insert(mail);
      return;
    }
    Slot& slot = *std::ranges::min_element(node.slots, {}, [time = now()](const Slot& one) {
      return std::pair(one.is_busy, one.open_until < time);
    });
    const queue::SlotName name{static_cast<uint32_t>(&slot - node.slots), "mx"};
    const auto attempt = std::make_shared<Attempt>(Attempt{
        node, mail, bulk, slot, node.permits.receivers().Begin(route_.receiver, "", name, scope)});
    slot.is_busy = true;
    if (slot.open_until < now() || model_.has_many_names) return Connect(attempt);
    slot.open_until = INFINITY;
    Send(attempt, Step::kMail, 0);
  }

  void Connect(const AttemptPtr& attempt) {
    const auto& other = attempt->lease.close_first;
    if (other) attempt->node.slots[other->number].open_until = -1;
    attempt->slot = {.is_busy = true};
    const double closed_for = now() - model_.change_at;
    // Only the retries tell such a closure from greylisting.
    const ReceiverModel::Reply& reply = model_.too_fast;
    const bool is_doubtful =
        !reply.is_known && !reply.ends_session && reply.step != Step::kGreeting;
    if (model_.kind == Kind::kCloses && closed_for > (is_doubtful ? 420 : 60) &&
        closed_for < 3600) {
      ++run_.connections_while_closed;
    }
    Send(attempt, Step::kGreeting, other ? 1 : 0);
  }

  // The command arrives after `round_trips` and a half, and its reply takes the rest of its time.
  void Send(const AttemptPtr& attempt, Step step, double round_trips) {
    loop_.After(absl::Seconds((round_trips + 0.5) * model_.round_trip), [this, attempt, step] {
      Slot& slot = attempt->slot;
      ModelReceiver::Command command{step, 0, slot.messages, attempt->mail.mailbox};
      const bool admits = step == model_.too_many_connections.step && slot.messages == 0;
      if (admits) command.sessions = Sessions();
      std::optional<queue::Deferral> deferral = receiver_.Answer(command, now());
      if (admits && !deferral) slot.open_until = INFINITY;
      if (!deferral && step != Step::kDot) {
        const auto next = static_cast<Step>(static_cast<int>(step) + 1);
        return Send(attempt, next, step == Step::kGreeting ? 5.5 : 0);
      }
      if (deferral) deferral->messages_before = slot.messages;
      const double wait = step == Step::kDot ? model_.dot * (0.5 + random_.Unit()) : 0;
      loop_.After(absl::Seconds(wait + model_.round_trip / 2),
                  [this, attempt, deferral] { OnReply(attempt, deferral); });
    });
  }

  uint32_t Sessions() const {
    uint32_t sessions = 0;
    const double time = now();
    for (const Node& node : nodes_) {
      for (const Slot& slot : node.slots) sessions += slot.open_until >= time ? 1 : 0;
    }
    return sessions;
  }

  // As AttemptConversation and ReceiverObserver do with one host.
  void OnReply(const AttemptPtr& attempt, const std::optional<queue::Deferral>& deferral) {
    queue::ReceiverFeedback& feedback = attempt->feedback;
    if (!deferral) {
      feedback.delivered = true;
      feedback.messages = ++attempt->slot.messages;
      feedback.left_open = feedback.messages < std::min(attempt->lease.messages_max, 100u);
    } else if (feedback.deferral && feedback.deferral->signature == deferral->signature) {
      feedback.deferral->was_repeated = true;
    } else {
      feedback.deferral = deferral;
      if (deferral->ends_session && deferral->stage == queue::Deferral::Stage::kMail &&
          deferral->messages_before > 0 && deferral->signature != attempt->lease.rate_signature) {
        attempt->lease.close_first.reset();
        return Connect(attempt);
      }
    }
    End(*attempt);
    Grant(attempt->node);
  }

  void End(Attempt& attempt) {
    Mail& mail = attempt.mail;
    queue::ReceiverFeedback& feedback = attempt.feedback;
    attempt.slot.is_busy = false;
    attempt.slot.open_until = feedback.left_open ? now() + 5 : -1;
    feedback.mailbox = mail.mailbox;
    feedback.attempts = mail.attempts++;
    feedback.extra_attempts = mail.extra_attempts;
    attempt.node.permits.Advance(loop_.now());
    queue::ReceiverLimits& limits = attempt.node.permits.receivers();
    const queue::ThrottleVerdict verdict = limits.End(attempt.lease, feedback);
    if (trace_ && feedback.deferral) {
      const queue::ThrottleState throttle = limits.ThrottleOf("mx", "");
      std::cout << format(
          "{} {:.1f} s, {} delivered: reply {}, verdict {}, {} connections, rate {:.2f}, "
          "round {}, {}\n",
          ReceiverModel::NameOf(model_.kind), now(), run_.delivered, feedback.deferral->signature,
          static_cast<int>(verdict.kind), limits.States("mx").back().connections, throttle.rate,
          throttle.rounds, throttle.scope.Text());
    }
    if (feedback.delivered) {
      ++run_.delivered;
      if (!attempt.bulk) latencies_.push_back(now() - mail.accepted);
      return;
    }
    if (verdict.wait) ++mail.extra_attempts;
    const double wait = verdict.wait ? absl::ToDoubleSeconds(*verdict.wait) : 330;
    // Mail that loses its place waits behind two minutes of the mailing.
    if (wait > 0) mail.due = now() + std::max(wait, attempt.bulk ? 120.0 : 0);
    attempt.node.queues[attempt.bulk ? 1 : 0].insert(mail);
  }

  ReceiverRun run_;
  const ReceiverModel& model_ = run_.model;
  ModelReceiver receiver_{model_};
  Random random_;
  const bool trace_;
  queue::ReceiverRoute route_{{"mx", "mx"}, "", queue::LimitKey::Receiver("mx", "")};
  std::deque<Node> nodes_;
  SimLoop loop_;
  uint64_t mailboxes_ = 0;
  std::vector<double> latencies_;
};

// Divided by their target: 3 for 100 messages, or 1.5 a minute for each node.
double ReplyRatio(const ReceiverRun& run) {
  return static_cast<double>(run.throttling_replies) /
         std::max(0.03 * static_cast<double>(run.delivered), 1.5 * run.node_minutes);
}

}  // namespace

std::vector<ReceiverRun> RunReceivers(uint64_t seed, bool trace) {
  Random random(seed);
  std::vector<ReceiverRun> runs;
  for (int kind = 0; kind < ReceiverModel::kKinds; ++kind) {
    const ReceiverModel model = ReceiverModel::Draw(static_cast<Kind>(kind), random);
    runs.push_back(ReceiverSim(seed, model, trace).Run());
  }
  return runs;
}

ReceiverSummary SummarizeReceivers(uint64_t first_seed, uint64_t seeds) {
  ReceiverSummary summary;
  std::map<Kind, std::vector<ReceiverRun>> by_kind;
  std::vector<double> shares(seeds), replies;
  for (uint64_t i = 0; i < seeds; ++i) {
    for (const ReceiverRun& run : RunReceivers(first_seed + i)) {
      by_kind[run.model.kind].push_back(run);
      shares[i] += std::min(run.share, 1.0) / ReceiverModel::kKinds;
      replies.push_back(ReplyRatio(run));
      summary.connections_while_closed =
          std::max(summary.connections_while_closed, run.connections_while_closed);
    }
  }
  summary.share = Quantile(shares, 0.1);
  summary.reply_ratio = Quantile(replies, 0.8);
  summary.text =
      "Each pair is the median, and what nine of ten seeds reach.\n"
      "receiver        share of rate  replies/target first minute   transactional, s\n";
  std::string worst;
  for (const auto& [kind, runs] : by_kind) {
    const auto pair = [&of = runs](const auto& figure, double part) {
      std::vector<double> values(of.size());
      std::ranges::transform(of, values.begin(), figure);
      return format("{:6.2f} {:6.2f}  ", Quantile(values, 0.5), Quantile(values, part));
    };
    summary.text += format("{:16}{}{}{}{}\n", ReceiverModel::NameOf(kind),
                           pair(&ReceiverRun::share, 0.1), pair(ReplyRatio, 0.9),
                           pair(&ReceiverRun::time_ratio, 0.9), pair(&ReceiverRun::latency, 0.9));
    const ReceiverRun slow = std::ranges::min(runs, {}, &ReceiverRun::share);
    const ReceiverRun rude = std::ranges::max(runs, {}, ReplyRatio);
    worst += format("seed {}, share {:.2f}: {}\nseed {}, replies/target {:.1f}: {}\n", slow.seed,
                    slow.share, slow.model.Describe(), rude.seed, ReplyRatio(rude),
                    rude.model.Describe());
  }
  const ReceiverRun closed =
      std::ranges::max(by_kind[Kind::kCloses], {}, &ReceiverRun::connections_while_closed);
  worst += format("seed {}, most connections: {}\n", closed.seed, closed.model.Describe());
  const auto least = std::ranges::min_element(shares);
  summary.text += format(
      "\nThe worst of each kind:\n{}\nShare in nine of ten seeds: {:.2f}; the worst seed is {} "
      "with "
      "{:.2f}\nThrottling replies by their target, at four of five receivers: {:.2f}\nConnections "
      "while closed: at most {}\n",
      worst, summary.share, first_seed + static_cast<uint64_t>(least - shares.begin()), *least,
      summary.reply_ratio, summary.connections_while_closed);
  return summary;
}

}  // namespace holdfast::raft_test
