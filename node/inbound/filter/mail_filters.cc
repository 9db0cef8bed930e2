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

MailFilters::MailFilters(const Parts& parts)
    : health_(parts.health),
      clock_(parts.clock),
      executor_(parts.executor),
      services_{parts.policy, parts.settings.hostname, parts.cluster_names,
                SpoolArea(parts.settings.data_dir, parts.health.disk())},
      down_(parts.registry.AddGauge("holdfast_milters_down",
                                    "Milters of the policy that this node cannot reach.")) {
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
  if (services_.policy.Current()->settings().milters == nullptr && !watching_.load()) return;
  boost::asio::post(executor_, [this] { StartProbes(); });
}

void MailFilters::StartProbes() {
  const std::shared_ptr<const MilterSettings> now = services_.policy.Current()->settings().milters;
  const std::vector<std::shared_ptr<Watch>> before = std::exchange(watches_, {});
  const bool suspect = services_.failure_seen.exchange(false, std::memory_order_relaxed);
  for (size_t i = 0; now != nullptr && i < now->milters.size(); ++i) {
    const MilterEntry& milter = now->milters[i];
    const auto known = std::find_if(before.begin(), before.end(),
                                    [&milter](const auto& one) { return one->milter == milter; });
    const std::shared_ptr<Watch> watch = known == before.end() ? std::make_shared<Watch>() : *known;
    watch->milter = milter;
    watches_.push_back(watch);
    const bool due = suspect || !watch->failure.empty() || clock_.SinceBoot() >= watch->next_probe;
    if (!due || std::exchange(watch->probing, true)) continue;
    boost::asio::co_spawn(executor_, Probe(watch), [](const std::exception_ptr& thrown) {
      if (thrown) std::rethrow_exception(thrown);
    });
  }
  watching_.store(!watches_.empty());
  Publish();
}

boost::asio::awaitable<void> MailFilters::Probe(std::shared_ptr<Watch> watch) {
  smtp::MilterClient client(executor_, MilterOptionsOf(watch->milter));
  const absl::Status status = co_await client.Open();
  const MilterEntry& milter = watch->milter;
  if (status.ok() && !watch->failure.empty()) {
    Log(LogLevel::kInfo, "milter_up", {{"milter", milter.name}});
  } else if (!status.ok() && watch->failure.empty()) {
    const std::string address = milter.unix_path.empty() ? milter.tcp.ToString() : milter.unix_path;
    Log(LogLevel::kError, "milter_down",
        {{"milter", milter.name}, {"address", address}, {"reason", Message(status)}});
  }
  watch->failure = Message(status);
  watch->next_probe = clock_.SinceBoot() + kProbeInterval;
  watch->probing = false;
  Publish();
}

void MailFilters::Publish() {
  int64_t down = 0;
  std::string why;
  for (const std::shared_ptr<Watch>& watch : watches_) {
    if (watch->failure.empty()) continue;
    ++down;
    if (!why.empty() || watch->milter.when_down != MilterFailureAction::kTempfail) continue;
    why = format("milter {} is down: {}", watch->milter.name, watch->failure);
  }
  down_.Set(down);
  health_.SetFilterDown(std::move(why));
}

}  // namespace holdfast::node
