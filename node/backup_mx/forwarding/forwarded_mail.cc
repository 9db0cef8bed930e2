#include "node/backup_mx/forwarding/forwarded_mail.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/log.h"
#include "base/text.h"
#include "node/backup_mx/forwarding/foreign_senders.h"
#include "node/backup_mx/forwarding/late_aliases.h"
#include "node/backup_mx/forwarding/returned_dsn_submission.h"
#include "node/common/await_callback.h"
#include "node/replication/control/hosted_domains.h"
#include "node/replication/control/policy.h"
#include "node/replication/records/record_store.h"
#include "smtp/mime/from_addresses.h"
#include "smtp/mime/trace_header.h"

namespace holdfast::node {
namespace {

// The envelope without the targets of the aliases that have such a mark.
smtp::Envelope WithoutLoops(smtp::Envelope envelope, const std::set<std::string>& marks) {
  std::vector<smtp::EnvelopeRecipient> all = std::exchange(envelope.recipients, {});
  all.insert(all.end(), envelope.duplicates.begin(), envelope.duplicates.end());
  std::set<std::pair<std::string, std::string>> known;
  for (smtp::EnvelopeRecipient& one : all) {
    if (!one.alias.empty() && marks.contains(smtp::ForwardingMark(one.alias))) continue;
    if (known.emplace(one.local_part, one.destination).second)
      envelope.recipients.push_back(std::move(one));
  }
  return envelope;
}

class ForwardedSubmission final : public smtp::Submission {
 public:
  ForwardedSubmission(const Forwarder& forwarder, TableStore& tables,
                      std::shared_ptr<const smtp::Envelope> envelope,
                      std::unique_ptr<smtp::Submission> next)
      : forwarder_(forwarder),
        tables_(tables),
        envelope_(std::move(envelope)),
        next_(std::move(next)) {}

  const std::string& queue_id() const override { return next_->queue_id(); }
  void SetTraceHeaderBytes(size_t bytes) override { next_->SetTraceHeaderBytes(bytes); }
  std::string verdict() const override { return next_->verdict(); }
  std::optional<smtp::Reply> refusal() const override {
    return refusal_ ? refusal_ : next_->refusal();
  }

  boost::asio::awaitable<absl::Status> Write(std::shared_ptr<const std::string> chunk) override {
    // The first piece has the whole header.
    if (header_.empty()) header_ = chunk->substr(0, chunk->find("\r\n\r\n"));
    return next_->Write(std::move(chunk));
  }

  boost::asio::awaitable<absl::StatusOr<std::string>> Commit(smtp::FinalFacts facts) override {
    absl::Status status;
    const std::shared_ptr<const PolicySnapshot> policy = forwarder_.env().policy.Current();
    if (MayHaveLateAliases(*envelope_, EnvelopeOf(facts), *policy))
      status = co_await ExpandLateAliases(policy.get(), &facts);
    if (status.ok()) status = EndLoops(&facts);
    if (status.ok()) status = Rewrite(&facts);
    if (!status.ok()) co_return status;
    absl::StatusOr<std::string> id = co_await next_->Commit(std::move(facts));
    co_return id;
  }

 private:
  const smtp::Envelope& EnvelopeOf(const smtp::FinalFacts& facts) const {
    return facts.filtered ? *facts.filtered->envelope : *envelope_;
  }
  smtp::FilterOutcome& OutcomeOf(smtp::FinalFacts* facts) const {
    if (!facts->filtered) facts->filtered.emplace().envelope = envelope_;
    return *facts->filtered;
  }

  boost::asio::awaitable<absl::Status> ExpandLateAliases(const PolicySnapshot* policy,
                                                         smtp::FinalFacts* facts) {
    using Expanded = absl::StatusOr<smtp::Envelope>;
    // The job runs while this frame is suspended.
    auto start = [this, policy, facts](auto done) {
      tables_.Read([this, policy, facts, done](const absl::Status& status) mutable {
        if (!status.ok()) return done(Expanded(status));
        done(WithLateAliases(*envelope_, EnvelopeOf(*facts), *policy,
                             StoredLists(tables_.reader())));
      });
    };
    Expanded expanded = co_await AwaitCallback<Expanded>(start);
    if (!expanded.ok()) co_return absl::UnavailableError(expanded.status().message());
    OutcomeOf(facts).envelope = std::make_shared<const smtp::Envelope>(*std::move(expanded));
    co_return absl::OkStatus();
  }

  absl::Status EndLoops(smtp::FinalFacts* facts) {
    const std::vector<smtp::EnvelopeRecipient>& recipients = EnvelopeOf(*facts).recipients;
    if (std::ranges::all_of(recipients, [](const auto& one) { return one.alias.empty(); }))
      return absl::OkStatus();
    const std::set<std::string> marks = smtp::EarlierForwardingMarks(header_, queue_id());
    const auto has_looped = [&marks](const smtp::EnvelopeRecipient& one) {
      return !one.alias.empty() && marks.contains(smtp::ForwardingMark(one.alias));
    };
    const auto looped = std::ranges::find_if(recipients, has_looped);
    if (looped == recipients.end()) return absl::OkStatus();
    Log(LogLevel::kWarn, "forwarding_loop", {{"queue_id", queue_id()}, {"to", looped->alias}});
    auto rest = std::make_shared<const smtp::Envelope>(WithoutLoops(EnvelopeOf(*facts), marks));
    if (rest->recipients.empty()) {
      refusal_ =
          smtp::Reply(554, {5, 4, 6}, smtp::RefusalReason::kLoop,
                      "Mail forwarding loop: this address has already forwarded the message");
      return absl::AbortedError("forwarding loop");
    }
    OutcomeOf(facts).envelope = std::move(rest);
    return absl::OkStatus();
  }

