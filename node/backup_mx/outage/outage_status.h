// node/backup_mx/outage/outage_status.h
// OutageStatus is this node's view of the primaries of hosted domains: their replicated state
// (primary_state.h), and the mail that waits for them in the whole cluster. OutageService keeps it
// current. It also enforces the domains' quotas, and fills their state for `holdfast hosted`.
//
// Threads:  thread-safe. All answers come from memory.
// Lifetime: the policy holder and the registry outlive it, and the registry is not read afterwards.
// Limits:   totals are normally under a second old. Metrics name kPrimariesInMetricsMax primaries.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/status.h"
#include "node/backup_mx/hosted/hosted_hooks.h"
#include "node/backup_mx/outage/bounce_streaks.h"
#include "node/backup_mx/outage/primary_outage.h"
#include "node/backup_mx/outage/primary_state.h"
#include "node/common/metrics.h"
#include "node/common/problem.h"
#include "node/replication/control/hosted_domains.h"
#include "node/replication/control/policy.h"

namespace holdfast::node {

class TableStore;

inline constexpr size_t kPrimariesInMetricsMax = 50;

// Queued mail of all groups. A message counts once for each domain, and each 50 recipients there.
struct QueuedMail {
  uint64_t messages = 0;
  uint64_t bytes = 0;
  uint64_t recipients = 0;                     // Without those of held messages.
  absl::Time oldest = absl::InfiniteFuture();  // When it was accepted.

  QueuedMail& operator+=(const QueuedMail& other);
};

// One primary, for the dashboard and metrics.
struct PrimarySummary {
  std::string primary;     // HostedDomain::primary.
  std::string_view state;  // PrimaryState::Word().
  std::optional<absl::Time> down_since;
  std::string last_error;  // A remote's words; empty while it is up.
  uint32_t domains = 0;
  uint32_t domains_paused = 0;   // By the guard, one by one.
  uint32_t domains_refused = 0;  // With a PrimaryFault.
  uint32_t domains_over_quota = 0;
  QueuedMail waiting;
  std::optional<absl::Time> first_expiry;
  // Set if the guard has paused the whole primary.
  std::string paused_reason;
  Remedy resume;  // Empty until that pause has its record.
  std::optional<PrimaryOutage> outage;
  bool was_reached = true;  // WasEverReached().
};

// Whether the primary has ever answered. Each one is probed.
bool WasEverReached(const PrimaryState& state);

// An outage or a PrimaryFault. Pauses are not among them, because they have records.
struct PrimaryProblem {
  std::string primary;
  std::string domain;  // Empty: the whole primary.
  bool is_outage = false;
  absl::Time since;
  std::string reason;
  std::string next_hop;  // As in PrimaryDomains.
};

// A primary and its domains, in alphabetical order.
struct PrimaryDomains {
  std::vector<const HostedDomain*> domains;
  std::string next_hop;  // Its name in pauses and limits: "mail.example", "192.0.2.1:2525".
  OutageTimes times;
};

// The hosted domains by primary. Immutable.
struct PrimaryIndex {
  explicit PrimaryIndex(std::shared_ptr<const HostedDomains> domains);
  const PrimaryDomains* Find(std::string_view primary) const;

  const std::shared_ptr<const HostedDomains> hosted;
  std::map<std::string, PrimaryDomains, std::less<>> primaries;
};

class OutageStatus final : public DomainQuota, public HostedStateSource {
 public:
  OutageStatus(const PolicyHolder& policy, MetricRegistry& registry);

  // Whether the domain's primary did not answer the last attempt or probe.
  bool IsUnreachable(const HostedDomain& domain) const;
  // Whether its refusals must not be believed: it is unreachable, or it has returned and not yet
  // shown that it has the domain's mailboxes, or the guard has paused it.
  bool IsDistrusted(const HostedDomain& domain) const;

  // All primaries: those that are paused or down first, then by waiting messages. Takes time in
  // proportion to the number of domains.
  std::vector<PrimarySummary> Primaries() const;
  // In the order of primaries and domains.
  std::vector<PrimaryProblem> Problems() const;
  // For `holdfast status`: the first problems and unreachable primaries.
  std::vector<Problem> FirstProblems() const;
  // Set while the primary is unreachable or down, and not paused. It then takes time in proportion
  // to the number of its domains.
  std::optional<PrimaryOutage> OutageOf(const std::string& primary) const;
  // Whether most primaries that have worked stop answering at once and no mail has been delivered
  // since, so that the cause is probably this cluster's network.
  bool SuspectsNetwork() const;

