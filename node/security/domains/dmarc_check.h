// node/security/domains/dmarc_check.h
// Finds the DMARC policy of a domain by the DNS tree walk of RFC 9989, and checks it.
// Threads: pure functions.
#pragma once

#include <optional>

#include "node/security/domains/domain_check.h"
#include "smtp/dns/dns_notes.h"

namespace holdfast::node {

// `spf` and `dkim`: the domain's other findings.
Finding DmarcOf(const DomainFacts& facts, const Finding& spf, const Finding& dkim,
                smtp::DnsNotes& dns);

// A finding if SPF of the return domain does not count for DMARC of the From domain.
std::optional<Finding> AlignmentOf(const DomainFacts& facts, const ReturnDomainFacts& returns,
                                   const Finding& dkim, smtp::DnsNotes& dns);

}  // namespace holdfast::node
