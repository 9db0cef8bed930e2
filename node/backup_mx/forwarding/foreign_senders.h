// node/backup_mx/forwarding/foreign_senders.h
// A trusted client may pass on other people's mail, as a spam filter in front of the relay or a
// mailbox server with forwarding does. Such mail fails SPF unless it gets an SRS sender too.
//
// A sender is our own if its domain is hosted, relayed, signed or in `own_domains`, if a route
// names it, or if it has the organizational domain of the relay's names, postmaster or SRS domain.
// That can miss an own domain. So unless the policy has `own_domains`, only the targets of aliases
// are forwarded, and only for clients without a login.
// Threads: pure functions.
#pragma once

#include <optional>
#include <string_view>

#include "smtp/server/envelope.h"

namespace holdfast::node {

class PolicySnapshot;
class RecordSnapshot;

// False: WithForeignSenderForwarded() has nothing to do. It is cheap enough for every message.
bool MayForwardForeignSender(const smtp::Envelope& envelope, const PolicySnapshot& policy);

// A trusted client's envelope with `is_forwarded` set for its outside recipients, each of which is
// its own `alias` unless it has one. nullopt: none is forwarded.
std::optional<smtp::Envelope> WithForeignSenderForwarded(const smtp::Envelope& envelope,
                                                         const PolicySnapshot& policy,
                                                         const RecordSnapshot& records,
                                                         std::string_view hostname);

}  // namespace holdfast::node
