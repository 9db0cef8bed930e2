// node/runtime/dispatch/failure_stamp.h
// Puts the class of each bounce into its outcome. Apply cannot classify replies itself, because
// the reply table differs between builds.
// Threads: pure functions.
#pragma once

#include <string>
#include <utility>

#include "node/outbound/bounce/bounce_class.h"
#include "node/outbound/delivery/attempt.h"
#include "node/outbound/outcomes/outcome_rules.h"
#include "proto/command.pb.h"

namespace holdfast::node {

// The outcome begins with the report's recipients, in their order.
inline void StampBounceClasses(const AttemptTask& task, const AttemptReport& report,
                               command::AttemptOutcome* outcome) {
  for (size_t i = 0; i < report.outcomes.size() && std::cmp_less(i, outcome->recipients_size());
       ++i) {
    command::RecipientOutcome& one = *outcome->mutable_recipients(static_cast<int>(i));
    if (one.result() != command::RESULT_BOUNCED) continue;
    const smtp::Answer& answer = report.outcomes[i].answer;
    const smtp::ReplyMeaning meaning =
        answer.from_remote ? answer.meaning : smtp::ClassifyReply({0, answer.enhanced, one.text()});
    // An unknown archive says nothing about the sender's list.
    one.set_bounce_class(task.recipients[i].is_copy ? "other" : std::string(BounceClass(meaning)));
  }
}

// The same for the rule of each deferral.
inline void StampRules(const AttemptVerdict& verdict, command::AttemptOutcome* outcome) {
  for (size_t i = 0; i < verdict.recipients.size(); ++i) {
    const auto& [rule, final_after] = verdict.recipients[i];
    command::RecipientOutcome& one = *outcome->mutable_recipients(static_cast<int>(i));
    if (one.result() != command::RESULT_DEFERRED || !rule) continue;
    if (rule == OutcomeRule::kTemporary && one.code() < 500) continue;
    one.set_rule(std::string(RuleName(*rule)));
    if (final_after != absl::InfinitePast())
      one.set_final_after_us(absl::ToUnixMicros(final_after));
  }
}

}  // namespace holdfast::node
