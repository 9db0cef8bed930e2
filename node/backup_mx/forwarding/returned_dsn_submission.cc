#include "node/backup_mx/forwarding/returned_dsn_submission.h"

#include <optional>
#include <string>
#include <utility>

#include "base/log.h"
#include "node/backup_mx/forwarding/returned_dsn.h"
#include "node/config/mail_rules.h"

namespace holdfast::node {
namespace {

class ReturnedDsnSubmission final : public smtp::Submission {
 public:
  ReturnedDsnSubmission(const NodeEnv& env, std::string original_sender,
                        std::shared_ptr<const smtp::Envelope> envelope,
                        std::unique_ptr<smtp::Submission> next)
      : env_(env),
        original_sender_(std::move(original_sender)),
        envelope_(std::move(envelope)),
        next_(std::move(next)) {}

  const std::string& queue_id() const override { return next_->queue_id(); }
  void SetTraceHeaderBytes(size_t bytes) override { trace_header_bytes_ = bytes; }
  std::string verdict() const override { return next_->verdict(); }
  std::optional<smtp::Reply> refusal() const override { return next_->refusal(); }

  boost::asio::awaitable<absl::Status> Write(std::shared_ptr<const std::string> chunk) override {
    if (dsn_) co_return absl::OkStatus();
    // The first piece has more than ParseReport() reads.
    if (std::exchange(is_first_piece_, false)) {
      dsn_ = Rewrite(*chunk);
      // Our Received field names the target's server.
      next_->SetTraceHeaderBytes(dsn_ ? 0 : trace_header_bytes_);
      if (dsn_) chunk = std::make_shared<const std::string>(dsn_->report.bytes);
    }
    absl::Status written = co_await next_->Write(std::move(chunk));
    co_return written;
  }

  boost::asio::awaitable<absl::StatusOr<std::string>> Commit(smtp::FinalFacts facts) override {
    if (dsn_) Describe(&facts);
    absl::StatusOr<std::string> id = co_await next_->Commit(std::move(facts));
    if (!dsn_ || !id.ok()) co_return id;
    for (const smtp::ReportedRecipient& target : dsn_->targets) LogTarget(target);
    co_return id;
  }

 private:
  std::optional<ReturnedDsn> Rewrite(std::string_view content) const {
    const std::shared_ptr<const PolicySnapshot> policy = env_.policy.Current();
    const std::string& mail_name = policy->settings().mail_name;
    queue::ReportFacts facts;
    facts.reporting_mta = env_.hostname;
    facts.mail_name = mail_name.empty() ? env_.hostname : mail_name;
    facts.queue_id = facts.notice_id = queue_id();
    facts.now = env_.clock.Now();
    facts.to = original_sender_;
    return RewriteReturnedDsn(content, std::move(facts), *policy);
  }

  void Describe(smtp::FinalFacts* facts) const {
    facts->bytes = dsn_->report.bytes.size();
    facts->trace_header_bytes = 0;
    facts->needs_8bit = dsn_->report.has_8bit;
    facts->utf8_headers = dsn_->report.needs_smtputf8;
    facts->message_id = dsn_->report.message_id;
    facts->message_id_is_ours = true;
    if (!facts->filtered) facts->filtered.emplace().envelope = envelope_;
    smtp::Envelope own = *facts->filtered->envelope;
    own.trusted = true;  // So it is signed like any DSN of this cluster.
    facts->filtered->envelope = std::make_shared<const smtp::Envelope>(std::move(own));
  }

  void LogTarget(const smtp::ReportedRecipient& target) const {
    Log(LogLevel::kInfo, "forwarding_dsn",
        {{"queue_id", queue_id()},
         {"to", target.final_recipient},
         {"action", target.action},
         {"reply", target.diagnostic}});
  }

  const NodeEnv& env_;
  const std::string original_sender_;
  const std::shared_ptr<const smtp::Envelope> envelope_;
  const std::unique_ptr<smtp::Submission> next_;
  size_t trace_header_bytes_ = 0;
  bool is_first_piece_ = true;
  std::optional<ReturnedDsn> dsn_;
};

}  // namespace

std::unique_ptr<smtp::Submission> InterceptReturnedDsn(
    const Forwarder& forwarder, std::shared_ptr<const smtp::Envelope> envelope,
    std::unique_ptr<smtp::Submission> next) {
  if (!envelope->reverse_path.empty() || envelope->recipients.empty()) return next;
  const std::shared_ptr<const PolicySnapshot> policy = forwarder.env().policy.Current();
  const std::optional<ForwardingSettings>& forwarding = policy->settings().forwarding;
  const smtp::Path to = MailboxPath(envelope->recipients.front().mailbox);
  if (!forwarding || to.domain_key != forwarding->domain) return next;
  const absl::StatusOr<smtp::Path> sender = forwarder.Decode(policy->settings(), to);
  if (!sender.ok()) return next;
  return std::make_unique<ReturnedDsnSubmission>(
      forwarder.env(), smtp::AsciiMailbox(*sender).value_or(sender->mailbox()), std::move(envelope),
      std::move(next));
}

}  // namespace holdfast::node
