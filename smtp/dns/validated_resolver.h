// smtp/dns/validated_resolver.h
// ValidatedResolver validates with DNSSEC if the machine's name servers support it, and otherwise
// resolves without validation. A bogus answer is retried without validation only if a test shows
// that the local name servers are at fault. DANE (dane.h) relies on the `secure` flag.
//
// Split-horizon DNS can make names in a signed domain look bogus. Hosts that the operator has
// configured explicitly are therefore resolved with Unvalidated().
//
// Threads:  owned by the io context of `executor`, as the resolvers; the watch is shared.
// Lifetime: a test of the name servers may outlive it.
#pragma once

#include <absl/status/statusor.h>

#include <memory>
#include <string>
#include <vector>

#include "smtp/dns/dnssec_watch.h"
#include "smtp/dns/resolver.h"
#include "smtp/dns/unbound_resolver.h"
#include "smtp/stream/asio.h"

namespace holdfast::smtp {

class ValidatedResolver final : public Resolver {
 public:
  // `options` must have a trust anchor. The two inner resolvers split the cache, and each reports
  // its servers.
  static absl::StatusOr<std::unique_ptr<Resolver>> Create(asio::any_io_executor executor,
                                                          const UnboundResolverOptions& options,
                                                          std::shared_ptr<DnssecWatch> watch);

  asio::awaitable<MxAnswer> LookupMx(std::string name) override;
  asio::awaitable<AddressAnswer> LookupA(std::string name) override;
  asio::awaitable<AddressAnswer> LookupAaaa(std::string name) override;
  asio::awaitable<TextAnswer> LookupTxt(std::string name) override;
  asio::awaitable<TlsaAnswer> LookupTlsa(std::string name) override;
  asio::awaitable<NameAnswer> LookupPtr(IpAddress address) override;
  asio::awaitable<NameAnswer> LookupNs(std::string name) override;
  std::vector<IpAddress> AddressesInHostsFile(const std::string& name) override;
  std::vector<std::string> SearchNames(const std::string& name) override;
  Resolver& Unvalidated() override { return *plain_; }
  Resolver& ForConfiguredHosts() override { return plain_->ForConfiguredHosts(); }
  void ForgetConfiguredHosts() override { plain_->ForgetConfiguredHosts(); }

 private:
  ValidatedResolver(asio::any_io_executor executor, const UnboundResolverOptions& options,
                    std::shared_ptr<DnssecWatch> watch)
      : executor_(std::move(executor)), options_(options), watch_(std::move(watch)) {}

  template <typename Answer, typename Question>
  asio::awaitable<Answer> Ask(asio::awaitable<Answer> (Resolver::*lookup)(Question),
                              Question question);
  // Whether validation is enabled. Starts a test if one is due, and waits briefly for it.
  asio::awaitable<bool> Works(bool has_doubts);

  const asio::any_io_executor executor_;
  const UnboundResolverOptions options_;
  const std::shared_ptr<DnssecWatch> watch_;
  std::unique_ptr<Resolver> validating_;
  std::unique_ptr<Resolver> plain_;
};

// Tests the name servers if `watch` says that a test is due. Uses fresh resolvers, to avoid cached
// answers. `options` as above.
void TestDnssecIfDue(const asio::any_io_executor& executor, const UnboundResolverOptions& options,
                     const std::shared_ptr<DnssecWatch>& watch, bool has_doubts = false);

}  // namespace holdfast::smtp
