#include "queue/schedule/deferral_classifier.h"

#include <algorithm>
#include <utility>

namespace holdfast::queue {
namespace {

constexpr size_t kDomainsRemembered = 16;
constexpr size_t kWidespreadMailboxes = 3;
// Deferrals with more deliveries between them are not widespread.
constexpr uint64_t kWidespreadGap = 25;
constexpr int kFallingRoundsToRefute = 7;
// A round counts twice below this part of the rate before it, or below this rate.
constexpr double kSteepFall = 0.7;
constexpr double kSuspectRateMin = 0.2;
constexpr int kPreferencesToRefute = 2;
constexpr int kComparisonsMax = 2;
// Without one of these runs, an unconfirmed reply has always been there, and closes nothing.
constexpr uint32_t kCleanRunToClose = 8;
constexpr uint32_t kDeferredRunToClose = 30;
constexpr uint32_t kDeferredRunWithoutDelivery = 100;
constexpr uint32_t kUnconfirmedRoundsMax = 2;
constexpr double kDeferredPartAttempts = 50;
constexpr double kToleranceStep = 0.45;
constexpr double kToleratedPartMax = 0.99;
constexpr absl::Duration kConclusionLifetime = absl::Hours(1);

}  // namespace

bool RememberLatest(uint64_t value, size_t size_max, std::vector<uint64_t>* latest) {
  const bool was_there = std::erase(*latest, value) > 0;
  if (latest->size() >= size_max) latest->erase(latest->begin());
  latest->push_back(value);
  return was_there;
}

void DeferralClassifier::CountFirstAttempt(bool is_deferred) {
  clean_run_ = is_deferred ? 0 : clean_run_ + 1;
  // Deferrals return sooner than deliveries, so a wait begins with a run of deliveries.
  if (rate_signature_ == 0 && tolerated_part_ == 0)
    longest_clean_run_ = std::max(longest_clean_run_, clean_run_);
  deferred_run_ = is_deferred ? deferred_run_ + 1 : 0;
  deferred_part_ += ((is_deferred ? 1 : 0) - deferred_part_) / kDeferredPartAttempts;
}

void DeferralClassifier::OnDelivery(const ReceiverFeedback& feedback) {
  longest_session_ = std::max(longest_session_, feedback.messages);
  if (feedback.messages > ended_after_) ended_in_a_row_ = 0;
  if (feedback.attempts == 0) {
    ++first_deliveries_;
    CountFirstAttempt(false);
    if (trial_.comparisons > 0) ++trial_.preferences;
  } else if (feedback.attempts == 1 && feedback.extra_attempts == 1) {
    trial_.preferences = std::max(trial_.preferences - 1, -kPreferencesToRefute);
  }
  trial_.comparisons = 0;
  RememberLatest(feedback.domain, kDomainsRemembered, &served_domains_);
  std::erase(deferred_domains_, feedback.domain);
  if (unserved_domain_ == feedback.domain) unserved_domain_.reset();
}

bool DeferralClassifier::IsMessageLimit(const Deferral& deferral, absl::Duration now) {
  if (deferral.messages_before == 0 || deferral.was_repeated) return false;
  if (!deferral.ends_session && deferral.words != Deferral::Words::kLimit) return false;
  if (std::exchange(ended_after_, deferral.messages_before) != ended_after_) ended_in_a_row_ = 0;
  const bool is_longest = ended_after_ >= longest_session_ && deferral.ends_session &&
                          deferral.signature != rate_signature_;
  // One such reply may also be a timeout or a restart.
  if (++ended_in_a_row_ < (is_longest ? 2 : 4)) return is_longest;
  longest_session_ = messages_max_ = ended_after_;
  messages_max_until_ = now + kConclusionLifetime;
  return true;
}

// Anybody can name a receiver's hosts in the MX records of a domain that it does not serve.
bool DeferralClassifier::ConcernsOneDomain(const ReceiverFeedback& feedback) {
  if (feedback.deferral->stage != Deferral::Stage::kLater ||
      std::ranges::count(served_domains_, feedback.domain) > 0) {
    return false;
  }
  if (feedback.attempts == 0 &&
      RememberLatest(feedback.domain, kDomainsRemembered, &deferred_domains_)) {
    unserved_domain_ = feedback.domain;
  }
  return !served_domains_.empty() && unserved_domain_ == feedback.domain;
}

bool DeferralClassifier::AdmitSecondDomain(uint64_t domain) {
  if (!served_domains_.empty() || deferred_domains_.size() != 1 || deferred_domains_[0] == domain)
    return false;
  served_domains_.push_back(domain);
  return true;
}

bool DeferralClassifier::ConcernsOneMailbox(const ReceiverFeedback& feedback, absl::Duration now) {
  const Deferral& deferral = *feedback.deferral;
  if (deferral.stage != Deferral::Stage::kLater || deferral.signature == rate_signature_ ||
      IsSuspect(deferral))
    return false;
  const bool is_same = std::exchange(lone_mailbox_, feedback.mailbox) == feedback.mailbox;
  // Several messages for one mailbox count, or all of them would be offered at full speed.
  return now - std::exchange(lone_mailbox_at_, now) > absl::Minutes(1) ||
         (is_same && feedback.attempts > 0);
}

bool DeferralClassifier::IsWidespread(const ReceiverFeedback& feedback,
                                      const Circumstances& around) {
  // A smarthost passes on the deferrals of any domain, and an error would slow all mail.
  if (around.is_configured) return false;
  const uint64_t signature = feedback.deferral->signature;
  if (around.now >= refuted_until_) tolerated_part_ = 0;
  if (signature == refuted_signature_ && deferred_part_ <= tolerated_part_) return false;
  // Greylisting may defer all new mail too, but not before RCPT.
  const bool refuses_all =
      feedback.deferral->stage == Deferral::Stage::kMail
          ? deferred_run_ >= kDeferredRunToClose
          : deferred_run_ >= kDeferredRunWithoutDelivery && signature != refuted_signature_;
  const bool is_amid_deliveries = around.has_worked && first_deliveries_ > 0;
  if (feedback.attempts > 0 || !(is_amid_deliveries || refuses_all)) return false;
  const uint64_t gap = first_deliveries_ - std::exchange(suspect_position_, first_deliveries_);
  if (std::exchange(suspect_signature_, signature) != signature || gap > kWidespreadGap) {
    suspect_mailboxes_.clear();
  }
  RememberLatest(feedback.mailbox, kWidespreadMailboxes, &suspect_mailboxes_);
  return suspect_mailboxes_.size() == kWidespreadMailboxes;
}

Throttling DeferralClassifier::Classify(const ReceiverFeedback& feedback,
                                        const Circumstances& around) {
  const Deferral& deferral = *feedback.deferral;
  const bool is_known_rate = deferral.signature == rate_signature_;
  const bool is_limit = is_known_rate || deferral.words == Deferral::Words::kLimit;
  const bool is_greeting = deferral.stage == Deferral::Stage::kGreeting;
  const bool is_first_mail =
      deferral.stage == Deferral::Stage::kMail && deferral.messages_before == 0;
  const bool is_early = is_greeting || (is_first_mail && (deferral.ends_session || is_limit));
  if (IsMessageLimit(deferral, around.now)) return Throttling::kMessagesPerConnection;
  if (is_early && around.has_other_connections && !is_known_rate &&
      (around.has_worked || deferral.words != Deferral::Words::kOther)) {
    return Throttling::kConnections;
  }
  if (deferral.words == Deferral::Words::kOther) return Throttling::kNone;
  if (feedback.attempts == 0) CountFirstAttempt(true);
  if (!around.is_configured && ConcernsOneDomain(feedback)) {
    return is_limit ? Throttling::kOneDomain : Throttling::kNone;
  }
  // The backoff of an unreachable host deals with the outage of a smarthost or primary.
  const bool refuses_session = (is_greeting || deferral.ends_session) && !feedback.delivered;
  if (!is_limit && refuses_session && !around.is_configured) {
    if (is_early || !around.has_worked) return Throttling::kUnavailable;
  } else if (!is_limit && (is_early || !IsWidespread(feedback, around))) {
    return Throttling::kNone;
  }
  // Behind NAT, other nodes may have all connections: an early refusal is not always about rate.
  if (is_early) return Throttling::kRate;
  if (ConcernsOneMailbox(feedback, around.now)) return Throttling::kOneMailbox;
  // Sessions that began together also reach a rate limit together.
  if (!is_known_rate && messages_max_until_ - around.now > kConclusionLifetime - absl::Seconds(5)) {
    messages_max_until_ = around.now;
  }
  if (!is_known_rate) trial_ = {.round_position = trial_.round_position};
  rate_signature_ = deferral.signature;
  return Throttling::kRate;
}

bool DeferralClassifier::WantsComparison(const ReceiverFeedback& feedback) {
  const bool wants = feedback.deferral->signature == suspect_signature_ && feedback.attempts > 0 &&
                     trial_.preferences > -kPreferencesToRefute &&
                     trial_.comparisons < kComparisonsMax;
  trial_.comparisons = wants ? trial_.comparisons + 1 : 0;
  return wants;
}

bool DeferralClassifier::Refutes(const ReceiverFeedback& feedback, const Round& round,
                                 absl::Duration now) {
  const Deferral& deferral = *feedback.deferral;
  if (deferral.words == Deferral::Words::kLimit || deferral.signature != suspect_signature_)
    return false;
  bool is_refuted = trial_.preferences >= kPreferencesToRefute ||
                    (trial_.preferences >= 0 && round.number >= kUnconfirmedRoundsMax &&
                     longest_clean_run_ < kCleanRunToClose && deferred_run_ < kDeferredRunToClose &&
                     feedback.attempts == 0);
  if (round.number == 0 && feedback.attempts == 0) {
    const double before = std::exchange(trial_.round_rate, round.rate);
    const bool is_steep =
        round.rate > 0 && (round.rate < before * kSteepFall || round.rate < kSuspectRateMin);
    trial_.falling_rounds = std::max(trial_.falling_rounds + (is_steep               ? 2
                                                              : round.rate <= before ? 1
                                                                                     : -2),
                                     0);
    const bool accepts_only_retries =
        std::exchange(trial_.round_position, first_deliveries_) == first_deliveries_;
    is_refuted |= trial_.falling_rounds >= kFallingRoundsToRefute;
    if (accepts_only_retries && round.was_closed) {
      is_refuted = true;
      first_deliveries_ = 0;
    }
  }
  if (!is_refuted) return false;
  trial_ = {};
  deferred_part_ = 0;
  longest_clean_run_ = 0;
  tolerated_part_ =
      std::min(tolerated_part_ + (1 - tolerated_part_) * kToleranceStep, kToleratedPartMax);
  refuted_signature_ = std::exchange(rate_signature_, 0);
  refuted_until_ = now + kConclusionLifetime;
  return true;
}

}  // namespace holdfast::queue
