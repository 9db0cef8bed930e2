#include "node/outbound/suppression/send_check.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/log.h"
#include "base/text.h"
#include "node/outbound/suppression/suppression_table.h"
#include "node/outbound/suppression/token_keys.h"
#include "node/replication/tables/table_store.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kAttemptWaitMax = absl::Seconds(2);
constexpr absl::Duration kRequestInterval = absl::Seconds(1);
// The replica is confirmed only while bulk mail is being sent.
constexpr absl::Duration kBulkRemembered = absl::Minutes(1);
// The first key is created within moments, unless an election intervenes. Without one after this
// time, mail is deferred at once. The shorter time applies if this node has no secrets key.
constexpr absl::Duration kFirstKeyWait = absl::Minutes(5);
constexpr absl::Duration kSecretsKeyWait = absl::Seconds(6);

}  // namespace

bool SendCheck::IsCurrent() const {
  return clock_.SinceBoot() - absl::Microseconds(confirmed_us_->load()) <= kSuppressionStalenessMax;
}

bool SendCheck::bulk_must_wait() const {
  return clock_.SinceBoot() - bulk_seen_ < kBulkRemembered && !IsCurrent();
}

void SendCheck::Confirm() {
  const absl::Duration now = clock_.SinceBoot();
  if (now - asked_ < kRequestInterval) return;
  asked_ = now;
  tables_.ReadCurrent([confirmed = confirmed_us_, now](const absl::Status& status) {
    if (status.ok()) confirmed->store(absl::ToInt64Microseconds(now));
  });
}

bool SendCheck::WaitsForKey() {
  if (keys_ == nullptr || keys_->any()) return false;
  const absl::Duration now = clock_.SinceBoot();
  key_awaited_since_ = std::min(key_awaited_since_, now);
  const absl::Duration waited = now - key_awaited_since_;
  return waited < kSecretsKeyWait || (waited < kFirstKeyWait && keys_->may_create());
}

bool SendCheck::HasOrigin(const MailOrigin& origin) {
  const std::string id = origin.Id();
  if (FindOrigin(tables_.reader(), id).value_or(std::nullopt)) return true;
  if (!origins_proposed_.emplace(id, clock_.SinceBoot()).second) return false;
  TableBatch batch;
  PutOrigin(origin, batch);
  // The replica shows the result. After a failure, a later attempt proposes it again.
  tables_.Write(std::move(batch), [](const absl::StatusOr<uint64_t>&) {});
  return false;
}

bool SendCheck::IsReady(const MailOrigin& origin, const RecentOutcomes::Flow& flow,
                        bool needs_tokens) {
  if (origin.bulk) {
    bulk_seen_ = clock_.SinceBoot();
    Confirm();
    if (outcomes_->AwaitsVerdict(flow, bulk_seen_)) return false;
  }
  if (needs_tokens && (!HasOrigin(origin) || WaitsForKey())) return false;
  return !origin.bulk || IsCurrent();
}

void SendCheck::Await(const MailOrigin& origin, const StreamSettings* stream,
                      const RecentOutcomes::Flow& flow, std::function<void(bool)> done) {
  const bool needs_tokens = stream != nullptr && NeedsTokens(*stream);
  if (IsReady(origin, flow, needs_tokens)) return done(true);
  waiting_.push_back(
      {origin, flow, needs_tokens, clock_.SinceBoot() + kAttemptWaitMax, std::move(done)});
}

void SendCheck::Tick() {
  const absl::Duration now = clock_.SinceBoot();
  if (now - bulk_seen_ < kBulkRemembered) Confirm();
  std::erase_if(origins_proposed_,
                [now](const auto& one) { return now - one.second >= kRequestInterval; });
  for (Waiting& one : std::exchange(waiting_, {})) {
    const bool ready = IsReady(one.origin, one.flow, one.needs_tokens);
    if (!ready && now < one.until) {
      waiting_.push_back(std::move(one));
      continue;
    }
    if (!ready && one.origin.bulk && !IsCurrent() && now >= next_warning_) {
      next_warning_ = now + kBulkRemembered;
      Log(LogLevel::kWarn, "suppression_table_stale", {{"stream", one.origin.stream}});
    }
    one.done(ready);
  }
}

absl::StatusOr<std::string> SendCheck::WhySuppressed(const CheckedMail& mail,
                                                     std::string_view address,
                                                     const SuppressionRules& rules) const {
  HOLDFAST_ASSIGN_OR_RETURN(const std::optional<Suppression> row,
                            FindSuppression(tables_.reader(), address, mail, rules, clock_.Now()));
  if (!row) return "";
  return format("In the suppression table since {}: {}",
                absl::FormatTime("%Y-%m-%d", row->since, absl::UTCTimeZone()),
                ToString(row->reason));
}

absl::StatusOr<SendCheck::Verdict> SendCheck::Check(
    const MailOrigin& origin, const StreamSettings* stream, const queue::QueueId& queue_id,
    std::string_view address, const std::optional<std::string>& sender) const {
  const absl::Time now = clock_.Now();
  const std::string hash = AddressHash(address);
  Verdict verdict;
  HOLDFAST_ASSIGN_OR_RETURN(verdict.counted,
                            HasDoubtfulRefusal(tables_.reader(), hash, origin.owner));
  if (!verdict.counted && !origin.mailing.empty()) {
    HOLDFAST_ASSIGN_OR_RETURN(verdict.counted, CountsFullMailbox(tables_.reader(), hash, origin));
  }
  if (stream == nullptr || (!origin.bulk && !NeedsTokens(*stream))) return verdict;
  HOLDFAST_ASSIGN_OR_RETURN(
      RecipientTokens tokens,
      MakeRecipientTokens(keys_, *stream, origin, queue_id, address, sender, now));
  verdict.tokens = std::make_shared<const RecipientTokens>(std::move(tokens));
  return verdict;
}

}  // namespace holdfast::node
