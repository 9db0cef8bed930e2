// node/bulk/mailing/mailing_rules.h
// MailingRules applies the policy's `rules` to a mailing: to the whole when it is created, and to
// each recipient when its batch is stored.
// Threads:  immutable.
// Lifetime: everything in NodeEnv outlives it.
#pragma once

#include <memory>
#include <string>

#include "node/config/mail_rules.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/node_env.h"
#include "proto/command.pb.h"
#include "smtp/compose/message_template.h"

namespace holdfast::node {

class LocalAccounts;

class MailingRules {
 public:
  // `client` is an IP address, or anything else for an operator. `from` is that of the template.
  MailingRules(const NodeEnv& env, const std::string& client, const std::string& user,
               const smtp::Path& from);

  // The addresses in MAIL FROM and in From.
  const smtp::Path& sender() const { return message_.sender ? *message_.sender : from_; }
  smtp::Path from() const;
  const smtp::HeaderEdits& header_edits() const { return message_.header; }
  const MatchingRules& matching() const { return rules_; }
  void AddTo(command::Envelope* envelope) const;
  // kInvalidArgument: a rule rejects it.
  absl::Status ApplyTo(const smtp::MessageTemplate& compiled,
                       command::MailingRecipient* recipient) const;

 private:
  const std::shared_ptr<const PolicySnapshot> policy_;
  const LocalAccounts& accounts_;
  const smtp::Path from_;
  const MatchingRules rules_;
  const MessageActions message_;
};

}  // namespace holdfast::node
