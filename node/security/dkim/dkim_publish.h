// node/security/dkim/dkim_publish.h
// The DNS records to publish for a DKIM key.
// Threads: pure functions.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "node/security/dkim/dkim_life.h"
#include "smtp/dkim/dkim_signature.h"

namespace holdfast::node {

struct DnsRecord {
  std::string name;  // Without a trailing dot.
  std::string type;
  std::string value;
  bool replaces = false;  // Replaces the existing record of this type and purpose.
};
// With CNAME delegation, the two CNAME records that serve all keys of the domain come first.
std::vector<DnsRecord> RecordsToPublish(const smtp::DkimName& name, const record::DkimKey& key);

}  // namespace holdfast::node
