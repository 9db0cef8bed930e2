#include "node/admin/explain/wait_text.h"

#include <string_view>

#include "base/text.h"

namespace holdfast::node {
namespace {

absl::Time NextWholeSecond(absl::Time time) {
  return absl::FromUnixSeconds(absl::ToUnixSeconds(time + absl::Seconds(1) - absl::Nanoseconds(1)));
}

// `answer`: the reply that caused the delay, if any.
WaitText Make(const std::string& what, std::optional<absl::Time> until, std::string_view answer) {
  const std::string because = answer.empty() ? "" : format(": {}", answer);
  const std::string time =
      until ? absl::FormatTime(" until %Y-%m-%dT%H:%M:%SZ", *until, absl::UTCTimeZone()) : "";
  return {format("waits for {}{}{}", what, time, because), what + because, until};
}

}  // namespace

WaitText TextOf(const queue::LimitKey& key, const queue::PermitWait& wait, absl::Time now,
                absl::Duration since_boot) {
  using Why = queue::PermitWait::Why;
  const std::string_view kind = key.is_next_hop() ? "next hop " : key.is_stream() ? "stream " : "";
  const std::string name = format("{}{}", kind, key.name());
  const absl::Time until = NextWholeSecond(now + (wait.until - since_boot));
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
      return Make("the rate limit of " + name, until, "");
    case Why::kConnections:
      return Make(format("the connection limit of {}{}", name,
                         wait.answer.empty() ? "" : ", which asked for fewer connections"),
                  std::nullopt, wait.answer);
  }
  return {};
}

}  // namespace holdfast::node
