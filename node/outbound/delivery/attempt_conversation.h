// node/outbound/delivery/attempt_conversation.h
// AttemptConversation is one attempt under way: the coroutine that finds connections and sends.
// HostFailover decides who is offered to which host, SlotConnections which connections there may
// be.
// Threads:  lives and dies on one io thread. Lifetime: its coroutine owns it.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "node/outbound/delivery/attempt_runner.h"
#include "node/outbound/delivery/host_failover.h"
#include "node/outbound/delivery/receiver_observer.h"
#include "node/outbound/delivery/slot_connections.h"
#include "node/outbound/delivery/stored_content.h"
#include "node/outbound/delivery/sts_enforcement.h"
#include "node/outbound/render/rendered_content.h"
#include "smtp/client/client.h"
#include "smtp/client/connection_pool.h"
#include "smtp/client/handshake_failures.h"
#include "smtp/dns/next_hop.h"
#include "smtp/dns/resolver.h"

namespace holdfast::node {

// What the conversation works with; all outlive it.
struct AttemptPlace {
  boost::asio::any_io_executor executor;
  smtp::Resolver& resolver;
  smtp::ConnectionPool& pool;
};

class AttemptConversation final : public smtp::Fence {
 public:
  AttemptConversation(AttemptRunner& runner, AttemptPlace place, std::shared_ptr<AttemptTask> task);

  // The whole attempt. Never fails: the report says what happened.
  boost::asio::awaitable<AttemptReport> Run();
  // Ends it if the final dot has not gone out. True: it has no connection and will send nothing
  // more, but DNS or a TCP connect may still take long; what it will report is ReportNow().
  bool AbortBeforeDot();
  AttemptReport ReportNow();
  // Call about once a second. nullopt unless it has waited for a host in one stage for a while.
  std::optional<SlowAttempt> Inspect();
  bool AwaitsReplyToDot() const;

  boost::asio::awaitable<absl::Status> BeforeFinalDot() override;

 private:
  // A kept connection, or a new one to the next host. False: there is nobody left to ask.
  boost::asio::awaitable<bool> FindConnection();
  // Asks DNS and the limits of the next hop.
  boost::asio::awaitable<bool> PlanHosts(const smtp::Route& route);
  const smtp::NextHop* NextUnasked() const;
  // One that an earlier attempt left open, if it serves the destination as well.
  boost::asio::awaitable<void> TakeKept(const smtp::Route& route);
  // See ConnectionKey.
  std::string Demands() const;
  std::string Identity() const;
  // Drops the hosts that the source address cannot reach. False: none is left.
  bool KeepHostsOfSourceFamily();
  bool IsPaused(const smtp::NextHop& hop) const;
  // True: the host counts as having deferred the open recipients.
  bool SkipIfPaused(const smtp::NextHop& hop);
  boost::asio::awaitable<bool> Connect(const smtp::NextHop& hop);
  // A receiver counts a connection until it is closed. Waits for a second at most.
  boost::asio::awaitable<void> CloseOtherConnection(queue::SlotName slot);
  void OrderHosts();
  void OnNoSession(const smtp::NextHop& hop, const smtp::HopFailure& failure);
  bool WantsNextHost();
  bool HasReachedMessageLimit() const;
  void RetireIfSpent();
  std::string SourceName() const { return task_->lease() ? task_->lease()->source : ""; }
  // For the log: where the recipients that are open go now, and why.
  void GoOnToNextHost();
  boost::asio::awaitable<void> LeaveHost();
  // One transaction with the recipients that are due.
  boost::asio::awaitable<void> SendOnce();
  // For a message of a mailing. False: it is not sent, and the report says why.
  boost::asio::awaitable<bool> Render(const std::vector<size_t>& positions, StoredContent& stored,
                                      RenderedContent& rendered, smtp::Transaction* transaction);
  // Errors: the route's certificate can't be had.
  absl::StatusOr<smtp::ConnectionOptions> MakeConnectionOptions() const;
  // Asks for the password, and for leave to log in with it, where the route wants that.
  boost::asio::awaitable<LoginPass> AskForLogin();
  void EndLogin(const LoginPass& pass, const smtp::Connection::Opened& opened);
  // It may not go on to the next hop now. That costs the mail nothing.
  void WaitForNextHop(const absl::Status& why);
  // Our content could not be had: nothing of it was sent to its end.
  void TakeOwnFailure(const absl::Status& failure, const StoredContent& stored);
  // The mail waits until its key can be read; nothing was said to the host.
  void AwaitKey(const std::vector<size_t>& positions, const std::string& why);
  AttemptStage StageAt(const smtp::NextHop& hop, smtp::Phase phase, bool dot_sent) const;
  std::shared_ptr<const AttemptStage> BrokenAt(const AttemptReport& report) const;
  void NoteHost(const smtp::RemoteFacts& remote);
  void NoRoute(bool permanent, int code, smtp::EnhancedCode enhanced, const std::string& text);

  AttemptRunner& runner_;
  const AttemptPlace place_;
  const std::shared_ptr<AttemptTask> task_;
  const RouteSettings& route_;  // Of the task's policy.
  const smtp::TlsPolicy tls_;
  HostFailover host_failover_;
  ReceiverObserver receiver_{*task_, route_};
  SlotConnections connections_;
  StsEnforcement sts_enforcement_;
  std::shared_ptr<smtp::Transcript> transcript_;  // Null: nobody follows this attempt.
  std::unique_ptr<smtp::Connection> connection_;
  bool planned_ = false;
  bool incomplete_ = false;  // DNS did not answer for some of the hosts.
  std::vector<smtp::NextHop> hops_;
  std::set<smtp::Endpoint> asked_;
  std::map<std::string, AttemptHost> hosts_;  // By remote, where there was a connection.
  std::optional<smtp::NextHop> opening_;
  std::optional<smtp::NextHop> kept_hop_;  // Of a reused connection.
  bool at_fence_ = false;
  absl::Time last_dot_;
  // What Inspect() saw last. Times are Clock::SinceBoot().
  struct Seen {
    smtp::ClientProgress progress;
    absl::Duration entered;
    absl::Duration advanced;
  };
  std::optional<Seen> seen_;
  std::optional<absl::Status> intent_;
  bool aborted_ = false;
  const std::shared_ptr<smtp::OpenStop> stop_ = std::make_shared<smtp::OpenStop>();
  AttemptReport report_;
};

}  // namespace holdfast::node
