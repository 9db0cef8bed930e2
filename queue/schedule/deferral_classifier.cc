#include "queue/schedule/deferral_classifier.h"

#include <algorithm>
#include <utility>

namespace holdfast::queue {
namespace {

// The rounds of refusals that refute a doubtful reply.
constexpr uint32_t kRoundsUnconfirmed = 2;
constexpr uint32_t kRoundsConfirmed = 4;
// After so many retries in a row, such a reply is a closure and not greylisting.
constexpr uint32_t kRetriesToClose = 8;
constexpr double kDeferredPartAttempts = 30;
constexpr absl::Duration kConclusionLifetime = absl::Hours(1);

}  // namespace

void DeferralClassifier::OnDelivery(const ReceiverFeedback& feedback, absl::Duration now) {
  longest_session_ = std::max(longest_session_, feedback.messages);
  if (feedback.messages > ended_after_) ended_in_a_row_ = 0;
  is_confirmed_ |= feedback.extra_attempts > 0 && now - suspected_at_ < absl::Minutes(1);
  retries_deferred_ = 0;
  if (feedback.attempts > 0) return;
  deferred_part_ -= deferred_part_ / kDeferredPartAttempts;
  has_accepted_new_mail_ = true;
  last_signature_ = 0;
}

bool DeferralClassifier::IsMessageLimit(const Deferral& deferral, absl::Duration now) {
  if (deferral.messages_before == 0 || deferral.was_repeated) return false;
  if (!deferral.ends_session && deferral.words != Deferral::Words::kLimit) return false;
  if (std::exchange(ended_after_, deferral.messages_before) != ended_after_) ended_in_a_row_ = 0;
  const bool is_longest = ended_after_ >= longest_session_ && deferral.ends_session;
  // One such reply may also be a timeout or a restart.
  if (++ended_in_a_row_ < (is_longest ? 2 : 4)) return is_longest;
  longest_session_ = messages_max_ = ended_after_;
  messages_max_until_ = now + kConclusionLifetime;
  return true;
}

bool DeferralClassifier::ConcernsOneMailbox(const ReceiverFeedback& feedback, absl::Duration now) {
  const bool is_same = std::exchange(lone_mailbox_, feedback.mailbox) == feedback.mailbox;
  // Several messages for one mailbox count, or all of them would be offered at full speed.
  return now - std::exchange(lone_mailbox_at_, now) > absl::Minutes(1) ||
         (is_same && feedback.attempts > 0) || feedback.attempts >= 2;
}

bool DeferralClassifier::IsWidespread(const ReceiverFeedback& feedback,
                                      const Circumstances& around) {
  const uint64_t signature = feedback.deferral->signature;
  if (feedback.attempts > 0) return around.is_throttled || ++retries_deferred_ >= kRetriesToClose;
  const bool is_second = std::exchange(last_signature_, signature) == signature;
  deferred_part_ += (1 - deferred_part_) / kDeferredPartAttempts;
  if (around.now >= refuted_until_) tolerated_part_ = 0;
  if (around.is_throttled) return true;
  if (signature == refuted_signature_ && deferred_part_ <= tolerated_part_) return false;
  if (is_confirmed_ && signature == suspect_signature_) return true;
  if (!is_second || !around.has_worked || !has_accepted_new_mail_) return false;
  suspect_signature_ = signature;
  is_confirmed_ = false;
  suspected_at_ = around.now;
  return true;
}

Throttling DeferralClassifier::Classify(const ReceiverFeedback& feedback,
                                        const Circumstances& around) {
  const Deferral& deferral = *feedback.deferral;
  const bool is_greeting = deferral.stage == Deferral::Stage::kGreeting;
  const bool is_first_mail =
      deferral.stage == Deferral::Stage::kMail && deferral.messages_before == 0;
  // A limit of connections refuses only new sessions, and one of messages only old ones.
  (is_first_mail ? new_session_signature_ : old_session_signature_) = deferral.signature;
  const bool is_known_rate =
      deferral.signature == rate_signature_ ||
      (!is_greeting && deferral.limit == Deferral::Limit::kRate) ||
      (new_session_signature_ == old_session_signature_ && deferral.ends_session);
  const bool is_limit = is_known_rate || deferral.words == Deferral::Words::kLimit;
  if (deferral.limit == Deferral::Limit::kUnclear && !is_known_rate &&
      IsMessageLimit(deferral, around.now)) {
    return Throttling::kMessagesPerConnection;
  }
  const bool may_be_surplus = is_greeting || (is_first_mail && (deferral.ends_session || is_limit));
  // Mail that is refused again and again is not refused for the connections of other mail.
  const bool is_repeat = !is_greeting && feedback.extra_attempts >= 2;
  if (around.has_other_connections && !is_repeat &&
      (deferral.names_connections() ||
       (may_be_surplus && !is_known_rate &&
        (around.has_worked || deferral.words != Deferral::Words::kOther)))) {
    return Throttling::kConnections;
  }
  if (deferral.words == Deferral::Words::kOther) return Throttling::kNone;
  // The backoff of an unreachable host deals with the outage of a smarthost.
  if (is_greeting && !is_limit && around.is_configured && !around.has_worked)
    return Throttling::kNone;
  if (is_greeting) return is_limit ? Throttling::kRate : Throttling::kUnavailable;
  if (deferral.is_doubtful()) {
    if (!IsWidespread(feedback, around)) return Throttling::kNone;
  } else if (deferral.stage == Deferral::Stage::kLater && !around.is_throttled &&
             ConcernsOneMailbox(feedback, around.now)) {
    return Throttling::kOneMailbox;
  }
  // Behind NAT, other nodes may have all connections: such a refusal is not always about rate.
  if ((may_be_surplus && !is_known_rate) || deferral.names_connections()) return Throttling::kRate;
  // Sessions that began together also reach a rate limit together.
  if (deferral.signature != rate_signature_ &&
      messages_max_until_ - around.now > kConclusionLifetime - absl::Seconds(5)) {
    messages_max_until_ = around.now;
  }
  rate_signature_ = deferral.signature;
  return Throttling::kRate;
}

bool DeferralClassifier::Refutes(const Deferral& deferral, bool is_closed, bool rate_held,
                                 absl::Duration now) {
  if (!deferral.is_doubtful()) return false;
  if (is_closed && (is_confirmed_ || retries_deferred_ >= kRetriesToClose)) return false;
  if (rate_held) doubts_ = 0;
  if (++doubts_ < (is_confirmed_ ? kRoundsConfirmed : kRoundsUnconfirmed)) return false;
  doubts_ = 0;
  has_accepted_new_mail_ = false;
  deferred_part_ = 0;
  tolerated_part_ = (1 + tolerated_part_) / 2;
  rate_signature_ = 0;
  refuted_signature_ = deferral.signature;
  refuted_until_ = now + kConclusionLifetime;
  return true;
}

}  // namespace holdfast::queue
