#include "node/bulk/mailing/mailing_filters.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/post.hpp>
#include <exception>
#include <memory>
#include <optional>

#include "base/awaited.h"
#include "base/clock.h"
#include "base/crc32c.h"
#include "base/mutex.h"
#include "base/text.h"
#include "node/bulk/mailing/filter_changes.h"
#include "node/config/mail_rules.h"
#include "node/config/milter_settings.h"
#include "node/outbound/render/templated_mail.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/control/policy.h"
#include "proto/queue_rows.pb.h"
#include "queue/state/mailings.h"

namespace holdfast::node {
namespace {

// Left for storing the mailing, so that a client does not time out on one that is then sent.
constexpr absl::Duration kTimeAfterFiltersMax = absl::Seconds(8);

// The header section of a message, and a checksum of the rest.
struct ContentDigest {
  // The first piece has the whole header section.
  void Add(std::string_view piece) {
    if (header.empty()) {
      const size_t end = piece.find("\r\n\r\n");
      header = piece.substr(0, end == std::string_view::npos ? end : end + 4);
      piece.remove_prefix(header.size());
    }
    body_bytes += piece.size();
    body_crc32c = Crc32c(piece, body_crc32c);
  }

  std::string header;
  uint64_t body_bytes = 0;
  uint32_t body_crc32c = 0;
};

struct FilterOutput {
  ContentDigest content;
  std::optional<smtp::FilterOutcome> outcome;  // Absent: no milter has seen the message.
};

// Takes the place of the queue behind the filters.
class FilterOutputSink final : public smtp::Submission {
 public:
  FilterOutputSink(std::string queue_id, FilterOutput& output)
      : queue_id_(std::move(queue_id)), output_(output) {}

  const std::string& queue_id() const override { return queue_id_; }
  boost::asio::awaitable<absl::Status> Write(std::shared_ptr<const std::string> chunk) override {
    output_.content.Add(*chunk);
    co_return absl::OkStatus();
  }
  boost::asio::awaitable<absl::StatusOr<std::string>> Commit(smtp::FinalFacts facts) override {
    output_.outcome = std::move(facts.filtered);
    co_return queue_id_;
  }

 private:
  const std::string queue_id_;
  FilterOutput& output_;
};

std::string FilterReplyText(const smtp::Reply& reply) {
  return format("{} {}", reply.code(), fmt::join(reply.lines(), " "));
}

absl::Status FilterRefusal(std::string_view what, const smtp::Reply& reply) {
  return MakeStatus(
      reply.permanent() ? absl::StatusCode::kPermissionDenied : absl::StatusCode::kUnavailable,
      "a mail filter {} {}: {}", reply.permanent() ? "refuses" : "defers", what,
      FilterReplyText(reply));
}

absl::Status CheckFilterOutcome(const smtp::Envelope& given, const smtp::FilterOutcome& outcome) {
  if (!outcome.discard_reason.empty()) return UnsupportedFilterAction("discards the message");
  if (!outcome.hold_reason.empty()) return UnsupportedFilterAction("quarantines the message");
  const smtp::Envelope& left = *outcome.envelope;
  if (left.reverse_path != given.reverse_path) return UnsupportedFilterAction("changes the sender");
  if (left.recipients.size() != 1 || left.recipients[0].mailbox != given.recipients[0].mailbox)
    return UnsupportedFilterAction("changes the recipients");
  return absl::OkStatus();
}

smtp::Envelope EnvelopeForFilters(const smtp::CheckQuestion& question, absl::Time now) {
  smtp::Envelope envelope;
  envelope.client = question.client;
  envelope.trusted = true;
  envelope.received = now;
  envelope.reverse_path = question.mail.reverse_path.mailbox();
  envelope.reverse_path_key = question.mail.reverse_path.domain_key;
  envelope.smtputf8 = question.mail.parameters.smtputf8;
  const smtp::Path& to = question.rcpt.recipient;
  smtp::EnvelopeRecipient& recipient = envelope.recipients.emplace_back();
  recipient.mailbox = to.mailbox();
  recipient.local_part = to.local_part;
  recipient.domain = to.domain;
  recipient.destination = to.domain_key;
  return envelope;
}

// What the sessions of one call share. Each recipient, and its refusal, belongs to one of them.
class FilterWork {
 public:
  FilterWork(const FilteredMailing& mailing, std::span<command::MailingRecipient* const> recipients)
      : mailing(mailing), recipients(recipients), refusals(recipients.size()) {}

  // nullopt: none is left, or the call has failed.
  std::optional<size_t> Take() {
    const MutexLock lock(mutex_);
    if (!failure_.ok() || taken_ == recipients.size()) return std::nullopt;
    return taken_++;
  }
  void Finish(const absl::Status& status) {
    const MutexLock lock(mutex_);
    failure_.Update(status);
    finished_ += status.ok() ? 1 : 0;
  }
  absl::Status failure() const {
    const MutexLock lock(mutex_);
    return failure_;
  }
  size_t finished() const {
    const MutexLock lock(mutex_);
    return finished_;
  }

