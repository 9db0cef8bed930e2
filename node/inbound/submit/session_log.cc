#include "node/inbound/submit/session_log.h"

#include <algorithm>

#include "base/log.h"
#include "base/text.h"
#include "node/common/events.h"

namespace holdfast::node {
namespace {

std::string ClientText(const smtp::ClientFacts& client) {
  return smtp::Endpoint{client.address, client.port}.ToString();
}

MailEvent Rejected(const smtp::ClientFacts& client, const smtp::Reply& reply) {
  MailEvent event;
  event.kind = MailEventKind::kRejected;
  event.client = ClientText(client);
  if (reply.enhanced()) event.status = reply.enhanced()->ToString();
  event.reply = reply.ToString();
  return event;
}

}  // namespace

SessionLog::SessionLog(NodeMetrics& metrics, MetricRegistry& registry, const LeaderTable& leaders,
                       const Clock& clock)
    : metrics_(metrics),
      leaders_(leaders),
      refused_(),
      clock_(clock),
      tls_failures_(registry.AddCounter(
          "holdfast_inbound_tls_failures_total",
          "SMTP sessions of clients that ended in the TLS handshake or directly after it.")),
      abandoned_(registry.AddCounter(
          "holdfast_inbound_abandoned_sessions_total",
          "SMTP sessions that clients gave up before their first message, without a refusal.")) {
  for (size_t i = 0; i < refused_.size(); ++i) {
    refused_.at(i) = &registry.AddCounter(
        "holdfast_refused_total",
        "Client connections, commands and messages that were refused, by reason.",
        {{"reason", std::string(smtp::kRefusalReasonNames.at(i))}});
  }
}

void SessionLog::CountRefused(const smtp::Reply& reply) {
  smtp::RefusalReason reason = reply.reason();
  if (reason == smtp::RefusalReason::kNotReady && !leaders_.AnyHasLeader())
    reason = smtp::RefusalReason::kNoMajority;
  if (static_cast<size_t>(reason) >= refused_.size()) reason = smtp::RefusalReason::kNotAllowed;
  refused_.at(static_cast<size_t>(reason))->Increment();
}

void SessionLog::OnConnect(const smtp::ClientFacts& /*client*/) {
  metrics_.connections.Increment();
}

void SessionLog::OnDisconnect(const smtp::ClientFacts& client, const absl::Status& /*why*/) {
  SenderRateLimiter* const rates = rates_.load(std::memory_order_acquire);
  if (rates != nullptr) rates->OnDisconnect(client);
}

void SessionLog::OnFailed(const smtp::ClientFacts& client, std::string_view stage,
                          std::string_view reason) {
  (stage == smtp::kTlsHandshake ? tls_failures_ : abandoned_).Increment();
  {
    const int64_t minute = absl::ToInt64Minutes(clock_.SinceBoot());
    MutexLock lock(mutex_);
    if (std::exchange(minute_, minute) != minute) recorded_.clear();
    // Scanners abandon many sessions, and must leave room for failures of TLS.
    if (recorded_.size() >= (stage == smtp::kTlsHandshake ? kFailuresMax : kFailuresMax / 2) ||
        !recorded_.insert(format("{} {}", client.address.ToString(), reason)).second)
      return;
  }
  const std::string port = client.listener.ToString();
  if (stage == smtp::kTlsHandshake) {
    Log(LogLevel::kInfo, "client_tls_failed",
        {{"client", ClientText(client)}, {"listener", port}, {"reason", reason}});
  } else {
    Log(LogLevel::kInfo, "client_disconnected",
        {{"client", ClientText(client)}, {"listener", port}, {"reason", reason}});
  }
  if (const RejectionListener* const listener = rejections_) {
    (*listener)(client, {stage, "", "", ""}, smtp::Reply(454, {4, 7, 0}, std::string(reason)));
  }
}

void SessionLog::OnTurnedAway(const smtp::ClientFacts& client, const smtp::Reply& reply) {
  metrics_.turned_away.Increment();
  CountRefused(reply);
  LogMailEvent(Rejected(client, reply));
  if (const RejectionListener* const listener = rejections_) (*listener)(client, {}, reply);
}

void SessionLog::OnRejected(const smtp::ClientFacts& client, const smtp::Rejection& rejection,
                            const smtp::Reply& reply) {
  metrics_.rejected.Increment();
  CountRefused(reply);
  MailEvent event = Rejected(client, reply);
  event.queue_id = rejection.queue_id;
  if (!rejection.from.empty() || !rejection.to.empty()) event.from = rejection.from;
  event.to = rejection.to;
  LogMailEvent(event);
  if (const RejectionListener* const listener = rejections_) (*listener)(client, rejection, reply);
}

void SessionLog::OnAccepted(const smtp::Envelope& envelope, const smtp::FinalFacts& facts,
                            const std::string& queue_id) {
  metrics_.accepted.Increment();
  metrics_.accepted_bytes.Increment(facts.bytes);
  MailEvent event;
  event.kind = MailEventKind::kAccepted;
  event.queue_id = queue_id;
  event.message_id = facts.message_id;
  event.client = ClientText(envelope.client);
  event.from = envelope.reverse_path;
  event.to = envelope.recipients.empty() ? std::string() : envelope.recipients.front().mailbox;
  if (envelope.recipients.size() > 1) {
    event.to += format(" and {} more", envelope.recipients.size() - 1);
  }
  event.bytes = facts.bytes;
  if (envelope.client.tls.active) {
    event.tls = format("{} {}", envelope.client.tls.version, envelope.client.tls.cipher);
  }
  event.status = "2.0.0";
  event.user = envelope.client.auth_user;
  for (const smtp::EnvelopeRecipient& recipient : envelope.recipients) {
    event.recipients.push_back(recipient.mailbox);
  }
  event.client_name = envelope.client.reverse_name;
  event.ehlo = envelope.client.ehlo_name;
  event.policy_client = envelope.policy_client;
  event.from_address = facts.from_address;
  event.subject = facts.subject;
  event.verdict = facts.verdict;
  event.listener = envelope.client.listener.ToString();
  for (const std::string& name : envelope.rules.names)
    event.rules.append(event.rules.empty() ? "" : ",").append(name);
  for (const std::string& name : facts.header_rules) {
    if (std::ranges::count(envelope.rules.names, name) == 0)
      event.rules.append(event.rules.empty() ? "" : ",").append(name);
  }
  event.original_from = envelope.rules.original_sender;
  LogMailEvent(event);
}

}  // namespace holdfast::node
