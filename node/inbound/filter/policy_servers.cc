#include "node/inbound/filter/policy_servers.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "base/log.h"
#include "base/text.h"
#include "node/replication/control/policy.h"

namespace holdfast::node {
namespace {

constexpr std::string_view kPolicyResultNames[] = {"accepted", "rejected", "deferred", "failed"};

bool AnyServerAppliesTo(const PolicyServerSettings* settings, bool trusted) {
  return settings != nullptr && std::ranges::any_of(settings->servers, [trusted](const auto& one) {
           return one.AppliesTo(trusted);
         });
}

smtp::Reply PolicyServerFailedReply() {
  return smtp::Reply(451, {4, 3, 5}, smtp::RefusalReason::kFilterDeferred,
                     "A policy server is unavailable; try again later");
}

}  // namespace

class PolicyServers::Session final : public smtp::SessionCheck {
 public:
  Session(PolicyServers& source, boost::asio::any_io_executor executor)
      : source_(source), executor_(std::move(executor)) {}

  bool Wants(const smtp::CheckQuestion& question) override {
    if (question.stage == smtp::CheckStage::kData) return !fields_.empty() || !hold_reason_.empty();
    if (question.stage != smtp::CheckStage::kRcpt) return false;
    return settings_ != nullptr ||
           AnyServerAppliesTo(source_.policy_.Current()->settings().policy_servers.get(),
                              question.trusted);
  }

  boost::asio::awaitable<void> Check(smtp::CheckQuestion& question) override {
    if (question.stage == smtp::CheckStage::kData) {
      for (const std::string& field : fields_) question.prepended_fields += field;
      question.hold_reason = hold_reason_;
      co_return;
    }
    if (settings_ == nullptr) BeginTransaction(question.trusted);
    Round round;
    for (Link& link : links_) {
      const auto exempt = question.from_policy_servers.find(link.server->name);
      round.exemption =
          exempt == question.from_policy_servers.end() ? smtp::Exemption::kNo : exempt->second;
      if (round.refusal || round.exemption == smtp::Exemption::kYes || round.ended.contains("") ||
          round.ended.contains(link.server->group)) {
        continue;
      }
      co_await Ask(link, question, round);
    }
    const std::optional<Refusal>& refusal = round.refusal ? round.refusal : round.if_permitted;
    if (!refusal) co_return;
    question.reply = refusal->reply;
    question.decided_by = format("policy server {}", refusal->server->name);
  }

  void OnTransactionEnd() override {
    links_.clear();
    settings_.reset();
    fields_.clear();
    hold_reason_.clear();
  }

  void Cancel() override {
    for (Link& link : links_) link.client->Cancel();
  }

 private:
  struct Link {
    const PolicyServerEntry* server;  // In `settings_`.
    std::unique_ptr<smtp::PolicyClient> client;
    bool has_failed = false;
  };
  struct Refusal {
    smtp::Reply reply;
    const PolicyServerEntry* server;
  };
  // What the servers have said about one recipient so far.
  struct Round {
    std::optional<Refusal> refusal;
    std::optional<Refusal> if_permitted;
    std::optional<Refusal> if_rejected;
    std::set<std::string> ended;  // The groups with an OK; "" stands for all servers.
    smtp::Exemption exemption = smtp::Exemption::kNo;  // From the server that is being asked.
  };

  void BeginTransaction(bool trusted) {
    settings_ = source_.policy_.Current()->settings().policy_servers;
    if (settings_ == nullptr) return;
    instance_ = format("{}.{:x}", source_.instance_prefix_, ++source_.transactions_);
    for (const PolicyServerEntry& server : settings_->servers) {
      if (!server.AppliesTo(trusted)) continue;
      links_.push_back({&server, std::make_unique<smtp::PolicyClient>(
                                     executor_, PolicyClientOptionsOf(server, server.timeout))});
    }
  }

  boost::asio::awaitable<void> Ask(Link& link, const smtp::CheckQuestion& question, Round& round) {
    const PolicyServerEntry& server = *link.server;
    if (!link.has_failed) {
      std::string request = smtp::PolicyRequest(question, instance_, server.context);
      const absl::StatusOr<smtp::PolicyAnswer> answer =
          co_await link.client->Ask(std::move(request));
      if (answer.ok()) {
        TakeAnswer(server, *answer, question, round);
        co_return;
      }
      if (absl::IsCancelled(answer.status())) {
        round.refusal = {PolicyServerFailedReply(), &server};
        co_return;
      }
      link.has_failed = true;
      source_.failure_seen_.store(true, std::memory_order_relaxed);
      Record(server, kFailed, question, Message(answer.status()));
      if (server.when_down == MilterFailureAction::kQuarantine) {
        hold_reason_ = format("policy server {} failed: {}", server.name, Message(answer.status()));
      }
    }
    if (server.when_down == MilterFailureAction::kTempfail)
      round.refusal = {PolicyServerFailedReply(), &server};
  }

