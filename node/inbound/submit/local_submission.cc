#include "node/inbound/submit/local_submission.h"

#include <algorithm>
#include <boost/asio/this_coro.hpp>
#include <utility>

#include "base/text.h"
#include "node/inbound/streams/stream_fields.h"
#include "smtp/mime/header_fields.h"
#include "smtp/mime/trace_header.h"
#include "smtp/protocol/address.h"
#include "smtp/stream/no_throw.h"
#include "smtp/stream/timer.h"

namespace holdfast::node {
namespace {

constexpr size_t kQuotedAddressBytesMax = 320;

smtp::SessionOptions LocalSessionOptions(smtp::SessionOptions options,
                                         const smtp::ClientFacts& client) {
  options.protocol = client.tls.active ? "HTTPS" : "HTTP";
  return options;
}

smtp::ClientFacts AsSubmissionClient(smtp::ClientFacts client) {
  client.roles = {.submission = true, .ignore_trusted_networks = true};
  return client;
}

// Also ensures that the address cannot end its command.
std::optional<ApiProblem> CheckEnvelopeAddress(std::string_view address) {
  smtp::PathRules rules;
  rules.allow_utf8 = true;
  if (smtp::ParseMailbox(address, rules).path) return std::nullopt;
  return ApiProblem{400, "invalid_request",
                    format("`{}` is not a valid email address, such as anna@shop.example",
                           smtp::Printable(address, kQuotedAddressBytesMax))};
}

// False also for content that does not begin with a header field, which the session repairs.
bool HeaderLacksDate(std::string_view content) {
  if (content.find(' ') < content.find(':') || !StartsWithField(content)) return false;
  while (StartsWithField(content)) {
    const std::optional<smtp::HeaderField> field = smtp::TakeField(content);
    if (!field || smtp::EqualsIgnoreCase(field->name, "Date")) return false;
  }
  return true;
}

}  // namespace

LocalSubmission::LocalSubmission(const Parts& parts, const smtp::SessionOptions& options,
                                 const smtp::ClientFacts& client, ApiMessage message)
    : parts_(parts),
      message_(std::move(message)),
      core_(LocalSessionOptions(options, client), AsSubmissionClient(client), parts.admission,
            *this, /*tls_available=*/false) {}

std::string LocalSubmission::Commands() {
  std::optional<ApiProblem>& problem = result_.problem;
  problem = CheckEnvelopeAddress(message_.sender);
  std::string recipients;
  for (const std::string& recipient : message_.recipients) {
    if (!problem) problem = CheckEnvelopeAddress(recipient);
    recipients += format("RCPT TO:<{}>\r\n", recipient);
  }
  if (recipients.empty()) problem = InvalidField("", "has no recipient");
  if (message_.send_at && *message_.send_at > parts_.clock.Now() + kSendAtAheadMax) {
    problem = InvalidField("", "must not be scheduled more than 30 days ahead");
  } else if (message_.send_at > parts_.clock.Now() && HeaderLacksDate(message_.content)) {
    // Mail programs sort by this field.
    message_.content.insert(0, format("Date: {}\r\n", smtp::Rfc5322Date(*message_.send_at)));
  }
  if (smtp::Printable(message_.campaign, message_.campaign.size()) != message_.campaign) {
    problem = InvalidField("", "has control characters in the name of its campaign");
  } else if (!message_.campaign.empty()) {
    message_.content.insert(0, format("X-Holdfast-Campaign: {}\r\n", message_.campaign));
  }
  const bool is_ascii = smtp::IsAscii(message_.sender) && smtp::IsAscii(recipients);
  return format("EHLO {}\r\nMAIL FROM:<{}> SIZE={}{}{}\r\n{}BDAT {} LAST\r\n",
                core_.client().address.ToLiteral(), message_.sender, message_.content.size(),
                smtp::IsAscii(message_.content) ? "" : " BODY=8BITMIME",
                is_ascii ? "" : " SMTPUTF8", recipients, message_.content.size());
}

boost::asio::awaitable<SubmitResult> LocalSubmission::Run() {
  if (message_.dry_run) message_.idempotency.reset();
  if (message_.idempotency) {
    std::optional<SubmitResult> first = co_await FindFirstResult();
    if (first) co_return *std::move(first);
  }
  const std::string commands = Commands();
  if (result_.problem) co_return result_;
  const boost::asio::any_io_executor executor = co_await boost::asio::this_coro::executor;
  if (parts_.checks != nullptr && !message_.dry_run) {
    check_ = parts_.checks->Open(core_.client(), /*trusted=*/true, executor);
    core_.SetChecks(check_.get());
  }
  core_.Greet();
  co_await Feed(commands);
  co_await Feed(message_.content);
  if (!ended_) result_.problem = ProblemOf(absl::InternalError("the submission has no result"));
  submission_.reset();
  core_.SetChecks(nullptr);
  check_.reset();
  parts_.observer.OnDisconnect(core_.client(), absl::OkStatus());
  if (may_be_queued_ && message_.idempotency) {
    std::optional<SubmitResult> first = co_await FindFirstResult();
    // If the lookup fails, the outcome is still unknown.
    if (first && (!first->problem || first->problem->status < 500)) co_return *std::move(first);
  }
  co_return result_;
}

void LocalSubmission::Cancel() {
  if (check_ != nullptr) check_->Cancel();
}

// `bytes` belongs to Run() or to this object, which both outlive the coroutine.
boost::asio::awaitable<void> LocalSubmission::Feed(std::string_view bytes) {
  using Wants = smtp::SessionCore::Wants;
  // One line at a time, so that nothing follows a refused command.
  const bool by_lines = !core_.receiving_content();
  while (!ended_) {
    size_t used = 0;
    const Wants wants =
        core_.Advance(by_lines ? bytes.substr(0, bytes.find('\n') + 1) : bytes, &used);
    bytes.remove_prefix(used);
    (void)core_.TakeOutput();  // The observer hears every refusal.
    if (ended_ || wants == Wants::kClose || (wants == Wants::kInput && bytes.empty())) break;
    if (wants == Wants::kCheck) {
      co_await check_->Check(core_.question());
      core_.OnChecked();
    } else if (wants == Wants::kBegin) {
      Begin();
    } else if (wants == Wants::kWrite) {
      co_await Write();
    } else if (wants == Wants::kCommit) {
      co_await Commit();
    } else if (wants == Wants::kAbandon) {
      submission_.reset();
    }
  }
}

void LocalSubmission::Begin() {
  auto envelope = std::make_shared<smtp::Envelope>(*core_.TakeEnvelope(parts_.clock.Now()));
  if (message_.dry_run) return core_.OnBegun(parts_.path.NextQueueId());
  envelope->stream = message_.stream;
  envelope->tags = message_.tags;
  envelope->metadata = message_.metadata;
  envelope->by_http = true;
  envelope->ignored_options = message_.ignored_options;
  envelope->ignores_opt_outs = message_.ignores_opt_outs;
  envelope->has_unsubscribe_link = message_.has_unsubscribe_link;
  if (message_.send_at > envelope->received) envelope->release_at = message_.send_at;
  absl::StatusOr<std::unique_ptr<smtp::Submission>> begun = parts_.path.BeginRequest(
      envelope, message_.idempotency ? &*message_.idempotency : nullptr, message_.queue_id);
  if (!begun.ok()) return core_.OnBegun(begun.status());
  submission_ = *std::move(begun);
  if (check_ != nullptr) submission_ = check_->Intercept(envelope, std::move(submission_));
  core_.OnBegun(submission_->queue_id());
  submission_->SetTraceHeaderBytes(core_.trace_header_bytes());
}

boost::asio::awaitable<void> LocalSubmission::Write() {
  std::shared_ptr<const std::string> chunk = core_.TakeChunk();
  if (message_.dry_run) co_return;
  const absl::Status written = co_await submission_->Write(std::move(chunk));
  NoteFailure(written);
  core_.OnWritten(written, submission_->refusal());
}

boost::asio::awaitable<void> LocalSubmission::Commit() {
  if (message_.dry_run) {
    result_.message_id = core_.final_facts().message_id;
    ended_ = true;
    co_return;
  }
  const absl::StatusOr<std::string> queue_id = co_await submission_->Commit(core_.final_facts());
  NoteFailure(queue_id.status());
  may_be_queued_ =
      absl::IsAlreadyExists(queue_id.status()) || absl::IsDeadlineExceeded(queue_id.status());
  if (may_be_queued_) {
    result_.problem = ProblemOf(absl::DeadlineExceededError(
        "The cluster did not confirm the message in time, and it may or may not be queued. A "
        "repeat with the same Idempotency-Key is safe."));
  }
  // The core would take "exists already" for its own message, and log it as accepted.
  if (absl::IsAlreadyExists(queue_id.status())) {
    ended_ = true;
    co_return;
  }
  core_.SetVerdict(submission_->verdict());
  core_.OnCommitted(queue_id, submission_->refusal());
}

void LocalSubmission::NoteFailure(const absl::Status& status) {
  if (absl::IsNotFound(status)) result_.problem = InvalidField("", std::string(Message(status)));
  if (absl::IsPermissionDenied(status)) result_.problem = ProblemOf(status);
}

void LocalSubmission::OnRejected(const smtp::ClientFacts& client, const smtp::Rejection& rejection,
                                 const smtp::Reply& reply) {
  if (std::exchange(ended_, true)) return;
  parts_.observer.OnRejected(client, rejection, reply);
  if (result_.problem) return;
  result_.problem = ProblemOf(reply);
  if (rejection.to.empty()) return;
  result_.problem->detail = format("recipient {}: {}", rejection.to, result_.problem->detail);
}

void LocalSubmission::OnAccepted(const smtp::Envelope& envelope, const smtp::FinalFacts& facts,
                                 const std::string& queue_id) {
  parts_.observer.OnAccepted(envelope, facts, queue_id);
  result_.queue_id = queue_id;
  result_.message_id = facts.message_id;
  ended_ = true;
}

boost::asio::awaitable<std::optional<SubmitResult>> LocalSubmission::FindFirstResult() {
  IdempotencyKeys::Lookup lookup(parts_.keys, *message_.idempotency,
                                 parts_.clock.SinceBoot() + parts_.leader_wait);
  const boost::asio::any_io_executor executor = co_await boost::asio::this_coro::executor;
  smtp::Timer pause(executor);
  std::optional<FirstAnswer> answer = lookup.Poll();
  for (; !answer; answer = lookup.Poll()) {
    pause.expires_after(absl::ToChronoNanoseconds(lookup.NextPause()));
    auto [cancelled] = co_await pause.async_wait(smtp::NoThrow());
    (void)cancelled;  // Nobody cancels it.
  }
  SubmitResult first;
  if (!answer->ok()) {
    first.problem =
        absl::IsInvalidArgument(answer->status()) ? KeyReused() : ProblemOf(answer->status());
    co_return first;
  }
  if (!answer->value()) co_return std::nullopt;
  // As SubmitPath::BeginRequest() stores it.
  const std::string& ids = *answer->value();
  first.queue_id = ids.substr(0, ids.find(' '));
  first.message_id = ids.substr(std::min(first.queue_id.size() + 1, ids.size()));
  first.repeated = true;
  co_return first;
}

}  // namespace holdfast::node
