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
#include "node/inbound/submit/submit_path.h"
#include "node/outbound/suppression/suppression_frontend.h"
#include "node/replication/control/policy.h"
#include "proto/command.pb.h"

namespace holdfast::node {
namespace {

bool HasOneReader(const PolicySnapshot& policy, const smtp::ClientFacts& client,
                  const ApiMessage& message) {
  if (message.recipients.size() != 1) return false;
  const MatchingRules rules(policy.settings(), RuleClientOf(client), MailboxPath(message.sender));
  const RecipientActions actions = rules.ForRecipient(MailboxPath(message.recipients.front()));
  return actions.redirects.empty() && actions.copies.empty();
}

// The stream and campaign that the submission will choose. nullopt: it will be refused.
std::optional<MailOrigin> OriginOfRequest(const NodeEnv& env, const PolicySnapshot& policy,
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
  if (!intake.Inspect(envelope, parts, &piece).ok()) return std::nullopt;
  command::Enqueue enqueue;
  intake.Complete(&enqueue);
  const command::Envelope& chosen = enqueue.envelope();
  return MailOrigin{client.auth_user, chosen.stream(), chosen.mailing(), chosen.bulk()};
}

}  // namespace

void AddTracking(const NodeEnv& env, SuppressionFrontend& suppression, SubmitPath& path,
                 const smtp::ClientFacts& client, ApiMessage& message) {
  const std::optional<smtp::Draft> draft = std::exchange(message.draft, std::nullopt);
  const std::shared_ptr<const PolicySnapshot> policy = env.policy.Current();
  if (!draft || message.dry_run || !HasOneReader(*policy, client, message)) return;
  const std::optional<MailOrigin> origin = OriginOfRequest(env, *policy, client, message);
  if (!origin) return;
  const StreamSettings* const stream = FindStream(policy->settings(), origin->stream);
  if (stream == nullptr || !stream->allow_tracking) return;
  suppression.EnsureKey();
  message.queue_id = path.NextQueueId();
  const Token token = TokenFor(queue::QueueId::Parse(message.queue_id).value_or(queue::QueueId()),
                               *origin, message.recipients.front());
  const smtp::TrackingUrlOf signed_url =
      suppression.keys().TrackingUrls(stream->unsubscribe_url, token);
  const auto url_of = [&](std::string_view target) {
    return !target.empty() && message.unsubscribe_targets.contains(target) ? ""
                                                                           : signed_url(target);
  };
  absl::StatusOr<std::string> content = smtp::Compose(*draft, {}, {message.tracking, url_of});
  if (content.ok()) message.content = *std::move(content);
}

}  // namespace holdfast::node