  void TakeAnswer(const PolicyServerEntry& server, const smtp::PolicyAnswer& answer,
                  const smtp::CheckQuestion& question, Round& round) {
    using Kind = smtp::PolicyAnswer::Kind;
    switch (answer.kind) {
      case Kind::kDunno:
        return Record(server, kAccepted, question, "");
      case Kind::kOk:
        round.ended.insert(server.group);
        return Record(server, kAccepted, question, "");
      case Kind::kLog:
        return Record(server, kAccepted, question, answer.action);
      case Kind::kPrepend:
        if (fields_.size() < kPrependedFieldsMax && !std::ranges::contains(fields_, answer.field))
          fields_.push_back(answer.field);
        return Record(server, kAccepted, question, "");
      case Kind::kDeferIfReject:
        if (!round.if_rejected) round.if_rejected = {answer.reply, &server};
        return Record(server, kAccepted, question, "");
      case Kind::kDeferIfPermit:
        if (!round.if_permitted) round.if_permitted = {answer.reply, &server};
        return Record(server, kDeferred, question, answer.action);
      case Kind::kRefuse:
        round.refusal = {answer.reply, &server};
        if (answer.reply.permanent()) SoftenRejection(round);
        return Record(server, answer.reply.permanent() ? kRejected : kDeferred, question,
                      answer.action);
      case Kind::kUnsupported:
        round.refusal = {PolicyServerFailedReply(), &server};
        return Record(server, kFailed, question,
                      format("its action `{}` is not supported", answer.action));
    }
  }

  static void SoftenRejection(Round& round) {
    if (round.if_rejected) {
      round.refusal = round.if_rejected;
    } else if (round.exemption == smtp::Exemption::kUnknown && round.refusal) {
      // The client may be on an allow list.
      round.refusal->reply = smtp::Reply(451, {4, 4, 3}, smtp::RefusalReason::kPolicyServer,
                                         "DNS lookup failed for the client's name");
    }
  }

  // Logs only with a reason.
  void Record(const PolicyServerEntry& server, Result result, const smtp::CheckQuestion& question,
              std::string_view reason) {
    source_.results_[result]->Increment();
    source_.failures_.Note(
        server.name, result == kFailed ? absl::UnavailableError(ToAbsl(reason)) : absl::OkStatus(),
        source_.clock_.SinceBoot());
    if (reason.empty()) return;
    const std::string client =
        smtp::Endpoint{question.client.address, question.client.port}.ToString();
    const std::string recipient = question.rcpt.recipient.mailbox();
    if (result == kFailed) {
      Log(LogLevel::kWarn, "policy_server_failed",
          {{"server", server.name}, {"client", client}, {"to", recipient}, {"reason", reason}});
    } else {
      Log(LogLevel::kInfo, "policy_server_result",
          {{"server", server.name},
           {"result", kPolicyResultNames[result]},
           {"client", client},
           {"to", recipient},
           {"reason", reason}});
    }
  }

  PolicyServers& source_;
  const boost::asio::any_io_executor executor_;
  // Of the current transaction.
  std::shared_ptr<const PolicyServerSettings> settings_;  // Null before its first recipient.
  std::vector<Link> links_;
  std::string instance_;
  std::vector<std::string> fields_;
  std::string hold_reason_;
};

smtp::PolicyClientOptions PolicyClientOptionsOf(const FilterEntry& server, absl::Duration timeout) {
  return {server.unix_path,
          {smtp::IpAddress::Parse(server.tcp.ip).value_or(smtp::IpAddress()), server.tcp.port},
          timeout};
}

PolicyServers::PolicyServers(const NodeEnv& env, std::atomic<bool>& failure_seen)
    : policy_(env.policy),
      clock_(env.clock),
      failure_seen_(failure_seen),
      instance_prefix_(format("{:x}.{:x}", env.self.value(), absl::ToUnixMicros(env.clock.Now()))) {
  for (size_t i = 0; i < kResults; ++i) {
    results_[i] = &env.registry.AddCounter(
        "holdfast_policy_server_results_total",
        "Answers of policy servers about recipients, and their failures, by result.",
        {{"result", std::string(kPolicyResultNames[i])}});
  }
}

std::unique_ptr<smtp::SessionCheck> PolicyServers::Open(
    const smtp::ClientFacts& /*client*/, bool trusted,
    const boost::asio::any_io_executor& executor) {
  const std::shared_ptr<const PolicyServerSettings> now =
      policy_.Current()->settings().policy_servers;
  // An untrusted client may authenticate later.
  if (!AnyServerAppliesTo(now.get(), trusted) && !AnyServerAppliesTo(now.get(), true))
    return nullptr;
  return std::make_unique<Session>(*this, executor);
}

}  // namespace holdfast::node
