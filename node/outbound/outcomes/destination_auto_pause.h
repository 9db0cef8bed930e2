// node/outbound/outcomes/destination_auto_pause.h
// DestinationAutoPause pauses a destination cluster-wide when it rejects mail regardless of the
// message (refusal_watch.h), and records the meaning of the reply as the reason. If only one sender
// domain is rejected because it fails authentication, only that domain's mail is paused. These
// rejections become temporary, so the mail stays queued until the cause is fixed. When the pause
// ends, delivery resumes as a probe; the same reply starts a new pause.
// It serves clusters below Feature::kTestedPauses; from there on WideRefusals decides.
// Threads:  owned by the apply context.
// Lifetime: everything in NodeEnv outlives it. Stop the apply context before destroying it.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/context.h"
#include "node/outbound/delivery/attempt.h"
#include "node/outbound/outcomes/pause_store.h"
#include "node/outbound/outcomes/refusal_watch.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/control/pauses.h"
#include "node/replication/control/policy.h"
#include "node/replication/groups/groups.h"

namespace holdfast::node {

class DestinationAutoPause {
 public:
  explicit DestinationAutoPause(const NodeEnv& env) : env_(env) {}

  // Takes the result of an attempt with mail from `sender`, a reverse-path. Returns whether it
  // has a refusal that a pause covers.
  bool Observe(const std::string& destination, std::string_view sender,
               const AttemptReport& report);

  // Whether the destination last rejected all senders. It then gets one attempt at a time.
  bool IsOnTrial(std::string_view destination) const {
    return watch_.Refuses(destination) && !env_.level.Has(Feature::kTestedPauses) &&
           env_.policy.Current()->settings().pause_when_refused;
  }
  // Increases whenever IsOnTrial() changes for a destination.
  uint64_t changes() const { return watch_.changes(); }

 private:
  // Adopts a block that another node, or this node before a restart, has detected, unless the
  // destination has accepted mail from this node since.
  void TakeOver(const std::string& destination, const std::string& sender);
  bool IsKnownToRefuse(const PausedMail& mail) const;
  void NoteTaken(const std::string& destination, const std::string& sender);
  void Pause(const PausedMail& mail, const smtp::Answer& answer);

  const NodeEnv env_;
  RefusalWatch watch_;
  PauseStore pause_store_{env_};
  // When this node last delivered mail covered by an automatic pause, by the pause's name.
  std::map<std::string, absl::Time> taken_;
};

}  // namespace holdfast::node
