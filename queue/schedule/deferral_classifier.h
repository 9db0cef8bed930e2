// queue/schedule/deferral_classifier.h
// DeferralClassifier decides from its circumstances what a temporary refusal means for one source
// address at one receiver, because receivers word their limits freely.
//
//   The greeting or a session's first MAIL, while other connections are open   connections
//   A 421 after as many messages as any connection has carried                 messages on one
//   Words about a limit, or a 421 soon after a delivery                        rate
//   The same unknown reply for several mailboxes, amid deliveries              rate, until refuted
//
// The last is refuted if the reply stays with the same messages, as with greylisting, or comes at
// ever lower rates. It is then ignored, unless it becomes more frequent.
// Threads: as its owner; pure. Times are since boot.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <optional>
#include <vector>

#include "queue/schedule/receiver_types.h"

namespace holdfast::queue {

class DeferralClassifier {
 public:
  struct Circumstances {
    bool is_configured = false;
    bool has_other_connections = false;
    bool has_worked =
        false;  // The receiver has accepted mail from this address in the last minute.
    absl::Duration now = {};
  };

  void OnDelivery(const ReceiverFeedback& feedback);
  // `feedback` has a deferral.
  Throttling Classify(const ReceiverFeedback& feedback, const Circumstances& around);
  struct Round {
    uint32_t number = 0;      // Since the last delivery.
    double rate = 0;          // In force.
    bool was_closed = false;  // For long, before that delivery.
  };
  // Call for the first refusal of each round of kRate. True: the reply is not about rate after all.
  bool Refutes(const ReceiverFeedback& feedback, const Round& round, absl::Duration now);
  // Call for each refused probe. True: other mail is to be offered at once, because the reply may
  // concern only this message.
  bool WantsComparison(const ReceiverFeedback& feedback);
  // True, once, if the receiver has accepted nothing and refused only one other domain.
  bool AdmitSecondDomain(uint64_t domain);

  bool IsSuspect(const Deferral& deferral) const {
    return deferral.signature == suspect_signature_;
  }
  // Of the reply that is known to be about rate; 0: none.
  uint64_t rate_signature() const { return rate_signature_; }
  // The receiver's limit of messages on one connection, or UINT32_MAX.
  uint32_t MessagesMax(absl::Duration now) const {
    return now < messages_max_until_ ? messages_max_ : UINT32_MAX;
  }

 private:
  bool IsMessageLimit(const Deferral& deferral, absl::Duration now);
  bool ConcernsOneDomain(const ReceiverFeedback& feedback);
  bool ConcernsOneMailbox(const ReceiverFeedback& feedback, absl::Duration now);
  void CountFirstAttempt(bool is_deferred);
  bool IsWidespread(const ReceiverFeedback& feedback, const Circumstances& around);

  uint64_t rate_signature_ = 0;
  uint32_t longest_session_ = 0;  // In messages.
  uint32_t ended_after_ = 0;      // The same for the last sessions that the receiver ended.
  uint32_t ended_in_a_row_ = 0;
  uint32_t messages_max_ = 0;
  absl::Duration messages_max_until_ = -absl::InfiniteDuration();
  // The latest domains with a delivery, and with deferrals but no delivery.
  std::vector<uint64_t> served_domains_;
  std::vector<uint64_t> deferred_domains_;
  std::optional<uint64_t> unserved_domain_;  // The last that had several.
  uint64_t lone_mailbox_ = 0;
  absl::Duration lone_mailbox_at_ = -absl::InfiniteDuration();

  // Unknown replies. Positions are values of `first_deliveries_`.
  uint64_t first_deliveries_ = 0;  // Greylisting accepts only retries, so these do not count.
  uint64_t suspect_signature_ = 0;
  uint64_t suspect_position_ = 0;
  std::vector<uint64_t> suspect_mailboxes_;
  // First attempts in a row that were accepted, or deferred. The longest run of the former.
  uint32_t clean_run_ = 0;
  uint32_t deferred_run_ = 0;
  uint32_t longest_clean_run_ = 0;
  double deferred_part_ = 0;  // Of the latest first attempts.
  // While mail is slowed for such a reply.
  struct Trial {
    uint64_t round_position = 0;
    double round_rate = 0;
    int falling_rounds = 0;
    int preferences = 0;  // New mail was accepted just after a repeat was refused, or the reverse.
    int comparisons = 0;  // Since the last wait.
  };
  Trial trial_;
  double tolerated_part_ = 0;  // For the refuted reply. It grows with each refutation.
  uint64_t refuted_signature_ = 0;
  absl::Duration refuted_until_ = -absl::InfiniteDuration();
};

// Moves `value` to the end of `latest`, which keeps `size_max`. Returns whether it was there.
bool RememberLatest(uint64_t value, size_t size_max, std::vector<uint64_t>* latest);

}  // namespace holdfast::queue
