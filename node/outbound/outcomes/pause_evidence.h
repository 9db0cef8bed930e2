// node/outbound/outcomes/pause_evidence.h
// The evidence of a pause (PauseTest::refused) is the mailboxes, domains and senders whose mail was
// refused, before it began or in its trials. Other mail is *outside* the evidence, and may well be
// accepted.
// Threads: pure functions.
// Limits:  the newest 150 coordinates are kept, as checksums.
#pragma once

#include <string>

#include "node/outbound/delivery/attempt.h"
#include "node/replication/control/pauses.h"

namespace holdfast::node {

struct RefusedMail {
  std::string mailbox;
  std::string destination;
  std::string sender;  // SenderDomainOf().
};
// With its first recipient.
RefusedMail RefusedMailOf(const AttemptTask& task);

void AddToEvidence(const RefusedMail& mail, PauseTest* test);
// For a refusal that has another cause than the pause, and says nothing about domain or sender.
void AddMailboxToEvidence(const RefusedMail& mail, PauseTest* test);

// Whether the mail waits for evidence that its path works (unproven_mail.h).
bool WasRefusedOnPath(const AttemptTask& task);
// In how many of mailbox, domain and sender the mail differs. 0: it is within the evidence.
inline constexpr uint32_t kDifferencesMax = 3;
uint32_t DifferencesFromEvidence(const AttemptTask& task, const PauseTest& test);

// When mail within the evidence may be a trial. A mailbox that was refused more recently comes
// slightly later, so that all take turns, in whichever group they are.
absl::Time TurnOf(const AttemptTask& task, const PauseTest& test);

// For the delivery that ends a pause. What remains of the evidence may still be refused.
void NarrowEvidence(const AttemptTask& delivered, PauseTest* test);

// What the remaining evidence of such a pause says about a later refusal for the same cause.
enum class KnownRefusal { kNone, kOfDomain, kOfMailbox };
KnownRefusal FindInEvidence(const Pause& ended, const RefusedMail& mail, absl::Time first_refused);

}  // namespace holdfast::node
