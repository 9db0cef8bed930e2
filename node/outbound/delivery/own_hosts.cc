#include "node/outbound/delivery/own_hosts.h"

#include <ifaddrs.h>
#include <netinet/in.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <utility>

#include "base/log.h"
#include "node/config/network_address.h"
#include "smtp/protocol/dns_records.h"

namespace holdfast::node {

void OwnHosts::Add(std::string_view host) {
  if (const std::optional<smtp::IpAddress> address = smtp::IpAddress::Parse(host)) {
    addresses.insert(*address);
  } else if (!host.empty()) {
    names.insert(smtp::NormalName(host));
  }
}

absl::StatusOr<std::vector<smtp::IpAddress>> InterfaceAddresses() {
  ifaddrs* list = nullptr;
  if (getifaddrs(&list) != 0) {
    return MakeStatus(absl::StatusCode::kUnavailable, "getifaddrs: {}", std::strerror(errno));
  }
  std::vector<smtp::IpAddress> addresses;
  for (const ifaddrs* one = list; one != nullptr; one = one->ifa_next) {
    if (one->ifa_addr == nullptr) continue;
    if (one->ifa_addr->sa_family == AF_INET) {
      std::array<uint8_t, 4> octets;
      std::memcpy(octets.data(), &reinterpret_cast<sockaddr_in*>(one->ifa_addr)->sin_addr, 4);
      addresses.push_back(smtp::IpAddress::V4(octets));
    } else if (one->ifa_addr->sa_family == AF_INET6) {
      std::array<uint8_t, 16> octets;
      std::memcpy(octets.data(), &reinterpret_cast<sockaddr_in6*>(one->ifa_addr)->sin6_addr, 16);
      addresses.push_back(smtp::IpAddress::V6(octets));
    }
  }
  freeifaddrs(list);
  return addresses;
}

OwnHostRegistry::OwnHostRegistry(const NodeSettings& settings, const Clock& clock, Members members,
                                 Interfaces interfaces)
    : hostname_(settings.hostname),
      listeners_(settings.listeners),
      clock_(clock),
      members_(std::move(members)),
      interfaces_(std::move(interfaces)) {}

std::shared_ptr<const OwnHosts> OwnHostRegistry::Current() {
  const absl::Duration now = clock_.SinceBoot();
  MutexLock lock(mutex_);
  // A node that is starting may not know its peers at all.
  const bool incomplete = members_read_.empty() || std::ranges::contains(members_read_, "");
  if (current_ == nullptr || now - read_ >= kReadInterval ||
      (incomplete && members_() != members_read_)) {
    read_ = now;
    current_ = Read();
  }
  return current_;
}

std::string OwnHostRegistry::warning() const {
  MutexLock lock(mutex_);
  return warning_;
}

std::shared_ptr<const OwnHosts> OwnHostRegistry::Read() {
  auto own = std::make_shared<OwnHosts>();
  own->Add(hostname_);
  std::vector<smtp::Endpoint> on_all;
  for (const ListenerSettings& listener : listeners_) {
    const std::optional<smtp::IpAddress> address = smtp::IpAddress::Parse(listener.address.ip);
    if (!address) continue;
    if (address->IsUnspecified()) {
      on_all.push_back({*address, listener.address.port});
    } else {
      own->addresses.insert(*address);
      own->listeners.insert({*address, listener.address.port});
    }
  }
  // With specific listen addresses, another mail server may own the machine's other addresses.
  if (!on_all.empty()) {
    absl::StatusOr<std::vector<smtp::IpAddress>> read = interfaces_();
    if (read.ok()) {
      on_interfaces_ = *std::move(read);
      warning_.clear();
    } else if (warning_.empty()) {
      warning_ = format(
          "cannot read the addresses of this machine ({}): list those that MX records point to in "
          "own_hosts of the policy, or permit AF_NETLINK",
          Message(read.status()));
      Log(LogLevel::kWarn, "own_addresses_unknown", {{"reason", warning_}});
    }
    own->addresses.insert(on_interfaces_.begin(), on_interfaces_.end());
    for (const smtp::Endpoint& all : on_all) {
      for (const smtp::IpAddress& address : on_interfaces_) {
        if (address.is_v4() == all.address.is_v4()) own->listeners.insert({address, all.port});
      }
    }
  }
  members_read_ = members_();
  for (const std::string& member : members_read_) {
    const std::optional<SocketAddress> listener = SocketAddress::Parse(member);
    if (!listener) {
      own->Add(member);
    } else if (const auto address = smtp::IpAddress::Parse(listener->ip)) {
      own->listeners.insert({*address, listener->port});
    }
  }
  return own;
}

}  // namespace holdfast::node
