// node/inbound/checks/inbound_checks.h
// InboundChecks is the node's chain of checks on incoming SMTP sessions. Each feature registers a
// smtp::SessionCheckSource at its position. After the admission policy, a question goes to the
// checks in the order of Position, until one of them replies. A source that has opened no check is
// asked again at each MAIL, so a new policy also applies to connections that are already open.
//
// A recipient that is still `relay_denied` after kRecipients is refused there, so later checks see
// only recipients that would be accepted.
//
// The chain also supplies the client's reverse DNS name for the Received field. The lookup begins
// with the connection. Unless a check needs the name, only DATA waits for it, and no result refuses
// mail.
//
// Threads:  Set() and Start() from the thread that starts the node; Open() from any io thread.
// Lifetime: it and the sources outlive every session.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>

#include "smtp/server/session_check.h"

namespace holdfast::node {

class ClientNames;

class InboundChecks final : public smtp::SessionCheckSource {
 public:
  enum Position : size_t {
    kAccess,
    kBlocklists,
    kSrsBounces,
    kReturnDomains,
    kRecipients,
    kPolicyServers,
    kFilters,
    kSenderSpf,
    kForwarding,
    kEtrn,
    kPositions
  };

  // Before Start().
  void Set(Position position, smtp::SessionCheckSource* source) { sources_[position] = source; }
  // All sources are set. `policy_known` is thread-safe. Until both hold, MAIL gets 451.
  void Start(ClientNames* names, std::function<bool()> policy_known);

  std::unique_ptr<smtp::SessionCheck> Open(const smtp::ClientFacts& client, bool trusted,
                                           const boost::asio::any_io_executor& executor) override;

  bool ready() const { return started_.load(std::memory_order_acquire) && policy_known_(); }

 private:
  class Chain;

  std::array<smtp::SessionCheckSource*, kPositions> sources_ = {};
  ClientNames* names_ = nullptr;
  std::function<bool()> policy_known_;
  std::atomic<bool> started_{false};
};

}  // namespace holdfast::node
