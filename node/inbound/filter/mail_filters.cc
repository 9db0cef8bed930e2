#include "node/inbound/filter/mail_filters.h"

#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/post.hpp>
#include <exception>
#include <utility>

#include "base/log.h"
#include "base/text.h"
#include "node/config/node_settings.h"
#include "node/inbound/filter/filter_events.h"

namespace holdfast::node {
namespace {

// `failure` is empty if it is up again.
void LogFilterState(const FilterEntry& filter, bool is_milter, std::string_view failure) {
  if (is_milter && failure.empty()) {
    Log(LogLevel::kInfo, "milter_up", {{"milter", filter.name}});
  } else if (is_milter) {
    Log(LogLevel::kError, "milter_down",
        {{"milter", filter.name}, {"address", filter.address()}, {"reason", failure}});
  } else if (failure.empty()) {
    Log(LogLevel::kInfo, "policy_server_up", {{"server", filter.name}});
  } else {
    Log(LogLevel::kError, "policy_server_down",
        {{"server", filter.name}, {"address", filter.address()}, {"reason", failure}});
  }
}

}  // namespace

MailFilters::MailFilters(const Parts& parts)
    : health_(parts.health),
      clock_(parts.clock),
      executor_(parts.executor),
      services_{parts.policy, parts.clock, parts.settings.hostname, parts.cluster_names,
                SpoolArea(parts.settings.data_dir, parts.health.disk())},
      down_(parts.registry.AddGauge(
          "holdfast_milters_down",
          "Milters that this node cannot reach, or that fail with every message.")),
      store_only_(parts.settings.store_only),
      policy_servers_(parts, services_.failure_seen),
      policy_servers_down_(parts.registry.AddGauge(
          "holdfast_policy_servers_down",
          "Policy servers that this node cannot reach, or whose requests all fail.")) {
  for (size_t i = 0; i < kFilterResultNames.size(); ++i) {
    services_.results[i] = &parts.registry.AddCounter(
        "holdfast_milter_results_total",
        "Decisions of milters about messages and recipients, and their failures, by result.",
        {{"result", std::string(kFilterResultNames[i])}});
  }
}

std::unique_ptr<smtp::SessionCheck> MailFilters::Open(
    const smtp::ClientFacts& /*client*/, bool trusted,
    const boost::asio::any_io_executor& executor) {
  const std::shared_ptr<const MilterSettings> now = services_.policy.Current()->settings().milters;
  // An untrusted client may authenticate later.
  const auto may_apply = [trusted](const MilterEntry& one) {
    return one.AppliesTo(trusted) || one.AppliesTo(true);
  };
  if (now == nullptr || std::none_of(now->milters.begin(), now->milters.end(), may_apply)) {
    return nullptr;
  }
  return std::make_unique<FilterChain>(services_, executor);
}

void MailFilters::Tick() {
  const std::shared_ptr<const PolicySnapshot> policy = services_.policy.Current();
  const PolicySettings& now = policy->settings();
  if (now.milters == nullptr && now.policy_servers == nullptr && !watching_.load()) return;
  boost::asio::post(executor_, [this] { StartProbes(); });
}

void MailFilters::StartProbes() {
  const std::shared_ptr<const PolicySnapshot> policy = services_.policy.Current();
  const PolicySettings& now = policy->settings();
  const std::vector<std::shared_ptr<Watch>> before = std::exchange(watches_, {});
  if (now.milters != nullptr) {
    for (const MilterEntry& one : now.milters->milters) AddWatch(one, MilterOptionsOf(one), before);
  }
  if (now.policy_servers != nullptr && !store_only_) {
    for (const PolicyServerEntry& one : now.policy_servers->servers)
      AddWatch(one, std::nullopt, before);
  }
  const bool suspect = services_.failure_seen.exchange(false, std::memory_order_relaxed);
  for (const std::shared_ptr<Watch>& watch : watches_) {
    const bool due = suspect || !watch->failure.empty() || clock_.SinceBoot() >= watch->next_probe;
    if (!due || std::exchange(watch->probing, true)) continue;
    boost::asio::co_spawn(executor_, Probe(watch), [](const std::exception_ptr& thrown) {
      if (thrown) std::rethrow_exception(thrown);
    });
  }
  watching_.store(!watches_.empty());
  Publish();
}

void MailFilters::AddWatch(const FilterEntry& filter,
                           std::optional<smtp::MilterClientOptions> milter,
                           const std::vector<std::shared_ptr<Watch>>& before) {
  const auto known = std::ranges::find_if(before, [&](const std::shared_ptr<Watch>& one) {
    return one->filter == filter && one->milter.has_value() == milter.has_value();
  });
  Watch& watch = *watches_.emplace_back(known == before.end() ? std::make_shared<Watch>() : *known);
  watch.filter = filter;
  watch.milter = std::move(milter);
}

boost::asio::awaitable<void> MailFilters::Probe(std::shared_ptr<Watch> watch) {
  const bool is_milter = watch->milter.has_value();
  absl::Status status;
  if (is_milter) {
    smtp::MilterClient client(executor_, *watch->milter);
    status = co_await client.Open();
  } else {
    smtp::PolicyClient client(executor_, PolicyClientOptionsOf(watch->filter, kProbeInterval));
    status = co_await client.Probe();
  }
  if (status.ok() != watch->failure.empty())
    LogFilterState(watch->filter, is_milter, Message(status));
  watch->failure = Message(status);
  watch->next_probe =
      clock_.SinceBoot() + (is_milter ? kProbeInterval : kPolicyServerProbeInterval);
  watch->probing = false;
  Publish();
}

void MailFilters::Publish() {
  std::string why_not_ready;
  for (const bool of_milters : {true, false}) {
    const std::map<std::string, std::string> failing =
        (of_milters ? services_.failures : policy_servers_.failures()).Failing(clock_.SinceBoot());
    Problem problem{
        of_milters ? Problem::kMilterDown : Problem::kPolicyServerDown, "", "", {"doctor"}};
    int64_t down = 0;
    for (const std::shared_ptr<Watch>& watch : watches_) {
      const FilterEntry& filter = watch->filter;
      const bool is_unreachable = !watch->failure.empty();
      if (watch->milter.has_value() != of_milters ||
          (!is_unreachable && !failing.contains(filter.name)))
        continue;
      ++down;
      const std::string text =
          format("{} {} {}: {}", of_milters ? "milter" : "policy server", filter.name,
                 is_unreachable ? "is down" : "fails every request",
                 is_unreachable ? watch->failure : failing.at(filter.name));
      const bool defers = filter.when_down == MilterFailureAction::kTempfail;
      if (problem.text.empty() || (defers && !problem.defers_mail)) problem.text = text;
      problem.defers_mail |= defers;
      if (why_not_ready.empty() && defers && is_unreachable && (of_milters || filter.IsLocal()))
        why_not_ready = text;
    }
    (of_milters ? down_ : policy_servers_down_).Set(down);
    health_.Report(std::move(problem));
  }
  health_.SetFilterDown(std::move(why_not_ready));
}

}  // namespace holdfast::node
