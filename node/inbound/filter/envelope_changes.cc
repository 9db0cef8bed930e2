#include "node/inbound/filter/envelope_changes.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "base/text.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/esmtp_params.h"
#include "smtp/protocol/reply.h"

namespace holdfast::node {
namespace {

// Filters write addresses with or without angle brackets, and some with a display name.
std::string_view WithoutAngleBrackets(std::string_view address) {
  const size_t open = address.find('<');
  if (open == std::string_view::npos || !address.ends_with('>')) return address;
  return address.substr(open + 1, address.size() - open - 2);
}

// Each ESMTP parameter with a space in front. They are parsed singly, so that an unknown or invalid
// one can be ignored, as in Postfix.
std::vector<std::string> ParametersOfChange(const smtp::MilterChange& change) {
  std::vector<std::string> words;
  for (std::string_view rest = change.value; !rest.empty();) {
    const std::string_view word = rest.substr(0, rest.find(' '));
    rest.remove_prefix(std::min(rest.size(), word.size() + 1));
    if (!word.empty()) words.push_back(format(" {}", word));
  }
  return words;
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

bool DeletesRecipient(const smtp::MilterChange& change, const smtp::EnvelopeRecipient& recipient) {
  return change.kind == smtp::MilterChange::Kind::kDeleteRecipient &&
         recipient.mailbox == WithoutAngleBrackets(change.name);
}

// Whether the filter deletes a recipient whose failure the sender would have been told.
bool DeletesNotifyingRecipient(const std::vector<smtp::MilterChange>& changes,
                               const smtp::Envelope& envelope) {
  for (const smtp::MilterChange& change : changes) {
    for (const smtp::EnvelopeRecipient& one : envelope.recipients) {
      if (DeletesRecipient(change, one) && (!one.notify || one.notify->failure)) return true;
    }
  }
  return false;
}

bool AddFilterRecipient(const smtp::MilterChange& change, bool redirects,
                        smtp::Envelope& envelope) {
  const std::optional<smtp::Path> path = PathOfChange(change, envelope.smtputf8);
  if (!path) return false;
  smtp::EnvelopeRecipient& recipient = envelope.recipients.emplace_back();
  recipient.mailbox = path->mailbox();
  recipient.local_part = path->local_part;
  recipient.domain = path->domain;
  recipient.destination = path->domain_key;
  if (!redirects) recipient.notify = smtp::NotifySet{.never = true};
  for (const std::string& word : ParametersOfChange(change)) {
    smtp::RcptParameters given;
    const smtp::ParameterResult result = smtp::ParseRcptParameters(word, envelope.smtputf8, given);
    if (result.error != smtp::ParameterError::kNone) continue;
    if (given.notify) recipient.notify = given.notify;
    if (given.orcpt) recipient.orcpt = given.orcpt;
  }
  return true;
}

bool ChangeFilterSender(const smtp::MilterChange& change, smtp::Envelope& envelope) {
  const std::optional<smtp::Path> path = PathOfChange(change, envelope.smtputf8);
  if (!path) return false;
  // A pass is about the old sender. A failure stays: a DSN to a rewritten address may reach it.
  if (envelope.sender_spf == "pass" && path->mailbox() != envelope.reverse_path) {
    envelope.sender_spf = "none";
  }
  envelope.reverse_path = path->mailbox();
  envelope.reverse_path_key = path->domain_key;
  for (const std::string& word : ParametersOfChange(change)) {
    smtp::MailParameters given;
    if (smtp::ParseMailParameters(word, given).error != smtp::ParameterError::kNone) continue;
    if (given.ret) envelope.ret = given.ret;
    if (given.envid) envelope.envid = given.envid;
  }
  return true;
}

void SeparateDuplicates(smtp::Envelope& envelope) {
  std::set<std::pair<std::string, std::string>> known;
  for (smtp::EnvelopeRecipient& one : std::exchange(envelope.recipients, {})) {
    const bool is_new = known.emplace(one.local_part, one.destination).second;
    (is_new ? envelope.recipients : envelope.duplicates).push_back(std::move(one));
  }
}

}  // namespace

absl::StatusOr<smtp::Envelope> WithMilterChanges(smtp::Envelope envelope,
                                                 const std::vector<smtp::MilterChange>& changes) {
  using Kind = smtp::MilterChange::Kind;
  for (smtp::EnvelopeRecipient& one : std::exchange(envelope.duplicates, {})) {
    envelope.recipients.push_back(std::move(one));
  }
  const bool redirects = DeletesNotifyingRecipient(changes, envelope);
  for (const smtp::MilterChange& change : changes) {
    bool valid = true;
    if (change.kind == Kind::kAddRecipient) valid = AddFilterRecipient(change, redirects, envelope);
    if (change.kind == Kind::kChangeSender) valid = ChangeFilterSender(change, envelope);
    if (change.kind == Kind::kDeleteRecipient) {
      std::erase_if(envelope.recipients, [&change](const smtp::EnvelopeRecipient& one) {
        return DeletesRecipient(change, one);
      });
    }
    if (valid) continue;
    return MakeStatus(absl::StatusCode::kInvalidArgument, "it sent an invalid address `{}`",
                      smtp::Printable(change.name, 100));
  }
  SeparateDuplicates(envelope);
  return envelope;
}

}  // namespace holdfast::node
