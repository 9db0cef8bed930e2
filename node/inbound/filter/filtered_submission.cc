#include "node/inbound/filter/filtered_submission.h"

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

#include "base/log.h"
#include "base/text.h"
#include "smtp/protocol/address.h"
#include "smtp/server/session_limits.h"

namespace holdfast::node {

FilteredSubmission::FilteredSubmission(FilterServices& services, FilterChain& chain,
                                       std::shared_ptr<const smtp::Envelope> envelope,
                                       std::unique_ptr<smtp::Submission> next)
    : services_(services),
      chain_(chain),
      envelope_(std::move(envelope)),
      next_(std::move(next)),
      fingerprint_(*envelope_) {
  message_.queue_id = next_->queue_id();
  message_.envelope = *envelope_;
  message_.body = std::make_unique<ContentSpool>(services.spools);
}

boost::asio::awaitable<absl::Status> FilteredSubmission::Write(
    std::shared_ptr<const std::string> chunk) {
  std::string_view content = *chunk;
  // The session's first piece has the whole header section.
  if (!std::exchange(has_header_, true)) {
    own_field_ = content.substr(0, own_bytes_);
    fingerprint_.Add(content.substr(own_field_.size()));
    std::optional<smtp::EditableHeader> header = smtp::EditableHeader::Take(content, own_bytes_);
    if (!header) {
      refusal_ = smtp::Reply(552, {5, 3, 4}, smtp::RefusalReason::kTooLarge,
                             "Message has too many header fields");
      co_return absl::InvalidArgumentError("too many header fields");
    }
    message_.header = *std::move(header);
  } else {
    fingerprint_.Add(content);
  }
  if (!chain_.decision().discard_reason.empty()) co_return absl::OkStatus();
  std::string body(content);
  absl::Status appended = co_await message_.body->Append(std::move(body));
  co_return LogSpoolFailure(std::move(appended));
}

void FilteredSubmission::RemoveForgedResults() {
  const std::shared_ptr<const PolicySnapshot> policy = services_.policy.Current();
  const PolicySettings& settings = policy->settings();
  std::set<std::string> names = services_.cluster_names();
  names.insert(smtp::ToLowerAscii(services_.hostname));
  names.insert(settings.own_names.begin(), settings.own_names.end());
  if (!settings.mail_name.empty()) names.insert(settings.mail_name);
  message_.header.RemoveAuthenticationResults(names);
}

boost::asio::awaitable<absl::StatusOr<std::string>> FilteredSubmission::Commit(
    smtp::FinalFacts facts) {
  if (!envelope_->trusted) RemoveForgedResults();
  absl::Status status = co_await chain_.FilterContent(message_);
  if (!status.ok()) co_return LogSpoolFailure(std::move(status));
  const FilterChain::Decision& decision = chain_.decision();
  refusal_ = decision.refusal;
  if (refusal_) co_return absl::AbortedError("a filter refused the message");
  facts.verdict = decision.verdict;
  smtp::FilterOutcome& outcome = facts.filtered.emplace();
  outcome.fingerprint = fingerprint_.Finish();
  outcome.hold_reason = decision.hold_reason;
  outcome.discard_reason = decision.discard_reason;
  if (decision.discard_reason.empty()) {
    outcome.envelope = std::make_shared<const smtp::Envelope>(std::move(message_.envelope));
    status = co_await PassOn(facts);
  } else {
    // The record of a discarded message has its envelope, and none of the client's content.
    outcome.envelope = envelope_;
    const auto content = std::make_shared<const std::string>(format("{}\r\n", own_field_));
    facts.bytes = content->size();
    status = co_await next_->Write(content);
  }
  message_.body.reset();
  if (!status.ok()) co_return status;
  absl::StatusOr<std::string> queue_id = co_await next_->Commit(facts);
  co_return queue_id;
}

boost::asio::awaitable<absl::Status> FilteredSubmission::PassOn(smtp::FinalFacts& facts) {
  ContentSpool& body = *message_.body;
  const auto& fields = message_.header.fields();
  facts.utf8_headers = std::any_of(fields.begin(), fields.end(), [](const auto& field) {
    return !field.hidden && !smtp::IsAscii(field.text);
  });
  facts.needs_8bit = facts.utf8_headers || body.has_8bit();
  std::string piece = message_.header.Text(body.size() > 0);
  facts.bytes = piece.size() + body.size();
  // In pieces of the sizes that a session uses.
  const smtp::SessionLimits limits;
  size_t piece_bytes = limits.gather_bytes_max;
  uint64_t offset = 0;
  do {
    while (piece.size() < piece_bytes && offset < body.size()) {
      const absl::StatusOr<std::string> part =
          co_await body.Read(offset, piece_bytes - piece.size());
      if (!part.ok()) co_return LogSpoolFailure(part.status());
      offset += part->size();
      piece.append(*part);
    }
    const auto chunk = std::make_shared<const std::string>(std::exchange(piece, {}));
    const absl::Status written = co_await next_->Write(chunk);
    if (!written.ok()) co_return written;
    piece_bytes = limits.chunk_bytes;
  } while (offset < body.size());
  co_return absl::OkStatus();
}

absl::Status FilteredSubmission::LogSpoolFailure(absl::Status why) const {
  if (!why.ok()) {
    Log(LogLevel::kWarn, "filter_spool_failed",
        {{"queue_id", queue_id()}, {"reason", Message(why)}});
  }
  return why;
}

}  // namespace holdfast::node
