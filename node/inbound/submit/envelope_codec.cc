#include "node/inbound/submit/envelope_codec.h"

#include <fmt/compile.h>

#include <string>

#include "base/text.h"
#include "node/replication/control/policy.h"

namespace holdfast::node {
namespace {

uint32_t NotifyBits(const std::optional<smtp::NotifySet>& notify) {
  if (!notify) return command::NOTIFY_ABSENT;
  uint32_t bits = 0;
  if (notify->never) bits |= command::NOTIFY_NEVER;
  if (notify->success) bits |= command::NOTIFY_SUCCESS;
  if (notify->failure) bits |= command::NOTIFY_FAILURE;
  if (notify->delay) bits |= command::NOTIFY_DELAY;
  return bits;
}

}  // namespace

void EncodeEnvelope(const smtp::Envelope& envelope, const smtp::FinalFacts& facts,
                    uint64_t header_bytes, command::Envelope* out) {
  out->set_sender(envelope.reverse_path);
  if (!facts.srs_sender.empty()) out->set_srs_sender(facts.srs_sender);
  out->set_keeps_sender(facts.keeps_sender);
  for (const smtp::EnvelopeRecipient& recipient : envelope.recipients) {
    command::Recipient& row = *out->add_recipients();
    // Where it goes: the mailbox as received unless policy redirected it (postmaster).
    row.set_address(recipient.domain.empty() ? recipient.local_part
                                             : fmt::format(FMT_COMPILE("{}@{}"),
                                                           recipient.local_part, recipient.domain));
    row.set_destination(recipient.destination);
    row.set_notify(NotifyBits(recipient.notify));
    if (recipient.orcpt) row.set_orcpt(*recipient.orcpt);
    if (recipient.is_forwarded) row.set_forwarded_for(recipient.alias);
  }
  if (envelope.ret) {
    out->set_ret(*envelope.ret == smtp::DsnReturn::kFull ? command::RETURN_FULL
                                                         : command::RETURN_HEADERS);
  }
  if (envelope.envid) out->set_envid(*envelope.envid);
  if (envelope.body == smtp::BodyType::k8BitMime) out->set_body_kind(command::BODY_8BITMIME);
  out->set_smtputf8(envelope.smtputf8);
  out->set_utf8_headers(facts.utf8_headers);
  out->set_has_8bit(facts.needs_8bit);
  out->set_client(smtp::Endpoint{envelope.client.address, envelope.client.port}.ToString());
  out->set_ehlo(envelope.client.ehlo_name);
  out->set_auth_user(envelope.client.auth_user);
  out->set_message_id(facts.message_id);
  out->set_content_bytes(facts.bytes);
  out->set_header_bytes(header_bytes);
  out->set_sender_spf(envelope.sender_spf);
  for (const std::string& tag : envelope.tags) out->add_tags(tag);
  out->set_metadata(envelope.metadata);
}

void EncodeOrigin(const smtp::Envelope& envelope, const smtp::FinalFacts& facts, NodeId node,
                  command::Envelope* out) {
  if (!envelope.trusted) {
    out->set_standing(command::STANDING_STRANGER);
  } else {
    out->set_standing(envelope.client.auth_user.empty() ? command::STANDING_TRUSTED
                                                        : command::STANDING_USER);
  }
  const smtp::SessionTls& tls = envelope.client.tls;
  if (tls.active) out->set_client_tls(format("{} {}", tls.version, tls.cipher));
  out->set_node_id(node.value());
  out->set_listener(envelope.client.listener.ToString());
  out->set_client_name(envelope.client.reverse_name);
  out->set_policy_client(envelope.policy_client);
  out->set_from_address(facts.from_address);
  out->set_subject(facts.subject);
  out->set_verdict(facts.verdict);
  for (const std::string& name : facts.header_rules) AddRuleName(name, out->mutable_rules());
}

void AddRecipient(const PolicySnapshot& policy, const smtp::Path& address, bool is_copy,
                  google::protobuf::RepeatedPtrField<command::Recipient>* recipients) {
  const std::string mailbox = smtp::AsciiMailbox(address).value_or(address.mailbox());
  for (const command::Recipient& one : *recipients) {
    if (smtp::EqualsIgnoreCase(one.address(), mailbox)) return;
  }
  command::Recipient& added = *recipients->Add();
  added.set_address(mailbox);
  added.set_destination(policy.DestinationOf(mailbox, address.domain_key));
  added.set_is_copy(is_copy);
  if (is_copy) added.set_notify(command::NOTIFY_NEVER);
}

void AddRuleName(const std::string& name, command::AppliedRules* rules) {
  for (const std::string& one : rules->names()) {
    if (one == name) return;
  }
  rules->add_names(name);
}

void EncodeRules(const smtp::RuleEffects& effects, const PolicySnapshot& policy,
                 command::Envelope* out) {
  if (policy.routes_by_address()) {
    for (command::Recipient& one : *out->mutable_recipients())
      one.set_destination(policy.DestinationOf(one.address(), one.destination()));
  }
  if (effects.names.empty()) return;
  command::AppliedRules& rules = *out->mutable_rules();
  for (const std::string& name : effects.names) AddRuleName(name, &rules);
  rules.set_original_sender(effects.original_sender);
  for (const auto& [from, to] : effects.redirects) {
    command::AppliedRules::Redirect& redirect = *rules.add_redirects();
    redirect.set_from(from);
    redirect.set_to(to);
  }
  for (const smtp::Path& to : effects.copies)
    AddRecipient(policy, to, /*is_copy=*/true, out->mutable_recipients());
}

smtp::Transaction TransactionOf(const command::Envelope& envelope) {
  smtp::Transaction transaction;
  transaction.reverse_path = envelope.sender();
  transaction.content_bytes = envelope.content_bytes();
  if (envelope.body_kind() == command::BODY_8BITMIME) transaction.body = smtp::BodyType::k8BitMime;
  transaction.smtputf8 = envelope.smtputf8();
  transaction.needs_8bit = envelope.has_8bit();
  transaction.utf8_headers = envelope.utf8_headers();
  if (envelope.ret() == command::RETURN_FULL) transaction.ret = smtp::DsnReturn::kFull;
  if (envelope.ret() == command::RETURN_HEADERS) transaction.ret = smtp::DsnReturn::kHeaders;
  if (!envelope.envid().empty()) transaction.envid = envelope.envid();
  return transaction;
}

smtp::TransactionRecipient RecipientOf(const command::Recipient& recipient) {
  smtp::TransactionRecipient out;
  out.mailbox = recipient.address();
  if (recipient.notify() != command::NOTIFY_ABSENT) {
    smtp::NotifySet notify;
    notify.never = (recipient.notify() & command::NOTIFY_NEVER) != 0;
    notify.success = (recipient.notify() & command::NOTIFY_SUCCESS) != 0;
    notify.failure = (recipient.notify() & command::NOTIFY_FAILURE) != 0;
    notify.delay = (recipient.notify() & command::NOTIFY_DELAY) != 0;
    out.notify = notify;
  }
  if (!recipient.orcpt().empty()) out.orcpt = recipient.orcpt();
  return out;
}

}  // namespace holdfast::node
