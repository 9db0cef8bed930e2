#include "node/security/domains/route_source.h"

#include <ifaddrs.h>
#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cstring>
#include <set>

namespace holdfast::node {
namespace {

// Documentation addresses (RFC 5737, RFC 3849), which take the default route.
constexpr std::array<uint8_t, 16> kSomewhere4 = {203, 0, 113, 1};
constexpr std::array<uint8_t, 16> kSomewhere6 = {0x20, 0x01, 0x0d, 0xb8, 0, 0, 0, 0,
                                                 0,    0,    0,    0,    0, 0, 0, 1};

struct Question {
  nlmsghdr header;
  rtmsg route;
  rtattr attribute;
  std::array<uint8_t, 16> target;
};

std::optional<smtp::IpAddress> SourceIn(const nlmsghdr* message, bool v4) {
  const auto* const route = static_cast<const rtmsg*>(NLMSG_DATA(message));
  int rest = static_cast<int>(RTM_PAYLOAD(message));
  for (const rtattr* one = RTM_RTA(route); RTA_OK(one, rest); one = RTA_NEXT(one, rest)) {
    if (one->rta_type != RTA_PREFSRC) continue;
    if (v4 && RTA_PAYLOAD(one) == 4) {
      std::array<uint8_t, 4> octets;
      std::memcpy(octets.data(), RTA_DATA(one), octets.size());
      return smtp::IpAddress::V4(octets);
    }
    if (!v4 && RTA_PAYLOAD(one) == 16) {
      std::array<uint8_t, 16> octets;
      std::memcpy(octets.data(), RTA_DATA(one), octets.size());
      return smtp::IpAddress::V6(octets);
    }
  }
  return std::nullopt;
}

std::optional<smtp::IpAddress> DefaultRouteSource(bool v4) {
  const size_t bytes = v4 ? 4 : 16;
  Question question{};
  question.header.nlmsg_len =
      static_cast<uint32_t>(NLMSG_LENGTH(sizeof(rtmsg)) + RTA_LENGTH(bytes));
  question.header.nlmsg_type = RTM_GETROUTE;
  question.header.nlmsg_flags = NLM_F_REQUEST;
  question.route.rtm_family = v4 ? AF_INET : AF_INET6;
  question.route.rtm_dst_len = static_cast<uint8_t>(8 * bytes);
  question.attribute.rta_type = RTA_DST;
  question.attribute.rta_len = static_cast<uint16_t>(RTA_LENGTH(bytes));
  question.target = v4 ? kSomewhere4 : kSomewhere6;
  const int kernel = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
  if (kernel < 0) return std::nullopt;
  alignas(nlmsghdr) std::array<char, 4096> answer;
  ssize_t size = -1;
  if (send(kernel, &question, question.header.nlmsg_len, 0) >= 0) {
    size = recv(kernel, answer.data(), answer.size(), 0);
  }
  close(kernel);
  const auto* const message = reinterpret_cast<const nlmsghdr*>(answer.data());
  if (size < 0 || !NLMSG_OK(message, static_cast<size_t>(size)) ||
      message->nlmsg_type != RTM_NEWROUTE) {
    return std::nullopt;
  }
  return SourceIn(message, v4);
}

std::optional<smtp::IpAddress> OnlyIpv4Address() {
  ifaddrs* list = nullptr;
  if (getifaddrs(&list) != 0) return std::nullopt;
  std::set<smtp::IpAddress> found;
  for (const ifaddrs* one = list; one != nullptr; one = one->ifa_next) {
    if (one->ifa_addr == nullptr || one->ifa_addr->sa_family != AF_INET) continue;
    std::array<uint8_t, 4> octets;
    std::memcpy(octets.data(), &reinterpret_cast<const sockaddr_in*>(one->ifa_addr)->sin_addr, 4);
    const smtp::IpAddress ip = smtp::IpAddress::V4(octets);
    if (!ip.IsLoopback() && !ip.IsLinkLocal()) found.insert(ip);
  }
  freeifaddrs(list);
  if (found.size() != 1) return std::nullopt;
  return *found.begin();
}

}  // namespace

std::optional<smtp::IpAddress> RouteSource(bool v4) {
  const std::optional<smtp::IpAddress> routed = DefaultRouteSource(v4);
  if (routed || !v4 || DefaultRouteSource(/*v4=*/false)) return routed;
  return OnlyIpv4Address();
}

}  // namespace holdfast::node
