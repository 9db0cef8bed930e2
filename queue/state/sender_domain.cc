#include "queue/state/sender_domain.h"

#include <absl/strings/ascii.h>

#include "proto/command.pb.h"

namespace holdfast::queue {

std::string SenderDomainOf(std::string_view address) {
  constexpr size_t kDomainBytesMax = 255;
  const size_t at = address.rfind('@');
  if (at == std::string::npos || address.size() - at - 1 > kDomainBytesMax) return "";
  return absl::AsciiStrToLower(std::string(address.substr(at + 1)));
}

std::string SenderDomainOf(const command::Envelope& envelope) {
  std::string domain = SenderDomainOf(envelope.from_address());
  if (domain.empty()) domain = SenderDomainOf(envelope.sender());
  return domain.empty() ? "<>" : domain;
}

}  // namespace holdfast::queue
