// node/outbound/outcomes/mail_path.h
// MailPath says where an attempt goes and which source addresses could send it. The functions find
// the automatic pauses on that path, and the addresses that refused mail should use next.
// Threads: values and pure functions.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "node/outbound/delivery/attempt.h"
#include "node/replication/control/pauses.h"
#include "proto/command.pb.h"

namespace holdfast::node {

struct MailPath {
  std::string destination;
  std::string hop = {};       // The next hop's name in pauses; empty if it is not known yet.
  std::string receiver = {};  // Its name in limits.
  bool pooled = false;
  // Those of the pool, or of the nodes. Empty: the mail can leave only from this node.
  std::vector<std::string> addresses = {};
  std::string own = {};              // Outside pools: this node's, if it is among them.
  std::string used = {};             // That of the attempt, likewise.
  std::vector<NodeId> holders = {};  // Of `addresses`.

  // 0 for an address that is not on the path.
  NodeId HolderOf(std::string_view address) const;
};
using PathLookup = std::function<MailPath(const AttemptTask&)>;

// "@shop.example", or "<>".
std::string SenderDomainOf(std::string_view reverse_path);

// Servers accept postmaster and the like even from blocked clients, or without a list of users.
bool IsExemptMailbox(std::string_view mailbox);
// Whether the attempt has delivered to any other address.
bool ShowsAcceptance(const AttemptTask& task, const AttemptReport& report);

// The past and present records with a PauseTest that cover this mail from any source address.
// They live as long as `policy`.
std::vector<const Pause*> PausesOnPath(const PolicySnapshot& policy, const MailPath& path,
                                       const queue::Originator& mailer);
// The addresses that none of `pauses` excludes now.
std::vector<std::string> OpenAddresses(const MailPath& path,
                                       const std::vector<const Pause*>& pauses, absl::Time now);
// Those of `open` that other nodes than `node` hold.
std::vector<std::string> AddressesElsewhere(const MailPath& path, std::vector<std::string> open,
                                            NodeId node);
// Those of `open` that have not refused the mail.
std::vector<std::string> UntriedAddresses(std::vector<std::string> open,
                                          const command::SourceHistory& history);
// Untried ones while the mail may move. After that the tried ones take turns, because any of them
// may be accepted again.
std::vector<std::string> NextAddresses(std::vector<std::string> open,
                                       const command::SourceHistory& history, uint32_t attempts);

}  // namespace holdfast::node
