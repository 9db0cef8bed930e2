#include "node/objects/dkim_checks.h"

#include <algorithm>

#include "base/ascii.h"
#include "node/common/error_detail.h"
#include "node/config/written_names.h"
#include "smtp/dkim/dkim_key.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

constexpr size_t kDnsNameBytesMax = 253;
constexpr size_t kLabelBytesMax = 63;

}  // namespace

absl::StatusOr<admin::DkimAddRequest> CheckedDkimRequest(admin::DkimAddRequest request) {
  std::string& domain = *request.mutable_domain();
  std::string& zone = *request.mutable_cname_zone();
  HOLDFAST_ASSIGN_OR_RETURN(domain, AtField("domain", CleanDomain(domain)));
  if (!zone.empty()) {
    HOLDFAST_ASSIGN_OR_RETURN(zone, AtField("cname_zone", CleanDomain(zone)));
  }
  // As long as the first that the cluster would choose.
  std::string selector =
      format("hf{}{}", zone.empty() ? "YYMM" : "1", request.ed25519() ? "e" : "");
  if (!request.selector().empty()) {
    if (!zone.empty())
      return InvalidInput("selector", "with a CNAME zone the selectors are hf1 and hf2");
    HOLDFAST_ASSIGN_OR_RETURN(selector, AtField("selector", CleanSelector(request.selector())));
    request.set_selector(selector);
  }
  HOLDFAST_RETURN_IF_ERROR(AtField("domain", CheckDkimName({domain, selector}, zone)));
  const uint32_t bits = request.bits();
  if (bits == 0) return request;
  if (request.ed25519()) return InvalidInput("bits", "Ed25519 keys have a fixed length");
  if (bits >= smtp::kDkimBitsLeast && bits <= smtp::kDkimBitsMax) return request;
  return InvalidInput("bits", "a key must have {} to {} bits", smtp::kDkimBitsLeast,
                      smtp::kDkimBitsMax);
}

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

std::string NameInZone(std::string_view selector, std::string_view domain, std::string_view zone) {
  return format("{}.{}.{}", selector, domain, zone);
}

}  // namespace holdfast::node
