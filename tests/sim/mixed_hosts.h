// tests/sim/mixed_hosts.h
// MixedHosts decides, from a seed, what three shared servers accept:
//
//   server 0   the primary of the hosted domains d0.test to d2.test
//   server 1   the next hop of the routes for d3.test to d5.test
//   server 2   the MX host of d6.test to d8.test
//
// Up to two mailboxes of each domain fail, and all servers refuse spam. Until Repair(), one domain
// is misconfigured, and one server blocks one node's address or all of them. In a quarter of
// the seeds each, server 2 has two hosts of which one fails, and one server refuses the mail of a
// second sender domain.
// Threads: one.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include <optional>
#include "base/random.h"
#include "tests/sim/mail_remotes.h"

namespace holdfast::raft_test {

inline constexpr size_t kMixedNodes = 3;
inline constexpr size_t kMixedServers = 3;
inline constexpr size_t kDomainsPerServer = 3;
inline constexpr size_t kMixedDomains = kMixedServers * kDomainsPerServer;
inline constexpr size_t kMailboxesPerDomain = 8;
inline constexpr char kMixedPostmaster[] = "postmaster@relay.test";

struct MixedMailbox {
  size_t domain = 0;
  size_t number = 0;

  size_t server() const { return domain / kDomainsPerServer; }
  bool is_hosted() const { return server() == 0; }
  std::string Address() const;  // "box2@d7.test"
};

struct MixedMessage {
  // What becomes of a DSN. kWithheld is for hosted recipients only.
  enum class Dsn { kDelivered, kDeclined, kRefused, kWithheld };
  uint64_t token = 0;
  std::vector<MixedMailbox> to;
  bool is_spam = false;
  Dsn dsn = Dsn::kDelivered;
  bool is_quarantined = false;
  bool is_bulk = false;
  bool has_other_sender = false;
  bool is_paused = false;  // It is sent during a pause that covers it.
};

class MixedHosts {
 public:
  // What the relay owes to a recipient.
  enum class Delivery { kAtOnce, kAfterRepair, kNotRequired };

  // The first five seeds have every kind of misconfiguration and block.
  explicit MixedHosts(uint64_t seed);

  // The reply to a step of `message`; empty if the server accepts it.
  std::string Refusal(const RemoteStep& step, const MixedMessage& message) const;
  bool Blocks(const RemoteStep& step) const;
  bool RefusesSender(size_t server, const MixedMessage& message) const;
  std::optional<uint16_t> SecondHostOf(size_t server) const;  // As in RemoteScript.
  // For mail that is sent before Repair().
  Delivery Expected(const MixedMessage& message, const MixedMailbox& mailbox) const;
  void Repair() { repaired_ = true; }

  // Whether the misconfigured domain is found by MX, and calls every recipient unknown.
  bool has_mass_failure() const { return mass_failure_; }
  bool has_other_sender() const { return !sender_reply_.empty(); }
  size_t misconfigured_domain() const { return misconfigured_; }
  size_t blocking_server() const { return blocking_; }
  std::string Describe() const;

 private:
  struct Fault {
    std::string reply;
    bool is_repaired = false;  // By Repair().
  };

  void DrawHostsAndSenders(uint64_t seed);

  std::map<std::string, Fault> mailboxes_;  // By address.
  std::string spam_reply_;
  size_t misconfigured_ = 0;
  std::string misconfigured_reply_;
  size_t blocking_ = 0;
  NodeId blocked_;  // 0: all nodes.
  std::optional<uint16_t> second_host_;
  std::string first_host_reply_;
  size_t refusing_sender_ = 0;  // A server.
  std::string sender_reply_;
  RemoteStep::Stage sender_stage_ = RemoteStep::Stage::kRcpt;
  bool mass_failure_ = false;
  bool repaired_ = false;
};

}  // namespace holdfast::raft_test
