#include "node/admin/services/pool_service.h"

#include <algorithm>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "base/text.h"
#include "node/admin/core/admin_methods.h"
#include "node/admin/core/admin_views.h"
#include "node/config/stream_settings.h"
#include "node/outbound/pools/pools.h"
#include "node/outbound/pools/shared_addresses.h"
#include "node/replication/control/pauses.h"
#include "node/runtime/dispatch/queue_groups.h"
#include "proto/pools.grpc.pb.h"

namespace holdfast::node {
namespace {

constexpr uint32_t kPoolReceiversDefault = 10;
constexpr uint32_t kPoolReceiversMax = 1000;

admin::PoolReceiverState PoolReceiverOf(const queue::rows::SourceRow& usage,
                                        const PoolAddress& address, const ShapingSettings& shaping,
                                        absl::Time now) {
  admin::PoolReceiverState state;
  if (queue::DayNumber(usage.last_us()) >= queue::DayNumber(absl::ToUnixMicros(now))) {
    state.set_sent_today(usage.intents());
    state.set_deferred_today(usage.deferrals());
  }
  if (address.warm_up) {
    const uint32_t step = WarmUpStep(*address.warm_up, usage, now);
    state.set_allowance_today(WarmUpAllowance(*address.warm_up, step).value_or(0));
  }
  state.set_rate_percent(ThrottlePermille(usage.restriction(), shaping, now) / 10);
  const absl::Time until = absl::FromUnixMicros(usage.restriction().paused_until_us());
  if (until > now) SetTimestamp(until, state.mutable_paused_until());
  if (until > now || state.rate_percent() < 100) state.set_reason(usage.restriction().reason());
  return state;
}

class PoolService final : public AdminMethods<admin::Pools> {
 public:
  explicit PoolService(const PoolServiceParts& parts) : parts_(parts) {}

  HOLDFAST_ADMIN_METHOD(PoolList, List);

 private:
  absl::Status List(const AdminCall&, const admin::PoolListRequest& request,
                    admin::PoolListResponse* response) {
    const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
    const PoolSettings none;
    const PoolSettings& pools = policy->settings().pools ? *policy->settings().pools : none;
    const std::shared_ptr<const AddressClaims> claims = parts_.queues.pools().holders().Current();
    const uint32_t asked = request.receivers_max();
    const uint32_t most = asked == 0 ? kPoolReceiversDefault : std::min(asked, kPoolReceiversMax);
    const auto add = [&](const std::string& name, const IpPool& pool,
                         const AddressClaims::Map& holders) {
      admin::PoolState& state = *response->add_pools();
      state.set_name(name);
      state.set_fallback_pool(pool.fallback);
      AddStreams(policy->settings(), &state);
      for (const PoolAddress& address : pool.addresses) {
        Describe(address, holders, pools.shaping, most, state.add_addresses());
      }
    };
    for (const auto& [name, pool] : pools.by_name) add(name, pool, claims->pooled);
    IpPool own;
    for (const auto& [ip, holders] : claims->own) {
      own.addresses.push_back({ip, holders.front().hostname, std::nullopt});
    }
    add("", own, claims->own);
    return absl::OkStatus();
  }

  static void AddStreams(const PolicySettings& policy, admin::PoolState* state) {
    if (policy.streams == nullptr) return;
    for (const auto& [name, stream] : policy.streams->by_name) {
      if (stream.pool == state->name()) state->add_streams(name);
    }
  }

  void AddPauses(const std::string& ip, std::vector<admin::PoolReceiverState>* receivers) const {
    const std::shared_ptr<const Pauses> pauses = parts_.policy.Current()->pauses();
    if (pauses == nullptr) return;
    for (const Pause& pause : pauses->records()) {
      if (WithoutNode(pause.mail.source) != ip || !pause.test || !pause.Holds(parts_.clock.Now()))
        continue;
      const auto found = std::find_if(receivers->begin(), receivers->end(), [&](const auto& one) {
        return one.receiver() == pause.test->receiver && !one.has_paused_until();
      });
      admin::PoolReceiverState& state =
          found == receivers->end() ? receivers->emplace_back() : *found;
      if (state.receiver().empty()) state.set_rate_percent(100);
      state.set_receiver(pause.test->receiver);
      SetTimestamp(pause.until, state.mutable_paused_until());
      state.set_pause_is_tested(pause.is_tested());
      const bool is_whole = pause.mail.kind == PausedKind::kNextHop;
      state.set_reason(is_whole ? pause.reason
                                : format("only for {}: {}", pause.mail.place, pause.reason));
    }
  }

  void Describe(const PoolAddress& address, const AddressClaims::Map& holders,
                const ShapingSettings& shaping, size_t receivers_max,
                admin::PoolAddressState* state) const {
    state->set_ip(address.ip.ToString());
    state->set_ehlo_name(address.ehlo_name);
    if (const auto found = holders.find(address.ip); found != holders.end()) {
      for (const AddressHolder& holder : found->second) state->add_node_ids(holder.node.value());
      std::sort(state->mutable_node_ids()->begin(), state->mutable_node_ids()->end());
    }
    if (UsableHolder(holders, address.ip) == nullptr) {
      state->set_problem(WhyUnusable(holders, address.ip));
    }
    const absl::Time now = parts_.clock.Now();
    std::vector<admin::PoolReceiverState> receivers;
    for (const auto& [receiver, usage] :
         SourceUsage(parts_.groups, parts_.queues.size()).OfAddress(state->ip(), now)) {
      admin::PoolReceiverState& one =
          receivers.emplace_back(PoolReceiverOf(usage, address, shaping, now));
      one.set_receiver(receiver);
      state->set_sent_today(state->sent_today() + one.sent_today());
      state->set_deferred_today(state->deferred_today() + one.deferred_today());
    }
    AddPauses(state->ip(), &receivers);
    std::stable_sort(receivers.begin(), receivers.end(), [](const auto& a, const auto& b) {
      return std::tuple(!a.reason().empty(), a.sent_today()) >
             std::tuple(!b.reason().empty(), b.sent_today());
    });
    receivers.resize(std::min(receivers.size(), receivers_max));
    for (admin::PoolReceiverState& one : receivers) *state->add_receivers() = std::move(one);
  }

  const PoolServiceParts parts_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakePoolService(const PoolServiceParts& parts) {
  return std::make_unique<PoolService>(parts);
}

}  // namespace holdfast::node
