// tests/sim/default_cluster.h
// DefaultCluster is the base of the simulations that judge what the relay concludes from replies:
// three whole nodes with the default retry and pause settings. Node N leads queue group N, and
// connects from 192.0.2.N. MailChecker and HostChecker watch.
// Threads:  one simulation at a time, because the timers' clock is the process's.
// Lifetime: a derived class calls StopAll() in its destructor, because the nodes call back into it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/host_network.h"
#include "tests/sim/mail_node.h"

namespace holdfast::raft_test {

struct ClusterSimResult {
  std::string error;  // Empty if all checks held.
  uint64_t hash = 0;
  std::map<std::string, uint64_t> counts;
  double simulated_seconds = 0;  // While the nodes ran.
};

class DefaultCluster {
 protected:
  static constexpr uint32_t kGroups = 3;

  // `is_single`: there is only node 1, which leads all groups.
  DefaultCluster(uint64_t seed, bool trace, bool is_single = false);
  virtual ~DefaultCluster();

  // Without `host_options`, the nodes tick once a second.
  void MakeNodes(const std::string& first_policy,
                 const std::optional<raft::GroupHostOptions>& host_options = std::nullopt);
  // Starts the nodes, applies `policy`, repeats `prepare` on the first node until
  // it returns true, and waits until the leaders are spread.
  void Form(const std::string& policy, const std::function<bool(MailNode&)>& prepare);
  void StopAll();

  void RunFor(absl::Duration time);
  // Returns whether `done` has become true within `limit`. Calls Observe() every five seconds.
  bool Await(absl::Duration limit, const std::function<bool()>& done);
  virtual void Observe() = 0;
  // Submits a short message. If `must_accept`, a refusal fails the seed.
  void SubmitTo(HostNode& node, const std::shared_ptr<smtp::Envelope>& envelope,
                smtp::FinalFacts facts, bool must_accept);
  // The last checks of a run in which all mail has ended.
  void CheckRows();

  bool failed() const { return !checker_.error().empty(); }
  HostNode& NodeOf(NodeId id) { return *nodes_[id.value() - 1]; }
  static MailNode& Inside(HostNode& node) { return static_cast<MailNode&>(node.inside()); }
  bool All(const std::function<bool(MailNode&)>& holds);

  const std::vector<NodeId> voters_;
  Random rng_;
  SimLoop loop_;
  SimTrace trace_;
  SimClock timers_{loop_, absl::Seconds(1'000'000)};
  HostChecker checker_;
  const SimShared shared_{loop_, trace_, rng_, checker_};
  MailChecker mail_;
  std::map<std::string, uint64_t> counts_;
  MailRemotes remotes_{loop_, trace_, rng_, mail_};
  MailCluster cluster_{mail_, remotes_};
  HostNetwork network_{shared_};
  std::vector<std::unique_ptr<HostNode>> nodes_;
};

}  // namespace holdfast::raft_test
