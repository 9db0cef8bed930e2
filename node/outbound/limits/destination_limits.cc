#include "node/outbound/limits/destination_limits.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/text.h"
#include "node/config/stream_settings.h"
#include "node/outbound/limits/next_hops.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/ip_address.h"

namespace holdfast::node {
namespace {

// A stream has no connection limit; this one is never reached.
constexpr uint32_t kStreamConnections = 1'000'000;
// The minimum backoff, even with shorter retry intervals.
constexpr absl::Duration kBackoffMin = absl::Seconds(1);

queue::BackoffBounds BoundsOf(const RetrySettings& retry) {
  queue::BackoffBounds bounds;
  if (retry.waits.empty()) return bounds;
  bounds.first = std::max(retry.waits.front(), kBackoffMin);
  bounds.longest = std::max(*std::max_element(retry.waits.begin(), retry.waits.end()), kBackoffMin);
  return bounds;
}

void SetRate(const std::optional<RateLimit>& rate, queue::DestinationLimits* limits) {
  if (!rate) return;
  limits->rate_messages = rate->count;
  limits->rate_period = rate->per;
}

queue::DestinationLimits LimitsOfRule(const NextHopSettings& rule) {
  queue::DestinationLimits limits;
  limits.concurrency_max = rule.connections_max;
  limits.messages_per_connection_max = rule.messages_per_connection_max;
  SetRate(rule.message_rate, &limits);
  return limits;
}

// The next hop's name without the port.
std::string_view HostOf(std::string_view place) {
  if (place.starts_with('[')) return place.substr(1, place.find(']') - 1);
  const size_t colon = place.find(':');
  // An IPv6 address has several colons.
  return colon == place.rfind(':') ? place.substr(0, colon) : place;
}

}  // namespace

const NextHopSettings& NextHopRuleOf(const PolicySnapshot& policy, std::string_view host,
                                     std::string_view address) {
  const std::map<std::string, NextHopSettings>& rules = policy.settings().next_hops;
  auto found = rules.find(std::string(host));
  if (found == rules.end() && !address.empty()) found = rules.find(std::string(address));
  for (size_t dot = host.find('.'); found == rules.end() && dot != std::string_view::npos;
       dot = host.find('.', dot + 1)) {
    found = rules.find(std::string(host.substr(dot)));
  }
  if (found == rules.end()) found = rules.find("*");
  HOLDFAST_CHECK(found != rules.end()) << "next hops without a general rule";
  return found->second;
}

queue::DestinationLimits LimitsOf(const PolicySnapshot& policy, std::string_view destination) {
  const DestinationSettings& settings = policy.DestinationFor(destination);
  queue::DestinationLimits limits;
  limits.concurrency_max = settings.connections_max;
  limits.recipients_per_transaction_max = settings.recipients_per_transaction_max;
  limits.messages_per_connection_max = settings.messages_per_connection_max;
  SetRate(settings.message_rate, &limits);
  limits.backoff = BoundsOf(settings.retry);
  limits.delay_notice_after = settings.retry.delay_notice_after;
  // The sender is unknown here. Mail that expires later is found by the next probe.
  limits.expiry = std::max(settings.retry.expiry, settings.retry.null_sender_expiry);
  return limits;
}

queue::DestinationLimits LimitsOf(const PolicySnapshot& policy, const queue::LimitKey& key) {
  if (key.is_stream()) {
    queue::DestinationLimits limits;
    limits.concurrency_max = kStreamConnections;
    const StreamSettings* const stream = FindStream(policy.settings(), key.name());
    if (stream != nullptr) SetRate(stream->message_rate, &limits);
    return limits;
  }
  if (!key.is_next_hop()) return LimitsOf(policy, key.name());
  return LimitsOfRule(NextHopRuleOf(policy, HostOf(key.name()), ""));
}

std::optional<queue::NextHopLimits> PlaceOf(const PolicySnapshot& policy,
                                            std::string_view destination, const NextHopSite& site) {
  const DestinationSettings& own = policy.DestinationFor(destination);
  const NextHopSettings& rule = NextHopRuleOf(policy, site.host, site.address);
  if (!rule.is_given && own.connections_max > rule.connections_max) return std::nullopt;
  std::string name = site.Name();
  if (rule.pattern.starts_with('.')) {
    name = rule.pattern;
  } else if (rule.pattern == site.address) {
    name = HostPortName(site.address, site.port);
  }
  queue::DestinationLimits limits = LimitsOfRule(rule);
  limits.recipients_per_transaction_max = own.recipients_per_transaction_max;
  limits.messages_per_connection_max =
      std::min(limits.messages_per_connection_max, own.messages_per_connection_max);
  limits.backoff = BoundsOf(own.retry);
  limits.backoff.has_others = site.has_others;
  return queue::NextHopLimits{queue::LimitKey::NextHop(name), site.Name(), limits};
}

std::optional<std::string> AddressOfLiteral(std::string_view domain) {
  constexpr std::string_view kIpv6 = "ipv6:";
  if (!domain.starts_with('[') || !domain.ends_with(']')) return std::nullopt;
  std::string inner = smtp::ToLowerAscii(domain.substr(1, domain.size() - 2));
  if (inner.starts_with(kIpv6)) inner.erase(0, kIpv6.size());
  const std::optional<smtp::IpAddress> address = smtp::IpAddress::Parse(inner);
  if (!address) return std::nullopt;
  return address->ToString();
}

}  // namespace holdfast::node
