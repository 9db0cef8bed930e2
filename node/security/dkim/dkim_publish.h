// node/security/dkim/dkim_publish.h
// The DNS records to publish for a DKIM key, and validation of domain names and selectors.
// Threads: pure functions.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "node/security/dkim/dkim_life.h"
#include "smtp/dkim/dkim_signature.h"

namespace holdfast::node {

// Normalizes user input: letter case, surrounding white space and a trailing dot. kInvalidArgument
// if it is not a domain name.
absl::StatusOr<std::string> CleanDomain(std::string_view text);
absl::StatusOr<std::string> CleanSelector(std::string_view text);
// kInvalidArgument if the record's name would be too long for DNS.
absl::Status CheckDkimName(const smtp::DkimName& name, std::string_view cname_zone);

struct DnsRecord {
  std::string name;  // Without a trailing dot.
  std::string type;
  std::string value;
  bool replaces = false;  // Replaces the existing record of this type and purpose.
};
// With CNAME delegation, the two CNAME records that serve all keys of the domain come first.
std::vector<DnsRecord> RecordsToPublish(const smtp::DkimName& name, const record::DkimKey& key);

}  // namespace holdfast::node
