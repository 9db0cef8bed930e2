// node/inbound/filter/filter_chain.h
// FilterChain runs the policy's milters, in order, for one SMTP session. The first refusal or
// discard ends the round, and each milter sees the content as the previous ones left it.
//
// A milter is connected at MAIL, because only then is it known whether the client is trusted. It
// gets the connect and HELO events at that time. The connection serves the session's later
// messages, and is made again if it was lost. A milter that fails is treated as `when_down` says
// until the end of the transaction.
//
// Threads:  the session's io context.
// Lifetime: as a smtp::SessionCheck. FilterServices outlives it.
// Limits:   each milter's timeouts (smtp/milter/milter_client.h).
#pragma once

#include <array>
#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "node/common/metrics.h"
#include "node/common/request_failures.h"
#include "node/config/milter_settings.h"
#include "node/inbound/filter/content_spool.h"
#include "node/replication/control/policy.h"
#include "smtp/milter/editable_header.h"
#include "smtp/milter/milter_client.h"
#include "smtp/server/session_check.h"

namespace holdfast::node {

// Label values of holdfast_milter_results_total, and words in a message's verdict.
enum class FilterResult { kAccepted, kRejected, kDeferred, kDiscarded, kQuarantined, kFailed };
inline constexpr std::array<std::string_view, 6> kFilterResultNames = {
    "accepted", "rejected", "deferred", "discarded", "quarantined", "failed"};

// What the chains of all sessions share. Thread-safe.
struct FilterServices {
  const PolicyHolder& policy;
  const Clock& clock;
  std::string hostname;
  // The host names of all nodes, in lower case.
  std::function<std::set<std::string>()> cluster_names;
  SpoolArea spools;
  std::array<Counter*, kFilterResultNames.size()> results = {};
  RequestFailures failures = {};          // By the milter's name.
  std::atomic<bool> failure_seen{false};  // Since the milters were last probed.
};

// A message as the filters have left it so far.
struct FilteredMessage {
  std::string queue_id;
  smtp::Envelope envelope;
  smtp::EditableHeader header;
  std::unique_ptr<ContentSpool> body;
};

class FilterChain final : public smtp::SessionCheck {
 public:
  // What the milters have decided in the current transaction.
  struct Decision {
    // It holds for the rest of the transaction, unlike the refusal of one recipient.
    std::optional<smtp::Reply> refusal;
    std::string hold_reason;
    std::string discard_reason;
    std::string verdict;  // "rspamd: accepted, clamav: failed"
  };

  FilterChain(FilterServices& services, boost::asio::any_io_executor executor);

  bool Wants(const smtp::CheckQuestion& question) override;
  boost::asio::awaitable<void> Check(smtp::CheckQuestion& question) override;
  std::unique_ptr<smtp::Submission> Intercept(std::shared_ptr<const smtp::Envelope> envelope,
                                              std::unique_ptr<smtp::Submission> next) override;
  void OnTransactionEnd() override;
  void Cancel() override;

  // Shows the message to the milters and applies their changes. Errors are those of the spools;
  // what the milters said, and their failures, are in decision().
  boost::asio::awaitable<absl::Status> FilterContent(FilteredMessage& message);
  const Decision& decision() const { return decision_; }

 private:
  struct Link {
    const MilterEntry* milter = nullptr;  // In `settings_`.
    std::unique_ptr<smtp::MilterClient> client;
    // Its final answer to the connect or HELO event.
    std::optional<smtp::MilterVerdict> client_verdict;
    bool active = false;  // It expects further events of this transaction.
  };

  void BeginTransaction(const smtp::CheckQuestion& mail);
  boost::asio::awaitable<absl::Status> Introduce(Link& link, const smtp::ClientFacts& client);
  boost::asio::awaitable<void> AskMail(Link& link, const smtp::CheckQuestion& mail);
  // Both stop at the first verdict that ends the message.
  boost::asio::awaitable<absl::Status> SendHeader(Link& link, const FilteredMessage& message);
  boost::asio::awaitable<absl::Status> SendBody(Link& link, ContentSpool& body);
  boost::asio::awaitable<absl::Status> AskContent(Link& link, FilteredMessage& message);
  absl::Status ApplyChanges(Link& link, FilteredMessage& message);

  // For a verdict that concerns the whole message.
  void TakeVerdict(Link& link, const smtp::MilterVerdict& verdict);
  void TakeFailure(Link& link, const absl::Status& why);
  void Record(const Link& link, FilterResult result, std::string_view reason = "");
  bool decided() const { return decision_.refusal || !decision_.discard_reason.empty(); }

  FilterServices& services_;
  const boost::asio::any_io_executor executor_;
  std::shared_ptr<const MilterSettings> settings_;
  std::vector<Link> links_;
  std::string introduced_as_;  // The client's EHLO name and TLS state, as the links know them.
  std::string client_;         // For the log.
  bool cancelled_ = false;

  bool filtering_ = false;  // A transaction is open, and a milter applies to it.
  smtp::MilterMacros macros_;
  std::string queue_id_;  // Empty before the content.
  Decision decision_;
  std::string decided_by_;
};

}  // namespace holdfast::node
