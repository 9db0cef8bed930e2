#include "tests/sim/mixed_checker.h"

#include <algorithm>
#include <charconv>
#include <utility>
#include <vector>

#include "base/text.h"
#include "queue/state/dead_letters.h"
#include "queue/state/kept_copies.h"

namespace holdfast::raft_test {
namespace {

using Delivery = MixedHosts::Delivery;

constexpr absl::Duration kUnrelatedDelayMax = absl::Minutes(1);
constexpr absl::Duration kAfterRepairMax = absl::Minutes(16);
// An attempt that a crash interrupts is repeated a minute after the failure is noticed.
constexpr absl::Duration kAfterCrashMax = absl::Minutes(2);
constexpr absl::Duration kRetryWaitMax = absl::Minutes(72);  // The default, with its jitter.
constexpr absl::Duration kFirstDigestMax = absl::Hours(1);
constexpr absl::Duration kQuarantineMin = absl::Hours(30 * 24 - 1);
// A day, less the time that the former digest may have been queued.
constexpr absl::Duration kDigestDistanceMin = absl::Hours(23);
constexpr std::string_view kDigestField = "\r\nX-Holdfast-Digest:";

uint64_t DigestCountOf(std::string_view digest, std::string_view name) {
  const size_t at = digest.find(name, digest.find(kDigestField));
  uint64_t count = 0;
  if (at == std::string_view::npos) return count;
  std::from_chars(digest.data() + at + name.size(), digest.data() + digest.size(), count);
  return count;
}

// The sum of its lines "and N more", which end a domain's list at its share of the digest.
uint64_t DigestOverflowOf(std::string_view digest) {
  constexpr std::string_view kLine = "\r\n  and ";
  uint64_t sum = 0;
  for (size_t at = 0; (at = digest.find(kLine, at)) != std::string_view::npos;) {
    uint64_t count = 0;
    at += kLine.size();
    std::from_chars(digest.data() + at, digest.data() + digest.size(), count);
    sum += count;
  }
  return sum;
}

}  // namespace

std::string MixedChecker::Refusal(const RemoteStep& step) {
  if (step.recipients.empty()) return "";
  const std::string& address = step.recipients.front();
  if (step.server == kMixedServers) {
    if (address == kMixedPostmaster && step.content.find(kDigestField) != std::string_view::npos) {
      OnDigest(step.content);
    }
    const auto about = messages_.find(TokenOf(address));
    const bool refuses =
        about != messages_.end() && about->second.dsn == MixedMessage::Dsn::kRefused;
    return refuses ? "550 5.1.1 User unknown" : "";
  }
  const auto found = recipients_.find(RecipientKey(step.sender, address));
  if (found == recipients_.end()) return parts_.hosts.Refusal(step, {});  // A probe.
  Recipient& recipient = found->second;
  if (recipient.message->is_quarantined) Fail(found->first, "is attempted in quarantine");
  recipient.was_blocked |= parts_.hosts.Blocks(step);
  parts_.counts["steps at a second host"] += step.at_second_host;
  parts_.counts["steps of a refused sender"] +=
      parts_.hosts.RefusesSender(step.server, *recipient.message);
  return parts_.hosts.Refusal(step, *recipient.message);
}

void MixedChecker::OnEvent(const queue::Event& event) {
  if (const auto* accepted = std::get_if<queue::MessageAccepted>(&event)) {
    OnAccepted(accepted->message);
  } else if (const auto* deferred = std::get_if<queue::RecipientDeferred>(&event)) {
    if (deferred->message.is_notice) return;
    Recipient& recipient =
        recipients_.at(RecipientKey(deferred->message.sender, deferred->address));
    recipient.last_reply = deferred->reply.text;
    recipient.next_retry = now() + std::min(deferred->next_due - deferred->at, kRetryWaitMax);
  } else if (const auto* ended = std::get_if<queue::RecipientFinal>(&event)) {
    if (!ended->message.is_notice)
      OnEnded(RecipientKey(ended->message.sender, ended->address), *ended);
  }
}

void MixedChecker::OnAccepted(const queue::MessageFacts& facts) {
  if (facts.is_notice) {
    if (facts.message_id.empty() || notices_.emplace(facts.message_id, facts.queue_id).second)
      return;
    return parts_.shared.checker.Fail(format("the message {} is created twice", facts.message_id));
  }
  const MixedMessage& message = messages_.at(TokenOf(facts.sender));
  for (const MixedMailbox& mailbox : message.to) {
    const std::string key = RecipientKey(facts.sender, mailbox.Address());
    recipients_[key] = {&message, mailbox, facts.queue_id, parts_.hosts.Expected(message, mailbox)};
    recipients_[key].accepted = now();
    if (message.is_quarantined) ExpectDigest(key);
    if (checks_.delay) CheckDelay(key, 1);
  }
}

void MixedChecker::CheckDelay(const std::string& key, int minutes) {
  parts_.shared.loop.After(kUnrelatedDelayMax, [this, key, minutes] {
    const Recipient& recipient = recipients_.at(key);
    if (recipient.has_ended || recipient.expected != Delivery::kAtOnce) return;
    const bool awaits_trial = recipient.mailbox.is_hosted() && parts_.hosts.has_other_sender() &&
                              parts_.was_paused(recipient.mailbox.domain);
    if (awaits_trial && minutes < 3) return CheckDelay(key, minutes + 1);
    Fail(key, "is delayed by more than a minute, although its mailbox and domain work");
  });
}

void MixedChecker::OnEnded(const std::string& key, const queue::RecipientFinal& ended) {
  Recipient& recipient = recipients_.at(key);
  recipient.has_ended = true;
  recipient.last_reply = ended.reply.text;
  ++parts_.counts[std::string(queue::RecipientEndName(ended.end))];
  if (recipient.message->is_quarantined) return OnQuarantineEnded(key);
  if (ended.end == queue::RecipientEnd::kDelivered) {
    if (recipient.message->is_paused) ++parts_.counts["delivered after a mass failure"];
    if (recipient.expected == Delivery::kAfterRepair) ++parts_.counts["delivered after the repair"];
    if (recipient.was_blocked && !repaired_) ++parts_.counts["moved to another node"];
    return;
  }
  if (recipient.expected == Delivery::kAtOnce)
    return Fail(key, "fails, although its mailbox works");
  if (recipient.expected == Delivery::kAfterRepair && checks_.repair) {
    return Fail(key, "fails instead of waiting for the repair");
  }
  const MixedMessage::Dsn dsn = recipient.message->dsn;
  if (!checks_.reported || dsn == MixedMessage::Dsn::kDelivered) return;
  const std::optional<queue::rows::DeadLetter> letter = DeadLetterOf(recipient);
  if (!letter) return Fail(key, "has neither a DSN nor a dead letter");
  if (dsn != MixedMessage::Dsn::kDeclined) ExpectDigest(key);
}

void MixedChecker::OnQuarantineEnded(const std::string& key) {
  const Recipient& recipient = recipients_.at(key);
  if (now() - recipient.accepted < kQuarantineMin) return Fail(key, "leaves the quarantine early");
  if (recipient.needs_digest) return Fail(key, "is in no digest during its quarantine");
  const std::optional<queue::rows::DeadLetter> letter = DeadLetterOf(recipient);
  if (!letter || letter->end() != queue::rows::DeadLetter::QUARANTINED) {
    return Fail(key, "has no dead letter after its quarantine");
  }
  ExpectDigest(key);
}

void MixedChecker::ExpectDigest(const std::string& key) {
  recipients_.at(key).needs_digest = true;
  if (std::exchange(digest_is_due_, true)) return;
  parts_.shared.loop.After(kFirstDigestMax, [this, key] {
    if (!digest_at_) Fail(key, "is in no digest after an hour");
  });
}

void MixedChecker::OnDigest(std::string_view content) {
  if (content == digest_) return;  // After an attempt in doubt.
  if (digest_at_ && now() - *digest_at_ < kDigestDistanceMin) {
    return parts_.shared.checker.Fail("the postmaster gets two digests in one day");
  }
  digest_ = content;
  digest_at_ = now();
  ++parts_.counts["digests"];
  std::vector<Recipient*> spam;
  std::vector<Recipient*> unlisted;
  uint64_t lapsed = DigestCountOf(content, "before the quarantine expired: ");
  for (auto& [key, recipient] : recipients_) {
    const bool is_quarantined = recipient.message->is_quarantined;
    if (is_quarantined && recipient.has_ended && lapsed > 0) {
      --lapsed;
      parts_.counts["expired quarantines"] += std::exchange(recipient.needs_digest, false);
    }
    if (!recipient.needs_digest ||
        (is_quarantined ? recipient.has_ended : !DeadLetterOf(recipient)))
      continue;
    const std::string line =
        format("{} from <{}> to <{}>", recipient.queue_id.text(),
               SenderOf(recipient.message->token), recipient.mailbox.Address());
    if (content.find(line) != std::string_view::npos) {
      recipient.needs_digest = false;
      ++parts_.counts["listed in a digest"];
    } else if (recipient.message->is_spam && DeadLetterOf(recipient)->cause().spam()) {
      spam.push_back(&recipient);
    } else {
      unlisted.push_back(&recipient);
    }
  }
  for (const auto& [some, count] : {std::pair(spam, DigestCountOf(content, " spam=")),
                                    std::pair(unlisted, DigestOverflowOf(content))}) {
    if (count < some.size()) continue;
    for (Recipient* recipient : some) recipient->needs_digest = false;
    parts_.counts["counted in a digest"] += some.size();
  }
}

void MixedChecker::OnRepair() {
  repaired_ = true;
  if (!checks_.repair) return;
  for (const auto& [key, recipient] : recipients_) {
    if (recipient.has_ended || recipient.expected == Delivery::kNotRequired) continue;
    ExpectEnd(key, std::max(now() + kAfterRepairMax, recipient.next_retry + absl::Minutes(1)));
  }
}

void MixedChecker::ExpectEnd(const std::string& key, absl::Duration deadline) {
  parts_.shared.loop.At(deadline, [this, key] {
    if (recipients_.at(key).has_ended) return;
    if (now() < crashed_at_ + kAfterCrashMax) return ExpectEnd(key, crashed_at_ + kAfterCrashMax);
    Fail(key, "still waits after the repair");
  });
}

bool MixedChecker::AwaitsDelivery() const {
  return checks_.repair && std::any_of(recipients_.begin(), recipients_.end(), [](const auto& one) {
           return !one.second.has_ended && one.second.expected != Delivery::kNotRequired;
         });
}

std::string MixedChecker::Unreported() const {
  for (const auto& [key, recipient] : recipients_) {
    if (recipient.needs_digest) return format("{} is in no digest ({})", key, recipient.last_reply);
  }
  return "";
}

std::optional<queue::rows::DeadLetter> MixedChecker::DeadLetterOf(
    const Recipient& recipient) const {
  for (uint32_t group = 1; group <= parts_.queue_groups; ++group) {
    const queue::MemoryTables& rows = parts_.mail.rows(GroupId(group));
    for (const queue::CopyKey& key : queue::ListDeadLetters(rows, recipient.queue_id)) {
      const auto copy = queue::ReadCopy(rows, key);
      if (copy.ok() && key.address == recipient.mailbox.Address()) return copy->letter();
    }
  }
  return std::nullopt;
}

void MixedChecker::Fail(const std::string& key, std::string_view what) const {
  const Recipient& recipient = recipients_.at(key);
  parts_.shared.checker.Fail(
      format("{} {} ({}: {})", key, what, recipient.queue_id.text(), recipient.last_reply));
}

}  // namespace holdfast::raft_test
