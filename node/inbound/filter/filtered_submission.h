// node/inbound/filter/filtered_submission.h
// FilteredSubmission keeps a message's content until its end, has the milters check it, and only
// then passes it to the real submission. So nothing that they refuse or replace is replicated.
//
// The duplicate-submission fingerprint is taken from the content as it arrives, because filters add
// fields that differ each time. From an untrusted client's message, Authentication-Results fields
// that claim one of this cluster's names are removed before the first milter sees it.
//
// Threads:  the session's io context.
// Lifetime: as a smtp::Submission; the chain and the services outlive it.
// Limits:   the header section in memory, and the body in a ContentSpool.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>

#include "node/inbound/filter/filter_chain.h"
#include "node/inbound/replay/fingerprint.h"
#include "smtp/server/message_sink.h"

namespace holdfast::node {

class FilteredSubmission final : public smtp::Submission {
 public:
  FilteredSubmission(FilterServices& services, FilterChain& chain,
                     std::shared_ptr<const smtp::Envelope> envelope,
                     std::unique_ptr<smtp::Submission> next);

  const std::string& queue_id() const override { return next_->queue_id(); }
  void SetTraceHeaderBytes(size_t bytes) override { own_bytes_ = bytes; }
  boost::asio::awaitable<absl::Status> Write(std::shared_ptr<const std::string> chunk) override;
  boost::asio::awaitable<absl::StatusOr<std::string>> Commit(smtp::FinalFacts facts) override;
  std::optional<smtp::Reply> refusal() const override {
    return refusal_ ? refusal_ : next_->refusal();
  }
  std::string verdict() const override { return chain_.decision().verdict; }

 private:
  void RemoveForgedResults();
  // Writes the message to `next_`, and corrects `facts`.
  boost::asio::awaitable<absl::Status> PassOn(smtp::FinalFacts& facts);
  absl::Status LogSpoolFailure(absl::Status why) const;

  FilterServices& services_;
  FilterChain& chain_;
  const std::shared_ptr<const smtp::Envelope> envelope_;  // As the client gave it.
  const std::unique_ptr<smtp::Submission> next_;
  Fingerprint fingerprint_;
  size_t own_bytes_ = 0;
  std::string own_field_;  // This relay's Received field.
  bool has_header_ = false;
  FilteredMessage message_;
  std::optional<smtp::Reply> refusal_;
};

}  // namespace holdfast::node
