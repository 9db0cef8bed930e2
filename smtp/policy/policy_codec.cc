#include "smtp/policy/policy_codec.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <utility>

#include "base/ascii.h"
#include "base/characters.h"
#include "base/text.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/esmtp_params.h"

namespace holdfast::smtp {
namespace {

using AnswerKind = PolicyAnswer::Kind;

constexpr size_t kPolicyValueBytesMax = 2048;
constexpr size_t kPolicyTextBytesMax = 400;  // Of a reply, and of an action in the log.
constexpr size_t kPrependedBytesMax = 998;   // RFC 5322 2.1.1

// Postfix sends its internal form, which has no quotes.
std::string UnquotedMailbox(Path path) {
  path.local_part = UnquoteLocalPart(path.local_part);
  return path.mailbox();
}

std::string_view NameOrUnknown(std::string_view name) { return name.empty() ? "unknown" : name; }

Reply PolicyRefusal(int code, std::string_view text) {
  size_t consumed = 0;
  const std::optional<EnhancedCode> given = ParseEnhancedCode(text, &consumed);
  if (given) text = Trimmed(text.substr(consumed));
  EnhancedCode enhanced = given.value_or(EnhancedCode{0, 7, 1});
  enhanced.class_digit = code / 100;
  if (text.empty()) text = code < 500 ? "Try again later" : "Access denied";
  return Reply(code, enhanced, RefusalReason::kPolicyServer, Printable(text, kPolicyTextBytesMax));
}

// Empty: `text` is not a header field.
std::string PrependedField(std::string_view text) {
  std::string field(text.substr(0, kPrependedBytesMax));
  const size_t colon = field.find(':');
  if (colon == 0 || colon == std::string::npos) return "";
  if (!std::ranges::all_of(field.substr(0, colon), absl::ascii_isgraph)) return "";
  std::ranges::replace(field, '\t', ' ');
  std::ranges::replace_if(field, [](char c) { return !absl::ascii_isprint(c); }, '?');
  return field + "\r\n";
}

PolicyAnswer ReadPolicyAction(std::string_view action) {
  const std::string word = ToLowerAscii(action.substr(0, action.find_first_of(" \t")));
  const std::string_view text = Trimmed(action.substr(word.size()));
  const bool is_number = !word.empty() && std::ranges::all_of(word, absl::ascii_isdigit);
  PolicyAnswer answer;
  answer.action = Printable(action, kPolicyTextBytesMax);
  const auto refuse = [&](AnswerKind kind, int code) {
    answer.kind = kind;
    answer.reply = PolicyRefusal(code, text);
  };
  if (word == "dunno") {
    answer.kind = AnswerKind::kDunno;
  } else if (word == "ok" || (text.empty() && (is_number || word == "permit"))) {
    answer.kind = AnswerKind::kOk;
  } else if (word == "warn" || word == "info") {
    answer.kind = AnswerKind::kLog;
  } else if (word == "reject" || word == "defer") {
    refuse(AnswerKind::kRefuse, word == "reject" ? 554 : 450);
  } else if (is_number && word.size() == 3 && (word[0] == '4' || word[0] == '5')) {
    refuse(AnswerKind::kRefuse, std::stoi(word));
  } else if (word == "defer_if_permit") {
    refuse(AnswerKind::kDeferIfPermit, 450);
  } else if (word == "defer_if_reject") {
    refuse(AnswerKind::kDeferIfReject, 450);
  } else {
    if (word == "prepend") answer.field = PrependedField(text);
    answer.kind = answer.field.empty() ? AnswerKind::kUnsupported : AnswerKind::kPrepend;
  }
  return answer;
}

}  // namespace

std::string PolicyRequest(const CheckQuestion& rcpt, std::string_view instance,
                          std::string_view context) {
  const ClientFacts& client = rcpt.client;
  const MailParameters& mail = rcpt.mail.parameters;
  const bool has_user = !client.auth_user.empty();
  std::string request;
  const auto add = [&request](std::string_view name, std::string_view value) {
    request += format("{}={}\n", name, Printable(value, kPolicyValueBytesMax));
  };
  add("request", "smtpd_access_policy");
  add("protocol_state", "RCPT");
  add("protocol_name", client.esmtp ? "ESMTP" : "SMTP");
  add("client_address", client.address.ToString());
  add("client_name", NameOrUnknown(client.reverse_name));
  add("client_port", std::to_string(client.port));
  add("reverse_client_name",
      NameOrUnknown(client.reverse_name.empty() ? rcpt.unverified_name : client.reverse_name));
  add("server_address", client.listener.address.ToString());
  add("server_port", std::to_string(client.listener.port));
  add("helo_name", client.ehlo_name);
  add("sender", UnquotedMailbox(rcpt.mail.original_path()));
  add("recipient", UnquotedMailbox(rcpt.rcpt.recipient));
  add("recipient_count", "0");
  add("queue_id", "");
  add("instance", instance);
  add("size", std::to_string(mail.size_bytes.value_or(0)));
  add("etrn_domain", "");
  add("stress", "");
  // Servers recognise an authenticated client by the method too, so an API key needs one.
  const std::string method = client.auth_mechanism.empty() ? "EXTERNAL" : client.auth_mechanism;
  add("sasl_method", has_user ? method : "");
  add("sasl_username", client.auth_user);
  add("sasl_sender", mail.auth.value_or(""));
  for (const char* const name : {"subject", "issuer", "fingerprint", "pubkey_fingerprint"})
    add(format("ccert_{}", name), "");
  add("encryption_protocol", client.tls.version);
  add("encryption_cipher", client.tls.cipher);
  const char* const bits = !client.tls.cipher.contains("128") ? "256" : "128";
  add("encryption_keysize", client.tls.active ? bits : "0");
  add("policy_context", context);
  return request + "\n";
}

absl::StatusOr<std::optional<PolicyAnswer>> ParsePolicyAnswer(std::string_view received) {
  constexpr std::string_view kAction = "action=";
  received = received.substr(0, kPolicyAnswerBytesMax);
  std::optional<std::string_view> action;
  size_t at = 0;
  for (size_t end = received.find('\n'); end != std::string_view::npos;
       end = received.find('\n', at)) {
    const std::string_view line = Trimmed(received.substr(at, end - at));
    at = end + 1;
    if (line.empty()) {
      if (!action) return absl::InvalidArgumentError("its answer has no action");
      PolicyAnswer answer = ReadPolicyAction(*action);
      answer.bytes = at;
      return std::optional(std::move(answer));
    }
    if (!line.contains('=')) {
      return MakeStatus(absl::StatusCode::kInvalidArgument,
                        "its answer `{}` is not of the form name=value", Printable(line, 100));
    }
    if (!action && line.starts_with(kAction)) action = Trimmed(line.substr(kAction.size()));
  }
  if (received.size() < kPolicyAnswerBytesMax) return std::optional<PolicyAnswer>();
  return MakeStatus(absl::StatusCode::kInvalidArgument, "its answer is longer than {} bytes",
                    kPolicyAnswerBytesMax);
}

}  // namespace holdfast::smtp
