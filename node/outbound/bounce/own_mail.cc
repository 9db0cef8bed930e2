#include "node/outbound/bounce/own_mail.h"

#include "node/config/mail_rules.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/node_env.h"
#include "node/replication/env/node_health.h"
#include "queue/dsn/text_lines.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

RuleClient OwnMailClient(const command::Envelope* about) {
  const bool is_ours = about != nullptr && about->standing() >= command::STANDING_TRUSTED;
  const auto client = is_ours ? smtp::Endpoint::Parse(about->client()) : std::nullopt;
  if (!client) return {.is_cluster = true};
  const auto listener = smtp::Endpoint::Parse(about->listener());
  return {client->address, about->auth_user(), true, listener.value_or(smtp::Endpoint()).address};
}

// Elsewhere the null sender is safer, because the postmaster's domain may not let this relay send.
std::string ReportSender(const PolicySnapshot& policy, const std::string& destination) {
  const PolicySettings& settings = policy.settings();
  const RouteSettings& route = policy.FirstRouteFor(destination, settings.postmaster_address);
  const bool has_provider = route.pattern == "*" && route.kind != NextHopKind::kMx;
  return settings.report_sender.value_or(has_provider ? settings.postmaster_address : "");
}

void ExpandOwnMail(const PolicySnapshot& policy, const std::vector<smtp::Path>& targets,
                   command::Envelope* envelope) {
  const command::Recipient alias = envelope->recipients(0);
  envelope->clear_recipients();
  for (const smtp::Path& target : targets) {
    command::Recipient& one = *envelope->add_recipients() = alias;
    one.set_address(target.mailbox());
    one.set_destination(policy.DestinationOf(one.address(), target.domain_key));
  }
}

}  // namespace

std::optional<command::Recipient> OwnMailRecipient(const std::string& address) {
  smtp::PathRules rules;
  rules.allow_utf8 = true;
  const smtp::PathResult parsed = smtp::ParseMailbox(address, rules);
  if (!parsed.path || parsed.path->domain_key.empty()) return std::nullopt;
  command::Recipient recipient;
  recipient.set_address(smtp::AsciiMailbox(*parsed.path).value_or(address));
  recipient.set_destination(parsed.path->domain_key);
  recipient.set_notify(command::NOTIFY_NEVER);
  return recipient;
}

command::Enqueue EnqueueOwnMail(const OwnMail& mail) {
  command::Enqueue enqueue;
  enqueue.set_queue_id(mail.queue_id);
  enqueue.set_accepted_us(absl::ToUnixMicros(mail.now));
  enqueue.set_due_us(enqueue.accepted_us());
  enqueue.set_expires_us(absl::ToUnixMicros(mail.now + mail.expiry));
  enqueue.set_body_count(1);
  command::Envelope& envelope = *enqueue.mutable_envelope();
  *envelope.add_recipients() = mail.to;
  envelope.set_is_notice(true);
  envelope.set_message_id(mail.message_id);
  constexpr std::string_view kHeaderEnd = "\r\n\r\n";
  const std::string_view header = mail.content.substr(0, mail.content.find(kHeaderEnd));
  envelope.set_header_bytes(header.size() + kHeaderEnd.size());
  envelope.set_content_bytes(mail.content.size());
  envelope.set_has_8bit(!queue::IsAscii(mail.content));
  if (envelope.has_8bit()) envelope.set_body_kind(command::BODY_8BITMIME);
  envelope.set_smtputf8(!queue::IsAscii(mail.to.address()) || !queue::IsAscii(header));
  envelope.set_utf8_headers(envelope.smtputf8());
  return enqueue;
}

void AddressOwnMail(const NodeEnv& env, command::Enqueue* enqueue, std::string* content,
                    const command::Envelope* about) {
  const std::shared_ptr<const PolicySnapshot> policy = env.policy.Current();
  command::Envelope& envelope = *enqueue->mutable_envelope();
  command::Recipient& recipient = *envelope.mutable_recipients(0);
  const LocalAccounts& accounts = env.health.local_accounts();
  const smtp::Path original = MailboxPath(recipient.address());
  if (about == nullptr || accounts.Contains(*policy, original))
    envelope.set_sender(ReportSender(*policy, accounts.Resolve(*policy, original).domain_key));
  envelope.set_is_report(!envelope.sender().empty());
  const MatchingRules rules(policy->settings(), OwnMailClient(about),
                            MailboxPath(envelope.sender()));
  const RecipientActions actions = rules.ForRecipient(original);
  const smtp::Path to =
      accounts.Resolve(*policy, actions.redirects.empty() ? original : actions.redirects.front());
  recipient.set_address(to.mailbox());
  recipient.set_destination(policy->DestinationOf(recipient.address(), to.domain_key));
  MessageActions message = rules.ForMessage();
  for (const MailRule* rule : message.rules) envelope.mutable_rules()->add_names(rule->name);
  for (const MailRule* rule : actions.rules) {
    envelope.mutable_rules()->add_names(rule->name);
    command::AppliedRules::Redirect& redirect = *envelope.mutable_rules()->add_redirects();
    redirect.set_from(original.mailbox());
    redirect.set_to(recipient.address());
  }
  const std::vector<smtp::Path> targets = accounts.TargetsOf(*policy, to);
  if (!targets.empty()) ExpandOwnMail(*policy, targets, &envelope);
  if (message.sender) envelope.set_sender(message.sender->mailbox());
  if (envelope.is_report()) message.header.from = envelope.sender();
  if (message.header.empty()) return;
  const std::string header = smtp::EditHeader(
      std::string_view(*content).substr(0, envelope.header_bytes()), message.header);
  content->replace(0, envelope.header_bytes(), header);
  envelope.set_header_bytes(header.size());
  envelope.set_content_bytes(content->size());
}

void UseQueueIdAsIdempotencyKey(command::Command* command) {
  constexpr absl::Duration kKeyLifetime = absl::Hours(90 * 24);
  command::Idempotency& claim = *command->mutable_idempotency();
  claim.set_key(command->enqueue().queue_id());
  claim.set_digest(claim.key());
  claim.set_stamped_us(command->enqueue().accepted_us());
  claim.set_expires_us(claim.stamped_us() + absl::ToInt64Microseconds(kKeyLifetime));
}

}  // namespace holdfast::node
