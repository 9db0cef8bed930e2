#include "ops/sendmail/smtp_dialogue.h"

#include <sysexits.h>

#include <algorithm>
#include <utility>

#include "smtp/protocol/address.h"
#include "smtp/protocol/esmtp_params.h"

namespace holdfast::sendmail {
namespace {

constexpr size_t kReplyTextBytesMax = 400;  // RFC 5321 4.5.3.1.5.

struct PathAndParameters {
  std::string mailbox;  // Empty: the null sender.
  std::string_view parameters;
};

std::optional<PathAndParameters> ReadPathArgument(std::string_view arguments,
                                                  std::string_view keyword, smtp::PathRules rules) {
  const std::optional<std::string_view> text = smtp::PathArgument(arguments, keyword);
  if (!text) return std::nullopt;
  rules.allow_utf8 = true;
  rules.loose = true;
  const smtp::PathResult parsed = smtp::ParsePath(*text, rules);
  if (!parsed.path) return std::nullopt;
  return PathAndParameters{parsed.path->mailbox(), text->substr(parsed.consumed)};
}

std::string ParameterRefusal(smtp::ParameterError error) {
  return error == smtp::ParameterError::kSyntax ? "501 5.5.4 Invalid parameter"
                                                : "555 5.5.4 Unsupported parameter";
}

std::string ReplyTo(const SubmitResult& result) {
  std::string text = result.text.substr(0, kReplyTextBytesMax);
  std::replace_if(text.begin(), text.end(), [](char c) { return c < ' ' || c > '~'; }, '?');
  switch (result.code) {
    case EX_OK:
      // The node's own reply has the queue id.
      return text.starts_with("250 ") ? text : "250 2.0.0 Ok: " + text;
    case EX_TEMPFAIL:
      return "451 4.3.0 " + text;
    default:
      return "554 5.0.0 " + text;
  }
}

}  // namespace

SmtpDialogue::SmtpDialogue(std::string domain, size_t text_bytes_max, Submit submit)
    : domain_(std::move(domain)), text_bytes_max_(text_bytes_max), submit_(std::move(submit)) {}

std::string SmtpDialogue::Greeting() const { return "220 " + domain_ + " ESMTP Holdfast\r\n"; }

std::string SmtpDialogue::Feed(std::string_view bytes) {
  std::string replies;
  while (!bytes.empty() && !ended_) {
    if (decoder_) {
      bytes.remove_prefix(decoder_->Feed(bytes, &text_));
      if (decoder_->facts().bytes > text_bytes_max_) text_.clear();
      if (decoder_->done()) replies += OnEndOfData() + "\r\n";
      continue;
    }
    bytes.remove_prefix(lines_.Feed(bytes));
    if (lines_.state() == smtp::LineAssembler::State::kMore) continue;
    const bool too_long = lines_.state() == smtp::LineAssembler::State::kTooLong;
    replies += (too_long ? "500 5.5.2 Line too long" : OnCommand(lines_.line())) + "\r\n";
    lines_.Next();
  }
  return replies;
}

std::string SmtpDialogue::OnCommand(std::string_view line) {
  const smtp::CommandLine command = smtp::ParseCommandLine(line);
  switch (command.verb) {
    case smtp::Verb::kEhlo:
      envelope_ = {};
      return "250-" + domain_ +
             "\r\n250-PIPELINING\r\n250-SIZE\r\n250-8BITMIME\r\n250-SMTPUTF8\r\n250-DSN\r\n"
             "250 ENHANCEDSTATUSCODES";
    case smtp::Verb::kHelo:
      envelope_ = {};
      return "250 " + domain_;
    case smtp::Verb::kMail:
      return OnMail(command.arguments);
    case smtp::Verb::kRcpt:
      return OnRcpt(command.arguments);
    case smtp::Verb::kData:
      return OnData();
    case smtp::Verb::kRset:
      envelope_ = {};
      return "250 2.0.0 Ok";
    case smtp::Verb::kNoop:
      return "250 2.0.0 Ok";
    case smtp::Verb::kVrfy:
      return "252 2.0.0 Addresses are not verified";
    case smtp::Verb::kQuit:
      ended_ = true;
      return "221 2.0.0 Bye";
    default:
      return "502 5.5.1 Command not implemented";
  }
}

std::string SmtpDialogue::OnMail(std::string_view arguments) {
  if (envelope_.sender) return "503 5.5.1 A sender was given already; send RSET first";
  smtp::PathRules rules;
  rules.allow_null = true;
  rules.bare_name_domain = domain_;
  const auto from = ReadPathArgument(arguments, "FROM:", rules);
  if (!from) return "501 5.1.7 Syntax: MAIL FROM:<address>";
  smtp::MailParameters parameters;
  const smtp::ParameterError error = smtp::ParseMailParameters(from->parameters, parameters).error;
  if (error != smtp::ParameterError::kNone) return ParameterRefusal(error);
  envelope_.sender = from->mailbox;
  if (parameters.ret) {
    envelope_.mail_parameters =
        *parameters.ret == smtp::DsnReturn::kFull ? " RET=FULL" : " RET=HDRS";
  }
  if (parameters.envid) envelope_.mail_parameters += " ENVID=" + *parameters.envid;
  return "250 2.1.0 Ok";
}

std::string SmtpDialogue::OnRcpt(std::string_view arguments) {
  if (!envelope_.sender) return "503 5.5.1 Send MAIL FROM first";
  smtp::PathRules rules;
  rules.bare_name_domain = "localhost";  // BuildMessage() removes it again.
  const auto to = ReadPathArgument(arguments, "TO:", rules);
  if (!to) return "501 5.1.3 Syntax: RCPT TO:<address>";
  smtp::RcptParameters parameters;
  const smtp::ParameterError error =
      smtp::ParseRcptParameters(to->parameters, /*smtputf8=*/true, parameters).error;
  if (error != smtp::ParameterError::kNone) return ParameterRefusal(error);
  if (envelope_.recipients.size() == kRecipientsMax) return "452 4.5.3 Too many recipients";
  envelope_.recipients.push_back(to->mailbox);
  std::string passed;
  if (parameters.notify) passed = " NOTIFY=" + parameters.notify->ToString();
  if (parameters.orcpt) passed += " ORCPT=" + *parameters.orcpt;
  envelope_.parameters_by_recipient.emplace(to->mailbox, std::move(passed));
  return "250 2.1.5 Ok";
}

std::string SmtpDialogue::OnData() {
  if (envelope_.recipients.empty()) return "503 5.5.1 Send RCPT TO first";
  // As at the node: only a client that ends its commands in LF may end the message that way.
  decoder_.emplace(smtp::BareLineEnds::kNormalise,
                   lines_.bare_lf() ? smtp::FramedBy::kFirstLine : smtp::FramedBy::kCrLf);
  return "354 End data with <CR><LF>.<CR><LF>";
}

std::string SmtpDialogue::OnEndOfData() {
  const bool too_large = decoder_ && decoder_->facts().bytes > text_bytes_max_;
  decoder_.reset();
  const Options envelope = std::exchange(envelope_, {});
  const std::string text = std::exchange(text_, {});
  return too_large ? "552 5.3.4 The message is too large" : ReplyTo(submit_(envelope, text));
}

}  // namespace holdfast::sendmail
