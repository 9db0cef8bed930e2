#include "node/outbound/delivery/attempt_runner.h"

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/post.hpp>
#include <exception>
#include <functional>
#include <list>
#include <map>
#include <utility>

#include "base/check.h"
#include "node/outbound/delivery/attempt_conversation.h"
#include "node/outbound/delivery/attempt_finding.h"
#include "node/outbound/delivery/route_options.h"
#include "node/outbound/pools/source.h"
#include "smtp/client/connection_pool.h"
#include "smtp/dns/resolver.h"

namespace holdfast::node {

struct AttemptRunner::Lane {
  boost::asio::any_io_executor executor;
  std::unique_ptr<smtp::Resolver> resolver;
  std::unique_ptr<smtp::ConnectionPool> pool;
  struct UnderWay {
    AttemptConversation* conversation;
    std::shared_ptr<AttemptTask> task;
    std::function<void(AttemptReport)> tell;  // nullptr: told already.
    bool has_slot = true;
  };
  struct Waiting {
    std::shared_ptr<AttemptTask> task;
    Done done;
    absl::Duration since;  // Clock::SinceBoot().
  };
  // A slot in use. One that was stopped as it looked for a connection, and was told of already, may
  // not have ended yet: the next one waits for it.
  struct Slot {
    uint32_t running = 0;
    uint32_t lingering = 0;      // Of these.
    std::list<Waiting> waiting;  // Mostly empty, and then it costs nothing.

