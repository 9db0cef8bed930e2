// node/backup_mx/hosted/hosted_hooks.h
// HostedHooks lets higher layers take part in the reply to RCPT for a hosted domain, and in what
// `holdfast hosted list` and `show` report. Each hook is optional.
// Threads:  thread-safe, and so must the hooks be.
// Lifetime: a hook outlives all SMTP sessions and admin calls.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "node/backup_mx/hosted/primary_limits.h"
#include "node/replication/control/hosted_domains.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/reply.h"

namespace holdfast::admin {
class HostedDomainState;
}

namespace holdfast::node {

class PolicySnapshot;
class TableBatch;

// An address that is in no list of a verified domain or subdomain (IsVerified() in
// hosted_tables.h), or the SRS or BATV address of a bounce.
struct UnknownRecipient {
  std::shared_ptr<const PolicySnapshot> policy;
  const HostedDomain* domain = nullptr;  // Lives as long as `policy`.
  smtp::Path address;                    // As written, or the target of a domain alias.
  // For `holdfast recipients check`: fill `steps`, and count nothing against the hourly limit.
  bool explain = false;
};

struct RecipientVerdict {
  std::optional<smtp::Reply> refusal;  // Absent: accepted.
  std::string decided_by;              // For operators: "primary", "verification cache".
  std::vector<std::string> steps;      // Sentences, if an explanation was requested.
};

class RecipientVerifier {
 public:
  virtual ~RecipientVerifier() = default;
  // Called off the io threads, on a thread that may read tables but must not wait for the network.
  // Calls `done` exactly once, on any thread, within about ten seconds; also at shutdown.
  virtual void Verify(UnknownRecipient recipient, std::function<void(RecipientVerdict)> done) = 0;
  // Adds the changes that end the confirmation of a ListKey(). False: it has none. Reads tables.
  virtual bool Forget(const std::string& /*domain*/, const std::string& /*key*/,
                      TableBatch* /*batch*/) {
    return false;
  }
};

class DomainQuota {
 public:
  virtual ~DomainQuota() = default;
  // The reply to RCPT while the domain is over its quota. Does no I/O.
  virtual std::optional<smtp::Reply> CheckQuota(const HostedDomain& domain) const = 0;
  // What the domain's primary has lately offered in its reply to EHLO. Does no I/O.
  virtual PrimaryLimits LearnedLimits(const HostedDomain& /*domain*/) const { return {}; }
};

class HostedStateSource {
 public:
  virtual ~HostedStateSource() = default;
  // Fills its own fields of `state`. Called for up to all domains in a row, so it must be cheap.
  virtual void Summarize(const HostedDomain& /*domain*/, admin::HostedDomainState* /*state*/) {}
  // Describes the outage of the domain's primary, if it has one. Called once for each primary.
  virtual std::string OutageText(const HostedDomain& /*domain*/) const { return ""; }
  // For `hosted show`, after Summarize(). May block until `deadline`, and add sentences to `notes`.
  virtual void Describe(const HostedDomain& /*domain*/, absl::Time /*deadline*/,
                        admin::HostedDomainState* /*state*/, std::vector<std::string>* /*notes*/) {}
};

class HostedHooks {
 public:
  void SetVerifier(RecipientVerifier* verifier) { verifier_.store(verifier); }
  void SetQuota(const DomainQuota* quota) { quota_.store(quota); }
  void AddStateSource(HostedStateSource* source) {
    MutexLock lock(mutex_);
    sources_.push_back(source);
  }

  // nullptr until they are set.
  RecipientVerifier* verifier() const { return verifier_.load(); }
  const DomainQuota* quota() const { return quota_.load(); }
  std::vector<HostedStateSource*> state_sources() const {
    MutexLock lock(mutex_);
    return sources_;
  }

 private:
  std::atomic<RecipientVerifier*> verifier_{nullptr};
  std::atomic<const DomainQuota*> quota_{nullptr};
  mutable Mutex mutex_;
  std::vector<HostedStateSource*> sources_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
