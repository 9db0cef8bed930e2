// node/outbound/paths/source_assignment.h
// SourceAssignment gives attempts with mail in a stream their source address, and translates their
// reports for the SourceSelector. If no address may send, it bars the stream's route to that
// receiver in the scheduler, so the mail waits without attempts and without writes. Other mail gets
// the address of another node while this node's is refused or paused (wide_refusals.h).
// Threads:  owned by the apply context.
// Lifetime: everything in Parts outlives it, and it outlives the attempts.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "node/outbound/delivery/attempt.h"
#include "node/outbound/limits/next_hops.h"
#include "node/outbound/outcomes/attempt_facts.h"
#include "node/outbound/outcomes/mail_path.h"
#include "node/outbound/pools/source.h"
#include "node/outbound/pools/source_selector.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/env/node_env.h"
#include "queue/schedule/attempt_permits.h"

namespace holdfast::node {

class Pools;
class ProviderAuthGate;

class SourceAssignment {
 public:
  struct Parts : NodeEnv {
    Pools& pools;
    queue::AttemptPermits& permits;
    const NextHops& next_hops;
    const ProviderAuthGate* logins = nullptr;  // Null: no route has a login.
  };
  explicit SourceAssignment(const Parts& parts) : parts_(parts) {}

  // Decides `task.source` now if the next hop is known, and otherwise when the attempt has looked
  // it up. False: the attempt must not begin.
  bool Prepare(AttemptTask& task);
  // Fills the source's `outcome`. `is_wide`: WideRefusals deals with the failure.
  SourceFacts Observe(const AttemptTask& task, const AttemptReport& report, bool is_wide);
  // For either end of an attempt's connection. Until one is beyond loopback, nodes with a shared
  // address (shared_addresses.h) are assumed to be on one machine, and are on no path.
  void NoteEndpoint(const smtp::IpAddress& ip) { beyond_loopback_ |= !ip.IsLoopback(); }
  MailPath PathOf(const AttemptTask& task);
  // The name on `path` of a source that has an address.
  static std::string NameOn(const MailPath& path, const Source& source);
  // How to connect from each address of PathOf(), without reserving any of its allowance.
  std::vector<Source> SourcesOf(const AttemptTask& task);
  // Whether a tunnel through the holder of this source has failed since then.
  bool TunnelFailed(const Source& source, absl::Time since) const;

 private:
  // What the decision needs of a task, which the task's own callback must not keep alive.
  struct Mail {
    std::shared_ptr<const PolicySnapshot> policy;
    std::string stream;
    std::string destination;
    std::string sender;
    AttemptSlot slot;
    uint32_t attempts = 0;
    queue::Scope scope = {};
  };
  struct SlotUse {
    smtp::IpAddress ip;
    uint32_t messages = 0;
    absl::Duration since;  // Clock::SinceBoot().
  };

  // The pool whose addresses the mail may use; empty: the nodes' own. nullopt: only this node's.
  std::optional<std::string> PoolFor(const Mail& mail, const NextHopSite& site);
  MailPath PathTo(const Mail& mail, const std::optional<NextHopSite>& site);
  // Which addresses pauses and earlier refusals leave. If none, `*blocking` is set to the pause.
  void Restrict(const Mail& mail, const MailPath& path, const Source& source,
                SourceRequest* request, const Pause** blocking) const;
  // Excludes the pool addresses whose SMTP AUTH is paused. Returns the reason of one, if any.
  std::string RestrictToLogin(const Mail& mail, const NextHopSite& site, SourceRequest* request);
  // Completes a source whose address and holder are chosen. Outside pools it sets the EHLO name.
  // False: the holder no longer claims the address.
  bool Attach(Source* source);
  // For mail to which the limits of addresses do not apply.
  void ChooseNode(const Mail& mail, const NextHopSite& site, Source* source);
  // nullopt: no pool applies to this mail.
  std::optional<SourceRequest> RequestFor(const Mail& mail, const NextHopSite& site);
  // Keeps the scheduler from granting such mail during the choice's wait.
  void BarStream(const Mail& mail, const SourceRequest& request,
                 const SourceSelector::Choice& choice);
  // Also tells the adaptive limits which addresses the stream has.
  SourceSelector::Choice Choose(const Mail& mail, const SourceRequest& request,
                                const command::SourceHistory& history,
                                const std::optional<smtp::IpAddress>& connected);
  // kResourceExhausted: no address may send now.
  absl::Status Decide(const Mail& mail, const NextHopSite& site, Source* source);

  const Parts parts_;
  std::map<std::string, SlotUse> slots_;  // The address that each slot used last.
  bool beyond_loopback_ = false;
};

}  // namespace holdfast::node
