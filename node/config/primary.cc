#include "node/config/primary.h"

#include <optional>

#include "base/ascii.h"
#include "base/status.h"
#include "base/text.h"
#include "node/config/network_address.h"
#include "node/config/written_names.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/ip_address.h"

namespace holdfast::node {
namespace {

constexpr uint16_t kPrimarySmtpPort = 25;
constexpr uint16_t kPrimaryLmtpPort = 24;

bool SkipPrefixIgnoringCase(std::string_view prefix, std::string_view* text) {
  if (!smtp::EqualsIgnoreCase(text->substr(0, prefix.size()), prefix)) return false;
  text->remove_prefix(prefix.size());
  return true;
}

std::optional<PrimaryAddress> ReadPrimaryAddress(std::string_view text) {
  PrimaryAddress primary;
  primary.lmtp = SkipPrefixIgnoringCase("lmtp:", &text);
  if (primary.lmtp) {
    SkipPrefixIgnoringCase("inet:", &text);
  } else if (!SkipPrefixIgnoringCase("smtp:", &text)) {
    SkipPrefixIgnoringCase("relay:", &text);
  }
  const bool in_brackets = text.starts_with('[');
  const size_t end = text.find(in_brackets ? ']' : ':');
  if (in_brackets && end == std::string_view::npos) return std::nullopt;
  std::string_view host = in_brackets ? text.substr(1, end - 1) : text.substr(0, end);
  // SocketAddress reads the port, with any address in the host's place.
  const std::optional<SocketAddress> port =
      SocketAddress::Parse(format("127.0.0.1{}", text.substr(host.size() + (in_brackets ? 2 : 0))),
                           primary.lmtp ? kPrimaryLmtpPort : kPrimarySmtpPort);
  if (!port || port->port == 0 || port->ip != "127.0.0.1") return std::nullopt;
  primary.port = port->port;
  SkipPrefixIgnoringCase("IPv6:", &host);
  if (const std::optional<smtp::IpAddress> address = smtp::IpAddress::Parse(host)) {
    primary.host = address->ToString();
    return primary;
  }
  const std::optional<std::string> name = WrittenDomain(host);
  // In a route, "mx" stands for the destination's own MX hosts. Here it would be taken as a name.
  if (!name || name->starts_with('[') || (!in_brackets && *name == "mx")) return std::nullopt;
  primary.host = *name;
  // LMTP has no MX lookup.
  if (!in_brackets && !primary.lmtp) primary.kind = NextHopKind::kMxOf;
  return primary;
}

}  // namespace

std::string PrimaryAddress::ToString() const {
  if (!second.empty())
    return format("{},{}", PrimaryAddress{kind, host, port, lmtp}.ToString(), second);
  if (lmtp) return format("lmtp:[{}]:{}", host, port);
  const std::string name = kind == NextHopKind::kHost ? format("[{}]", host) : host;
  return port == kPrimarySmtpPort ? name : format("{}:{}", name, port);
}

absl::StatusOr<PrimaryAddress> PrimaryAddress::Parse(std::string_view text) {
  const size_t comma = text.find(',');
  std::optional<PrimaryAddress> primary = ReadPrimaryAddress(Trimmed(text.substr(0, comma)));
  if (primary && comma == std::string_view::npos) return *primary;
  if (primary) {
    std::string_view rest = Trimmed(text.substr(comma + 1));
    // As in a Postfix transport, the protocol of the first host applies to both.
    const bool is_lmtp = SkipPrefixIgnoringCase("lmtp:", &rest) || primary->lmtp;
    const auto second = ReadPrimaryAddress(format("{}{}", is_lmtp ? "lmtp:" : "", rest));
    if (second && second->ToString() != primary->ToString()) primary->second = second->ToString();
    if (second) return *primary;
  }
  return MakeStatus(absl::StatusCode::kInvalidArgument,
                    "invalid primary `{}`: expected [mail.example.com], [192.0.2.1]:2525, "
                    "lmtp:[store.example.com]:24, or example.com for the MX hosts of that name",
                    text.substr(0, 255));
}

}  // namespace holdfast::node
