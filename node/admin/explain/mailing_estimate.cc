#include "node/admin/explain/mailing_estimate.h"

#include <algorithm>
#include <cmath>
#include <cstdint>

namespace holdfast::node {
namespace {

constexpr int kEstimatedReceiversShown = 10;
constexpr double kEstimateDaySeconds = 86'400;
constexpr int kEstimateDaysMax = 3650;
// Parts of all recipients.
constexpr double kStalledPartMax = 0.05;
constexpr double kSmallReceiverPart = 0.01;
// A few seconds do not suffice to measure a lower rate.
constexpr double kMeasurableRate = 1;
constexpr double kStalledRate = 0.001;
// A measured rate has reached another from this part of it on.
constexpr double kReachedPart = 0.8;

struct ReceiverOutlook {
  double rate = 0;
  std::string limited_by = "none";
  std::string setting = {};
  double seconds = 0;  // 0: its mail leaves at the rate of the whole mailing.
  bool is_stalled = false;
};

bool HasReachedRate(double measured, double configured) {
  return configured > 0 && (configured < kMeasurableRate || measured >= kReachedPart * configured);
}

double RateWithin(double measured, double configured) {
  return configured < kMeasurableRate ? configured : std::min(measured, configured);
}

// Follows SourceAllowance, which spreads an allowance over the day (UTC).
ReceiverOutlook WarmUpOutlook(const ReceiverBacklog& one, absl::Time now) {
  constexpr double kCatchUp = 6;
  constexpr double kAhead = 1.0 / 24;
  constexpr double kUsedToGrow = 0.7;
  const double today =
      std::fmod(absl::ToDoubleSeconds(now - absl::UnixEpoch()) / kEstimateDaySeconds, 1.0);
  double left = one.waiting;
  double days = kEstimateDaysMax;
  size_t step = 0;
  for (int day = 0; day < kEstimateDaysMax; ++day) {
    const double daily = one.warm_up[step];
    const double begin = day == 0 ? today : 0;
    const double sent = day == 0 ? std::min(one.sent_today, daily) : 0;
    const double room = std::min(daily - sent, kCatchUp * daily * (1 - begin));
    if (left <= room) {
      days =
          day - today + std::max((sent + left) / daily - kAhead, begin + left / kCatchUp / daily);
      break;
    }
    left -= room;
    if (sent + room >= kUsedToGrow * daily && step + 1 < one.warm_up.size()) ++step;
  }
  const double speed = one.sent_today < today * one.warm_up.front() ? kCatchUp : 1;
  return {speed * one.warm_up.front() / kEstimateDaySeconds, "warm-up", "",
          days * kEstimateDaySeconds};
}

ReceiverOutlook OutlookOf(const ReceiverBacklog& one, const MailingBacklog& all) {
  using Pace = peer_call::DestinationPace;
  const bool competes =
      all.receivers_rate > 2 * kMeasurableRate && all.rate < kReachedPart * all.receivers_rate;
  ReceiverOutlook outlook{one.rate * (competes ? all.rate / all.receivers_rate : 1)};
  const bool by_receiver = one.limit >= Pace::RECEIVER_CONNECTIONS;
  if (one.limit == Pace::PAUSED) return {0, "pause", "", 0, true};
  if (by_receiver && outlook.rate < kStalledRate) return {0, "receiver", "", 0, true};
  // A measured rate is too low at first, but the nodes know what their mail waits for.
  const bool by_stream = one.waits_for_setting == "streams.message_rate";
  const bool by_own_rate = one.rate_max > 0 && one.waits_for_setting == one.setting;
  if (by_own_rate || (!by_receiver && !by_stream && HasReachedRate(one.rate, one.rate_max))) {
    const double rate = RateWithin(outlook.rate, one.rate_max);
    return {rate, "setting", one.setting, rate > 0 ? one.waiting / rate : 0};
  }
  if (by_receiver && !by_stream) {
    outlook.limited_by = "receiver";
  } else if (by_stream ||
             (one.waits_for_setting.empty() && HasReachedRate(all.rate, all.stream_rate_max))) {
    return {outlook.rate, "setting", "streams.message_rate"};
  } else if (one.limit == Pace::CONNECTIONS_SETTING) {
    outlook = {outlook.rate, "setting", "connections_max"};
  } else if (one.limit == Pace::SLOW_START) {
    outlook.limited_by = "slow start";
  }
  const bool is_large = one.waiting >= kSmallReceiverPart * all.accepted;
  if (one.limit != Pace::NONE && is_large && outlook.rate >= kStalledRate) {
    outlook.seconds = one.waiting / outlook.rate;
  }
  return outlook;
}

void AddMailingRate(const ReceiverBacklog& one, const ReceiverOutlook& outlook,
                    admin::MailingEstimate* estimate) {
  if (one.name.empty() || estimate->receivers_size() == kEstimatedReceiversShown) return;
  admin::MailingRate& shown = *estimate->add_receivers();
  shown.set_receiver(one.name);
  shown.set_waiting(static_cast<uint32_t>(std::llround(one.waiting)));
  shown.set_messages_per_second(outlook.rate);
  shown.set_limited_by(outlook.limited_by);
  shown.set_setting(outlook.setting);
}

}  // namespace

admin::MailingEstimate EstimateMailing(MailingBacklog backlog, absl::Time now) {
  std::stable_sort(backlog.receivers.begin(), backlog.receivers.end(),
                   [](const auto& a, const auto& b) { return a.waiting > b.waiting; });
  // The rest of the list is assumed to be like its expanded part.
  const double scale = backlog.accepted / std::max(backlog.accepted - backlog.unexpanded, 1.0);
  admin::MailingEstimate estimate;
  double stalled = backlog.deferred;
  double moving = backlog.unexpanded;
  double unlimited = 0;
  double seconds = 0;
  for (ReceiverBacklog& one : backlog.receivers) {
    const double expanded = one.waiting;
    one.waiting *= scale;
    ReceiverOutlook outlook = OutlookOf(one, backlog);
    if (!outlook.is_stalled && !one.warm_up.empty()) {
      const ReceiverOutlook warming = WarmUpOutlook(one, now);
      if (warming.seconds > outlook.seconds || outlook.setting.empty()) outlook = warming;
    }
    AddMailingRate(one, outlook, &estimate);
    (outlook.is_stalled ? stalled : moving) += expanded;
    if (outlook.is_stalled) continue;
    if (outlook.seconds == 0) unlimited += expanded;
    seconds =
        std::max({seconds, outlook.seconds, one.rate_max > 0 ? one.waiting / one.rate_max : 0});
  }
  estimate.set_stalled(static_cast<uint32_t>(std::llround(stalled)));
  if (backlog.stream_rate_max > 0) seconds = std::max(seconds, moving / backlog.stream_rate_max);
  const bool is_timed_by_stream = HasReachedRate(0, backlog.stream_rate_max);
  if (backlog.rate > 0 && !is_timed_by_stream) {
    seconds = std::max(seconds, (unlimited + backlog.unexpanded) / backlog.rate);
  }
  if (seconds == 0 || stalled > kStalledPartMax * backlog.accepted) return estimate;
  seconds = std::min(seconds, kEstimateDaysMax * kEstimateDaySeconds);
  estimate.mutable_end()->set_seconds(absl::ToUnixSeconds(now) + std::llround(seconds));
  return estimate;
}

}  // namespace holdfast::node
