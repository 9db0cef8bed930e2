#include "node/outbound/feedback/return_domains.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/common/await_callback.h"
#include "node/config/stream_settings.h"
#include "node/outbound/feedback/report_feedback.h"
#include "node/outbound/suppression/token_keys.h"
#include "queue/state/feedback.h"

namespace holdfast::node {
namespace {

using boost::asio::awaitable;
using TokenOrError = absl::StatusOr<ResolvedToken>;

// An empty `domain` stands for any.
bool HasReturnDomain(const PolicySettings& policy, std::string_view domain) {
  if (policy.streams == nullptr) return false;
  const auto& streams = policy.streams->by_name;
  return std::any_of(streams.begin(), streams.end(), [domain](const auto& stream) {
    const std::string& own = stream.second.return_domain;
    return !own.empty() && (domain.empty() || own == domain);
  });
}

// kNotFound: the token is not valid, or has expired.
awaitable<TokenOrError> VerifyToken(const ReturnDomains::Parts* parts, TokenCandidate candidate) {
  auto start = [parts, &candidate](auto done) {
    parts->tokens.Resolve(candidate.text, candidate.purpose, std::move(done));
  };
  TokenOrError resolved = co_await AwaitCallback<TokenOrError>(start);
  if (resolved.ok() && candidate.purpose == TokenPurpose::kReturnPath &&
      resolved->token.IsExpired(parts->clock.Now())) {
    resolved = absl::NotFoundError("the return path has expired");
  }
  co_return resolved;
}

class ReportSubmission final : public smtp::Submission {
 public:
  // `unused` is never written to. It holds the queue id and the session's share of memory.
  ReportSubmission(const ReturnDomains::Parts& parts, ReceivedReport received,
                   std::unique_ptr<smtp::Submission> unused)
      : parts_(parts), received_(std::move(received)), unused_(std::move(unused)) {
    received_.queue_id = unused_->queue_id();
  }

  const std::string& queue_id() const override { return received_.queue_id; }

  awaitable<absl::Status> Write(std::shared_ptr<const std::string> chunk) override {
    content_.append(*chunk, 0, kReportBytesMax - content_.size());
    co_return absl::OkStatus();
  }

  awaitable<absl::StatusOr<std::string>> Commit(smtp::FinalFacts /*facts*/) override {
    received_.report = smtp::ParseReport(content_, received_.sender.empty());
    std::string().swap(content_);
    const std::vector<TokenCandidate> candidates = TokensIn(received_.report);
    for (size_t i = 0; i < candidates.size() && !received_.token; ++i) {
      TokenOrError resolved = co_await VerifyToken(&parts_, candidates[i]);
      if (resolved.ok()) {
        received_.token = *std::move(resolved);
      } else if (!absl::IsNotFound(resolved.status())) {
        co_return absl::UnavailableError(resolved.status().message());
      }
    }
    auto start = [this](auto done) {
      const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
      parts_.recorder.Record(FeedbackOf(received_, policy->settings().reply_rules),
                             std::move(done));
    };
    const absl::Status recorded = co_await AwaitCallback<absl::Status>(start);
    if (!recorded.ok()) co_return recorded;
    co_return received_.queue_id;
  }

 private:
  const ReturnDomains::Parts& parts_;
  ReceivedReport received_;
  const std::unique_ptr<smtp::Submission> unused_;
  std::string content_;
};

class ReturnDomainCheck final : public smtp::SessionCheck {
 public:
  explicit ReturnDomainCheck(const ReturnDomains::Parts& parts) : parts_(parts) {}

  bool Wants(const smtp::CheckQuestion& question) override {
    return question.stage == smtp::CheckStage::kRcpt && (report_ || IsOurs(question));
  }

  awaitable<void> Check(smtp::CheckQuestion& question) override {
    // A later check may have refused the previous recipient.
    if (question.rcpt.accepted == 0) report_.reset();
    const std::string local_part =
        smtp::ToLowerAscii(smtp::UnquoteLocalPart(question.rcpt.recipient.local_part));
    const bool is_return_path = local_part.size() == kReturnPathTokenSize;
    if (!report_ && !is_return_path && local_part != kFeedbackLocalPart) {
      DecideMailbox(local_part, question);
      co_return;
    }
    question.decided_by = "return domain";
    if (question.rcpt.accepted > 0) {
      question.reply = smtp::Reply(452, {4, 5, 3}, smtp::RefusalReason::kLimits,
                                   "Send each report in a transaction of its own");
      co_return;
    }
    // After a refused report, this question may be about another domain.
    if (!IsOurs(question)) co_return;
    ReceivedReport received;
    received.at_return_path = is_return_path;
    if (is_return_path) {
      TokenCandidate candidate{local_part, TokenPurpose::kReturnPath};
      TokenOrError resolved = co_await VerifyToken(&parts_, std::move(candidate));
      if (!resolved.ok()) {
        question.reply = RefusalOf(resolved.status());
        co_return;
      }
      received.token = *std::move(resolved);
    }
    question.relay_denied = false;
    report_ = std::move(received);
  }

  std::unique_ptr<smtp::Submission> Intercept(std::shared_ptr<const smtp::Envelope> envelope,
                                              std::unique_ptr<smtp::Submission> next) override {
    if (!report_) return next;
    report_->sender = envelope->reverse_path;
    return std::make_unique<ReportSubmission>(parts_, *report_, std::move(next));
  }

  void OnTransactionEnd() override { report_.reset(); }

 private:
  static smtp::Reply RefusalOf(const absl::Status& why) {
    if (absl::IsNotFound(why))
      return {550,
              {5, 1, 1},
              smtp::RefusalReason::kUnknownRecipient,
              "This return path is invalid or has expired"};
    return {451,
            {4, 3, 0},
            smtp::RefusalReason::kFailed,
            "The return path cannot be verified now; try again later"};
  }

  bool IsOurs(const smtp::CheckQuestion& question) const {
    const std::string& domain = question.rcpt.recipient.domain_key;
    return !question.redirected && !domain.empty() &&
           HasReturnDomain(parts_.policy.Current()->settings(), domain);
  }

  void DecideMailbox(std::string_view local_part, smtp::CheckQuestion& question) const {
    const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
    const std::string& domain = question.rcpt.recipient.domain_key;
    if (!IsOurs(question) || policy->settings().relay_domains.contains(domain) ||
        policy->Accepting(domain) != nullptr) {
      return;
    }
    question.decided_by = "return domain";
    smtp::PathRules rules;
    rules.allow_utf8 = true;
    smtp::PathResult postmaster = smtp::ParseMailbox(policy->settings().postmaster_address, rules);
    if ((local_part == "postmaster" || local_part == "abuse") && postmaster.path) {
      question.relay_denied = false;
      question.targets.push_back(*std::move(postmaster.path));
    } else {
      question.reply =
          smtp::Reply(550, {5, 1, 1}, smtp::RefusalReason::kUnknownRecipient, "No such user here");
    }
  }

  const ReturnDomains::Parts& parts_;
  std::optional<ReceivedReport> report_;  // The transaction's recipient takes a report.
};

}  // namespace

std::unique_ptr<smtp::SessionCheck> ReturnDomains::Open(
    const smtp::ClientFacts& /*client*/, bool trusted,
    const boost::asio::any_io_executor& /*executor*/) {
  // An untrusted client needs the check even now: the first domain may be added at any time.
  if (trusted && !HasReturnDomain(parts_.policy.Current()->settings(), "")) return nullptr;
  return std::make_unique<ReturnDomainCheck>(parts_);
}

}  // namespace holdfast::node
