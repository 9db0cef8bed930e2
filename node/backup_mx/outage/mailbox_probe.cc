#include "node/backup_mx/outage/mailbox_probe.h"

#include <algorithm>

#include "base/text.h"
#include "node/backup_mx/hosted/hosted_tables.h"
#include "node/backup_mx/outage/outage_status.h"
#include "node/outbound/delivery/failure_classes.h"
#include "node/outbound/outcomes/outcome_rules.h"

namespace holdfast::node {
namespace {

constexpr size_t kOtherDomainsMax = 5;
constexpr size_t kDomainsSearchedMax = 20;  // For each of those.

void AddOwnMailboxes(const TableReader& reader, const PolicySnapshot& policy,
                     const std::string& domain, MailboxProbe* probe) {
  std::vector<ProbedMailbox>& all = probe->mailboxes;
  const auto add = [&all](const std::string& address, bool known) {
    const bool is_new = !std::ranges::contains(all, address, &ProbedMailbox::address);
    if (!address.empty() && is_new && all.size() < kOwnMailboxesMax)
      all.push_back({address, true, known});
  };
  add(probe->question.failed, false);
  add(probe->question.delivered, true);
  for (const std::string& local : KnownLocalParts(reader, policy, domain, kOwnMailboxesMax)) {
    add(format("{}@{}", local, domain), true);
  }
  if (all.size() < 2) add(format("postmaster@{}", domain), false);
}

}  // namespace

bool MailboxProbe::Has(bool own, ProbedMailbox::Verdict verdict) const {
  return std::ranges::any_of(mailboxes, [&](const ProbedMailbox& one) {
    return one.own == own && one.verdict == verdict;
  });
}

bool MailboxProbe::AcceptsFailedAddress() const {
  return !mailboxes.empty() && mailboxes.front().address == question.failed &&
         mailboxes.front().verdict == ProbedMailbox::Verdict::kAccepted;
}

MailboxProbe PlanMailboxProbe(const TableReader& reader, const PolicySnapshot& policy,
                              const PrimaryDomains& primary, const PrimaryState& state,
                              const MailboxQuestion& question) {
  MailboxProbe probe{question};
  const std::string& own =
      question.domain.empty() ? primary.domains.front()->name : question.domain;
  AddOwnMailboxes(reader, policy, own, &probe);
  std::vector<const HostedDomain*> others = primary.domains;
  std::erase_if(others, [&](const HostedDomain* one) {
    return one->name == own || state.pauses.contains(one->name);
  });
  // Neighbours in the alphabet often belong to one customer, so the choice is spread out.
  const size_t stride = (others.size() + kOtherDomainsMax - 1) / kOtherDomainsMax;
  for (size_t first = 0; first < others.size(); first += stride) {
    const size_t before = probe.mailboxes.size();
    const size_t end = std::min(others.size(), first + std::min(stride, kDomainsSearchedMax));
    const size_t count = std::max<size_t>(kOtherDomainsMax / others.size(), 1);
    for (size_t i = first; i < end && probe.mailboxes.size() == before; ++i) {
      for (const std::string& local : KnownLocalParts(reader, policy, others[i]->name, count)) {
        probe.mailboxes.push_back({format("{}@{}", local, others[i]->name), false, true});
      }
    }
    if (probe.mailboxes.size() > before) continue;
    probe.mailboxes.push_back({format("postmaster@{}", others[first]->name), false, false});
  }
  return probe;
}

ProbedMailbox::Verdict JudgeMailbox(const ProbedMailbox& mailbox,
                                    const smtp::RecipientOutcome& outcome) {
  using enum ProbedMailbox::Verdict;
  const smtp::Answer& answer = outcome.answer;
  if (!answer.from_remote) return kNone;
  if (answer.code / 100 == 2) return IsRoleAddress(mailbox.address) ? kNone : kAccepted;
  if (IsConfigurationFault(answer.meaning, /*passed_spf=*/false)) return kRelayRefused;
  if (IsOrdinaryRefusal(answer.meaning.cause)) return kNone;
  if (outcome.outcome == smtp::OutcomeClass::kTemporary ||
      answer.meaning.IsCertainly(smtp::ReplyCause::kServer))
    return kDeferred;
  if (!mailbox.known || answer.meaning.cause == smtp::ReplyCause::kMailboxDisabled) return kNone;
  return answer.meaning.cause == smtp::ReplyCause::kNoSuchRecipient ? kUnknown : kRefused;
}

}  // namespace holdfast::node
