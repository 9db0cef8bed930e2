// node/outbound/delivery/attempt_runner.h
// AttemptRunner carries out attempts on the io threads: route, DNS, connection (kept ones first),
// transaction, fence. It decides nothing about retries and writes nothing to the queue.
// Promises: exactly one report for each Start(). The final dot is sent only after `intents` said OK
//           for the attempt.
// Threads:  Start() from the apply context. `done` is called on an io thread; post from there.
// Lifetime: executors, store and intents outlive Stop() and all reports.
// Limits:   the caller bounds the attempts at the same time, those that wait for their slot among
//           them; idle connections by options. An attempt that was granted behind another waits for
//           its end no longer than kBehindMax, and does not begin if that one found the place away
//           or was told that we send too much.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/status.h"
#include "node/config/settings.h"
#include "node/outbound/delivery/attempt.h"
#include "node/outbound/delivery/attempt_edges.h"
#include "node/outbound/delivery/connect_probe.h"
#include "node/outbound/delivery/own_hosts.h"
#include "node/outbound/delivery/primary_probe.h"
#include "node/outbound/delivery/route_probe.h"
#include "node/outbound/delivery/stage_probe.h"
#include "node/outbound/delivery/unresponsive_hosts.h"
#include "node/outbound/render/template_cache.h"
#include "node/security/outbound_auth/provider_auth_gate.h"
#include "node/security/tls/client_certificates.h"
#include "raft/storage/store.h"
#include "smtp/client/client.h"
#include "smtp/client/handshake_failures.h"

namespace holdfast::node {

// Keeps the fence before final dots. Answers may come on any thread, exactly once.
class IntentRecorder {
 public:
  virtual ~IntentRecorder() = default;
  // Makes the attempt's intent durable. OK: a dot may follow now. kAborted: the intent is recorded,
  // but this node can't be sure any more that it leads: no dot may follow.
  virtual void RecordIntent(const AttemptTask& task, std::function<void(absl::Status)> done) = 0;
  // RecordIntent() would say OK at once, and need not be asked.
  virtual bool HasIntent(const AttemptTask& /*task*/) { return false; }
  // For a further dot of an attempt whose intent is recorded. OK: it may follow now.
  virtual void ConfirmLeadership(const AttemptTask& task,
                                 std::function<void(absl::Status)> done) = 0;
};

struct AttemptRunnerOptions {
  std::string hostname;  // For EHLO.
  AttemptSettings attempts;
  // Where this cluster itself receives mail. Outlives the runner.
  OwnHostRegistry* own_hosts = nullptr;
  // For routes with a login; outlives the runner.
  ProviderAuthGate* logins = nullptr;
};

// A connection that an attempt leaves is open for no longer than this: unused, and then until its
// QUIT is answered.
absl::Duration OpenAfterAttempt(const AttemptSettings& settings);

class AttemptRunner {
 public:
  using Done = std::function<void(std::shared_ptr<AttemptTask>, AttemptReport)>;

  AttemptRunner(const AttemptRunnerOptions& options, AttemptEdges edges, const raft::Store& store,
                IntentRecorder& intents, const Clock& clock);
  ~AttemptRunner();
  AttemptRunner(const AttemptRunner&) = delete;
  AttemptRunner& operator=(const AttemptRunner&) = delete;

  static constexpr absl::Duration kBehindMax = absl::Seconds(1);

  void Start(std::shared_ptr<AttemptTask> task, Done done);
  // Every 50 ms or so. Ends attempts that have waited for too long as not sent.
  void Tick();