  // Never nullptr.
  std::shared_ptr<const PrimaryState> StateOf(const std::string& primary) const;
  QueuedMail WaitingOf(const std::string& domain) const;
  std::optional<absl::Time> FirstExpiry(const HostedDomain& domain) const;
  // Of the current policy.
  std::shared_ptr<const PrimaryIndex> Index() const;

  std::optional<smtp::Reply> CheckQuota(const HostedDomain& domain) const override;
  PrimaryLimits LearnedLimits(const HostedDomain& domain) const override;
  void Summarize(const HostedDomain& domain, admin::HostedDomainState* state) override;
  std::string OutageText(const HostedDomain& domain) const override;
  void Describe(const HostedDomain& domain, absl::Time deadline, admin::HostedDomainState* state,
                std::vector<std::string>* notes) override;

  // Tells the guard which addresses the primary once confirmed. `verified` is called in the apply
  // context and may read tables.
  using IsVerified = std::function<bool(const HostedDomain& domain, std::string_view address)>;
  void SetVerifiedLookup(IsVerified verified);
  bool WasVerified(const HostedDomain& domain, std::string_view address) const;

  // Only in the apply context.
  BounceStreaks& bounces() { return bounces_; }
  const BounceStreaks& bounces() const { return bounces_; }

  // For ETRN.
  void RequestProbe(const std::string& domain);

  // For OutageService.
  void SetClock(const Clock& clock) { clock_ = &clock; }
  void NoteDelivery(absl::Time started);
  std::set<std::string> TakeProbeRequests();
  void SetState(const std::string& primary, std::shared_ptr<const PrimaryState> state);
  void SetWaiting(const std::string& domain, const QueuedMail& waiting);
  // An attempt that began at `started` did not reach the primary.
  void NoteFailure(const std::string& primary, absl::Time started);
  absl::Time FailedAt(const std::string& primary) const;
  // An attempt of any node that began at `started` has delivered mail to the primary.
  void NoteSuccess(const std::string& primary, absl::Time started);
  absl::Time SucceededAt(const std::string& primary) const;
  Counter& deferred_refusals() { return deferred_refusals_; }
  Counter& notices_queued() { return notices_queued_; }

 private:
  void AddGauges(MetricRegistry& registry) const;
  // A domain that moves during an outage takes the guard along: a replacement server is as likely
  // to lack the mailboxes as a reinstalled one.
  void CarryFailuresOver(const PrimaryIndex& former, const HostedDomains& now) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const PolicyHolder& policy_;
  Counter& deferred_refusals_;
  Counter& notices_queued_;
  Counter& quota_deferrals_;
  std::atomic<const Clock*> clock_{nullptr};
  BounceStreaks bounces_;
  mutable Mutex mutex_;
  absl::Time delivered_at_ ABSL_GUARDED_BY(mutex_) = kNotYet;
  std::unordered_map<std::string, std::shared_ptr<const PrimaryState>> states_
      ABSL_GUARDED_BY(mutex_);
  mutable std::unordered_map<std::string, absl::Time> failed_at_ ABSL_GUARDED_BY(mutex_);
  std::unordered_map<std::string, absl::Time> succeeded_at_ ABSL_GUARDED_BY(mutex_);
  std::unordered_map<std::string, QueuedMail> waiting_ ABSL_GUARDED_BY(mutex_);
  std::set<std::string> probe_requests_ ABSL_GUARDED_BY(mutex_);
  IsVerified verified_ ABSL_GUARDED_BY(mutex_);
  mutable std::shared_ptr<const PrimaryIndex> index_ ABSL_GUARDED_BY(mutex_);
};

// The table of this module. Its lists are keyed by primary, except that of ETRN, by domain.
inline constexpr std::string_view kOutageTable = "runtime/outages";
inline constexpr std::string_view kPrimariesList = "primaries";
inline constexpr std::string_view kRampsList = "ramps";  // Values are decimal microseconds.
inline constexpr std::string_view kEtrnList = "etrn";    // Likewise.

// Makes all nodes go back to two connections to the domain's primary, and double them from there.
// Blocks. Errors: as TableStore::WriteAndWait().
absl::Status RestartRamp(TableStore& tables, const HostedDomain& domain, absl::Time now,
                         absl::Time deadline);

}  // namespace holdfast::node
