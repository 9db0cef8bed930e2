// node/outbound/delivery/own_hosts.h
// OwnHostRegistry tracks the names and addresses under which this cluster receives mail, to detect
// MX loops (RFC 5321 5.1): this node's host name, its listen addresses (all interfaces for a
// wildcard listener), and those reported by other nodes. route_options.h adds the policy's
// `own_hosts`.
//
// Interfaces are reread periodically, since an address may move to this node. If they cannot be
// read, that is logged once and reported by warning(), and the other sources still apply.
// Threads:  thread-safe.
// Lifetime: clock, and whatever the functions use, outlive it.
#pragma once

#include <absl/time/time.h>

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/status.h"
#include "node/config/settings.h"
#include "smtp/protocol/ip_address.h"

namespace holdfast::node {

struct OwnHosts {
  std::set<std::string> names;  // Lower case, without last dot.
  std::set<smtp::IpAddress> addresses;
  std::set<smtp::Endpoint> listeners;  // Of all nodes.

  // A name or an IP address; "" is neither.
  void Add(std::string_view host);
};

// kUnavailable if the system call fails.
absl::StatusOr<std::vector<smtp::IpAddress>> InterfaceAddresses();

class OwnHostRegistry {
 public:
  using Interfaces = std::function<absl::StatusOr<std::vector<smtp::IpAddress>>()>;
  // Names and addresses of the other nodes; "" for a name that is not known yet.
  // "ip:port" is an SMTP listener.
  using Members = std::function<std::vector<std::string>()>;
  static constexpr absl::Duration kReadInterval = absl::Seconds(10);

  OwnHostRegistry(const NodeSettings& settings, const Clock& clock, Members members,
                  Interfaces interfaces = InterfaceAddresses);

  // Never nullptr; at most kReadInterval old. A missing name counts as soon as it is known.
  std::shared_ptr<const OwnHosts> Current();
  // A status warning, or empty.
  std::string warning() const;

 private:
  std::shared_ptr<const OwnHosts> Read() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const std::string hostname_;
  const std::vector<ListenerSettings> listeners_;
  const Clock& clock_;
  const Members members_;
  const Interfaces interfaces_;
  mutable Mutex mutex_;
  std::shared_ptr<const OwnHosts> current_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::string> members_read_ ABSL_GUARDED_BY(mutex_);
  absl::Duration read_ ABSL_GUARDED_BY(mutex_);
  // As last read; kept when a later reading fails.
  std::vector<smtp::IpAddress> on_interfaces_ ABSL_GUARDED_BY(mutex_);
  std::string warning_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
