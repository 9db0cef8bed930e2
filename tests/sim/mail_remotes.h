// tests/sim/mail_remotes.h
// MailRemotes plays the mail servers of the world for simulated nodes: one for each destination
// domain, with a temper of its own. Every line takes a while to arrive, and so does every answer. A
// remote may refuse, defer, hang up anywhere, take a message and vanish before it says so, or not
// answer at all. The names that it has in DNS come with it.
//
// It tells the checker what it took; a final dot is told when it leaves the node.
// Threads:  one.
// Lifetime: what a life of a node connected to is forgotten with Forget(); streams live as long as
//           their connections do.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include <optional>
#include "base/random.h"
#include "smtp/dns/resolver.h"
#include "smtp/stream/connector.h"
#include "smtp/stream/memory_stream.h"
#include "tests/sim/mail_checker.h"
#include "tests/sim/sim_loop.h"

namespace holdfast::raft_test {

// How a destination behaves, in permille of occasions.
struct RemoteTemper {
  uint64_t refuse_connection = 0;
  uint64_t mute_connection = 0;  // Nobody answers.
  uint64_t defer_recipient = 0;
  uint64_t defer_dot = 0;
  uint64_t reject_dot = 0;
  uint64_t hang_up = 0;       // At any line, the dot included.
  uint64_t vanish = 0;        // Takes the message and hangs up.
  uint64_t stall = 0;         // Takes the message and never says so.
  uint64_t tarpit = 0;        // Answers after up to tarpit_max.
  uint64_t unknown_name = 0;  // DNS does not answer.
  absl::Duration delay_max = absl::Milliseconds(30);
  absl::Duration tarpit_max = absl::Seconds(4);
  // If set, it replaces the random delays, and pipelined replies share it.
  std::optional<absl::Duration> round_trip = std::nullopt;
  absl::Duration dot = {};  // More time for the reply to a final dot that it accepts.
};

// How one node fails to reach all remotes. Connections that are open already are not affected.
enum class OutboundBlock : uint8_t { kRefuse, kDrop, kDns };

// What a server does regardless of its temper. kEmpty: it knows no recipient.
enum class ServerState : uint8_t { kNormal, kDown, kEmpty };

// Which node, in which life, talks.
struct RemoteClient {
  NodeId node;
  uint64_t boot_id = 0;
  // False once that life is over.
  std::function<bool()> alive;
  // Bytes for it have arrived.
  std::function<void()> wake;
};

// A step of a transaction, as the remote sees it.
struct RemoteStep {
  enum class Stage { kGreeting, kEhlo, kMail, kRcpt, kData, kDot };
  Stage stage = Stage::kRcpt;
  size_t server = 0;
  NodeId source;  // The node that has connected.
  std::string sender;
  std::vector<std::string> recipients;  // One at kRcpt, all at kDot, and otherwise none.
  std::string_view content;
  bool at_second_host = false;
  uint64_t connection = 0;  // Later ones have higher numbers.
};

// Makes servers serve several domains, and decides their replies.
class RemoteScript {
 public:
  virtual ~RemoteScript() = default;
  // The number of the server that is the MX host of dN.test.
  virtual size_t ServerOf(size_t domain) const = 0;
  // The MX preference of that server's second host, if it has one. The first has 10.
  virtual std::optional<uint16_t> SecondHostOf(size_t server) const = 0;
  // Returns a refusal, or "" to leave the reply to the server's temper.
  virtual std::string Refusal(const RemoteStep& step) = 0;
  // Whether the server closes the connection after a refusal.
  virtual bool HangsUp() const { return false; }
};

class MailRemotes {
 public:
  MailRemotes(SimLoop& loop, SimTrace& trace, Random& luck, MailChecker& checker)
      : loop_(loop), trace_(trace), luck_(luck), checker_(checker) {}

  // d0.test, d1.test, ... and senders.test, in this order. The last also serves the postmaster.
  void Add(const RemoteTemper& temper) { tempers_.push_back(temper); }
  size_t destinations() const { return tempers_.size() - 1; }
  // `script` outlives all connections.
  void Follow(RemoteScript& script) { script_ = &script; }
  // From now on all are reliable; but what is bad for good stays so: see IsBad().
  void Heal();
  // Also reports the dots to the checker that are written together with their content.
  void CheckShortMail() { checks_short_mail_ = true; }
  // All take up to so long for a line.
  void SlowDown(absl::Duration delay_max);
  // Between a message's end and the answer to it pass so much more.
  void SlowDots(absl::Duration more) { dots_take_ = more; }
  // A connection without an answer fails after this long at most. Nodes must keep the default
  // connect_timeout: probes are recognized by their shorter one.
  void SetConnectTimeout(absl::Duration timeout) { connect_timeout_ = timeout; }
  RemoteTemper& temper(size_t destination) { return tempers_.at(destination); }
  void Block(NodeId node, OutboundBlock how) { blocked_[node] = how; }
  void Unblock() { blocked_.clear(); }
  // Connections and lookups that have failed because of Block().
  uint64_t blocked_attempts() const { return blocked_attempts_; }
  // For the server of d0.test. Open connections end at their next line when it is down.
  void SetFirstServer(ServerState state) { first_server_ = state; }
  uint64_t empty_refusals() const { return empty_refusals_; }
  // One recipient in 16 does not exist, nor does the random address of a catch-all check.
  static bool IsBad(std::string_view address);

  // For one life of a node; both outlive its attempts.
  std::unique_ptr<smtp::Connector> MakeConnector(RemoteClient client);
  std::unique_ptr<smtp::Resolver> MakeResolver(NodeId node);
  void Forget(NodeId node);

  // Told after each new connection, with how many are open at the destination. Those of
  // probes (node/outbound/delivery/connect_probe.h) do not count, because limits do not apply to
  // them.
  void OnConnect(std::function<void(uint64_t open)> callback) { on_connect_ = std::move(callback); }
  // The open sessions at the step's server that began before its own: of its node, or of all.
  uint64_t OlderSessions(const RemoteStep& step, bool of_source) const;
  uint64_t connections() const { return connections_; }
  uint64_t taken() const { return taken_; }

 private:
  class Talk;
  class SimConnector;
  class SimResolver;
  friend class Talk;

  uint64_t OpenAt(size_t destination) const;
  bool IsBlocked(NodeId node, OutboundBlock how) const;
  ServerState StateOf(size_t destination) const {
    return destination == 0 ? first_server_ : ServerState::kNormal;
  }
  bool Chance(uint64_t permille) { return luck_.Below(1000) < permille; }
  absl::Duration UpTo(absl::Duration most);

  SimLoop& loop_;
  SimTrace& trace_;
  Random& luck_;
  MailChecker& checker_;
  bool checks_short_mail_ = false;
  std::vector<RemoteTemper> tempers_;
  RemoteScript* script_ = nullptr;
  std::map<NodeId, OutboundBlock> blocked_;
  uint64_t blocked_attempts_ = 0;
  ServerState first_server_ = ServerState::kNormal;
  uint64_t empty_refusals_ = 0;
  absl::Duration connect_timeout_ = absl::InfiniteDuration();
  absl::Duration dots_take_ = absl::ZeroDuration();
  std::map<uint64_t, std::shared_ptr<Talk>> talks_;
  std::function<void(uint64_t)> on_connect_;
  uint64_t connections_ = 0;
  uint64_t taken_ = 0;
};

}  // namespace holdfast::raft_test
