#include "node/security/dkim/dkim_publish.h"

#include "base/text.h"
#include "node/objects/dkim_checks.h"
#include "smtp/dkim/dkim_key.h"

namespace holdfast::node {

std::vector<DnsRecord> RecordsToPublish(const smtp::DkimName& name, const record::DkimKey& key) {
  std::vector<DnsRecord> records;
  const bool is_ed25519 = key.algorithm() == record::DkimKey::ED25519;
  const std::string text = smtp::DkimRecordText(key.public_key(), is_ed25519 ? "ed25519" : "rsa");
  const auto at = [&name](std::string_view selector) {
    return format("{}._domainkey.{}", selector, name.domain);
  };
  const std::string& zone = key.cname_zone();
  if (zone.empty()) return {{at(name.selector), "TXT", text, false}};
  for (const std::string_view turn : DkimTurns(key.algorithm())) {
    records.push_back({at(turn), "CNAME", NameInZone(turn, name.domain, zone), false});
  }
  records.push_back({NameInZone(name.selector, name.domain, zone), "TXT", text, false});
  return records;
}

}  // namespace holdfast::node
