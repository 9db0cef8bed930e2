#include "node/inbound/checks/inbound_dns.h"

#include <boost/asio/co_spawn.hpp>
#include <exception>
#include <set>

#include "base/log.h"
#include "base/status.h"
#include "node/common/dns_lookup.h"

namespace holdfast::node {

class InboundDns::Job : public std::enable_shared_from_this<Job> {
 public:
  Job(const boost::asio::any_io_executor& executor, smtp::Resolver* resolver,
      std::function<void(smtp::DnsNotes&)> check, std::function<void()> done)
      : resolver_(resolver), check_(std::move(check)), done_(std::move(done)), timer_(executor) {}

  void Start(absl::Duration timeout) {
    timer_.expires_after(absl::ToChronoNanoseconds(timeout));
    timer_.async_wait([self = shared_from_this()](const boost::system::error_code&) {
      self->resolver_ = nullptr;
      self->Continue();
    });
    Continue();
  }

 private:
  // Runs after each answer, so that a slow question that turns out to be irrelevant delays nothing.
  void Continue() {
    while (done_ != nullptr) {
      check_(notes_);
      const std::set<smtp::DnsQuestion> open = notes_.TakeWanted();
      if (open.empty()) {
        timer_.cancel();
        return std::exchange(done_, nullptr)();
      }
      bool failed = false;
      for (const smtp::DnsQuestion& question : open) {
        if (Ask(question)) continue;
        NoteAnswer(question, AnyDnsAnswer(), &notes_);
        failed = true;
      }
      if (!failed) return;
    }
  }

  // False: no answer will come.
  bool Ask(const smtp::DnsQuestion& question) {
    if (resolver_ == nullptr) return false;
    if (asked_.contains(question)) return true;
    if (asked_.size() >= kQuestionsMax) return false;
    asked_.insert(question);
    boost::asio::co_spawn(
        timer_.get_executor(), LookUpQuestion(*resolver_, question),
        [self = shared_from_this(), question](const std::exception_ptr&, AnyDnsAnswer answer) {
          NoteAnswer(question, std::move(answer), &self->notes_);
          self->Continue();
        });
    return true;
  }

  smtp::Resolver* resolver_;  // Null after the timeout.
  const std::function<void(smtp::DnsNotes&)> check_;
  std::function<void()> done_;  // Null once it was called.
  smtp::Timer timer_;
  smtp::DnsNotes notes_;
  std::set<smtp::DnsQuestion> asked_;
};

void InboundDns::Run(absl::Duration timeout, std::function<void(smtp::DnsNotes&)> check,
                     std::function<void()> done) {
  boost::asio::post(executor_, [this, timeout, check = std::move(check), done = std::move(done)] {
    std::make_shared<Job>(executor_, GetResolver(), check, done)->Start(timeout);
  });
}

smtp::Resolver* InboundDns::GetResolver() {
  if (resolver_ != nullptr) return resolver_.get();
  absl::StatusOr<std::unique_ptr<smtp::Resolver>> made = make_resolver_();
  if (made.ok()) {
    resolver_ = *std::move(made);
  } else if (!std::exchange(failure_logged_, true)) {
    Log(LogLevel::kError, "inbound_resolver_failed", {{"reason", Message(made.status())}});
  }
  return resolver_.get();
}

}  // namespace holdfast::node
