// node/bulk/mailing/mailing_rules.h
// MailingRules applies the policy's `rules` to a mailing: to the whole when it is created, and to
// each recipient when its batch is stored. It then also expands the aliases of hosted domains.
// Threads:  immutable.
// Lifetime: `tables` and everything in NodeEnv outlive it.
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
class TableReader;
struct Resolution;

class MailingRules {
 public:
  // `client` is an IP address, or anything else for an operator. `from` is that of the template.
  MailingRules(const NodeEnv& env, const TableReader& tables, const std::string& client,
               const std::string& user, const smtp::Path& from);

  // The addresses in MAIL FROM and in From.
  const smtp::Path& sender() const { return message_.sender ? *message_.sender : from_; }
  smtp::Path from() const;
  const smtp::HeaderEdits& header_edits() const { return message_.header; }
  const MatchingRules& matching() const { return rules_; }
  void AddTo(command::Envelope* envelope) const;
  // kInvalidArgument: a rule rejects it, or its alias is invalid or too large. kUnavailable: the
  // aliases cannot be read.
  absl::Status ApplyTo(const smtp::MessageTemplate& compiled,
                       command::MailingRecipient* recipient) const;

 private:
  absl::StatusOr<Resolution> Expand(const smtp::Path& address) const;
  // Sets `delivered_to`, and records the redirects.
  absl::Status Readdress(const RecipientActions& actions,
                         command::MailingRecipient* recipient) const;

  const std::shared_ptr<const PolicySnapshot> policy_;
  const LocalAccounts& accounts_;
  const TableReader& tables_;
  const smtp::Path from_;
  const MatchingRules rules_;
  const MessageActions message_;
};

}  // namespace holdfast::node
