#include "node/filter/envelope_changes.h"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/text.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/esmtp_params.h"
#include "smtp/protocol/reply.h"

namespace holdfast::node {
namespace {

// Filters write addresses with or without angle brackets.
std::string_view WithoutAngleBrackets(std::string_view address) {
  if (!address.starts_with('<') || !address.ends_with('>')) return address;
  return address.substr(1, address.size() - 2);
}

std::optional<smtp::Path> PathOfChange(const smtp::MilterChange& change, bool smtputf8) {
  smtp::PathRules rules;
  rules.allow_null = change.kind == smtp::MilterChange::Kind::kChangeSender;
  rules.allow_utf8 = smtputf8;
  const std::string text = format("<{}>", WithoutAngleBrackets(change.name));
  smtp::PathResult result = smtp::ParsePath(text, rules);
  if (result.consumed != text.size()) return std::nullopt;
  return std::move(result.path);
}

bool AddFilterRecipient(const smtp::MilterChange& change, smtp::Envelope& envelope) {
  const std::optional<smtp::Path> path = PathOfChange(change, envelope.smtputf8);
  smtp::RcptParameters parameters;
  const smtp::ParameterResult result =
      smtp::ParseRcptParameters(format(" {}", change.value), envelope.smtputf8, parameters);
  if (!path || result.error != smtp::ParameterError::kNone) return false;
  const auto is_same = [&path](const smtp::EnvelopeRecipient& one) {
    return one.local_part == path->local_part && one.destination == path->domain_key;
  };
  if (std::any_of(envelope.recipients.begin(), envelope.recipients.end(), is_same)) return true;
  smtp::EnvelopeRecipient& recipient = envelope.recipients.emplace_back();
  recipient.mailbox = path->mailbox();
  recipient.local_part = path->local_part;
  recipient.domain = path->domain;
  recipient.destination = path->domain_key;
  recipient.notify = parameters.notify.value_or(smtp::NotifySet{.never = true});
  recipient.orcpt = parameters.orcpt;
  return true;
}

bool ChangeFilterSender(const smtp::MilterChange& change, smtp::Envelope& envelope) {
  const std::optional<smtp::Path> path = PathOfChange(change, envelope.smtputf8);
  smtp::MailParameters parameters;
  const smtp::ParameterResult result =
      smtp::ParseMailParameters(format(" {}", change.value), parameters);
  if (!path || result.error != smtp::ParameterError::kNone) return false;
  // The SPF result is about the old sender, and must not allow a DSN to the new one.
  if (!envelope.sender_spf.empty() && path->mailbox() != envelope.reverse_path) {
    envelope.sender_spf = "none";
  }
  envelope.reverse_path = path->mailbox();
  envelope.reverse_path_key = path->domain_key;
  if (parameters.ret) envelope.ret = parameters.ret;
  if (parameters.envid) envelope.envid = parameters.envid;
  return true;
}

}  // namespace

absl::StatusOr<smtp::Envelope> WithMilterChanges(smtp::Envelope envelope,
                                                 const std::vector<smtp::MilterChange>& changes) {
  using Kind = smtp::MilterChange::Kind;
  for (const smtp::MilterChange& change : changes) {
    bool valid = true;
    if (change.kind == Kind::kAddRecipient) valid = AddFilterRecipient(change, envelope);
    if (change.kind == Kind::kChangeSender) valid = ChangeFilterSender(change, envelope);
    if (change.kind == Kind::kDeleteRecipient) {
      std::erase_if(envelope.recipients, [&change](const smtp::EnvelopeRecipient& one) {
        return one.mailbox == WithoutAngleBrackets(change.name);
      });
    }
    if (valid) continue;
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "it sent an invalid address or invalid parameters for `{}`",
                      smtp::Printable(change.name, 100));
  }
  return envelope;
}

}  // namespace holdfast::node
