// tests/sim/mixed_checker.h
// MixedChecker answers for MixedHosts, and checks what the relay makes of their replies:
//
//   reported   a recipient is delivered, or its sender gets or has declined a DSN, or it is a dead
//              letter that a digest lists (or counts: spam, and the rest of a full list). The first
//              digest arrives within an hour, and later ones at most once a day
//   delay      mail for a working mailbox at a working domain is delivered within a minute, also if
//              one node's address is blocked. If a refused sender has paused a hosted domain,
//              which cannot pause that sender alone, the limit is three trials
//   repair     waiting mail is delivered within 16 minutes of the repair, or at its next retry
//   quarantine such mail is never attempted. A digest lists it, it becomes a dead letter after 30
//              days, and a digest counts that
//
// It reads digests as the postmaster receives them. MailChecker counts the DSNs.
// Threads: one. Lifetime: everything in Parts outlives it. Errors: go to the HostChecker.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include <functional>
#include "proto/queue_rows.pb.h"
#include "tests/sim/host_node.h"
#include "tests/sim/mixed_hosts.h"

namespace holdfast::raft_test {

struct MixedChecks {
  bool reported = true;
  bool delay = true;
  bool repair = true;
};

// How often something has happened, by its description.
using MixedCounts = std::map<std::string, uint64_t>;

class MixedChecker final : public RemoteScript {
 public:
  struct Parts {
    SimShared shared;
    const MixedHosts& hosts;
    MailChecker& mail;
    MixedCounts& counts;
    uint32_t queue_groups = 0;
    std::function<bool(size_t domain)> was_paused;  // In the last minute.
  };

  MixedChecker(Parts parts, const MixedChecks& checks)
      : parts_(std::move(parts)), checks_(checks) {}

  size_t ServerOf(size_t domain) const override { return domain / kDomainsPerServer; }
  std::optional<uint16_t> SecondHostOf(size_t server) const override {
    return parts_.hosts.SecondHostOf(server);
  }
  std::string Refusal(const RemoteStep& step) override;

  void OnSubmit(const MixedMessage& message) { messages_[message.token] = message; }
  void OnEvent(const queue::Event& event);
  void OnRepair();
  void OnCrash() { crashed_at_ = now(); }

  // Whether mail that must be delivered is still queued.
  bool AwaitsDelivery() const;
  // Whether the hour for the first digest has begun, and none has arrived.
  bool AwaitsFirstDigest() const { return digest_is_due_ && !digest_at_; }
  // A recipient that has failed without anybody being told so far; empty if there is none.
  std::string Unreported() const;

 private:
  struct Recipient {
    const MixedMessage* message = nullptr;
    MixedMailbox mailbox;
    queue::QueueId queue_id;
    MixedHosts::Delivery expected = MixedHosts::Delivery::kAtOnce;
    bool was_blocked = false;
    bool has_ended = false;
    bool needs_digest = false;
    std::string last_reply = "not attempted";
    absl::Duration accepted = absl::ZeroDuration();
    absl::Duration next_retry = absl::ZeroDuration();
  };

  void OnAccepted(const queue::MessageFacts& facts);
  void CheckDelay(const std::string& key, int minutes);
  void OnEnded(const std::string& key, const queue::RecipientFinal& ended);
  void OnQuarantineEnded(const std::string& key);
  void ExpectEnd(const std::string& key, absl::Duration deadline);
  void ExpectDigest(const std::string& key);
  void OnDigest(std::string_view content);
  std::optional<queue::rows::DeadLetter> DeadLetterOf(const Recipient& recipient) const;
  void Fail(const std::string& key, std::string_view what) const;
  absl::Duration now() const { return parts_.shared.loop.now(); }

  const Parts parts_;
  const MixedChecks checks_;
  std::map<uint64_t, MixedMessage> messages_;    // By token.
  std::map<std::string, Recipient> recipients_;  // Those that were queued, by RecipientKey().
  bool repaired_ = false;
  absl::Duration crashed_at_ = -absl::InfiniteDuration();
  bool digest_is_due_ = false;
  std::optional<absl::Duration> digest_at_;
  std::string digest_;                             // The last one.
  std::map<std::string, queue::QueueId> notices_;  // Mail that the relay wrote, by Message-ID.
};

}  // namespace holdfast::raft_test
