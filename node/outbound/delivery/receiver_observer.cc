#include "node/outbound/delivery/receiver_observer.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>

#include <algorithm>
#include <functional>
#include <string>
#include <utility>

#include "base/text.h"
#include "smtp/client/answer.h"
#include "smtp/client/refusal.h"

namespace holdfast::node {
namespace {

constexpr uint32_t kFirstProbeOfOneHost = 3;
constexpr int kSignatureWords = 5;
constexpr size_t kDeferralTextBytesMax = 300;

// Words with anything but letters may be addresses, times or ids.
uint64_t SignatureOf(const smtp::RecipientOutcome& one) {
  const smtp::Answer& answer = one.answer;
  std::string text =
      format("{} {} {}", static_cast<int>(one.phase), answer.code, answer.enhanced.ToString());
  const std::string line = answer.lines.empty() ? "" : answer.lines.front();
  int words = 0;
  for (const absl::string_view word : absl::StrSplit(line, ' ', absl::SkipEmpty())) {
    if (!std::all_of(word.begin(), word.end(), absl::ascii_isalpha)) continue;
    text.append(word.data(), word.size());
    if (++words == kSignatureWords) break;
  }
  return std::hash<std::string>()(text) | 1;
}

queue::Deferral::Words WordsOf(const smtp::RecipientOutcome& one, bool has_mailboxes) {
  using Words = queue::Deferral::Words;
  using enum smtp::ReplyCause;
  const smtp::ReplyMeaning& meaning = one.answer.meaning;
  if (one.about == smtp::About::kPace) return Words::kLimit;
  const bool is_vague = meaning.cause == kUnknown || meaning.cause == kServer ||
                        meaning.cause == kPolicy || meaning.cause == kReputation ||
                        (!meaning.certain && meaning.cause == kClientAddress);
  return is_vague && !has_mailboxes && !meaning.rule ? Words::kUnknown : Words::kOther;
}

queue::Deferral::Limit LimitNamedIn(const std::string& reply) {
  using Limit = queue::Deferral::Limit;
  const std::string text = absl::AsciiStrToLower(reply);
  const auto has = [&text](const char* word) { return text.contains(word); };
  if (has("connections") || has("concurrent")) return Limit::kConnections;
  // These may also be about the messages of one session.
  return has("connection") || has("session") || has("too many") ? Limit::kUnclear : Limit::kRate;
}

}  // namespace

std::optional<queue::Deferral> DeferralOf(const smtp::RecipientOutcome& one, bool has_mailboxes) {
  using Stage = queue::Deferral::Stage;
  using Words = queue::Deferral::Words;
  if (one.outcome != smtp::OutcomeClass::kTemporary || !one.answer.from_remote) return std::nullopt;
  queue::Deferral deferral{one.phase < smtp::Phase::kMail    ? Stage::kGreeting
                           : one.phase == smtp::Phase::kMail ? Stage::kMail
                                                             : Stage::kLater,
                           WordsOf(one, has_mailboxes), one.answer.code == smtp::kServiceClosing};
  deferral.blocks_address = one.answer.code < 500 && !one.answer.meaning.rule &&
                            one.answer.meaning.IsCertainly(smtp::ReplyCause::kClientAddress) &&
                            one.answer.meaning.scope != smtp::ReplyScope::kDomain;
  if (deferral.words != Words::kLimit && !deferral.ends_session && !deferral.blocks_address) {
    const bool may_be_rate = one.phase >= smtp::Phase::kMail && deferral.words == Words::kUnknown;
    if (one.answer.code / 100 != 4 || (one.phase > smtp::Phase::kEhlo && !may_be_rate))
      return std::nullopt;
  }
  deferral.signature = SignatureOf(one);
  deferral.text = smtp::Printable(one.answer.ToString(), kDeferralTextBytesMax);
  if (deferral.words == Words::kLimit) deferral.limit = LimitNamedIn(deferral.text);
  return deferral;
}

ReceiverObserver::ReceiverObserver(const AttemptTask& task, const RouteSettings& route)
    : task_(task),
      is_configured_(route.kind != NextHopKind::kMx),
      has_mailboxes_(route.lmtp || task.policy->Hosted(task.destination) != nullptr) {}

void ReceiverObserver::OnDeferral(const smtp::Endpoint& host, queue::Deferral deferral) {
  using Stage = queue::Deferral::Stage;
  using Words = queue::Deferral::Words;
  const queue::ReceiverLease* const lease = task_.lease();
  if (lease == nullptr) return;
  const bool may_be_message_limit = deferral.ends_session && deferral.messages_before > 0 &&
                                    deferral.stage == Stage::kMail &&
                                    deferral.limit == queue::Deferral::Limit::kUnclear;
  const bool is_refusal = deferral.words == Words::kLimit ||
                          (deferral.words == Words::kUnknown && !may_be_message_limit &&
                           (deferral.stage == Stage::kGreeting || deferral.ends_session));
  // The repeat of a throttled message asks a second host, in case only the first is overloaded.
  // So do the first probes after unknown words, whose mail would wait for its retry schedule.
  const uint32_t first_probe = deferral.words == Words::kLimit ? 1 : kFirstProbeOfOneHost;
  const bool is_expected = lease->probe >= first_probe ||
                           (lease->has_worked && (task_.extra_attempts == 0 || refusing_));
  stops_ |= (is_refusal && is_expected && !is_configured_) ||
            (deferral.signature == lease->rate_signature && (is_expected || may_be_message_limit));
  is_surplus_ |= deferral.names_connections();
  stops_ |= deferral.blocks_address && lease->probe > 0;
  if (is_refusal && !may_be_message_limit && !refusing_) refusing_ = host;
  std::optional<queue::Deferral>& first = feedback_.deferral;
  if (first && first->signature == deferral.signature) {
    first->was_repeated |= deferral.messages_before != first->messages_before;
  } else {
    first = std::move(deferral);
  }
}

void ReceiverObserver::OnNoSession(const smtp::Endpoint& host,
                                   const smtp::SessionFailure& failure) {
  std::optional<queue::Deferral> deferral =
      DeferralOf({failure.outcome, failure.phase, failure.answer, failure.about}, has_mailboxes_);
  if (deferral) OnDeferral(host, *std::move(deferral));
}

void ReceiverObserver::OnTransaction(uint32_t messages, smtp::TransactionResult* result) {
  bool is_noted = false;
  for (smtp::RecipientOutcome& one : result->recipients) {
    if (one.outcome == smtp::OutcomeClass::kDelivered) {
      feedback_.delivered = true;
      feedback_.messages = messages;
      working_ = result->remote.endpoint;
      continue;
    }
    smtp::RecipientOutcome heard = one;
    if (one.retry_now && one.answer.from_remote && one.answer.code == smtp::kServiceClosing) {
      heard.answer.meaning = smtp::ClassifyAnswer(one.phase, one.answer);
      const smtp::Refusal refusal = smtp::JudgeRefusal(one.phase, heard.answer, {});
      heard = {refusal.outcome, one.phase, heard.answer, refusal.about, refusal.elsewhere};
    }
    std::optional<queue::Deferral> deferral = DeferralOf(heard, has_mailboxes_);
    if (heard.answer.from_remote && heard.about == smtp::About::kRecipient &&
        (!deferral || !deferral->ends_session))
      working_ = result->remote.endpoint;
    if (!deferral) continue;
    deferral->messages_before = std::max(messages, 1u) - 1;
    if (!std::exchange(is_noted, true)) OnDeferral(result->remote.endpoint, *std::move(deferral));
    if (stops_) one = std::move(heard);
  }
}

std::optional<smtp::Endpoint> ReceiverObserver::bypassed() const {
  return working_ && working_ != refusing_ ? refusing_ : std::nullopt;
}

queue::ReceiverFeedback ReceiverObserver::Feedback(
    const std::vector<smtp::RecipientOutcome>& outcomes) const {
  queue::ReceiverFeedback feedback = feedback_;
  // That host may never have worked.
  if (bypassed() && !task_.lease()->has_worked) feedback.deferral.reset();
  if (!feedback.deferral) return feedback;
  if (feedback.delivered) {
    // The mail was accepted without any wait, so unknown words were not about rate.
    queue::Deferral::Words& words = feedback.deferral->words;
    if (words == queue::Deferral::Words::kUnknown) words = queue::Deferral::Words::kOther;
    return feedback;
  }
  // Another host has answered for the mail, or the attempt was stopped.
  const auto is_deferral = [this](const smtp::RecipientOutcome& one) {
    using Stage = queue::Deferral::Stage;
    using Words = queue::Deferral::Words;
    const queue::Deferral& noted = *feedback_.deferral;
    const std::optional<queue::Deferral> found = DeferralOf(one, has_mailboxes_);
    if (!found || found->stage == Stage::kGreeting) return found.has_value();
    if (noted.stage == Stage::kGreeting) return false;
    // A host that is out of service may send its 421 at any command.
    const bool may_be_down = noted.ends_session && noted.words == Words::kUnknown;
    return !may_be_down || found->ends_session || found->words == Words::kLimit;
  };
  if (std::ranges::none_of(outcomes, is_deferral)) feedback.deferral.reset();
  return feedback;
}

}  // namespace holdfast::node
