#include "node/http/api_server/message_tracking.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/text.h"
#include "node/config/mail_rules.h"
#include "node/config/stream_settings.h"
#include "node/inbound/health/admission.h"
#include "node/inbound/streams/stream_intake.h"
#include "node/inbound/streams/streams.h"
#include "node/inbound/submit/submit_path.h"
#include "node/outbound/suppression/suppression_frontend.h"
#include "node/outbound/suppression/suppression_scope.h"
#include "node/replication/control/policy.h"
#include "node/replication/tables/table_store.h"
#include "proto/command.pb.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kOriginWriteTimeout = absl::Seconds(5);

bool HasOneReader(const PolicySnapshot& policy, const smtp::ClientFacts& client,
                  const ApiMessage& message) {
  if (message.recipients.size() != 1) return false;
  const MatchingRules rules(policy.settings(), RuleClientOf(client), MailboxPath(message.sender));
  const RecipientActions actions = rules.ForRecipient(MailboxPath(message.recipients.front()));
  return actions.redirects.empty() && actions.copies.empty();
}

// The stream and campaign that the submission will choose. An error: it will be refused.
absl::StatusOr<MailOrigin> OriginOfRequest(const NodeEnv& env, const PolicySnapshot& policy,
                                           const smtp::ClientFacts& client,
                                           const ApiMessage& message) {
  smtp::Envelope envelope;
  envelope.client = client;
  envelope.trusted = true;
  envelope.stream = message.stream;
  std::string header = message.content.substr(0, message.content.find("\r\n\r\n") + 4);
  if (!message.campaign.empty()) {
    header.insert(0, format("X-Holdfast-Campaign: {}\r\n", message.campaign));
  }
  auto piece = std::make_shared<const std::string>(std::move(header));
  StreamIntake intake;
  const StreamIntake::Parts parts{policy, env.groups, env.level.agreed(), &env.records};
  const absl::Status inspected = intake.Inspect(envelope, parts, &piece);
  if (absl::IsNotFound(inspected)) return absl::InvalidArgumentError(inspected.message());
  HOLDFAST_RETURN_IF_ERROR(inspected);
  command::Enqueue enqueue;
  intake.Complete(&enqueue);
  const command::Envelope& chosen = enqueue.envelope();
  return MailOrigin{client.auth_user, chosen.stream(), chosen.mailing(), chosen.bulk()};
}

class MessageLinker {
 public:
  MessageLinker(const NodeEnv& env, SuppressionFrontend& suppression, SubmitPath& path,
                const smtp::ClientFacts& client, ApiMessage& message)
      : env_(env),
        suppression_(suppression),
        path_(path),
        client_(client),
        message_(message),
        policy_(env.policy.Current()),
        origin_(OriginOfRequest(env, *policy_, client, message)) {}

  absl::StatusOr<smtp::Draft> DraftWithLink(const UnsubscribeLinkUse& link) {
    const absl::StatusOr<std::string> url = UnsubscribeUrl();
    if (url.ok()) {
      HOLDFAST_RETURN_IF_ERROR(ObeyOptOuts());
      return link.draft_with(*url);
    }
    // The request may have a value of its own for the tag.
    absl::StatusOr<smtp::Draft> without = link.draft_with("");
    if (!absl::IsFailedPrecondition(url.status())) {
      return without.ok() && !link.is_option ? std::move(without) : url.status();
    }
    if (link.is_option)
      NoteIgnoredOption(link.tag, Message(url.status()), message_.ignored_options);
    if (without.ok()) return without;
    return BadParameter(link.tag, Message(url.status()));
  }

  // Without `url_of` if the message is not tracked.
  smtp::Tracker TrackerFor(const smtp::Draft& draft) {
    if (!message_.tracking.any() || message_.dry_run || !origin_.ok()) return {};
    const StreamSettings* const stream = FindStream(policy_->settings(), origin_->stream);
    if (const std::string reason = WhyUntracked(draft, stream); !reason.empty()) {
      NoteIgnoredOption("tracking", reason, message_.ignored_options);
      return {};
    }
    const auto url_of =
        [signed_url = suppression_.keys().TrackingUrls(stream->unsubscribe_url, TokenOf(*origin_)),
         &unsubscribe = message_.unsubscribe_targets](std::string_view target) {
          return !target.empty() && unsubscribe.contains(target) ? "" : signed_url(target);
        };
    return {message_.tracking, url_of};
  }

 private:
  std::string WhyUntracked(const smtp::Draft& draft, const StreamSettings* stream) const {
    if (stream == nullptr) {
      return "the message is in no stream of the policy; name one that has allow_tracking, or "
             "make it the user's default";
    }
    if (!stream->allow_tracking) return format("the stream {} lacks allow_tracking", stream->name);
    if (!HasOneReader(*policy_, client_, message_)) {
      return "the message has several recipients, an archive copy or a redirect";
    }
    return draft.html.empty() && !message_.tracking.text_clicks ? "the message has no HTML part"
                                                                : "";
  }

