#include "node/backup_mx/readiness/recipient_probes.h"

#include <deque>
#include <map>
#include <optional>
#include <utility>

#include "base/awaited.h"
#include "base/text.h"
#include "base/utf8.h"
#include "node/backup_mx/hosted/hosted_tables.h"
#include "node/backup_mx/hosted/recipient_resolver.h"
#include "node/outbound/delivery/failure_classes.h"
#include "node/outbound/limits/next_hops.h"
#include "node/outbound/limits/pause_lookup.h"
#include "node/replication/control/hosted_domains.h"

namespace holdfast::node {
namespace {

// A list may have a few stale entries.
constexpr size_t kKnownRecipientsMax = 3;
// Postfix slows a client down after ten errors.
constexpr int kRefusalsPerConnectionMax = 9;
// Some servers delay their greeting, to detect spammers.
constexpr absl::Duration kConnectionTime = absl::Seconds(30);
constexpr size_t kReplyBytesMax = 300;

// A domain without a result so far.
struct PendingDomain {
  readiness::Probe* result;
  std::deque<std::string> recipients;
  bool are_known = false;
};

struct PrimaryDialogue {
  const HostedDomain* domain = nullptr;  // Selects the route and the sender.
  std::vector<PendingDomain> pending;
  bool has_answered = false;
};

void SetProbeResult(readiness::Probe::Result result, std::string_view text, readiness::Probe* out) {
  out->set_result(result);
  out->set_text(MendUtf8(text.substr(0, kReplyBytesMax)));
}

std::deque<std::string> KnownRecipients(const RecipientProbeParts& parts, const std::string& name) {
  std::deque<std::string> all;
  for (const std::string& local :
       KnownLocalParts(parts.tables, *parts.policy, name, kKnownRecipientsMax))
    all.push_back(format("{}@{}", local, name));
  return all;
}

// Returns the domain whose primary gets the recipients. A primary need not know a domain alias.
const HostedDomain* ChooseRecipients(const RecipientProbeParts& parts, const HostedDomain* domain,
                                     PendingDomain* pending) {
  smtp::Path postmaster =
      smtp::ParseMailbox("postmaster@" + domain->name, {}).path.value_or(smtp::Path());
  pending->recipients = KnownRecipients(parts, domain->name);
  if (pending->recipients.empty() && !postmaster.is_null()) {
    const absl::StatusOr<Resolution> resolved =
        ResolveRecipient(postmaster, *parts.policy, StoredLists(parts.tables));
    const bool is_alias = resolved.ok() && resolved->aliased && !resolved->targets.empty();
    if (const HostedDomain* const target =
            is_alias ? parts.policy->Hosted(resolved->targets.front().domain_key) : nullptr) {
      domain = target;
      postmaster = resolved->targets.front();
      pending->recipients = KnownRecipients(parts, domain->name);
    }
  }
  pending->are_known = !pending->recipients.empty();
  if (!pending->are_known) {
    pending->recipients = {postmaster.is_null() ? "postmaster@" + domain->name
                                                : postmaster.mailbox()};
  }
  return domain;
}

readiness::Probe::Result JudgeRecipient(const smtp::RecipientOutcome& outcome, bool is_known) {
  using Probe = readiness::Probe;
  const smtp::Answer& answer = outcome.answer;
  if (!answer.from_remote) return Probe::UNREACHABLE;
  if (answer.code / 100 == 2) return Probe::ACCEPTED;
  // Postfix defers mail for a domain that it does not know.
  if (IsConfigurationFault(answer.meaning, /*passed_spf=*/false)) return Probe::REFUSED;
  if (answer.meaning.scope == smtp::ReplyScope::kSender) return Probe::SENDER_REFUSED;
  if (answer.code / 100 == 4) return Probe::DEFERRED;
  if (answer.meaning.scope != smtp::ReplyScope::kMailbox) return Probe::REFUSED;
  const bool exists = answer.meaning.cause == smtp::ReplyCause::kMailboxFull;
  return is_known && !exists ? Probe::KNOWN_REFUSED : Probe::MAILBOX_REFUSED;
}

PrimaryProbeTask TaskOfDialogue(const RecipientProbeParts& parts, const PrimaryDialogue& dialogue) {
  PrimaryProbeTask task{dialogue.domain->name, parts.policy};
  // The same sender as for recipient verification.
  const std::string& sender = dialogue.domain->profile->verify_sender;
  if (sender != "<>")
    task.sender = sender.empty() ? parts.policy->settings().postmaster_address : sender;
  task.may_use_null_sender = sender.empty();
  task.timeout = kConnectionTime;
  for (const PendingDomain& one : dialogue.pending)
    task.recipients.push_back(one.recipients.front());
  task.is_enough = [refusals = 0](size_t, const smtp::RecipientOutcome& outcome) mutable {
    return outcome.answer.code / 100 != 2 && ++refusals >= kRefusalsPerConnectionMax;
  };
  return task;
}

void TakeReport(const PrimaryProbeReport& report, PrimaryDialogue* dialogue) {
  using Probe = readiness::Probe;
  std::vector<PendingDomain> left;
  for (size_t i = 0; i < dialogue->pending.size(); ++i) {
    PendingDomain& one = dialogue->pending[i];
    // In a session, only the first domain has had its turn.
    if (report.recipients.empty() && (i == 0 || !report.ready)) {
      // A primary that has answered before may only limit the rate of connections.
      SetProbeResult(dialogue->has_answered ? Probe::NOT_ASKED : Probe::UNREACHABLE,
                     report.failure.empty() ? "no reply to MAIL or RCPT" : report.failure,
                     one.result);
      continue;
    }
    // The end of a long session says nothing about the domain whose turn it was.
    const smtp::Answer* const answer =
        i < report.recipients.size() ? &report.recipients[i].answer : nullptr;
    if (answer == nullptr || (i > 0 && (!answer->from_remote || answer->code == 421))) {
      left.push_back(std::move(one));
      continue;
    }
    const Probe::Result result = JudgeRecipient(report.recipients[i], one.are_known);
    one.result->set_recipient(one.recipients.front());
    one.recipients.pop_front();
    if ((result == Probe::KNOWN_REFUSED || result == Probe::MAILBOX_REFUSED) &&
        !one.recipients.empty()) {
      left.push_back(std::move(one));
    } else {
      SetProbeResult(result, answer->ToString(), one.result);
    }
  }
  dialogue->has_answered = true;
  dialogue->pending = std::move(left);
}

}  // namespace

std::vector<readiness::Probe> ProbeRecipients(const RecipientProbeParts& parts,
                                              const readiness::Question& question) {
  const absl::Duration last_start =
      parts.clock.SinceBoot() + kRecipientProbesTime - kConnectionTime;
  std::vector<readiness::Probe> results(static_cast<size_t>(question.domains_size()));
  std::map<std::pair<std::string, std::string>, PrimaryDialogue> dialogues;
  for (size_t i = 0; i < results.size(); ++i) {
    const readiness::Domain& asked = question.domains(static_cast<int>(i));
    results[i].set_text("the node does not have the domain yet");
    const HostedDomain* domain = parts.policy->Hosted(asked.name());
    if (domain == nullptr) continue;
    PendingDomain pending{&results[i], {}};
    domain = ChooseRecipients(parts, domain, &pending);
    results[i].set_primary(domain->primary);
    results[i].set_text("delivery to the primary is paused");
    if (PauseOf(*parts.policy, NextHops(), domain->name, nullptr, parts.clock.Now()) != nullptr)
      continue;
    results[i].set_text("the primary was too slow for all its domains");
    const bool is_by_mx = !asked.mx_hosts().empty() && domain->primary == asked.primary();
    PrimaryDialogue& dialogue =
        dialogues[{is_by_mx ? asked.mx_hosts() : domain->primary, domain->profile_name}];
    dialogue.domain = domain;
    dialogue.pending.push_back(std::move(pending));
  }
  while (!dialogues.empty() && parts.clock.SinceBoot() < last_start && !parts.is_stopping()) {
    const std::vector<Awaited<PrimaryProbeReport>> reports(dialogues.size());
    auto report = reports.begin();
    for (const auto& [key, dialogue] : dialogues)
      parts.probe(TaskOfDialogue(parts, dialogue), (report++)->Callback());
    report = reports.begin();
    for (auto& [key, dialogue] : dialogues) {
      const auto found = (report++)->Wait(kRecipientProbesTime, parts.is_stopping);
      if (found) TakeReport(*found, &dialogue);
    }
    std::erase_if(dialogues, [](const auto& one) { return one.second.pending.empty(); });
  }
  return results;
}

}  // namespace holdfast::node
