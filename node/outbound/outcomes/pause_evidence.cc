#include "node/outbound/outcomes/pause_evidence.h"

#include <algorithm>

#include "base/crc32c.h"
#include "node/outbound/outcomes/mail_path.h"
#include "node/outbound/outcomes/outcome_rules.h"
#include "node/outbound/pools/source.h"

namespace holdfast::node {
namespace {

constexpr size_t kEvidenceCoordinatesMax = 150;
// Afterwards, new mail for the same mailboxes is new evidence.
constexpr absl::Duration kNarrowedFor = absl::Hours(2);

// A mailbox may refuse one sender and accept another.
std::string MailboxAndSender(const RefusedMail& mail) { return mail.mailbox + " " + mail.sender; }

bool IsInEvidence(const PauseTest& test, std::string_view coordinate) {
  return std::ranges::contains(test.refused, Crc32c(coordinate));
}

void AddCoordinate(std::string_view coordinate, PauseTest* test) {
  std::erase(test->refused, Crc32c(coordinate));
  if (test->refused.size() >= kEvidenceCoordinatesMax) test->refused.erase(test->refused.begin());
  test->refused.push_back(Crc32c(coordinate));
}

}  // namespace

RefusedMail RefusedMailOf(const AttemptTask& task) {
  return {task.recipients.front().recipient.mailbox, task.destination,
          SenderDomainOf(task.mailer.sender)};
}

void AddToEvidence(const RefusedMail& mail, PauseTest* test) {
  AddMailboxToEvidence(mail, test);
  AddCoordinate(mail.destination, test);
  AddCoordinate(mail.sender, test);
}

void AddMailboxToEvidence(const RefusedMail& mail, PauseTest* test) {
  AddCoordinate(MailboxAndSender(mail), test);
}

bool WasRefusedOnPath(const AttemptTask& task) {
  return task.last_rule == RuleName(OutcomeRule::kUnprovenPath);
}

uint32_t DifferencesFromEvidence(const AttemptTask& task, const PauseTest& test) {
  const RefusedMail mail = RefusedMailOf(task);
  // Other nodes' refusals are only in the rows of their mail.
  const bool was_refused =
      (task.source && task.source->history.settled()) || WasRefusedOnPath(task);
  if (was_refused || IsInEvidence(test, MailboxAndSender(mail))) return 0;
  return kDifferencesMax - IsInEvidence(test, mail.destination) - IsInEvidence(test, mail.sender);
}

absl::Time TurnOf(const AttemptTask& task, const PauseTest& test) {
  constexpr ptrdiff_t kRecentCoordinates = 10;
  const auto found = std::ranges::find(test.refused, Crc32c(MailboxAndSender(RefusedMailOf(task))));
  const ptrdiff_t age = found == test.refused.end()
                            ? kRecentCoordinates
                            : std::min(test.refused.end() - found, kRecentCoordinates);
  return test.next_repeat + test.interval * (kRecentCoordinates - age) / (2 * kRecentCoordinates);
}

void NarrowEvidence(const AttemptTask& delivered, PauseTest* test) {
  if (DifferencesFromEvidence(delivered, *test) == 0) test->refused.clear();
  std::erase(test->refused, Crc32c(delivered.destination));
  test->last_trial = delivered.recipients.front().recipient.mailbox;
}

KnownRefusal FindInEvidence(const Pause& ended, const RefusedMail& mail, absl::Time first_refused) {
  const PauseTest& test = *ended.test;
  if (!test.passed || test.refused.empty() || first_refused > ended.until + kNarrowedFor)
    return KnownRefusal::kNone;
  const bool is_known = first_refused < ended.until || IsInEvidence(test, MailboxAndSender(mail));
  if (ended.mail.kind == PausedKind::kDestination ||
      test.last_trial.ends_with("@" + mail.destination)) {
    return is_known ? KnownRefusal::kOfMailbox : KnownRefusal::kNone;
  }
  return is_known || IsInEvidence(test, mail.destination) ? KnownRefusal::kOfDomain
                                                          : KnownRefusal::kNone;
}

}  // namespace holdfast::node
