#include "node/admin/explain/wait_text.h"

#include <string_view>

#include "base/text.h"

namespace holdfast::node {
namespace {

std::optional<absl::Time> NextWholeSecond(absl::Time time) {
  if (time == absl::InfiniteFuture()) return std::nullopt;
  return absl::FromUnixSeconds(absl::ToUnixSeconds(time + absl::Seconds(1) - absl::Nanoseconds(1)));
}

// `answer`: the reply that caused the delay, if any.
WaitText Make(const std::string& what, std::optional<absl::Time> until, std::string_view answer) {
  const std::string because = answer.empty() ? "" : format(": {}", answer);
  const std::string time =
      until ? absl::FormatTime(" until %Y-%m-%dT%H:%M:%SZ", *until, absl::UTCTimeZone()) : "";
  return {format("waits for {}{}{}", what, time, because), what + because, until};
}

// Empty unless the wait is for a limit of the policy.
std::string SettingOfWait(const queue::LimitKey& key, const queue::PermitWait& wait) {
  const std::string_view rules = key.is_next_hop() ? "next_hops"
                                 : key.is_stream() ? "streams"
                                                   : "destinations";
  if (wait.connections_max > 0) return format("{}.connections_max", rules);
  const bool is_rate = wait.why == queue::PermitWait::Why::kRate && wait.answer.empty();
  return is_rate ? format("{}.message_rate", rules) : "";
}

std::string AdviceOfWait(const queue::LimitKey& key, const queue::PermitWait& wait) {
  using Why = queue::PermitWait::Why;
  if (key.is_stream() && wait.why == Why::kRate) {
    return format("the limit is message_rate of the stream {} in the policy", key.name());
  }
  if (key.is_stream() && wait.why == Why::kBackoff) {
    return "`holdfast pool list` shows the source addresses and their limits";
  }
  if (wait.connections_max > 0) {
    return format(
        "raise connections_max in a `{}` rule of the policy, or its default "
        "limits.connections_per_{}_max; a value that you write counts for the whole cluster",
        key.is_next_hop() ? "next_hops" : "destinations",
        key.is_next_hop() ? "next_hop" : "destination");
  }
  if (wait.why == Why::kRate && wait.answer.empty())
    return "the limit is message_rate in the policy";
  return wait.why == Why::kRate || wait.why == Why::kConnections ? kAdaptiveLimitAdvice : "";
}

WaitText WordsOf(const std::string& name, const std::string& setting, const queue::PermitWait& wait,
                 std::optional<absl::Time> until) {
  using Why = queue::PermitWait::Why;
  switch (wait.why) {
    case Why::kNothing:
      break;
    case Why::kBackoff:
      return Make(name, until, wait.answer.empty() ? "no response" : wait.answer);
    case Why::kProbe:
      return Make(name + ", which is being retried", std::nullopt, wait.answer);
    case Why::kPaused:
      return Make("the end of the pause of " + name, until, wait.answer);
    case Why::kRate:
      return Make("the rate limit of " + name, until, wait.answer);
    case Why::kConnections:
      if (wait.connections_max > 0) {
        return Make(
            format("the connection limit of {} ({}: {})", name, setting, wait.connections_max),
            std::nullopt, "");
      }
      return Make(format("the connection limit of {}{}", name,
                         wait.answer.empty() ? "" : ", which asked for fewer connections"),
                  std::nullopt, wait.answer);
  }
  return {};
}

admin::Delay::Kind DelayKindOf(const queue::LimitKey& key, queue::PermitWait::Why why) {
  using Why = queue::PermitWait::Why;
  if (why == Why::kPaused) return admin::Delay::PAUSE;
  if (why == Why::kRate) return admin::Delay::RATE_LIMIT;
  if (why == Why::kConnections) return admin::Delay::CONNECTION_LIMIT;
  return key.is_stream() ? admin::Delay::SOURCE_ADDRESSES : admin::Delay::BACKOFF;
}

}  // namespace

WaitText TextOf(const queue::LimitKey& key, const queue::PermitWait& wait, absl::Time now,
                absl::Duration since_boot) {
  if (wait.why == queue::PermitWait::Why::kNothing) return {};
  const std::string_view kind = key.is_next_hop() ? "next hop " : key.is_stream() ? "stream " : "";
  const std::string name =
      format("{}{}{}{}", kind, key.name(), wait.scope.empty() ? "" : " for ", wait.scope);
  const std::string setting = SettingOfWait(key, wait);
  WaitText text = WordsOf(name, setting, wait, NextWholeSecond(now + (wait.until - since_boot)));
  text.delay.set_kind(DelayKindOf(key, wait.why));
  text.advice = AdviceOfWait(key, wait);
  text.delay.set_setting(setting);
  text.delay.set_subject(name);
  text.delay.set_reason(wait.answer);
  text.delay.set_of_stream(key.is_stream());
  if (text.until) text.delay.mutable_until()->set_seconds(absl::ToUnixSeconds(*text.until));
  return text;
}

}  // namespace holdfast::node
