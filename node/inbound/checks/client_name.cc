#include "node/inbound/checks/client_name.h"

#include <algorithm>

#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

constexpr size_t kPtrNamesMax = 10;

template <typename Answer>
bool IsUnanswered(const Answer* answer) {
  return answer == nullptr || smtp::IsUnknown(answer->status);
}

}  // namespace

ClientName ConfirmClientName(const smtp::IpAddress& client, smtp::DnsNotes& dns) {
  using Status = smtp::ClientNameStatus;
  const smtp::NameAnswer* const claimed = dns.Ptr(client);
  if (IsUnanswered(claimed)) return {};
  ClientName result{Status::kNoName, ""};
  for (size_t i = 0; i < std::min(claimed->records.size(), kPtrNamesMax); ++i) {
    const std::string name = smtp::NormalName(claimed->records[i]);
    // The name goes into the Received field, where it must not pass for an address.
    if (!smtp::DomainKey(name) || name.starts_with('[') || smtp::IpAddress::Parse(name)) continue;
    if (result.name.empty()) result = {Status::kForged, name};
    const smtp::AddressAnswer* const addresses = dns.Addresses(name, client);
    if (IsUnanswered(addresses)) {
      result.status = Status::kTemporaryFailure;
    } else if (std::count(addresses->records.begin(), addresses->records.end(), client) > 0) {
      return {Status::kVerified, name};
    }
  }
  return result;
}

}  // namespace holdfast::node
