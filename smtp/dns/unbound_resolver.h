// smtp/dns/unbound_resolver.h
// A Resolver on libunbound (unbound_server.h), which asks the system's name servers as every
// program of the machine does: those of resolv.conf in their order (server_order.h), or
// `forwarders` instead of them. A changed resolv.conf or hosts file counts from the next question
// that comes `check_interval` after the last look; questions under way end with the servers that
// they began with.
//
// Threads:  owned by the io context of `executor`. Make one per io context; it is not cheap.
// Lifetime: lookups in progress may outlive it and then answer kFailed.
// Limits:   lookups_max questions at a time, RecordLimits per answer. Each lookup ends within
//           `timeout`, whatever resolv.conf says.
#pragma once

#include <absl/status/statusor.h>
#include <absl/time/time.h>

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "smtp/dns/resolver.h"
#include "smtp/protocol/ip_address.h"
#include "smtp/stream/asio.h"

namespace holdfast::smtp {

struct UnboundResolverOptions {
  // Resolvers to ask, in this order. Empty: those of `resolv_conf`.
  std::vector<Endpoint> forwarders;
  std::string resolv_conf = "/etc/resolv.conf";
  std::string hosts_file = "/etc/hosts";
  absl::Duration check_interval = absl::Seconds(1);
  // DNSSEC trust anchors in zone file format, such as /usr/share/dns/root.key. Empty: nothing is
  // validated, and no answer is `secure`.
  std::string trust_anchor_file;
  absl::Duration timeout = absl::Seconds(20);
  size_t lookups_max = 1000;
  // Questions on their way to one server, each with a socket; more wait for their turn.
  size_t sockets_max = 1000;
  size_t cache_bytes_max = 32 * 1024 * 1024;
  RecordLimits records;
  // Hears whom it asks from now on, "192.0.2.53:53, 192.0.2.54:53": from Create(), and whenever
  // that changes. May be empty.
  std::function<void(const std::string& servers)> on_servers;
};

class UnboundResolver final : public Resolver {
 public:
  // kInvalidArgument: the trust anchor's file can't be read, or libunbound refuses an option. A
  // resolv.conf that is missing or empty means the name server of this machine.
  static absl::StatusOr<std::unique_ptr<UnboundResolver>> Create(
      asio::any_io_executor executor, const UnboundResolverOptions& options);
  ~UnboundResolver() override;

  asio::awaitable<MxAnswer> LookupMx(std::string name) override;
  asio::awaitable<AddressAnswer> LookupA(std::string name) override;
  asio::awaitable<AddressAnswer> LookupAaaa(std::string name) override;
  asio::awaitable<TextAnswer> LookupTxt(std::string name) override;
  asio::awaitable<TlsaAnswer> LookupTlsa(std::string name) override;
  asio::awaitable<NameAnswer> LookupPtr(IpAddress address) override;
  asio::awaitable<NameAnswer> LookupNs(std::string name) override;
  Resolver& ForConfiguredHosts() override;
  void ForgetConfiguredHosts() override;
  std::vector<IpAddress> AddressesInHostsFile(const std::string& name) override;
  std::vector<std::string> SearchNames(const std::string& name) override;

  size_t lookups_in_progress() const;

 private:
  struct Impl;
  explicit UnboundResolver(std::shared_ptr<Impl> impl);
  std::shared_ptr<Impl> impl_;
  std::unique_ptr<UnboundResolver> configured_;  // Made on first use.
  uint64_t forgotten_seen_ = 0;
  absl::Duration renewed_ = -absl::InfiniteDuration();
};

// Empties the caches of all UnboundResolvers of the process, before their next lookups. Any thread.
void ForgetCachedAnswers();

}  // namespace holdfast::smtp