  Token TokenOf(const MailOrigin& origin) {
    suppression_.EnsureKey();
    if (message_.queue_id.empty()) message_.queue_id = path_.NextQueueId();
    return TokenFor(queue::QueueId::Parse(message_.queue_id).value_or(queue::QueueId()), origin,
                    message_.recipients.front());
  }

  absl::Status ObeyOptOuts() {
    message_.has_unsubscribe_link = true;
    if (env_.level.Has(Feature::kLinkedMessages) || origin_->bulk || message_.ignores_opt_outs) {
      return absl::OkStatus();
    }
    // The envelope cannot record the link, so a message for somebody who has opted out goes into
    // the bulk stream, where its attempt ends it.
    const std::shared_ptr<const RecordSnapshot> records = env_.records.Current();
    HOLDFAST_ASSIGN_OR_RETURN(
        const std::optional<Suppression> row,
        FindSuppression(
            suppression_.parts().tables.reader(), message_.recipients.front(),
            {.owner = origin_->owner, .stream = origin_->stream, .has_unsubscribe_link = true},
            {*policy_, *records}, env_.clock.Now()));
    if (!row || !row->is_opt_out() || row->stream == origin_->stream) return absl::OkStatus();
    const StreamSettings* bulk =
        row->only_stream ? FindStream(policy_->settings(), row->stream) : nullptr;
    if (bulk == nullptr) {
      bulk = ChooseStream(policy_->settings(), {.user = origin_->owner, .is_mailing = true})
                 .value_or(nullptr);
    }
    if (bulk != nullptr) message_.stream = bulk->name;
    return absl::OkStatus();
  }

  // kFailedPrecondition: this message cannot have one.
  absl::StatusOr<std::string> UnsubscribeUrl() {
    HOLDFAST_RETURN_IF_ERROR(origin_.status());
    const StreamSettings* const stream =
        StreamOfLink(policy_->settings(), client_.auth_user, origin_->stream);
    if (stream == nullptr) {
      return absl::FailedPreconditionError(
          "there is no unsubscribe URL; set unsubscribe_url in the policy of the user's bulk "
          "stream");
    }
    if (message_.recipients.size() != 1) {
      return absl::FailedPreconditionError(
          "an unsubscribe link is for one recipient; send a message to each, or a mailing");
    }
    if (message_.dry_run) return std::string(kStandInUnsubscribeUrl);
    const MailOrigin origin{origin_->owner, stream->name, origin_->mailing, stream->bulk};
    TableStore& tables = suppression_.parts().tables;
    // A delivery attempt stores only the origin of the message itself.
    if (origin != *origin_ && !FindOrigin(tables.reader(), origin.Id()).value_or(std::nullopt)) {
      TableBatch batch;
      PutOrigin(origin, batch);
      const absl::Status written =
          tables.WriteAndWait(std::move(batch), env_.clock.Now() + kOriginWriteTimeout);
      if (!written.ok()) return absl::UnavailableError(written.message());
    }
    Token token = TokenOf(origin);
    token.sender = CanonicalDomainOf(message_.sender);
    return suppression_.keys().UnsubscribeUrl(stream->unsubscribe_url, token);
  }

  const NodeEnv& env_;
  SuppressionFrontend& suppression_;
  SubmitPath& path_;
  const smtp::ClientFacts& client_;
  ApiMessage& message_;
  const std::shared_ptr<const PolicySnapshot> policy_;
  const absl::StatusOr<MailOrigin> origin_;
};

}  // namespace

absl::Status AddLinks(const NodeEnv& env, SuppressionFrontend& suppression, SubmitPath& path,
                      const smtp::ClientFacts& client, ApiMessage& message) {
  std::optional<smtp::Draft> draft = std::exchange(message.draft, std::nullopt);
  const std::optional<UnsubscribeLinkUse> link = std::exchange(message.link, std::nullopt);
  if ((!draft && !link) || message.recipients.empty()) return absl::OkStatus();
  MessageLinker linker(env, suppression, path, client, message);
  if (link) {
    HOLDFAST_ASSIGN_OR_RETURN(draft, linker.DraftWithLink(*link));
  }
  const smtp::Tracker tracker = linker.TrackerFor(*draft);
  if (!link && !tracker.url_of) return absl::OkStatus();
  HOLDFAST_ASSIGN_OR_RETURN(message.content, smtp::Compose(*draft, {}, tracker));
  return absl::OkStatus();
}

}  // namespace holdfast::node
