#include "node/outbound/outcomes/destination_auto_pause.h"

#include <utility>
#include <vector>

#include "base/log.h"
#include "base/text.h"
#include "node/outbound/delivery/failure_classes.h"
#include "node/outbound/outcomes/mail_path.h"
#include "smtp/protocol/reply.h"
#include "smtp/protocol/reply_meaning.h"

namespace holdfast::node {
namespace {

constexpr size_t kAnswerBytesMax = 300;

// For this long after a pause expires, one rejection is enough to renew it.
constexpr absl::Duration kTrial = absl::Hours(1);

RefusalWatch::Answer AnswerOf(const smtp::RecipientOutcome& one) {
  using Answer = RefusalWatch::Answer;
  if (one.outcome == smtp::OutcomeClass::kDelivered) return Answer::kTaken;
  if (!RefusesRelayOrSender(one)) return Answer::kOther;
  return IsAboutSender(one.answer.meaning.cause) ? Answer::kRefusesSender : Answer::kRefusesUs;
}

// The explanation for the operator.
std::string_view MeaningOf(const smtp::Answer& answer) {
  const smtp::ReplyExplanation* const known = answer.meaning.explanation;
  if (known != nullptr) return known->meaning;
  return "our IP address is on a blocklist, or has a poor reputation there";
}

PausedMail MailOf(const std::string& destination, const std::string& sender) {
  return {PausedKind::kDestination, destination, sender, ""};
}

}  // namespace

bool DestinationAutoPause::IsKnownToRefuse(const PausedMail& mail) const {
  const std::shared_ptr<const Pauses> pauses = env_.policy.Current()->pauses();
  const node::Pause* const former = pauses == nullptr ? nullptr : pauses->Find(mail);
  // Resuming makes the operator the pause's actor.
  if (former == nullptr || former->actor != kPausedByNode) return false;
  const auto taken = taken_.find(mail.RecordName());
  return env_.clock.Now() < former->until + kTrial &&
         (taken == taken_.end() || taken->second < former->from);
}

void DestinationAutoPause::TakeOver(const std::string& destination, const std::string& sender) {
  if (!watch_.Refuses(destination) && IsKnownToRefuse(MailOf(destination, ""))) {
    watch_.Assume(destination, "");
  }
  if (!watch_.Refuses(destination, sender) && IsKnownToRefuse(MailOf(destination, sender))) {
    watch_.Assume(destination, sender);
  }
}

void DestinationAutoPause::NoteTaken(const std::string& destination, const std::string& sender) {
  const std::shared_ptr<const Pauses> pauses = env_.policy.Current()->pauses();
  if (pauses == nullptr) return;
  std::erase_if(taken_, [&pauses](const auto& one) { return !pauses->Has(one.first); });
  for (const PausedMail& mail : {MailOf(destination, ""), MailOf(destination, sender)}) {
    if (pauses->Find(mail) != nullptr) taken_[mail.RecordName()] = env_.clock.Now();
  }
}

bool DestinationAutoPause::Observe(const std::string& destination, std::string_view reverse_path,
                                   const AttemptReport& report) {
  if (!env_.policy.Current()->settings().pause_when_refused || !env_.level.Has(Feature::kPauses) ||
      env_.level.Has(Feature::kTestedPauses)) {
    return false;
  }
  const std::string sender = SenderDomainOf(reverse_path);
  const smtp::Answer* refusal = nullptr;
  for (const smtp::RecipientOutcome& one : report.outcomes) {
    const RefusalWatch::Answer answer = AnswerOf(one);
    if (answer == RefusalWatch::Answer::kTaken) NoteTaken(destination, sender);
    if (RefusesRelayOrSender(one)) {
      refusal = &one.answer;
      TakeOver(destination, sender);
    }
    const bool is_answer = one.answer.from_remote || answer == RefusalWatch::Answer::kTaken;
    if (is_answer) watch_.OnAnswer(destination, sender, answer);
  }
  if (refusal == nullptr) return false;
  const bool everybody = watch_.Refuses(destination);
  if (!everybody && !watch_.Refuses(destination, sender)) return false;
  Pause(MailOf(destination, everybody ? "" : sender), *refusal);
  return true;
}

void DestinationAutoPause::Pause(const PausedMail& mail, const smtp::Answer& answer) {
  const std::string whose = mail.is_everybodys() ? "this cluster" : mail.sender;
  const std::string reason =
      format("the destination rejects all mail from {}: {}. {}", whose, MeaningOf(answer),
             smtp::Printable(answer.ToString(), kAnswerBytesMax));
  // If the proposal fails, the next such reply repeats it.
  if (!pause_store_.Begin(mail, kAutoPauseDuration, reason, std::nullopt)) return;
  Log(LogLevel::kError, "refused_everywhere",
      {{"destination", mail.place},
       {"sender", mail.is_everybodys() ? "*" : mail.sender},
       {"reason", reason},
       {"advice", "its mail stays queued; fix the cause, then run: holdfast destination resume"}});
}

}  // namespace holdfast::node
