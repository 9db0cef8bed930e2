#include "node/admin/core/next_hop_names.h"

#include <absl/strings/ascii.h>

#include <charconv>
#include <cstdint>

#include "base/text.h"
#include "node/outbound/limits/destination_limits.h"

namespace holdfast::node {
namespace {

struct HopParts {
  std::string host;
  std::string address;
  uint16_t port = 0;  // 0: not given.
};

// "name [address]:port", "[address]:port", "name:port", or any of them without the port.
HopParts SplitHop(std::string_view text) {
  HopParts hop;
  const size_t colon = text.rfind(':');
  if (colon != std::string_view::npos && (text.find(':') == colon || text[colon - 1] == ']')) {
    const char* const end = text.data() + text.size();
    if (std::from_chars(text.data() + colon + 1, end, hop.port).ptr == end) {
      text = text.substr(0, colon);
    }
  }
  const size_t open = text.find('[');
  if (open != std::string_view::npos && text.ends_with(']')) {
    std::string_view address = text.substr(open + 1, text.size() - open - 2);
    if (address.starts_with("IPv6:")) address.remove_prefix(5);
    hop.address = address;
    text = open == 0 ? address : text.substr(0, open - 1);
  }
  if (text.ends_with('.')) text.remove_suffix(1);
  hop.host = absl::AsciiStrToLower(ToAbsl(text));
  return hop;
}

bool HopMatches(const HopParts& wanted, const HopParts& hop) {
  if (wanted.host.empty() || (wanted.port != 0 && wanted.port != hop.port)) return false;
  if (wanted.host.starts_with('.')) return hop.host.ends_with(wanted.host);
  return wanted.host == hop.host || wanted.host == hop.address;
}

}  // namespace

std::string NextHopName(const RouteSettings& route, std::string_view remote) {
  // All MX hosts of a smarthost's domain count as one next hop.
  if (route.kind == NextHopKind::kMxOf || (route.kind == NextHopKind::kHost && remote.empty())) {
    return HostPortName(route.host, route.port);
  }
  if (remote.empty()) return "";
  const HopParts hop = SplitHop(remote);
  return HostPortName(hop.host, hop.port);
}

bool MatchesNextHop(std::string_view wanted, const RouteSettings& route, std::string_view remote) {
  const HopParts parts = SplitHop(wanted);
  return HopMatches(parts, SplitHop(remote)) ||
         (route.kind != NextHopKind::kMx && HopMatches(parts, {route.host, "", route.port}));
}

}  // namespace holdfast::node
