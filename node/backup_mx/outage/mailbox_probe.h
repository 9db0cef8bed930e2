// node/backup_mx/outage/mailbox_probe.h
// A *mailbox probe* finds out how far a refusal or deferral extends. It asks the primary for the
// address concerned, then for known addresses of its domain, then for addresses of other domains,
// and ends at the first one that is accepted. Postmaster stands in where too few are known.
// Threads: values and functions without state. PlanMailboxProbe() reads tables.
// Limits:  ten addresses, because Postfix slows a client down after ten errors.
#pragma once

#include <string>
#include <vector>

#include "node/backup_mx/outage/primary_state.h"
#include "node/replication/control/policy.h"
#include "smtp/client/transaction.h"

namespace holdfast::node {

class TableReader;
struct PrimaryDomains;

// Of the domain in question.
inline constexpr size_t kOwnMailboxesMax = 5;

struct MailboxQuestion {
  std::string domain;  // Empty: any.
  // Addresses of the domain, which may be empty: one that failed, and the last that got mail.
  std::string failed = {};
  std::string delivered = {};
};

struct ProbedMailbox {
  // kNone: it was not asked, or the reply says nothing about other mailboxes.
  // kRefused: a 5yz for a known address, in unrecognized words.
  enum class Verdict { kNone, kAccepted, kUnknown, kRefused, kRelayRefused, kDeferred };
  std::string address;
  bool own = true;  // In the question's domain.
  bool known = true;
  Verdict verdict = Verdict::kNone;
};

struct MailboxProbe {
  MailboxQuestion question;
  std::vector<ProbedMailbox> mailboxes = {};
  bool reached = true;

  bool Has(bool own, ProbedMailbox::Verdict verdict) const;
  bool AcceptsFailedAddress() const;
};

// The addresses to ask for, without verdicts. Leaves out paused domains.
MailboxProbe PlanMailboxProbe(const TableReader& reader, const PolicySnapshot& policy,
                              const PrimaryDomains& primary, const PrimaryState& state,
                              const MailboxQuestion& question);
ProbedMailbox::Verdict JudgeMailbox(const ProbedMailbox& mailbox,
                                    const smtp::RecipientOutcome& outcome);

}  // namespace holdfast::node
