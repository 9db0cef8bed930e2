#include "node/outbound/outcomes/mail_path.h"

#include <algorithm>

#include "node/replication/control/sender_forms.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {

NodeId MailPath::HolderOf(std::string_view address) const {
  const auto index = static_cast<size_t>(std::ranges::find(addresses, address) - addresses.begin());
  return index < holders.size() ? holders[index] : NodeId{};
}

std::string SenderDomainOf(std::string_view reverse_path) {
  const std::vector<std::string> forms = SenderForms(reverse_path);
  return forms.empty() ? "<>" : forms.back();
}

bool IsExemptMailbox(std::string_view mailbox) {
  const std::string local = smtp::ToLowerAscii(mailbox.substr(0, mailbox.rfind('@')));
  return local == "postmaster" || local == "abuse" || local == "root" || local == "mailer-daemon";
}

bool ShowsAcceptance(const AttemptTask& task, const AttemptReport& report) {
  for (size_t i = 0; i < report.outcomes.size(); ++i) {
    if (report.outcomes[i].outcome != smtp::OutcomeClass::kDelivered) continue;
    if (!IsExemptMailbox(task.recipients[i].recipient.mailbox)) return true;
  }
  return false;
}

std::vector<const Pause*> PausesOnPath(const PolicySnapshot& policy, const MailPath& path,
                                       const queue::Originator& mailer) {
  std::vector<const Pause*> found;
  if (policy.pauses() == nullptr) return found;
  policy.pauses()->At(PausedKind::kDestination, path.destination, &found);
  policy.pauses()->At(PausedKind::kNextHop, path.hop, &found);
  policy.pauses()->At(PausedKind::kNextHop, "*", &found);
  if (std::erase_if(found, [](const Pause* one) { return !one->mail.is_everybodys(); }) == 0) {
    return found;
  }
  for (const Pause* one : policy.pauses()->OfMailer(mailer, path.destination, &policy)) {
    if (one->test) found.push_back(one);
  }
  return found;
}

std::vector<std::string> OpenAddresses(const MailPath& path,
                                       const std::vector<const Pause*>& pauses, absl::Time now) {
  std::vector<std::string> open = path.addresses;
  for (const Pause* pause : pauses) {
    if (pause->Holds(now)) std::erase(open, pause->mail.source);
  }
  return open;
}

std::vector<std::string> AddressesElsewhere(const MailPath& path, std::vector<std::string> open,
                                            NodeId node) {
  std::erase_if(open, [&](const std::string& address) { return path.HolderOf(address) == node; });
  return open;
}

std::vector<std::string> UntriedAddresses(std::vector<std::string> open,
                                          const command::SourceHistory& history) {
  for (const std::string& blocked : history.blocked()) std::erase(open, blocked);
  return open;
}

std::vector<std::string> NextAddresses(std::vector<std::string> open,
                                       const command::SourceHistory& history, uint32_t attempts) {
  std::vector<std::string> untried = UntriedAddresses(open, history);
  for (const std::string& address : untried) std::erase(open, address);
  if (open.empty() || (!untried.empty() && !history.settled())) return untried;
  return {open[attempts % open.size()]};
}

}  // namespace holdfast::node
