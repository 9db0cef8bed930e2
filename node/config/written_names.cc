#include "node/config/written_names.h"

#include "base/ascii.h"
#include "node/config/sender_key.h"
#include "smtp/protocol/written_address.h"

namespace holdfast::node {
namespace {

std::string_view WithoutLastDot(std::string_view text) {
  if (text.ends_with('.')) text.remove_suffix(1);
  return text;
}

}  // namespace

std::optional<std::string> WrittenDomain(std::string_view text) {
  return smtp::DomainKey(WithoutLastDot(Trimmed(text)));
}

std::optional<std::string> WrittenSender(std::string_view text) {
  absl::StatusOr<smtp::WrittenAddress> address = smtp::ReadAddress(text, {.whole_domain = true});
  if (!address.ok()) return std::nullopt;
  if (address->path.local_part == "*") address->path.local_part.clear();
  return address->Key();
}

std::optional<std::string> PolicySender(std::string_view text) {
  text = Trimmed(text);
  if (text.starts_with('<') && text.ends_with('>')) text = text.substr(1, text.size() - 2);
  if (text.starts_with("*@")) text.remove_prefix(1);
  return SenderKey(WithoutLastDot(text));
}

std::optional<std::string> WrittenDestination(std::string_view text) {
  if (!text.contains('@')) return WrittenDomain(text);
  constexpr size_t kBytesMax = 254;
  std::optional<std::string> key = PolicySender(text);
  if (!key || key->starts_with('@') || key->size() > kBytesMax || !smtp::IsAscii(*key) ||
      key->find_first_of(" /*\"\\") != std::string::npos || key->starts_with('.'))
    return std::nullopt;
  return key;
}

}  // namespace holdfast::node
