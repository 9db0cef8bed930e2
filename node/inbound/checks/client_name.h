// node/inbound/checks/client_name.h
// Forward-confirmed reverse DNS: a client's name counts only if it resolves to its address.
// Threads: pure.
// Limits:  the first 10 PTR records are tried.
#pragma once

#include <string>

#include "smtp/dns/dns_notes.h"
#include "smtp/protocol/ip_address.h"
#include "smtp/server/check_question.h"

namespace holdfast::node {

struct ClientName {
  smtp::ClientNameStatus status = smtp::ClientNameStatus::kTemporaryFailure;
  std::string name;  // The confirmed name, or else the first that is claimed. Empty: there is none.
};

// The result is final only if `dns` has no open questions afterwards.
ClientName ConfirmClientName(const smtp::IpAddress& client, smtp::DnsNotes& dns);

}  // namespace holdfast::node
