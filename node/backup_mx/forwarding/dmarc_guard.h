// node/backup_mx/forwarding/dmarc_guard.h
// Forwarded mail passes SPF for the SRS domain. DMARC's relaxed alignment extends that to every
// From address with the same organizational domain, so a forgery of such an address would pass. For
// the null sender, the same holds for the domain of the relay's EHLO name.
//
// ChooseSender() picks the first of these that authenticates no From address, except one that had
// this authentication on arrival: an SRS sender, the original sender, the quarantine.
// Threads: pure.
#pragma once

#include <span>
#include <string>
#include <string_view>

namespace holdfast::node {

struct ForwardedIdentity {
  std::string_view srs_domain;
  std::string_view hostname;
  std::string_view sender;  // As received; empty for the null sender.
  std::string_view sender_spf;
  std::span<const std::string> from;  // smtp::FromAddresses().
  bool may_keep_sender = true;
};

// By default, the message gets an SRS sender.
struct SenderChoice {
  bool keeps_sender = false;
  std::string hold_reason = {};  // Not empty: it is quarantined.
};

SenderChoice ChooseSender(const ForwardedIdentity& mail);

}  // namespace holdfast::node
