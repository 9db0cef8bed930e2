#include "node/inbound/filter/filter_chain.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/text.h"
#include "node/inbound/filter/envelope_changes.h"
#include "node/inbound/filter/filter_events.h"
#include "node/inbound/filter/filtered_submission.h"

namespace holdfast::node {
namespace {

using smtp::MilterStage;
using MilterAnswer = smtp::MilterVerdict::Kind;

constexpr size_t kQuarantineReasonBytesMax = 200;

bool MilterContinues(smtp::MilterClient& client) {
  const MilterAnswer answer = client.core().verdict().kind;
  return answer == MilterAnswer::kContinue || answer == MilterAnswer::kSkip;
}

// The other errors are this node's own, and `when_down` does not apply to them.
bool IsMilterFailure(const absl::Status& status) {
  return absl::IsUnavailable(status) || absl::IsInvalidArgument(status);
}

FilterResult ResultOfRefusal(const smtp::Reply& reply) {
  return reply.permanent() ? FilterResult::kRejected : FilterResult::kDeferred;
}

smtp::Reply FilterUnavailableReply() {
  return smtp::Reply(451, {4, 7, 1}, smtp::RefusalReason::kFilterDeferred,
                     "A mail filter is unavailable; try again later");
}

}  // namespace

FilterChain::FilterChain(FilterServices& services, boost::asio::any_io_executor executor)
    : services_(services), executor_(std::move(executor)) {}

bool FilterChain::Wants(const smtp::CheckQuestion& question) {
  if (question.stage == smtp::CheckStage::kRcpt) return filtering_;
  if (question.stage == smtp::CheckStage::kData) return decision_.refusal.has_value();
  if (question.stage != smtp::CheckStage::kMail) return false;
  const std::shared_ptr<const MilterSettings> now = services_.policy.Current()->settings().milters;
  return now != nullptr &&
         std::any_of(now->milters.begin(), now->milters.end(), [&question](const MilterEntry& one) {
           return one.AppliesTo(question.trusted);
         });
}

boost::asio::awaitable<void> FilterChain::Check(smtp::CheckQuestion& question) {
  if (question.stage == smtp::CheckStage::kMail) {
    BeginTransaction(question);
    for (Link& link : links_) {
      if (!decided() && link.milter->AppliesTo(question.trusted)) co_await AskMail(link, question);
    }
  } else if (question.stage == smtp::CheckStage::kRcpt) {
    SetRecipientMacros(question.rcpt, macros_);
    const std::string event = RcptEventOf(question.rcpt);
    for (Link& link : links_) {
      if (decided() || question.reply || !link.active) continue;
      const absl::Status sent = co_await link.client->Send(MilterStage::kRcpt, event, macros_);
      const smtp::MilterVerdict verdict = link.client->core().verdict();
      if (!sent.ok()) {
        TakeFailure(link, sent);
      } else if (verdict.kind == MilterAnswer::kRefuse) {
        question.reply = verdict.reply;
        Record(link, ResultOfRefusal(verdict.reply), verdict.reply.ToString());
      } else {
        TakeVerdict(link, verdict);
      }
    }
  }
  if (decision_.refusal) question.reply = decision_.refusal;
  if (question.reply) question.decided_by = decided_by_;
}

void FilterChain::BeginTransaction(const smtp::CheckQuestion& mail) {
  OnTransactionEnd();
  const smtp::ClientFacts& client = mail.client;
  std::shared_ptr<const MilterSettings> now = services_.policy.Current()->settings().milters;
  std::string introduction = format("{} {}", client.tls.active, client.ehlo_name);
  if (now != settings_ || introduction != introduced_as_) {
    links_.clear();
    settings_ = std::move(now);
    introduced_as_ = std::move(introduction);
    for (size_t i = 0; settings_ != nullptr && i < settings_->milters.size(); ++i) {
      links_.emplace_back().milter = &settings_->milters[i];
    }
  }
  client_ = smtp::Endpoint{client.address, client.port}.ToString();
  macros_ = MacrosAtMail(mail, services_.hostname);
  filtering_ = true;
  if (cancelled_) decision_.refusal = FilterUnavailableReply();
}

boost::asio::awaitable<absl::Status> FilterChain::Introduce(Link& link,
                                                            const smtp::ClientFacts& client) {
  smtp::MilterClientOptions options = MilterOptionsOf(*link.milter);
  options.limits.body_bytes_max = services_.policy.Current()->settings().limits.message_bytes_max;
  link.client = std::make_unique<smtp::MilterClient>(executor_, std::move(options));
  smtp::MilterClient& milter = *link.client;
  const std::string connect = ConnectEventOf(client);
  const std::string helo = HeloEventOf(client);
  absl::Status status = co_await milter.Open();
  if (status.ok()) status = co_await milter.Send(MilterStage::kConnect, connect, macros_);
  if (status.ok() && MilterContinues(milter)) {
    status = co_await milter.Send(MilterStage::kHelo, helo, macros_);
  }
  if (status.ok() && !MilterContinues(milter)) {
    link.client_verdict = milter.core().verdict();
    link.client.reset();
  }
  co_return status;
}

boost::asio::awaitable<void> FilterChain::AskMail(Link& link, const smtp::CheckQuestion& mail) {
  absl::Status status;
  if (!link.client_verdict && (link.client == nullptr || !link.client->Reusable())) {
    status = co_await Introduce(link, mail.client);
  }
  if (link.client_verdict) {
    TakeVerdict(link, *link.client_verdict);
    co_return;
  }
  link.active = true;
  const std::string event = MailEventOf(mail.mail);
  if (status.ok()) status = co_await link.client->Send(MilterStage::kMail, event, macros_);
  if (status.ok()) {
    TakeVerdict(link, link.client->core().verdict());
  } else {
    TakeFailure(link, status);
  }
}

std::unique_ptr<smtp::Submission> FilterChain::Intercept(
    std::shared_ptr<const smtp::Envelope> envelope, std::unique_ptr<smtp::Submission> next) {
  if (!filtering_) return next;
  return std::make_unique<FilteredSubmission>(services_, *this, std::move(envelope),
                                              std::move(next));
}

boost::asio::awaitable<absl::Status> FilterChain::FilterContent(FilteredMessage& message) {
  macros_["i"] = queue_id_ = message.queue_id;
  for (Link& link : links_) {
    if (decided() || !link.active) continue;
    const absl::Status status = co_await AskContent(link, message);
    if (status.ok()) continue;
    if (!IsMilterFailure(status)) co_return status;
    TakeFailure(link, status);
  }
  co_return absl::OkStatus();
}

// DATA is reported here and not at the command, so that it has the queue id.
boost::asio::awaitable<absl::Status> FilterChain::SendHeader(Link& link,
                                                             const FilteredMessage& message) {
  smtp::MilterClient& milter = *link.client;
  const std::string none;
  absl::Status status = co_await milter.Send(MilterStage::kData, none, macros_);
  for (const smtp::EditableHeader::Field& field : message.header.fields()) {
    if (!status.ok() || !MilterContinues(milter)) co_return status;
    if (field.hidden) continue;
    const std::string event = milter.core().HeaderPayload(field.name(), field.value());
    status = co_await milter.Send(MilterStage::kHeader, event, macros_);
  }
  if (!status.ok() || !MilterContinues(milter)) co_return status;
  status = co_await milter.Send(MilterStage::kEndOfHeader, none, macros_);
  co_return status;
}

boost::asio::awaitable<absl::Status> FilterChain::SendBody(Link& link, ContentSpool& body) {
  smtp::MilterClient& milter = *link.client;
  if (!milter.core().Wants(MilterStage::kBody)) co_return absl::OkStatus();
  uint64_t offset = 0;
  while (offset < body.size() && milter.core().verdict().kind == MilterAnswer::kContinue) {
    const absl::StatusOr<std::string> piece = co_await body.Read(offset, smtp::kMilterChunkBytes);
    if (!piece.ok()) co_return piece.status();
    offset += piece->size();
    const absl::Status sent = co_await milter.Send(MilterStage::kBody, *piece, macros_);
    if (!sent.ok()) co_return sent;
  }
  co_return absl::OkStatus();
}

boost::asio::awaitable<absl::Status> FilterChain::AskContent(Link& link, FilteredMessage& message) {
  smtp::MilterClient& milter = *link.client;
  absl::Status status = co_await SendHeader(link, message);
  if (status.ok()) status = co_await SendBody(link, *message.body);
  if (!status.ok()) co_return status;
  if (!MilterContinues(milter)) {
    TakeVerdict(link, milter.core().verdict());
    co_return status;
  }
  auto new_body = std::make_unique<ContentSpool>(services_.spools);
  const std::string none;
  status = co_await milter.Send(MilterStage::kEndOfMessage, none, macros_, new_body.get());
  if (!status.ok()) co_return status;
  if (!MilterContinues(milter) && milter.core().verdict().kind != MilterAnswer::kAccept) {
    TakeVerdict(link, milter.core().verdict());
    co_return status;
  }
  status = ApplyChanges(link, message);
  if (status.ok() && milter.core().body_replaced()) message.body = std::move(new_body);
  co_return status;
}

absl::Status FilterChain::ApplyChanges(Link& link, FilteredMessage& message) {
  const std::vector<smtp::MilterChange> changes = link.client->core().TakeChanges();
  // The only step that can fail comes first: a failed milter changes nothing.
  HOLDFAST_ASSIGN_OR_RETURN(message.envelope, WithMilterChanges(message.envelope, changes));
  std::optional<std::string> quarantine;
  for (const smtp::MilterChange& change : changes) {
    message.header.Apply(change);
    if (change.kind != smtp::MilterChange::Kind::kQuarantine) continue;
    quarantine = smtp::Printable(change.name, kQuarantineReasonBytesMax);
  }
  const std::string& name = link.milter->name;
  if (message.envelope.recipients.empty()) {
    decision_.discard_reason = format("Milter {} removed all recipients", name);
    Record(link, FilterResult::kDiscarded, "it removed all recipients");
  } else if (quarantine) {
    decision_.hold_reason = format("quarantined by milter {}: {}", name, *quarantine);
    Record(link, FilterResult::kQuarantined, *quarantine);
  } else {
    Record(link, FilterResult::kAccepted);
  }
  return absl::OkStatus();
}

void FilterChain::TakeVerdict(Link& link, const smtp::MilterVerdict& verdict) {
  switch (verdict.kind) {
    case MilterAnswer::kContinue:
    case MilterAnswer::kSkip:
      return;
    case MilterAnswer::kAccept:
      Record(link, FilterResult::kAccepted);
      break;
    case MilterAnswer::kDiscard:
      decision_.discard_reason = format("Discarded by milter {}", link.milter->name);
      Record(link, FilterResult::kDiscarded);
      break;
    case MilterAnswer::kRefuse:
      decision_.refusal = verdict.reply;
      Record(link, ResultOfRefusal(verdict.reply), verdict.reply.ToString());
      break;
  }
  link.active = false;
}

void FilterChain::TakeFailure(Link& link, const absl::Status& why) {
  link.client.reset();
  link.active = false;
  const MilterFailureAction action = link.milter->when_down;
  if (cancelled_ || action == MilterFailureAction::kTempfail) {
    decision_.refusal = FilterUnavailableReply();
  } else if (action == MilterFailureAction::kQuarantine && decision_.hold_reason.empty()) {
    decision_.hold_reason = format("milter {} failed: {}", link.milter->name, Message(why));
  }
  if (cancelled_) return;
  services_.failure_seen.store(true, std::memory_order_relaxed);
  Record(link, FilterResult::kFailed, Message(why));
}

void FilterChain::Record(const Link& link, FilterResult result, std::string_view reason) {
  const std::string& name = link.milter->name;
  const std::string_view word = kFilterResultNames[static_cast<size_t>(result)];
  services_.results[static_cast<size_t>(result)]->Increment();
  services_.failures.Note(
      name,
      result == FilterResult::kFailed ? absl::UnavailableError(ToAbsl(reason)) : absl::OkStatus(),
      services_.clock.SinceBoot());
  decided_by_ = format("filter {}", name);
  // The refusal of one recipient says nothing about the message.
  if (result != FilterResult::kRejected && result != FilterResult::kDeferred) {
    decision_.verdict += format("{}{}: {}", decision_.verdict.empty() ? "" : ", ", name, word);
  }
  if (result == FilterResult::kFailed) {
    Log(LogLevel::kWarn, "milter_failed",
        {{"milter", name}, {"client", client_}, {"queue_id", queue_id_}, {"reason", reason}});
  } else if (result != FilterResult::kAccepted) {
    Log(LogLevel::kInfo, "milter_result",
        {{"milter", name},
         {"result", word},
         {"client", client_},
         {"queue_id", queue_id_},
         {"reason", reason}});
  }
}

void FilterChain::OnTransactionEnd() {
  for (Link& link : links_) {
    link.active = false;
    if (link.client != nullptr) link.client->Abort();
  }
  filtering_ = false;
  queue_id_.clear();
  decision_ = {};
}

void FilterChain::Cancel() {
  cancelled_ = true;
  for (Link& link : links_) {
    if (link.client != nullptr) link.client->Close();
  }
}

}  // namespace holdfast::node