  // Attempts that have not reached their dot end as not sent, those that look for a connection at
  // once; those past it go on. `done` of each is still called, once.
  void Drain();
  // The same for the attempts of one group: it is led elsewhere, or about to be.
  void AbortShortOfDot(GroupId group);
  // The same for those of one message that made their intents early: somebody removed it, or holds
  // it. Others ask for theirs in vain.
  void AbortIntended(GroupId group, std::string queue_id);
  // Those that wait behind others end as not sent: they are to be granted anew, by a new policy.
  void AbortBehind(GroupId group);
  // Ends the attempt as not sent. Past its dot it goes on, but others no longer wait for it.
  void GiveUpOn(std::shared_ptr<const AttemptTask> task);
  // Call about once a second. `found` is called on each io thread that has slow attempts.
  void Inspect(const std::function<void(std::vector<SlowAttempt>)>& found);
  // Ends what attempts in this slot of this place left open (AttemptSlot). `done` follows on any
  // thread, when nothing is open there any more.
  void CloseSlot(const std::string& place, uint32_t slot, std::function<void()> done);
  // Goes the way of an attempt without mail. `done` follows on any thread, unless the node stops.
  void Probe(RouteProbeTask task, std::function<void(RouteProbeReport)> done);
  // RunConnectProbe(); `done` as for Probe().
  void ProbeConnection(RouteProbeTask task, std::function<void(PathResult)> done);
  // RunStageProbe(); `done` as for Probe().
  void ProbeStage(const RouteSettings& route, const Source& source, const StageProbe& probe,
                  const std::function<void(StageResult)>& done);
  // StartPrimaryProbe(), from any thread; `done` as for Probe().
  void ProbePrimary(PrimaryProbeTask task, std::function<void(PrimaryProbeReport)> done);
  // The same for a caller that holds the permit of this slot: its idle connection is closed first.
  void ProbePrimaryInSlot(const std::string& place, uint32_t slot, PrimaryProbeTask task,
                          std::function<void(PrimaryProbeReport)> done);
  // `observer` sees each attempt that ran to its end, on an io thread, and must be quick. Call
  // before the first Start().
  using Observer = std::function<void(const AttemptTask&, const AttemptReport&)>;
  void SetObserver(Observer observer) { observer_ = std::move(observer); }
  Problem FamilyProblem() const { return unresponsive_.FamilyProblem(clock_.SinceBoot()); }
  uint32_t running() const { return running_.load(std::memory_order_relaxed); }

 private:
  friend class AttemptConversation;
  struct Lane;  // What one io thread has: resolver, idle connections.

  // As every connection by this route is made. Errors: its certificate can't be had.
  absl::StatusOr<smtp::ConnectionOptions> OptionsFor(const RouteSettings& route,
                                                     const Source* source = nullptr);
  // Errors: as OptionsFor().
  absl::StatusOr<ProbeTarget> ProbeTargetFor(const RouteProbeTask& task);
  // Each slot finds its connections again.
  Lane& LaneFor(const std::string& slot) const;
  // On the lane's thread, as all that follow. Begins now, or when its slot lets it.
  void Begin(Lane& lane, const std::shared_ptr<AttemptTask>& task, const Done& done);
  void Run(Lane& lane, const std::string& slot, const std::shared_ptr<AttemptTask>& task,
           const Done& done);
  void BeginWaiting(Lane& lane, const std::string& slot);
  using Whom = std::function<bool(const AttemptTask&)>;
  void Abort(const Whom& whom);
  void AbortIn(Lane& lane, const Whom& whom);
  // Those who have waited since `before` (Clock::SinceBoot()) or longer.
  void AbortWaiting(Lane& lane, const Whom& whom, absl::Duration before = absl::InfiniteDuration());

  const AttemptRunnerOptions options_;
  smtp::Connector* const connector_;
  const std::shared_ptr<const smtp::TlsContext> tls_opportunistic_;
  const std::shared_ptr<const smtp::TlsContext> tls_verify_;
  ClientCertificates certificates_;
  DkimKeys* const dkim_;
  StsPolicyFetcher* const sts_;
  DialogueWatches* const watches_;
  const raft::Store& store_;
  IntentRecorder& intents_;
  const Clock& clock_;
  std::vector<std::unique_ptr<Lane>> lanes_;
  TemplateCache templates_;
  Observer observer_;
  // For callbacks that also run when the io contexts are destroyed, which is after this object.
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
  std::atomic<uint32_t> running_{0};
  std::atomic<uint32_t> waiting_{0};  // Of these, for their slot.
  std::atomic<bool> draining_{false};
  std::atomic<uint64_t> seed_;
  smtp::HandshakeFailures troubles_;
  UnresponsiveHosts unresponsive_;
};

}  // namespace holdfast::node
