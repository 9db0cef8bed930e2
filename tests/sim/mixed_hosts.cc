#include "tests/sim/mixed_hosts.h"

#include <iterator>
#include <utility>

#include "base/text.h"

namespace holdfast::raft_test {
namespace {

constexpr char kMailboxIsFull[] = "552 5.2.2 Mailbox is full";
constexpr char kUserIsUnknown[] = "550 5.1.1 User unknown";
constexpr char kRelayingDenied[] = "554 5.7.1 Relay access denied";
constexpr size_t kMxServer = 2;

std::string UnknownWords(Random& rng) {
  std::string words;
  for (int i = 1; i < 21; ++i) words += i % 7 == 0 ? ' ' : "aeqxz"[rng.Below(5)];
  return words;
}

}  // namespace

std::string MixedMailbox::Address() const { return format("box{}@d{}.test", number, domain); }

MixedHosts::MixedHosts(uint64_t seed) {
  Random rng(seed ^ 0x686F737473);
  const Fault faults[] = {{kMailboxIsFull, true},
                          {kUserIsUnknown, false},
                          {"452 4.2.2 Over quota", true},
                          {"451 4.3.0 Temporary lookup failure", true},
                          {"550 " + UnknownWords(rng), false},
                          {"452 4.2.2 Over quota", false},
                          {"450 " + UnknownWords(rng), true}};
  // Neighbours in that list, so that two mailboxes are no evidence of a fault of their domain.
  for (size_t domain = 0; domain < kMixedDomains; ++domain) {
    const uint64_t first = rng.Below(std::size(faults));
    for (size_t number = rng.Below(2); number < 2; ++number) {
      mailboxes_[MixedMailbox{domain, number}.Address()] =
          faults[(first + number) % std::size(faults)];
    }
  }
  spam_reply_ = rng.OneIn(3) ? "554 " + UnknownWords(rng) : "554 5.7.1 Message rejected as spam";
  const std::pair<size_t, const char*> misconfigurations[] = {{0, "454 4.7.1 Relay access denied"},
                                                              {0, kUserIsUnknown},
                                                              {1, kRelayingDenied},
                                                              {0, kRelayingDenied},
                                                              {kMxServer, kRelayingDenied}};
  const auto& [server, reply] = misconfigurations[seed % std::size(misconfigurations)];
  misconfigured_ = server * kDomainsPerServer + rng.Below(kDomainsPerServer);
  misconfigured_reply_ = reply;
  blocking_ = seed % kMixedServers;
  if (seed % 7 != 2) blocked_ = NodeId(rng.Between(1, kMixedNodes));
  mass_failure_ = seed % 8 == 6;
  if (!mass_failure_) return;
  misconfigured_ = kMxServer * kDomainsPerServer;
  misconfigured_reply_ = kUserIsUnknown;
  blocking_ = 0;
}

bool MixedHosts::Blocks(const RemoteStep& step) const {
  return !repaired_ && step.server == blocking_ &&
         (blocked_ == NodeId() || blocked_ == step.source);
}

std::string MixedHosts::Refusal(const RemoteStep& step, const MixedMessage& message) const {
  if (step.stage == RemoteStep::Stage::kDot) return message.is_spam ? spam_reply_ : "";
  if (Blocks(step)) {
    return format("554 5.7.1 Client host [192.0.2.{}] blocked using zen.spamhaus.org",
                  step.source.value());
  }
  const std::string& address = step.recipients.front();
  if (!repaired_ && address.ends_with(format("@d{}.test", misconfigured_))) {
    return misconfigured_reply_;
  }
  const auto fault = mailboxes_.find(address);
  if (fault == mailboxes_.end() || (repaired_ && fault->second.is_repaired)) return "";
  return fault->second.reply;
}

MixedHosts::Delivery MixedHosts::Expected(const MixedMessage& message,
                                          const MixedMailbox& mailbox) const {
  if (message.is_quarantined) return Delivery::kNotRequired;
  if (message.is_paused) return Delivery::kAfterRepair;
  const bool is_misconfigured = mailbox.domain == misconfigured_;
  // A denial of relaying by an MX host is final.
  if (message.is_spam || (is_misconfigured && mailbox.server() == kMxServer)) {
    return Delivery::kNotRequired;
  }
  if (const auto fault = mailboxes_.find(mailbox.Address()); fault != mailboxes_.end()) {
    const auto& [reply, is_repaired] = fault->second;
    const bool waits = reply != kMailboxIsFull || message.dsn == MixedMessage::Dsn::kWithheld;
    return is_repaired && waits ? Delivery::kAfterRepair : Delivery::kNotRequired;
  }
  const bool is_blocked = mailbox.server() == blocking_ && blocked_ == NodeId();
  return is_misconfigured || is_blocked ? Delivery::kAfterRepair : Delivery::kAtOnce;
}

std::string MixedHosts::Describe() const {
  return format("d{}.test replies \"{}\", server {} blocks {}", misconfigured_,
                misconfigured_reply_, blocking_,
                blocked_ == NodeId() ? "all nodes" : format("node {}", blocked_.value()));
}

}  // namespace holdfast::raft_test