  absl::Status Rewrite(smtp::FinalFacts* facts) const {
    const NodeEnv& env = forwarder_.env();
    const std::shared_ptr<const PolicySnapshot> policy = env.policy.Current();
    std::optional<smtp::Envelope> of_trusted = WithForeignSenderForwarded(
        EnvelopeOf(*facts), *policy, *env.records.Current(), env.hostname);
    const smtp::Envelope& envelope = of_trusted ? *of_trusted : EnvelopeOf(*facts);
    ForwardedMessage mail{envelope.reverse_path, envelope.sender_spf, {}, {}};
    for (const smtp::EnvelopeRecipient& one : envelope.recipients) {
      if (!one.is_forwarded) continue;
      mail.destinations.push_back(
          policy->DestinationOf(format("{}@{}", one.local_part, one.domain), one.destination));
    }
    if (mail.destinations.empty()) return absl::OkStatus();
    mail.from = smtp::FromAddresses(header_);
    HOLDFAST_ASSIGN_OR_RETURN(ForwardedSender sender, forwarder_.SenderFor(*policy, mail));
    if (of_trusted) {
      if (!sender.is_rewritten) return absl::OkStatus();
      OutcomeOf(facts).envelope = std::make_shared<const smtp::Envelope>(*std::move(of_trusted));
    }
    facts->srs_sender = std::move(sender.srs_sender);
    facts->keeps_sender = sender.keeps_sender;
    if (!sender.hold_reason.empty()) OutcomeOf(facts).hold_reason = std::move(sender.hold_reason);
    return absl::OkStatus();
  }

  const Forwarder& forwarder_;
  TableStore& tables_;
  const std::shared_ptr<const smtp::Envelope> envelope_;
  const std::unique_ptr<smtp::Submission> next_;
  std::string header_;
  std::optional<smtp::Reply> refusal_;
};

class ForwardedMailCheck final : public smtp::SessionCheck {
 public:
  ForwardedMailCheck(const Forwarder& forwarder, TableStore& tables)
      : forwarder_(forwarder), tables_(tables) {}

  bool Wants(const smtp::CheckQuestion& question) override {
    return !question.forwarded_domains.empty();
  }

  boost::asio::awaitable<void> Check(smtp::CheckQuestion& question) override {
    const std::shared_ptr<const PolicySnapshot> policy = forwarder_.env().policy.Current();
    const HostedDomain* const domain = policy->Accepting(question.rcpt.recipient.domain_key);
    absl::StatusOr<uint64_t> queued = forwarder_.QueuedBytes(question.rcpt.recipient.domain_key);
    if (absl::Status able = forwarder_.Check(policy->settings()); !able.ok()) queued = able;
    if (!queued.ok()) {
      question.reply = smtp::Reply(451, {4, 3, 5}, smtp::RefusalReason::kFailed,
                                   "Mail cannot be forwarded now; try again later");
      question.decided_by = format("forwarding: {}", Message(queued.status()));
    } else if (domain != nullptr && *queued > domain->profile->queue_bytes_max) {
      question.reply = smtp::Reply(452, {4, 2, 2}, smtp::RefusalReason::kQuota,
                                   "Too much mail is queued for this domain; try again later");
      question.decided_by = "quota";
    }
    co_return;
  }

  std::unique_ptr<smtp::Submission> Intercept(std::shared_ptr<const smtp::Envelope> envelope,
                                              std::unique_ptr<smtp::Submission> next) override {
    next = InterceptReturnedDsn(forwarder_, envelope, std::move(next));
    const std::shared_ptr<const PolicySnapshot> policy = forwarder_.env().policy.Current();
    if (envelope->forwarding_aliases.empty() && policy->settings().milters == nullptr &&
        !MayHaveLateAliases(*envelope, *envelope, *policy) &&
        !MayForwardForeignSender(*envelope, *policy))
      return next;
    return std::make_unique<ForwardedSubmission>(forwarder_, tables_, std::move(envelope),
                                                 std::move(next));
  }

 private:
  const Forwarder& forwarder_;
  TableStore& tables_;
};

}  // namespace

std::unique_ptr<smtp::SessionCheck> ForwardedMail::Open(
    const smtp::ClientFacts& /*client*/, bool /*trusted*/,
    const boost::asio::any_io_executor& /*executor*/) {
  const std::shared_ptr<const PolicySnapshot> policy = forwarder_.env().policy.Current();
  if (!policy->settings().forwarding && policy->hosted_domains()->empty()) return nullptr;
  return std::make_unique<ForwardedMailCheck>(forwarder_, tables_);
}

}  // namespace holdfast::node