    bool LetsBegin(const AttemptTask& task) const {
      return lingering == 0 && (running == 0 || !task.slot.behind);
    }
  };
  // Touched on the lane's thread only.
  std::map<uint64_t, UnderWay> under_way;  // In the order of starting.
  uint64_t started = 0;
  std::map<std::string, Slot> slots;  // By name.
};

absl::Duration OpenAfterAttempt(const AttemptSettings& settings) {
  return settings.idle_connection_timeout + smtp::ClientTimeouts().quit;
}

AttemptRunner::AttemptRunner(const AttemptRunnerOptions& options, AttemptEdges edges,
                             const raft::Store& store, IntentRecorder& intents, const Clock& clock)
    : options_(options),
      connector_(edges.connector),
      tls_opportunistic_(std::move(edges.tls_opportunistic)),
      tls_verify_(std::move(edges.tls_verify)),
      certificates_(std::move(edges.read_secret)),
      dkim_(edges.dkim),
      sts_(edges.sts),
      watches_(edges.watches),
      store_(store),
      intents_(intents),
      clock_(clock),
      seed_(edges.seed) {
  HOLDFAST_CHECK(connector_ != nullptr && !edges.lanes.empty() && options_.own_hosts != nullptr);
  smtp::ConnectionPoolOptions pool;
  pool.idle_lifetime = options_.attempts.idle_connection_timeout;
  for (AttemptEdges::Lane& edge : edges.lanes) {
    auto lane = std::make_unique<Lane>();
    lane->executor = edge.executor;
    lane->resolver = std::move(edge.resolver);
    lane->pool = std::make_unique<smtp::ConnectionPool>(edge.executor, pool);
    lanes_.push_back(std::move(lane));
  }
}

AttemptRunner::~AttemptRunner() = default;

AttemptRunner::Lane& AttemptRunner::LaneFor(const std::string& slot) const {
  return *lanes_[std::hash<std::string>()(slot) % lanes_.size()];
}

absl::StatusOr<smtp::ConnectionOptions> AttemptRunner::OptionsFor(const RouteSettings& route,
                                                                  const Source* source) {
  const AttemptSettings& attempts = options_.attempts;
  smtp::ConnectionOptions options;
  options.core.ehlo_name = route.ehlo_name.empty() ? options_.hostname : route.ehlo_name;
  options.core.tls = TlsPolicyOf(route.tls);
  options.core.implicit_tls = route.implicit_tls;
  options.core.lmtp = route.lmtp;
  options.timeouts.connect = attempts.connect_timeout;
  options.timeouts.greeting = attempts.greeting_timeout;
  options.timeouts.command = attempts.command_timeout;
  options.timeouts.tls_handshake = attempts.tls_handshake_timeout;
  options.timeouts.data = attempts.data_timeout;
  options.timeouts.block = attempts.block_timeout;
  options.timeouts.final_dot = attempts.final_dot_timeout;
  options.source_ipv4 = smtp::IpAddress::Parse(attempts.source_ipv4);
  options.source_ipv6 = smtp::IpAddress::Parse(attempts.source_ipv6);
  options.tls_opportunistic = tls_opportunistic_;
  options.tls_verify = tls_verify_;
  options.connector = connector_;
  if (source != nullptr && source->IsBound()) {
    options.source_ipv6 = source->ipv6;
    (source->ip->is_v4() ? options.source_ipv4 : options.source_ipv6) = source->ip;
    if (source->tunnel != nullptr) options.connector = source->tunnel;
    if (!source->request.pool.empty() || route.ehlo_name.empty()) {
      options.core.ehlo_name = source->ehlo_name;
    }
  }
  if (!route.client_certificate.empty()) {
    const bool verify = route.tls == TlsPolicy::kVerify;
    HOLDFAST_ASSIGN_OR_RETURN((verify ? options.tls_verify : options.tls_opportunistic),
                              certificates_.TlsWith(route.client_certificate, verify));
  }
  return options;
}

absl::StatusOr<ProbeTarget> AttemptRunner::ProbeTargetFor(const RouteProbeTask& task) {
  const Lane& lane = *lanes_.front();
  ProbeTarget place{lane.executor, *lane.resolver, *options_.logins, clock_, sts_};
  place.plan =
      MakeRouteOptions(task.policy->settings(), options_.attempts, *options_.own_hosts->Current());
  place.seed = seed_.fetch_add(1);
  HOLDFAST_ASSIGN_OR_RETURN(place.options, OptionsFor(task.Route()));
  return place;
}

void AttemptRunner::Probe(RouteProbeTask task, std::function<void(RouteProbeReport)> done) {
  absl::StatusOr<ProbeTarget> place = ProbeTargetFor(task);
  if (!place.ok()) {
    RouteProbeReport report;
    report.route = InWords(task.Route());
    report.steps.push_back({false, std::string(Message(place.status()))});
    return done(std::move(report));
  }
  boost::asio::co_spawn(
      lanes_.front()->executor, RunProbe(*std::move(place), std::move(task)),
      [done = std::move(done)](std::exception_ptr error, RouteProbeReport report) {
        HOLDFAST_CHECK(error == nullptr) << "a route's test threw an exception";
        done(std::move(report));
      });
}

void AttemptRunner::ProbeConnection(RouteProbeTask task, std::function<void(PathResult)> done) {
  absl::StatusOr<ProbeTarget> place = ProbeTargetFor(task);
  if (!place.ok()) return done({smtp::Phase::kRoute});
  boost::asio::co_spawn(
      lanes_.front()->executor, RunConnectProbe(*std::move(place), std::move(task)),
      [done = std::move(done)](const std::exception_ptr& error, PathResult result) {
        HOLDFAST_CHECK(error == nullptr) << "a probe threw an exception";
        done(result);
      });
}

void AttemptRunner::ProbeStage(const RouteSettings& route, const Source& source,
                               const StageProbe& probe,
                               const std::function<void(StageResult)>& done) {
  absl::StatusOr<smtp::ConnectionOptions> made = OptionsFor(route, &source);
  if (!made.ok()) return done(StageResult::kInconclusive);
  made->settle_for_less = troubles_.IsLasting(probe.hop.endpoint, clock_.Now());
  const auto start = [this, probe, done](smtp::ConnectionOptions options) {
    const boost::asio::any_io_executor& executor = lanes_.front()->executor;
    boost::asio::co_spawn(executor, RunStageProbe(executor, std::move(options), probe),
                          [done](const std::exception_ptr& error, StageResult result) {
                            HOLDFAST_CHECK(error == nullptr) << "a probe threw an exception";
                            done(result);
                          });
  };
  if (!route.login || probe.phase < smtp::Phase::kAuth) return start(*std::move(made));
  auto with_pass = [alive = std::weak_ptr<bool>(alive_), start, done, login = *route.login,
                    options = *std::move(made)](const LoginPass& pass) mutable {
    if (alive.expired()) return;
    if (!pass.status.ok()) return done(StageResult::kInconclusive);
    options.core.credentials = CredentialsOf(login, pass.secret);
    start(std::move(options));
  };
  // Enter() would wait for the stalled attempt, if that is the first with these credentials.
  options_.logins->PassOf(route, std::move(with_pass), /*new_token=*/false);
}

void AttemptRunner::ProbePrimary(PrimaryProbeTask task,
                                 std::function<void(PrimaryProbeReport)> done) {
  auto start = [this, task = std::move(task), done = std::move(done)] {
    absl::StatusOr<ProbeTarget> target = ProbeTargetFor({task.domain, std::nullopt, task.policy});
    if (!target.ok()) return done({false, std::string(Message(target.status())), {}});
    StartPrimaryProbe(*std::move(target), task, done);
  };
  boost::asio::post(lanes_.front()->executor, std::move(start));
}

void AttemptRunner::ProbePrimaryInSlot(const std::string& place, uint32_t slot,
                                       PrimaryProbeTask task,
                                       std::function<void(PrimaryProbeReport)> done) {
  const absl::Duration until = clock_.SinceBoot() + task.timeout;
  CloseSlot(place, slot,
            [this, alive = std::weak_ptr<bool>(alive_), until, task = std::move(task),
             done = std::move(done)]() mutable {
              if (alive.expired()) return;
              task.timeout = until - clock_.SinceBoot();
              ProbePrimary(std::move(task), std::move(done));
            });
}

namespace {

boost::asio::awaitable<AttemptReport> RunConversation(std::shared_ptr<AttemptConversation> one) {
  AttemptReport report = co_await one->Run();
  co_return report;
}

}  // namespace

void AttemptRunner::Start(std::shared_ptr<AttemptTask> task, Done done) {
  running_.fetch_add(1, std::memory_order_relaxed);
  Lane& lane = LaneFor(task->slot.Name());
  boost::asio::post(lane.executor, [this, &lane, task = std::move(task), done = std::move(done)] {
    Begin(lane, task, done);
  });
}

void AttemptRunner::Begin(Lane& lane, const std::shared_ptr<AttemptTask>& task, const Done& done) {
  const std::string name = task->slot.Name();
  Lane::Slot& slot = lane.slots[name];
  if (slot.LetsBegin(*task)) return Run(lane, name, task, done);
  slot.waiting.push_back({task, done, clock_.SinceBoot()});
  waiting_.fetch_add(1, std::memory_order_relaxed);
  if (draining_.load()) AbortWaiting(lane, [](const AttemptTask&) { return true; });
}

void AttemptRunner::Run(Lane& lane, const std::string& slot,
                        const std::shared_ptr<AttemptTask>& task, const Done& done) {
  ++lane.slots[slot].running;
  AttemptPlace place{lane.executor, *lane.resolver, *lane.pool};
  auto one = std::make_shared<AttemptConversation>(*this, std::move(place), task);
  const uint64_t number = ++lane.started;
  lane.under_way[number] = {one.get(), task,
                            [task, done](AttemptReport report) { done(task, std::move(report)); }};
  if (draining_.load()) (void)one->AbortBeforeDot();
  auto finish = [this, &lane, one, number, slot](std::exception_ptr error, AttemptReport report) {
    HOLDFAST_CHECK(error == nullptr) << "an attempt threw an exception";
    const auto ended = lane.under_way.extract(number);
    if (observer_) observer_(*ended.mapped().task, report);
    running_.fetch_sub(1, std::memory_order_relaxed);
    if (!ended.mapped().has_slot) return ended.mapped().tell(std::move(report));
    Lane::Slot& used = lane.slots.at(slot);
    --used.running;
    const bool may_follow = used.waiting.empty() || MayBeFollowedAtOnce(report);
    if (ended.mapped().tell) {
      ended.mapped().tell(std::move(report));
    } else {
      --used.lingering;
    }
    if (!may_follow) {
      AbortWaiting(lane, [&slot](const AttemptTask& next) {
        return next.slot.behind && next.slot.Name() == slot;
      });
    }
    BeginWaiting(lane, slot);
  };
  boost::asio::co_spawn(lane.executor, RunConversation(one), std::move(finish));
}

void AttemptRunner::BeginWaiting(Lane& lane, const std::string& slot) {
  // One that begins may end at once, and the slot with it.
  for (auto found = lane.slots.find(slot); found != lane.slots.end();
       found = lane.slots.find(slot)) {
    std::list<Lane::Waiting>& waiting = found->second.waiting;
    if (waiting.empty()) {
      if (found->second.running == 0) lane.slots.erase(found);
      return;
    }
    if (!found->second.LetsBegin(*waiting.front().task)) return;
    const Lane::Waiting next = std::move(waiting.front());
    waiting.pop_front();
    waiting_.fetch_sub(1, std::memory_order_relaxed);
    Run(lane, slot, next.task, next.done);
  }
}

void AttemptRunner::AbortWaiting(Lane& lane, const Whom& whom, absl::Duration before) {
  for (auto& [name, slot] : lane.slots) {
    std::list<Lane::Waiting> still;
    for (Lane::Waiting& one : std::exchange(slot.waiting, {})) {
      if (one.since >= before || !whom(*one.task)) {
        still.push_back(std::move(one));
        continue;
      }
      running_.fetch_sub(1, std::memory_order_relaxed);
      waiting_.fetch_sub(1, std::memory_order_relaxed);
      const absl::Time now = clock_.Now();
      one.done(one.task, StoppedReport(*one.task, now, now));
    }
    slot.waiting = std::move(still);
  }
}

void AttemptRunner::Tick() {
  if (waiting_.load(std::memory_order_relaxed) == 0) return;
  const absl::Duration before = clock_.SinceBoot() - kBehindMax;
  for (auto& lane : lanes_) {
    boost::asio::post(lane->executor, [this, &lane = *lane, before] {
      AbortWaiting(
          lane, [](const AttemptTask& task) { return task.slot.behind; }, before);
    });
  }
}

void AttemptRunner::Inspect(const std::function<void(std::vector<SlowAttempt>)>& found) {
  if (running() == 0) return;
  for (auto& lane : lanes_) {
    boost::asio::post(lane->executor, [&lane = *lane, found] {
      std::vector<SlowAttempt> slow;
      for (auto& [number, one] : lane.under_way) {
        if (!one.tell || !one.has_slot) continue;
        if (auto seen = one.conversation->Inspect()) slow.push_back(*std::move(seen));
      }
      if (!slow.empty()) found(std::move(slow));
    });
  }
}

void AttemptRunner::GiveUpOn(std::shared_ptr<const AttemptTask> task) {
  const std::string slot = task->slot.Name();
  Lane& lane = LaneFor(slot);
  boost::asio::post(lane.executor, [this, &lane, slot, task = std::move(task)] {
    for (auto& [number, one] : lane.under_way) {
      if (one.task != task || !one.conversation->AwaitsReplyToDot()) continue;
      if (std::exchange(one.has_slot, false)) --lane.slots.at(slot).running;
      return BeginWaiting(lane, slot);
    }
    AbortIn(lane, [&task](const AttemptTask& one) { return &one == task.get(); });
  });
}

void AttemptRunner::AbortBehind(GroupId group) {
  for (auto& lane : lanes_) {
    boost::asio::post(lane->executor, [this, &lane = *lane, group] {
      AbortWaiting(lane, [group](const AttemptTask& task) {
        return task.slot.behind && task.group == group;
      });
    });
  }
}

void AttemptRunner::AbortIn(Lane& lane, const Whom& whom) {
  AbortWaiting(lane, whom);
  for (auto& [number, one] : lane.under_way) {
    if (!whom(*one.task)) continue;
    if (!one.conversation->AbortBeforeDot() || !one.tell || !one.has_slot) continue;
    // It may wait long for DNS or for credentials; a stop must not.
    ++lane.slots.at(one.task->slot.Name()).lingering;
    std::exchange(one.tell, nullptr)(one.conversation->ReportNow());
  }
}

void AttemptRunner::Drain() {
  draining_.store(true);
  for (auto& lane : lanes_) {
    boost::asio::post(lane->executor, [this, &lane = *lane] {
      AbortIn(lane, [](const AttemptTask&) { return true; });
      lane.pool->Clear();
    });
  }
}

void AttemptRunner::CloseSlot(const std::string& place, uint32_t slot, std::function<void()> done) {
  const std::string name = AttemptSlot::SlotName(place, slot);
  Lane& lane = LaneFor(name);
  boost::asio::post(lane.executor,
                    [&lane, name, done = std::move(done)] { lane.pool->End(name, done); });
}

void AttemptRunner::Abort(const Whom& whom) {
  for (auto& lane : lanes_) {
    boost::asio::post(lane->executor, [this, &lane = *lane, whom] { AbortIn(lane, whom); });
  }
}

void AttemptRunner::AbortShortOfDot(GroupId group) {
  Abort([group](const AttemptTask& task) { return task.group == group; });
}

void AttemptRunner::AbortIntended(GroupId group, std::string queue_id) {
  Abort([group, queue_id = std::move(queue_id)](const AttemptTask& task) {
    return task.early_intent != nullptr && task.group == group && task.queue_id == queue_id;
  });
}

}  // namespace holdfast::node
