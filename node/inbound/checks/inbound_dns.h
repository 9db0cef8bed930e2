// node/inbound/checks/inbound_dns.h
// InboundDns runs a pure check over smtp::DnsNotes to its end, for a session on any io thread:
//
//   auto spf = dns.Start<SpfVerdict>(executor, absl::Seconds(2),
//                                    [query](DnsNotes& notes) { return CheckSpf(query, notes); });
//   ...
//   co_await spf->Wait();
//
// Questions are resolved concurrently. At the timeout, all that are still open count as failed, so
// there is always a result. Each purpose has its own instance, so that slow names of one kind
// cannot occupy the sockets of another. The resolver is created at the first use.
//
// Threads:  thread-safe. Checks run on the executor given to the constructor.
// Lifetime: destroy it after the io contexts have stopped, and before they are destroyed.
// Limits:   kQuestionsMax questions for one check; further ones fail.
#pragma once

#include <absl/status/statusor.h>
#include <absl/time/time.h>

#include <boost/asio/post.hpp>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "smtp/dns/dns_notes.h"
#include "smtp/dns/resolver.h"
#include "smtp/stream/no_throw.h"
#include "smtp/stream/timer.h"

namespace holdfast::node {

using ResolverFactory = std::function<absl::StatusOr<std::unique_ptr<smtp::Resolver>>()>;

// A result that arrives later. Threads: owned by the executor that started the check.
template <typename T>
class DnsResult {
 public:
  explicit DnsResult(const boost::asio::any_io_executor& executor)
      : arrival_(executor, smtp::Timer::time_point::max()) {}

  // Absent until the check has ended.
  const std::optional<T>& value() const { return value_; }

  // Afterwards value() is present.
  boost::asio::awaitable<void> Wait() {
    while (!value_) {
      auto [cancelled] = co_await arrival_.async_wait(smtp::NoThrow());
      (void)cancelled;  // Only Set() ends the wait.
    }
  }

  void Set(T value) {
    value_ = std::move(value);
    arrival_.cancel();
  }

 private:
  std::optional<T> value_;
  smtp::Timer arrival_;
};

class InboundDns {
 public:
  // SPF allows 10 terms with 10 hosts each.
  static constexpr size_t kQuestionsMax = 128;

  // `make_resolver` returns one that belongs to `executor`.
  InboundDns(boost::asio::any_io_executor executor, ResolverFactory make_resolver)
      : executor_(std::move(executor)), make_resolver_(std::move(make_resolver)) {}

  // Calls `check` until it leaves no open question, and then `done`.
  void Run(absl::Duration timeout, std::function<void(smtp::DnsNotes&)> check,
           std::function<void()> done);

  // The same, with the last result of `check` delivered on `caller`. The result may be dropped
  // before it arrives.
  template <typename T>
  std::shared_ptr<DnsResult<T>> Start(const boost::asio::any_io_executor& caller,
                                      absl::Duration timeout,
                                      std::function<T(smtp::DnsNotes&)> check) {
    auto result = std::make_shared<DnsResult<T>>(caller);
    auto latest = std::make_shared<T>();
    Run(
        timeout, [latest, check = std::move(check)](auto& notes) { *latest = check(notes); },
        [caller, latest, weak = std::weak_ptr(result)] {
          boost::asio::post(caller, [latest, weak] {
            if (const auto waiting = weak.lock()) waiting->Set(std::move(*latest));
          });
        });
    return result;
  }

 private:
  class Job;
  // Null if it cannot be created now.
  smtp::Resolver* GetResolver();

  const boost::asio::any_io_executor executor_;
  const ResolverFactory make_resolver_;
  std::unique_ptr<smtp::Resolver> resolver_;
  bool failure_logged_ = false;
};

}  // namespace holdfast::node
