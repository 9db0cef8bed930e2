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
  DrawHostsAndSenders(seed);
  mass_failure_ = seed % 8 == 6;
  if (!mass_failure_) return;
  misconfigured_ = kMxServer * kDomainsPerServer;
  misconfigured_reply_ = kUserIsUnknown;
  blocking_ = 0;
}

void MixedHosts::DrawHostsAndSenders(uint64_t seed) {
  Random rng(seed ^ 0x73656E64);
  const uint64_t variant = seed % 29;
  if (variant >= 18 && variant < 25) {
    const std::string replies[] = {"451 4.3.0 Temporary lookup failure",
                                   "421 4.3.2 Service not available",
                                   "452 4.3.1 Insufficient system storage",
                                   "454 4.7.1 Relay access denied", "451 " + UnknownWords(rng)};
    first_host_reply_ = replies[rng.Below(std::size(replies))];
    second_host_ = rng.OneIn(2) ? 10 : 20;
  }
  if (variant >= 22) {
    const std::string replies[] = {
        "450 4.1.8 Sender address rejected: Domain not found",
        "550 5.7.26 Unauthenticated mail is not accepted due to the DMARC policy of its domain",
        "554 5.7.1 Sender address rejected: Access denied", "550 " + UnknownWords(rng),
        "450 " + UnknownWords(rng)};
    sender_reply_ = replies[rng.Below(std::size(replies))];
    refusing_sender_ = rng.Below(kMixedServers);
    if (rng.OneIn(2)) sender_stage_ = RemoteStep::Stage::kDot;
  }
}

std::optional<uint16_t> MixedHosts::SecondHostOf(size_t server) const {
  return server == kMxServer ? second_host_ : std::nullopt;
}

bool MixedHosts::RefusesSender(size_t server, const MixedMessage& message) const {
  return !repaired_ && message.has_other_sender && server == refusing_sender_;
}

bool MixedHosts::Blocks(const RemoteStep& step) const {
  return !repaired_ && step.server == blocking_ &&
         (blocked_ == NodeId() || blocked_ == step.source);
}

std::string MixedHosts::Refusal(const RemoteStep& step, const MixedMessage& message) const {
  if (!repaired_ && SecondHostOf(step.server) && !step.at_second_host) return first_host_reply_;
  if (step.stage == sender_stage_ && RefusesSender(step.server, message)) return sender_reply_;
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
  const bool is_refused = RefusesSender(mailbox.server(), message);
  if (is_refused && sender_reply_.starts_with('5')) return Delivery::kNotRequired;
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
  return is_misconfigured || is_blocked || is_refused ? Delivery::kAfterRepair : Delivery::kAtOnce;
}

std::string MixedHosts::Describe() const {
  std::string text =
      format("d{}.test replies \"{}\", server {} blocks {}", misconfigured_, misconfigured_reply_,
             blocking_, blocked_ == NodeId() ? "all nodes" : format("node {}", blocked_.value()));
  if (second_host_) text += format(", the first MX host replies \"{}\"", first_host_reply_);
  if (has_other_sender())
    text +=
        format(", server {} replies \"{}\" to the other sender", refusing_sender_, sender_reply_);
  return text;
}

}  // namespace holdfast::raft_test
