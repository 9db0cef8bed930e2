// node/backup_mx/verify/verifier.h
// Verifier asks the primary of a hosted domain about recipients that are in no list, and keeps the
// confirmed ones in a replicated table, so that every node knows them during an outage. It also
// learns addresses from deliveries. The control group's leader refreshes old confirmations and
// repeats the catch-all checks. VerificationCore makes the decisions.
// Threads:  thread-safe. Tables are read on TableStore's reading thread.
// Lifetime: it registers itself with the hooks, the outage status and the runner, so it must exist
//           before mail flows and until all threads have stopped. Parts outlive Stop().
// Errors:   a row that cannot be read counts as absent. A failed write is repeated.
// Limits:   kProbesPerSecondMax for each primary. At most one probe a second in total is made
//           without a waiting client. Rows are written once a second. Unwritten rows and delivered
//           addresses that await their lookup are bounded; the excess is not learned.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/context.h"
#include "base/mutex.h"
#include "base/random.h"
#include "node/backup_mx/hosted/hosted_hooks.h"
#include "node/backup_mx/outage/outage_status.h"
#include "node/backup_mx/verify/probe_queue.h"
#include "node/backup_mx/verify/verification_core.h"
#include "node/backup_mx/verify/verification_text.h"
#include "node/common/metrics.h"
#include "node/inbound/quota/sender_rate_limiter.h"
#include "node/outbound/delivery/attempt_runner.h"
#include "node/outbound/limits/share_exchange.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/node_env.h"
#include "node/replication/tables/table_store.h"

namespace holdfast::node {

class Verifier final : public RecipientVerifier, public HostedStateSource {
 public:
  struct Parts : NodeEnv {
    HostedHooks& hooks;
    OutageStatus& outages;
    TableStore& tables;
    AttemptRunner& runner;
    ShareExchange& shares;
    SenderRateLimiter& rates;
  };

  explicit Verifier(Parts parts, const VerificationOptions& options = {});

  void Verify(UnknownRecipient recipient, std::function<void(RecipientVerdict)> done) override;
  bool Forget(const std::string& domain, const std::string& key, TableBatch* batch) override;
  void Describe(const HostedDomain& domain, absl::Time deadline, admin::HostedDomainState* state,
                std::vector<std::string>* notes) override;

  // Answers the waiting clients, and starts nothing more.
  void Stop();

 private:
  static constexpr size_t kDeniedMax = 1000;

  void AddDuties();

  using Policy = std::shared_ptr<const PolicySnapshot>;
  struct Client {
    UnknownRecipient recipient;
    std::function<void(RecipientVerdict)> done;
  };
  using ProbeDone = std::function<void(const VerificationFacts&, const RcptProbeResult&)>;
  // Delivered addresses of a domain that has no current catch-all check.
  struct Unchecked {
    std::set<std::string> spellings;
    absl::Duration since;
    absl::Duration probe_at;
    bool probed = false;  // And the result has not been looked up yet.
  };
  // The leader's pass over all domains and their confirmations.
  struct RefreshPass {
    Policy policy;  // Null between passes.
    std::vector<std::string> domains;
    size_t next_domain = 0;
    std::string next_key;
  };

  // --- verifier.cc ---
  VerificationTime Now() const { return {parts_.clock.Now(), parts_.clock.SinceBoot()}; }
  // The next three read the disk.
  std::optional<std::string> ReadRow(const VerifiedRowKey& key) const;
  // `name` is that of `domain`, or of a subdomain that it includes.
  VerificationFacts ReadFacts(const HostedDomain& domain, const std::string& name) const;
  AddressQuery ReadAddress(const HostedDomain& domain, const std::string& name,
                           std::string_view spelling) const;
  // Sends the plan to the primary and learns from the result. `done` runs in the apply context.
  void Probe(const Policy& policy, const HostedDomain& domain, VerificationFacts facts,
             ProbePlan plan, ProbeDone done);
  void Learn(const ProbePlan& plan, const RcptProbeResult& result, VerificationFacts* facts);
  void NoteProbeRefusal(const VerificationFacts& facts, const AddressResult& first);
  void Answer(Client client, const VerificationFacts& facts, const RcptDecision& decision);
  void Reply(const Client& client, const VerificationFacts& facts, const RcptDecision& decision,
             const UnverifiedUse& unverified);
  void WriteRows();

  // --- verifier_upkeep.cc: all but the first run on the reading thread ---
  void OnAttempt(const AttemptTask& task, const AttemptReport& report);
  void LearnDeliveries();
  void Upkeep();
  // False: no probe was started.
  bool CheckForDeliveries();
  bool RecheckDenied();
  bool StartUpkeepProbe(const Policy& policy, const HostedDomain& domain, VerificationFacts facts,
                        std::vector<LocalPart> due);
  void BeginPass(Policy policy);
  void ContinuePass();
  // Reads on in the pass's domain, and returns the addresses to refresh. Clears `next_key` at the
  // end of the list.
  std::vector<LocalPart> ReadDue(const VerificationFacts& facts, size_t* rows_read);
  void DropUnhosted(const PolicySnapshot& policy);
  // The subdomains of a hosted domain that have rows.
  std::vector<std::string> ReadSubdomains(const HostedDomain& domain) const;

  const Parts parts_;
  const VerificationOptions options_;
  Counter& probes_;
  std::map<std::string_view, Counter*> results_;
  ProbeQueue queue_;  // Of the apply context.
  std::atomic<bool> writing_{false};
  std::atomic<bool> upkeep_probing_{false};

  // Of the reading thread.
  std::map<std::string, Unchecked> unchecked_;
  size_t unchecked_count_ = 0;
  RefreshPass pass_;
  absl::Duration pass_ended_ = -absl::InfiniteDuration();
  std::set<std::string> unhosted_;  // Domains with rows that the last pass found not hosted.

  mutable Mutex mutex_;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
  VerificationCore core_ ABSL_GUARDED_BY(mutex_);
  UnwrittenRows unwritten_ ABSL_GUARDED_BY(mutex_);
  Random random_ ABSL_GUARDED_BY(mutex_) = Random::FromKernel();
  // By address. Clients that ask about the same address share one probe.
  std::map<std::string, std::vector<Client>> waiting_ ABSL_GUARDED_BY(mutex_);
  // Domain and local part.
  std::deque<std::pair<std::string, std::string>> delivered_ ABSL_GUARDED_BY(mutex_);
  // Likewise: addresses whose confirmation, if they have one, is to be tested.
  std::set<std::pair<std::string, std::string>> denied_ ABSL_GUARDED_BY(mutex_);
  // By domain: the reply with which the primary refused this node's last probe as such.
  std::map<std::string, std::string> probe_refusals_ ABSL_GUARDED_BY(mutex_);
  std::set<std::string> found_away_ ABSL_GUARDED_BY(mutex_);  // Skipped for the rest of the pass.
};

}  // namespace holdfast::node
