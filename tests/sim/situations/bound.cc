#include "tests/sim/situations/bound.h"

#include <algorithm>

namespace holdfast::raft_test {
namespace {

constexpr double kStepSeconds = 0.05;
constexpr double kBoundSecondsMax = 3600;
constexpr double kNegligible = 1e-6;  // Messages.

// Mail is a fluid here: a step may send a part of a message.
class BestSender {
 public:
  explicit BestSender(const Situation& situation)
      : situation_(situation), sent_(situation.flows.size()), arrivals_(situation.flows.size()) {
    for (const ReceiverLimit& limit : situation.limits) {
      tokens_.push_back(limit.burst * CopiesOf(limit));
    }
  }

  Arrivals Run() {
    for (int step = 0; !IsDone() && now_ < kBoundSecondsMax; now_ = ++step * kStepSeconds) {
      for (size_t receiver = 0; receiver < situation_.receivers.size(); ++receiver) {
        const double seconds = situation_.receivers[receiver].message_seconds();
        double room = ConnectionsAt(receiver) * kStepSeconds / seconds;
        for (const bool bulk : {false, true}) room = Share(receiver, bulk, room);
      }
      FillBuckets();
    }
    for (size_t flow = 0; flow < arrivals_.size(); ++flow) {
      arrivals_[flow].resize(situation_.flows[flow].messages, INFINITY);
    }
    return arrivals_;
  }

 private:
  double CopiesOf(const ReceiverLimit& limit) const {
    return limit.scope == ReceiverLimit::Scope::kAddress ? situation_.nodes : 1;
  }

  bool IsDone() const {
    return std::ranges::equal(arrivals_, situation_.flows, {}, &std::vector<double>::size,
                              &Flow::messages);
  }

  // The ceiling counts for each address at an MX host, and for the cluster at a smarthost.
  double ConnectionsAt(size_t receiver) const {
    double connections =
        Situation::kConnectionsMax * (situation_.has_smarthost ? 1.0 : situation_.nodes);
    if (situation_.connections_max > 0) connections = situation_.connections_max;
    for (const ReceiverLimit& limit : situation_.limits) {
      if (limit.kind == ReceiverLimit::Kind::kConnections && limit.receiver == receiver &&
          limit.HoldsAt(now_)) {
        connections = std::min(connections, limit.connections * CopiesOf(limit));
      }
    }
    return connections;
  }

  bool Counts(const ReceiverLimit& limit, const Flow& flow) const {
    return limit.kind == ReceiverLimit::Kind::kRate && limit.Covers(flow) && limit.HoldsAt(now_);
  }

  // The messages of a flow that are submitted, past greylisting, and not sent.
  double Waiting(size_t number) const {
    const Flow& flow = situation_.flows[number];
    double delay = 0;
    double part = 0;
    for (const ReceiverLimit& limit : situation_.limits) {
      if (limit.delay == 0 || !limit.Covers(flow) || !limit.HoldsAt(now_)) continue;
      // Greylisted mail is retried on its schedule.
      delay = std::max({delay, limit.delay, Situation::kFirstRetrySeconds});
      part = std::max(part, limit.part);
    }
    const auto submitted_by = [&flow](double time) {
      return std::clamp(std::floor((time - flow.start) / flow.gap) + 1, 0.0,
                        static_cast<double>(flow.messages));
    };
    return part * submitted_by(now_ - delay) + (1 - part) * submitted_by(now_) - sent_[number];
  }

  // Sends up to `wanted` messages of a flow. Returns how many.
  double Send(size_t number, double wanted) {
    const Flow& flow = situation_.flows[number];
    double count = std::min(wanted, Waiting(number));
    for (size_t limit = 0; limit < tokens_.size(); ++limit) {
      if (Counts(situation_.limits[limit], flow)) count = std::min(count, tokens_[limit]);
    }
    if (count <= 0) return 0;
    for (size_t limit = 0; limit < tokens_.size(); ++limit) {
      if (Counts(situation_.limits[limit], flow)) tokens_[limit] -= count;
    }
    sent_[number] += count;
    const ReceiverSpeed& speed = situation_.receivers[flow.receiver()];
    arrivals_[number].resize(static_cast<size_t>(sent_[number] + kNegligible),
                             now_ + speed.connect_seconds() + speed.message_seconds());
    return count;
  }

  // Divides `room` among the flows of one priority, in small parts so that they also share a
  // bucket. Returns what is left.
  double Share(size_t receiver, bool bulk, double room) {
    constexpr double kPartMax = 0.1;
    for (double before = INFINITY; room > kNegligible && room < before - kNegligible;) {
      before = room;
      for (size_t turn = 0; turn < sent_.size(); ++turn) {
        const size_t number = (first_ + turn) % sent_.size();
        const Flow& flow = situation_.flows[number];
        if (flow.receiver() != receiver || flow.is_bulk != bulk) continue;
        const double count = Send(number, std::min(room, kPartMax));
        room -= count;
        if (count > kNegligible) last_served_ = number;
      }
    }
    return room;
  }

  void FillBuckets() {
    first_ = last_served_ + 1;
    for (size_t number = 0; number < tokens_.size(); ++number) {
      const ReceiverLimit& limit = situation_.limits[number];
      tokens_[number] = std::min(tokens_[number] + limit.rate * kStepSeconds * CopiesOf(limit),
                                 limit.burst * CopiesOf(limit));
    }
  }

  const Situation& situation_;
  double now_ = 0;
  std::vector<double> tokens_;  // By limit.
  std::vector<double> sent_;    // By flow.
  Arrivals arrivals_;
  size_t last_served_ = 0;
  size_t first_ = 0;  // The flow with which this step begins.
};

}  // namespace

Arrivals BestArrivals(const Situation& situation) { return BestSender(situation).Run(); }

double TimeOfFlow(const Flow& flow, const std::vector<double>& arrivals) {
  std::vector<double> times;
  times.reserve(arrivals.size());
  for (const double arrival : arrivals) times.push_back(arrival - flow.SubmittedAt(times.size()));
  std::ranges::sort(times);
  return times.at((times.size() * 95 + 99) / 100 - 1);
}

}  // namespace holdfast::raft_test
