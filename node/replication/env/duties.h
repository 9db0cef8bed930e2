// node/replication/env/duties.h
// Duties runs all periodic work of a node.
//
//   env.duties.Add({.name = "expiry", .context = env.apply, .interval = absl::Seconds(1),
//                   .leader_of = kControlGroup, .pass = [this](const DutyPass& pass) {
//                     env.groups.Propose(kControlGroup, NextExpiry(), {}, pass.UntilAnswered());
//                   }});
//
// The passes of one duty never overlap, so it needs no lock for its own state. Duties of one
// context run in the order of registration. Tick() only posts them, because it shares a thread with
// Raft's clock.
//
// Threads:  thread-safe; Tick() from one thread.
// Lifetime: stop the ticker and the contexts of all duties before anything that a pass uses is
//           destroyed. The registry is not rendered after this object is destroyed.
// Errors:   a pass that its context refuses is offered again at the next tick.
#pragma once

#include <absl/time/time.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/context.h"
#include "base/mutex.h"
#include "base/strong_id.h"
#include "node/replication/control/feature_level.h"

namespace holdfast::node {

class Groups;
class MetricRegistry;

// One run of a duty. Thread-safe. It is cheap to copy, and may outlive Duties.
class DutyPass {
 public:
  // Keeps the pass open until the returned callback, which calls `callback`, has run. Call it once.
  template <typename Callback>
  auto Until(Callback callback) const {
    Open();
    return [pass = *this, callback = std::move(callback)](auto&&... results) {
      callback(std::forward<decltype(results)>(results)...);
      pass.Close();
    };
  }
  // The same for a proposal or a call whose result is not needed.
  auto UntilAnswered() const {
    return Until([](const auto&...) {});
  }
  // The next pass is due after `delay`, instead of the duty's interval.
  void RunAgainIn(absl::Duration delay) const;

 private:
  friend class Duties;
  struct State;

  explicit DutyPass(std::shared_ptr<State> state) : state_(std::move(state)) {}
  void Open() const;
  void Close() const;

  std::shared_ptr<State> state_;
};

struct Duty {
  std::string name;  // Unique; the label of its metrics.
  Context& context;  // Usually one of NodeEnv's.
  // From the start of one pass to that of the next. Zero: every tick.
  absl::Duration interval = {};
  absl::Duration first_after = {};
  std::optional<Feature> feature = {};    // It runs only once the cluster's level has this.
  std::optional<GroupId> leader_of = {};  // It runs only while this node leads that group.
  std::function<void(const DutyPass&)> pass;
};

class Duties {
 public:
  Duties(const Clock& clock, const FeatureLevel& level, const Groups& groups,
         MetricRegistry& registry)
      : clock_(clock), level_(level), groups_(groups), registry_(registry) {}

  // Its first pass may begin before this returns.
  void Add(Duty duty);
  // A duty whose pass is `part.Tick()`.
  template <typename Part>
  void AddTicked(std::string name, Context& context, Part& part, absl::Duration interval = {}) {
    Add({.name = std::move(name),
         .context = context,
         .interval = interval,
         .pass = [&part](const DutyPass&) { part.Tick(); }});
  }
  void Tick();

 private:
  std::vector<DutyPass> BeginDue();

  const Clock& clock_;
  const FeatureLevel& level_;
  const Groups& groups_;
  MetricRegistry& registry_;
  Mutex mutex_;
  std::vector<DutyPass> all_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