  const FilteredMailing& mailing;
  const std::span<command::MailingRecipient* const> recipients;
  std::vector<std::string> refusals;

 private:
  mutable Mutex mutex_;
  size_t taken_ ABSL_GUARDED_BY(mutex_) = 0;
  size_t finished_ ABSL_GUARDED_BY(mutex_) = 0;
  absl::Status failure_ ABSL_GUARDED_BY(mutex_);
};

// Plays an SMTP session for the filters. Threads: its executor.
class FilterSession {
 public:
  FilterSession(const MailingFilters::Parts& parts, FilterWork& work,
                boost::asio::any_io_executor executor)
      : parts_(parts), work_(work), executor_(std::move(executor)) {
    const command::Envelope& envelope = work.mailing.definition.envelope();
    // An operator's mailing has no client.
    client_.address =
        smtp::IpAddress::Parse(envelope.client()).value_or(smtp::IpAddress::V4({127, 0, 0, 1}));
    client_.ehlo_name = client_.address.ToLiteral();
    client_.esmtp = true;
    client_.roles.submission = true;
    client_.auth_user = envelope.auth_user();
  }

  const boost::asio::any_io_executor& executor() const { return executor_; }

  boost::asio::awaitable<void> Run() {
    for (smtp::SessionCheckSource* const source : parts_.sources()) {
      auto check = source->Open(client_, /*trusted=*/true, executor_);
      if (check != nullptr) checks_.push_back(std::move(check));
    }
    while (true) {
      const std::optional<size_t> position = work_.Take();
      if (!position) break;
      const absl::Status status = co_await Transact(*position);
      for (const auto& check : checks_) check->OnTransactionEnd();
      work_.Finish(status);
    }
    checks_.clear();
  }

  // Also safe after Run() has ended.
  void Cancel() {
    for (const auto& check : checks_) check->Cancel();
  }

 private:
  // As an attempt renders it, but without tokens.
  absl::StatusOr<smtp::RenderedMessage> Render(const command::MailingRecipient& recipient) const {
    const command::MailingDefinition& definition = work_.mailing.definition;
    command::Mailing step;
    command::ExpandBatch& expand = *step.mutable_expand();
    *expand.add_recipients() = recipient;
    expand.add_queue_ids(queue_id_);
    *expand.mutable_envelope() = definition.envelope();
    expand.set_message_id_domain(definition.message_id_domain());
    queue::rows::MessageRow row;
    *row.mutable_envelope() = queue::ExpandedMessage(step, 0).envelope();
    row.set_accepted_us(absl::ToUnixMicros(parts_.clock.Now()));
    return RenderMail(work_.mailing.compiled, *TemplatedMailOf(queue_id_, row),
                      work_.mailing.unsubscribe_url);
  }

  smtp::CheckQuestion QuestionFor(const command::MailingRecipient& recipient,
                                  const smtp::RenderedMessage& message) const {
    const command::Envelope& envelope = work_.mailing.definition.envelope();
    smtp::CheckQuestion question;
    question.client = client_;
    question.trusted = true;
    question.mail.reverse_path = MailboxPath(envelope.sender());
    if (const std::string& original = envelope.rules().original_sender(); !original.empty())
      question.mail.replaced_path = MailboxPath(original);
    question.mail.parameters.size_bytes = message.bytes;
    question.mail.parameters.smtputf8 =
        envelope.smtputf8() || recipient.smtputf8() || message.utf8_headers;
    question.rcpt.recipient = MailboxPath(recipient.address());
    return question;
  }

  boost::asio::awaitable<void> Ask(smtp::CheckStage stage, smtp::CheckQuestion& question) {
    question.stage = stage;
    for (const auto& check : checks_) {
      if (!question.reply && check->Wants(question)) co_await check->Check(question);
    }
  }

  boost::asio::awaitable<absl::Status> Transact(size_t position) {
    command::MailingRecipient& recipient = *work_.recipients[position];
    queue_id_ = parts_.next_queue_id();
    const absl::StatusOr<smtp::RenderedMessage> message = Render(recipient);
    if (!message.ok()) co_return message.status();
    smtp::CheckQuestion question = QuestionFor(recipient, *message);
    co_await Ask(smtp::CheckStage::kMail, question);
    if (question.reply) co_return FilterRefusal("the sender", *question.reply);
    co_await Ask(smtp::CheckStage::kRcpt, question);
    if (question.reply && question.reply->permanent()) {
      work_.refusals[position] =
          format("a mail filter refuses it: {}", FilterReplyText(*question.reply));
      co_return absl::OkStatus();
    }
    const std::string what = format("the message for {}", recipient.address());
    co_await Ask(smtp::CheckStage::kData, question);
    if (question.reply) co_return FilterRefusal(what, *question.reply);
    if (!question.hold_reason.empty()) co_return UnsupportedFilterAction("quarantines the message");
    const auto envelope =
        std::make_shared<const smtp::Envelope>(EnvelopeForFilters(question, parts_.clock.Now()));
    FilterOutput output;
    std::unique_ptr<smtp::Submission> filters =
        std::make_unique<FilterOutputSink>(queue_id_, output);
    for (const auto& check : checks_) filters = check->Intercept(envelope, std::move(filters));
    const absl::Status passed = co_await Pass(*message, question.prepended_fields, *filters);
    if (const std::optional<smtp::Reply> refusal = filters->refusal())
      co_return FilterRefusal(what, *refusal);
    if (!passed.ok()) co_return absl::UnavailableError(passed.message());
    if (output.outcome) {
      const absl::Status possible = CheckFilterOutcome(*envelope, *output.outcome);
      if (!possible.ok()) co_return possible;
    }
    co_return TakeAddedFields(*message, output.content, &recipient);
  }

