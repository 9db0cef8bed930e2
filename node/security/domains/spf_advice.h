// node/security/domains/spf_advice.h
// Evaluates SPF for a domain's sending addresses, and suggests a record that authorizes them in
// addition to all senders that are already authorized.
// Threads: pure functions.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "node/security/domains/domain_check.h"
#include "smtp/dns/dns_notes.h"
#include "smtp/dns/spf_check.h"
#include "smtp/protocol/ip_address.h"

namespace holdfast::node {

struct SpfOfAll {
  smtp::SpfResult result = smtp::SpfResult::kPass;  // The worst result.
  std::string why;
  int lookups = 0;                         // The maximum.
  std::vector<smtp::IpAddress> not_named;  // Addresses that do not pass.
};

// `helo`: the EHLO name, for records with macros.
SpfOfAll CheckSpfOf(const std::string& domain, const std::string& helo,
                    const std::vector<smtp::IpAddress>& addresses, smtp::DnsNotes& dns);

struct SpfAdvice {
  DnsRecord record;
  // Names the invalid terms that could not be repaired, to be appended to a finding. Empty: none.
  std::string remark;
};

// One record that names `addresses` and all that the domain's records name now. Common typing
// mistakes are repaired. If a term has to be left out, "-all" becomes "~all", so that the senders
// it stood for are not rejected.
// `all`: the last term to use if the domain has no record yet, such as "~all".
SpfAdvice AdviseSpfRecord(const std::string& domain, const std::vector<smtp::IpAddress>& addresses,
                          const std::string& all, smtp::DnsNotes& dns);

// The SPF finding for a domain whose mail leaves through `smarthost`, from addresses that we do not
// know. It fails if no address at all can pass.
Finding CheckSpfOfAnySender(const std::string& domain, const std::string& smarthost,
                            smtp::DnsNotes& dns);

// A TXT record without the blanks and quotes that DNS providers' forms leave around it.
std::string_view WithoutPastedQuotes(std::string_view record);

}  // namespace holdfast::node
