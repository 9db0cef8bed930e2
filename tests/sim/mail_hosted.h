// tests/sim/mail_hosted.h
// MailHosted makes d0.test a hosted domain whose recipients are verified at its primary, once
// the cluster has begun. The primary then goes down, returns without its
// mailboxes, and is repaired, while all other faults go on.
//
//   guard         no existing recipient bounces as unknown
//   verification  no node answers RCPT for an existing address with 5xx
//   the end       an operator or a trial has ended each pause, and all nodes see the primary up
//
// Threads: one. Lifetime: outlives the nodes' lives.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/mail_node.h"

namespace holdfast::raft_test {

class MailHosted {
 public:
  struct Counts {
    uint64_t outages = 0;
    uint64_t empty_refusals = 0;  // By the primary, while it had no mailboxes.
    uint64_t pauses_lifted = 0;
    uint64_t accepted = 0;  // Answers to RCPT.
    uint64_t refused = 0;
    uint64_t deferred = 0;
  };
  struct Parts {
    SimShared shared;
    std::vector<std::unique_ptr<HostNode>>& nodes;
    MailRemotes& remotes;
    MailChecker& mail;
    std::function<std::string()> draw_policy;  // Without Profile().
  };

  // With `skips_outage` the primary loses its mailboxes without ever being down. No guard can see
  // that, so the checks must fail.
  MailHosted(Parts parts, uint64_t seed, bool skips_outage)
      : parts_(std::move(parts)), rng_(seed), skips_outage_(skips_outage) {}

  // Acts until the run ends. Heal() is called when the other faults heal.
  void Begin();
  void Heal();
  // The lines that every new policy needs from now on; empty until the cluster has begun.
  std::string Profile() const;
  // What is not so yet.
  std::string Unsettled() const;
  Counts counts() const;

 private:
  enum class Phase { kUnhosted, kUp, kDown, kKnownDown, kEmpty, kRepaired };

  void Schedule();
  void Act(MailNode& node);
  void Host(MailNode& node);
  void Enter(Phase phase, uint64_t seconds_min, uint64_t seconds_max);
  void AdvancePrimary(MailNode& node);
  void AskRecipient(MailNode& node);
  void LiftPauses(MailNode& node);
  void CheckEvent(const queue::Event& event) const;

  const Parts parts_;
  Random rng_;
  const bool skips_outage_;
  bool has_level_ = false;
  bool healed_ = false;
  Phase phase_ = Phase::kUnhosted;
  absl::Duration phase_until_;
  Counts counts_;
};

}  // namespace holdfast::raft_test