  static boost::asio::awaitable<absl::Status> Pass(const smtp::RenderedMessage& message,
                                                   const std::string& prepended_fields,
                                                   smtp::Submission& filters) {
    std::vector<std::shared_ptr<const std::string>> pieces = message.pieces;
    if (!prepended_fields.empty())
      pieces.front() = std::make_shared<const std::string>(prepended_fields + *pieces.front());
    for (const auto& piece : pieces) {
      const absl::Status written = co_await filters.Write(piece);
      if (!written.ok()) co_return written;
    }
    smtp::FinalFacts facts;
    const absl::StatusOr<std::string> committed = co_await filters.Commit(std::move(facts));
    co_return committed.status();
  }

  absl::Status TakeAddedFields(const smtp::RenderedMessage& message, const ContentDigest& filtered,
                               command::MailingRecipient* recipient) const {
    ContentDigest rendered;
    for (const auto& piece : message.pieces) rendered.Add(*piece);
    if (filtered.body_bytes != rendered.body_bytes || filtered.body_crc32c != rendered.body_crc32c)
      return UnsupportedFilterAction("changes the body");
    HOLDFAST_ASSIGN_OR_RETURN(std::vector<std::string> added,
                              FieldsAddedByFilters(rendered.header, filtered.header));
    if (added.empty()) return absl::OkStatus();
    // A recipient with `rules` names its envelope recipients itself.
    if (!recipient->has_rules()) {
      command::Recipient& only = *recipient->add_delivered_to();
      only.set_address(recipient->address());
      only.set_destination(recipient->destination());
    }
    for (std::string& field : added) recipient->mutable_rules()->add_added_fields(std::move(field));
    return absl::OkStatus();
  }

  const MailingFilters::Parts& parts_;
  FilterWork& work_;
  const boost::asio::any_io_executor executor_;
  smtp::ClientFacts client_;
  std::vector<std::unique_ptr<smtp::SessionCheck>> checks_;
  std::string queue_id_;  // Only for the filters: the message gets another at its expansion.
};

}  // namespace

bool MailingFilters::Apply() const {
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  const PolicySettings& settings = policy->settings();
  const auto applies = [](const FilterEntry& one) { return one.AppliesTo(/*trusted=*/true); };
  return (settings.milters != nullptr && std::ranges::any_of(settings.milters->milters, applies)) ||
         (settings.policy_servers != nullptr &&
          std::ranges::any_of(settings.policy_servers->servers, applies));
}

absl::StatusOr<std::vector<std::string>> MailingFilters::Check(
    const FilteredMailing& mailing, std::span<command::MailingRecipient* const> recipients) {
  const absl::Time until = mailing.deadline - std::min(kTimeAfterFiltersMax,
                                                       (mailing.deadline - parts_.clock.Now()) / 4);
  FilterWork work(mailing, recipients);
  std::vector<std::pair<std::shared_ptr<FilterSession>, Awaited<bool>>> sessions;
  for (size_t i = 0; i < std::min(kMailingFilterSessionsMax, recipients.size()); ++i) {
    const auto session = std::make_shared<FilterSession>(
        parts_, work, parts_.executors[i % parts_.executors.size()]);
    const Awaited<bool> ended;
    sessions.emplace_back(session, ended);
    boost::asio::co_spawn(session->executor(), session->Run(),
                          [session, ended](const std::exception_ptr& failure) {
                            if (failure != nullptr) std::rethrow_exception(failure);
                            ended.Set(true);
                          });
  }
  // The sessions refer to `work`, so all must end.
  for (const auto& [session, ended] : sessions) {
    while (!ended.Wait(Awaited<bool>::kGiveUpInterval)) {
      if (stopping_) work.Finish(absl::UnavailableError("this node is stopping; try another"));
      if (parts_.clock.Now() > until) {
        work.Finish(
            MakeStatus(absl::StatusCode::kUnavailable,
                       "the mail filters checked only {} of {} messages in time; send fewer "
                       "at once, or allow more time",
                       work.finished(), recipients.size()));
      }
      if (work.failure().ok()) continue;
      boost::asio::post(session->executor(), [cancelled = session] { cancelled->Cancel(); });
    }
  }
  HOLDFAST_RETURN_IF_ERROR(work.failure());
  return std::move(work.refusals);
}

}  // namespace holdfast::node
