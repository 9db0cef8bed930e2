#include "node/security/outbound_auth/token_life.h"

#include <algorithm>

namespace holdfast::node {

TokenLife::Step TokenLife::OnWanted(absl::Duration now, const Want& want) {
  const bool changed = want.secrets != secrets_;
  const bool is_refused = want.refused != 0 && want.refused == number_ && IsOld(now, number_);
  const bool usable = Number(now) != 0 && !is_refused;
  Step step;
  // Changed secrets end the backoff but do not invalidate a good token, because every renewal on
  // any node may rotate the refresh token.
  const bool may_ask = now >= backoff_until_ || changed || want.by_person;
  const bool is_due = !usable || now >= renew_ || want.by_person;
  if (is_due && may_ask && !fetching_) {
    step.fetch = fetching_ = true;
    secrets_ = want.secrets;
  }
  if (usable && !want.by_person) {
    step.answer = Step::Answer::kUse;
  } else if (fetching_) {
    step.answer = Step::Answer::kWait;
  }
  return step;
}

void TokenLife::OnFetched(absl::Duration now, absl::Duration lifetime) {
  fetching_ = false;
  backoff_until_ = -absl::InfiniteDuration();
  ++number_;
  fetched_ = now;
  renew_ = now + lifetime * 0.75;
  // Allow for the duration of a login, and for clock drift.
  ends_ = now + lifetime * 0.95;
}

void TokenLife::OnNotFetched(absl::Duration now, size_t nodes) {
  fetching_ = false;
  backoff_until_ = now + kPause * static_cast<double>(std::max<size_t>(nodes, 1));
}

bool TokenLife::IsOld(absl::Duration now, uint64_t number) const {
  return number != number_ || now >= fetched_ + kPause || now >= ends_;
}

}  // namespace holdfast::node
