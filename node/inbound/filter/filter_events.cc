#include "node/inbound/filter/filter_events.h"

#include <vector>

#include "base/text.h"
#include "node/common/version.h"
#include "smtp/milter/milter_codec.h"

namespace holdfast::node {
namespace {

void SetClientNameMacros(const smtp::CheckQuestion& mail, smtp::MilterMacros& macros) {
  const std::string& verified = mail.client.reverse_name;
  std::string claimed = verified.empty() ? mail.unverified_name : verified;
  const bool forged = verified.empty() && !claimed.empty();
  if (claimed.empty()) claimed = "unknown";
  macros["_"] = format("{} [{}]{}", claimed, mail.client.address.ToString(),
                       forged ? " (may be forged)" : "");
  macros["client_name"] = verified.empty() ? "unknown" : verified;
  macros["client_ptr"] = claimed;
  const char* resolve = forged ? "FORGED" : "FAIL";
  if (mail.name_status == smtp::ClientNameStatus::kTemporaryFailure) resolve = "TEMP";
  macros["client_resolve"] = verified.empty() ? resolve : "OK";
}

}  // namespace

smtp::MilterClientOptions MilterOptionsOf(const MilterEntry& milter) {
  smtp::MilterClientOptions options;
  options.unix_path = milter.unix_path;
  options.tcp = {smtp::IpAddress::Parse(milter.tcp.ip).value_or(smtp::IpAddress()),
                 milter.tcp.port};
  options.timeouts = {milter.connect_timeout, milter.command_timeout, milter.content_timeout};
  return options;
}

smtp::MilterMacros MacrosAtMail(const smtp::CheckQuestion& mail, const std::string& hostname) {
  const smtp::ClientFacts& client = mail.client;
  smtp::MilterMacros macros;
  macros["j"] = macros["daemon_name"] = hostname;
  macros["v"] = format("Holdfast {}", kVersion);
  macros["daemon_addr"] = client.listener.address.ToString();
  macros["daemon_port"] = std::to_string(client.listener.port);
  macros["client_addr"] =
      format("{}{}", client.address.is_v4() ? "" : "IPv6:", client.address.ToString());
  macros["client_port"] = std::to_string(client.port);
  SetClientNameMacros(mail, macros);
  if (client.tls.active) {
    macros["tls_version"] = client.tls.version;
    macros["cipher"] = client.tls.cipher;
    macros["cipher_bits"] = !client.tls.cipher.contains("128") ? "256" : "128";
  }
  if (!client.auth_user.empty()) {
    macros["auth_authen"] = client.auth_user;
    // Many filters recognise an authenticated client by this macro, so an API key needs one too.
    macros["auth_type"] = client.auth_mechanism.empty() ? "EXTERNAL" : client.auth_mechanism;
  }
  if (mail.mail.parameters.auth) macros["auth_author"] = *mail.mail.parameters.auth;
  macros["mail_addr"] = mail.mail.reverse_path.mailbox();
  macros["mail_host"] = mail.mail.reverse_path.domain;
  macros["mail_mailer"] = macros["rcpt_mailer"] = "smtp";
  return macros;
}

void SetRecipientMacros(const smtp::RcptCommand& rcpt, smtp::MilterMacros& macros) {
  macros["rcpt_addr"] = rcpt.recipient.mailbox();
  macros["rcpt_host"] = rcpt.recipient.domain;
}

std::string ConnectEventOf(const smtp::ClientFacts& client) {
  const std::string name =
      client.reverse_name.empty() ? format("[{}]", client.address.ToString()) : client.reverse_name;
  return smtp::MilterConnectPayload(name, {client.address, client.port});
}

std::string HeloEventOf(const smtp::ClientFacts& client) {
  std::string payload;
  smtp::AppendMilterString(client.ehlo_name, payload);
  return payload;
}

std::string MailEventOf(const smtp::MailCommand& mail) {
  const smtp::MailParameters& given = mail.parameters;
  std::vector<std::string> words;
  if (given.size_bytes) words.push_back(format("SIZE={}", *given.size_bytes));
  if (given.body) {
    words.emplace_back(given.body == smtp::BodyType::k7Bit ? "BODY=7BIT" : "BODY=8BITMIME");
  }
  if (given.smtputf8) words.emplace_back("SMTPUTF8");
  if (given.ret) words.emplace_back(given.ret == smtp::DsnReturn::kFull ? "RET=FULL" : "RET=HDRS");
  if (given.envid) words.push_back(format("ENVID={}", *given.envid));
  if (given.auth) words.push_back(format("AUTH={}", *given.auth));
  return smtp::MilterAddressPayload(mail.reverse_path.mailbox(), words);
}

std::string RcptEventOf(const smtp::RcptCommand& rcpt) {
  const smtp::RcptParameters& given = rcpt.parameters;
  std::vector<std::string> words;
  if (given.notify) words.push_back(format("NOTIFY={}", given.notify->ToString()));
  if (given.orcpt) words.push_back(format("ORCPT={}", *given.orcpt));
  return smtp::MilterAddressPayload(rcpt.recipient.mailbox(), words);
}

}  // namespace holdfast::node
