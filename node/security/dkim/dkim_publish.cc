#include "node/security/dkim/dkim_publish.h"

#include <algorithm>

#include "base/ascii.h"
#include "base/text.h"
#include "node/config/written_names.h"
#include "smtp/dkim/dkim_key.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

constexpr size_t kDnsNameBytesMax = 253;
constexpr size_t kLabelBytesMax = 63;

// The name of the TXT record in the CNAME zone.
std::string NameInZone(std::string_view selector, std::string_view domain, std::string_view zone) {
  return format("{}.{}.{}", selector, domain, zone);
}

}  // namespace

absl::StatusOr<std::string> CleanDomain(std::string_view text) {
  std::string key = WrittenDomain(text).value_or("");
  if (key.empty() || key.starts_with('[')) {
    return MakeStatus(absl::StatusCode::kInvalidArgument, "`{}` is not a domain name", text);
  }
  return key;
}

absl::StatusOr<std::string> CleanSelector(std::string_view text) {
  const std::string selector = smtp::ToLowerAscii(Trimmed(text));
  size_t label_bytes = 0;
  for (const char c : selector + ".") {
    const bool is_end = c == '.';
    const bool fits = (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-' || c == '_';
    if ((is_end && label_bytes == 0) || (!is_end && !fits) || label_bytes > kLabelBytesMax) {
      return MakeStatus(absl::StatusCode::kInvalidArgument,
                        "`{}` is not a selector: use 1 to {} of a-z 0-9 - _", text, kLabelBytesMax);
    }
    label_bytes = is_end ? 0 : label_bytes + 1;
  }
  return selector;
}

absl::Status CheckDkimName(const smtp::DkimName& name, std::string_view cname_zone) {
  const size_t bytes =
      std::max(name.selector.size() + name.domain.size() + std::string_view("._domainkey.").size(),
               cname_zone.empty() ? 0 : NameInZone(name.selector, name.domain, cname_zone).size());
  if (bytes <= kDnsNameBytesMax) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kInvalidArgument,
                    "the record's name would have {} octets; DNS allows at most {}", bytes,
                    kDnsNameBytesMax);
}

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
