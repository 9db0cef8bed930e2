// tests/e2e/bulk/control_fields.py shows the effects on a node.
#include "node/inbound/streams/provider_fields.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "node/config/config_reader.h"
#include "node/replication/control/pauses.h"

namespace holdfast::node {
namespace {

// The error, or the tags and the metadata, and "kept" if the fields stay.
std::string EffectOf(std::string_view header,
                     const std::vector<std::string>& destinations = {"direct.example"}) {
  const PolicySnapshot policy(1, ReadPolicy(R"(
      routes { destination: "gun.example" next_hop: "[smtp.eu.mailgun.org]" }
      routes { destination: "grid.example" sender: "@shop.example" next_hop: "[smtp.sendgrid.net]" }
      routes { destination: "ses.example" next_hop: "[email-smtp.eu-west-1.amazonaws.com]" }
      routes { destination: "ec2.example" next_hop: "[a.compute.amazonaws.com]" }
      routes { destination: "like.example" next_hop: "[smtp.notmailgun.org]" })")
                                     .settings);
  smtp::Envelope envelope;
  envelope.reverse_path = "news@shop.example";
  for (const std::string& one : destinations) envelope.recipients.emplace_back().destination = one;
  const auto fields = TakeProviderFields(
      format("A: 1\r\n{}\r\nB: 2\r\n\r\nX-SMTPAPI: text\r\n", header), envelope, policy);
  if (!fields.ok()) return std::string(Message(fields.status()));
  std::string effect;
  for (const std::string& tag : fields->options.tags) effect += format("[{}]", tag);
  effect += JsonObjectOf(fields->options.metadata);
  if (!fields->content) return effect + "kept";
  EXPECT_EQ(*fields->content, "A: 1\r\nB: 2\r\n\r\nX-SMTPAPI: text\r\n");
  return effect;
}

TEST(ProviderFieldsTest, LabelsAreReadAndTrackingIsIgnored) {
  const std::pair<std::string_view, std::string_view> cases[] = {
      {"x-mailgun-tag: a\r\nX-Mailgun-Campaign-Id: =?utf-8?Q?=C3=BC?=", "[a][ü]"},
      {"X-Mailgun-Track-Opens: yes\r\nX-Mailgun-Dkim: no\r\nX-Mailgun-Require-TLS: false", ""},
      {"X-SMTPAPI: {\"category\": \"a\r\n\tb\", \"unique_args\": {\"n\": 1}}", R"([a b]{"n":"1"})"},
      {R"(X-SMTPAPI: {"to": [], "sub": {}, "send_at": null, "ip_pool": ""})", ""},
      {R"(X-SMTPAPI: {"filters": {"clicktrack": {"settings": {"enable": 1}}}})", ""},
      {R"(X-SMTPAPI: {"filters": {"footer": {"settings": {"enable": "0"}}}})", ""},
      {R"(X-MSYS-API: {"tags": ["a"], "options": {"open_tracking": true}})", "[a]"},
      {"X-PM-Metadata-Color: blue\r\nX-PM-Message-Stream: outbound", R"({"Color":"blue"})"},
      {"X-MC-Tags: a, b\r\nX-MC-PreserveRecipients: true", "[a][b]"},
      {"X-SES-MESSAGE-TAGS: a=1, b\r\nX-SES-CONFIGURATION-SET: c", R"({"a":"1","b":""})"},
      {"X-MJ-CustomID: 7", R"({"X-MJ-CustomID":"7"})"},
      {"X-Mailgun-Incoming: Yes\r\nX-Mailgun-Spf: Pass", "kept"},
      {"X-MC-Unique: a\r\nX-Pm-Origin: b\r\nX-SMTPAPI-Other: c", "kept"},
  };
  for (const auto& [header, effect] : cases) EXPECT_EQ(EffectOf(header), effect) << header;
}

TEST(ProviderFieldsTest, OtherOptionsAreRefusedByName) {
  const std::pair<std::string, std::string_view> cases[] = {
      {"X-Mailgun-Require-TLS: true", "X-Mailgun-Require-TLS: this is not"},
      {"X-Mailgun-Drop-Message: perhaps", "X-Mailgun-Drop-Message: expected yes or no"},
      {"X-Mailgun-Deliver-By: 1 Mar 1970 00:00 GMT", "X-Mailgun-Deliver-By: the time is more"},
      {"X-SMTPAPI: {", "X-SMTPAPI: expected a JSON object"},
      {R"(X-SMTPAPI: {"to": ["a@p.example"]})", "X-SMTPAPI: to: a finished message"},
      {R"(X-SMTPAPI: {"filters": {"bcc": {"settings": {"enable": 1}}}})",
       "X-SMTPAPI: filters: bcc"},
      {R"(X-SMTPAPI: {"category": "a\nb"})", "X-SMTPAPI: a message has at most 16 tags"},
      {R"(X-MSYS-API: {"options": {"sandbox": true}})", "X-MSYS-API: options: sandbox"},
      {"X-MC-PreserveRecipients: false", "X-MC-PreserveRecipients: this option"},
      {"X-MC-Tags: a,b,c,d,e,f,g,h,i,j,k,l,m,n,o,p,q", "X-MC-Tags: a message has at most 16"},
      {format("X-PM-Metadata-a: {}", std::string(9000, 'x')), "X-PM-Metadata-a: the values are"},
  };
  for (const auto& [header, error] : cases)
    EXPECT_EQ(EffectOf(header).substr(0, error.size()), error);
}

TEST(ProviderFieldsTest, AProviderGetsItsOwnFields) {
  EXPECT_EQ(EffectOf("X-SES-CONFIGURATION-SET: a", {"ses.example"}), "kept");
  EXPECT_EQ(EffectOf("X-SES-CONFIGURATION-SET: a", {"ec2.example"}), "");
  EXPECT_EQ(EffectOf("X-Mailgun-Template-Name: a", {"gun.example"}), "kept");
  EXPECT_EQ(EffectOf(R"(X-SMTPAPI: {"asm_group_id": 1})", {"grid.example"}), "kept");
  EXPECT_EQ(EffectOf("X-Mailgun-Tag: a", {"grid.example", "like.example"}), "[a]");
  EXPECT_EQ(EffectOf("X-Mailgun-Tag: a", {"gun.example", "direct.example"}), "[a]kept");
  EXPECT_TRUE(EffectOf("X-Mailgun-Recipient-Variables: {}", {"gun.example", "direct.example"})
                  .starts_with("X-Mailgun-Recipient-Variables: "));
}

TEST(ProviderFieldsTest, SignedFieldsAndForwardedMailAreUnchanged) {
  EXPECT_EQ(EffectOf("X-PM-Tag: a\r\nDKIM-Signature: h=from:\r\n x-pm-tag; b=1"), "[a]kept");
  EXPECT_EQ(EffectOf("X-Mailgun-Sending-Ip: 192.0.2.1\r\nX-Mailgun-Sid: 1"), "kept");
}

TEST(ProviderFieldsTest, SchedulingReplacesAnUnsignedDate) {
  const PolicySnapshot policy(1, ReadPolicy("").settings);
  smtp::Envelope envelope;
  envelope.recipients.emplace_back().destination = "direct.example";
  const auto scheduled = [&](const std::string& rest) {
    return TakeProviderFields("X-SMTPAPI: {\"send_at\": 60}\r\n" + rest, envelope, policy)
        .value()
        .content.value_or("");
  };
  const std::string plain = "date: a\r\n b\r\n\r\nDate: text\r\n";
  EXPECT_EQ(scheduled(plain), "Date: Thu, 01 Jan 1970 00:01:00 +0000\r\n\r\nDate: text\r\n");
  for (const std::string_view name : {"DKIM-Signature", "ARC-Message-Signature"}) {
    const std::string covered = format("{}: h=From:Date; b=1\r\n{}", name, plain);
    EXPECT_EQ(scheduled(covered), covered);
  }
  envelope.received = absl::FromUnixSeconds(61);
  EXPECT_EQ(scheduled(plain), plain);
}

TEST(ProviderFieldsTest, OnlyLabelsMayGoElsewhere) {
  using enum FieldEffect;
  const std::tuple<std::string_view, std::string_view, FieldEffect> cases[] = {
      {"X-SMTPAPI", R"({"category": "a", "to": [], "ip_pool": "b"})", kLabel},
      {"X-Mailgun-Drop-Message", "no", kLabel},
      {"X-Mailgun-Variables", "{", kLabel},
      {"X-SES-CONFIGURATION-SET", "a", kLabel},
      {"X-Mailgun-Drop-Message", "yes", kDelivery},
      {"X-Mailgun-Future-Option", "1", kDelivery},
      {"X-SMTPAPI", R"({"send_at": 60})", kDelivery},
      {"X-MSYS-API", R"({"options": {"sandbox": true}})", kDelivery},
      {"X-MC-Template", "a", kDelivery},
      {"X-SMTPAPI", R"({"sub": {"a": ["b"]}, "to": ["a@p.example"]})", kRecipients},
      {"X-SMTPAPI", R"({"filters": {"bcc": {"settings": {"enable": 1}}}})", kRecipients},
      {"X-SMTPAPI", "{to: []", kRecipients},
      {"x-mc-bccaddress", "a@p.example", kRecipients},
  };
  for (const auto& [name, text, effect] : cases)
    EXPECT_EQ(EffectOfField(name, text), effect) << name << text;
}

// The error, or the providers. The fallback is in use.
std::string BindingOf(std::string_view header, const std::string& user,
                      const std::string& mailbox = "noreply") {
  const PolicySettings settings = ReadPolicy(R"(
      routes { destination: "*" next_hop: "[smtp.sendgrid.net]" fallback { next_hop: "[b.test]" } }
      routes { destination: "desk@corp.example" next_hop: "[desk.test]" }
      rules { name: "staging" users: "test" recipients: "!corp.example" reject: true })")
                                      .settings;
  Pause record{};
  record.mail = FallbackScope(settings.routes.at("*"), "");
  record.until = record.from + kFallbackDuration;
  record.test.emplace();
  const PolicySnapshot policy(1, settings, std::make_shared<Pauses>(std::vector{record}));
  smtp::Envelope envelope;
  envelope.client.auth_user = user;
  smtp::EnvelopeRecipient& to = envelope.recipients.emplace_back();
  to.local_part = mailbox;
  to.domain = to.destination = "corp.example";
  const auto fields = TakeProviderFields(format("{}\r\n\r\n", header), envelope, policy);
  if (!fields.ok()) return absl::StatusCodeToString(fields.status().code());
  return format("{}", fmt::join(fields->providers, " "));
}

constexpr std::string_view kListField = R"(X-SMTPAPI: {"to": ["a@p.example"]})";

TEST(ProviderFieldsTest, TheFirstNextHopDecides) {
  EXPECT_EQ(BindingOf(kListField, "shop"), "SendGrid");
  EXPECT_EQ(BindingOf(kListField, "shop", "desk"), "INVALID_ARGUMENT");
}

TEST(ProviderFieldsTest, NoFieldEvadesARuleOnRecipients) {
  EXPECT_EQ(BindingOf(kListField, "test"), "INVALID_ARGUMENT");
  EXPECT_EQ(BindingOf(format("X-SG-EID: 1\r\n{}", kListField), "test"), "INVALID_ARGUMENT");
  EXPECT_EQ(BindingOf(R"(X-SMTPAPI: {"asm_group_id": 1})", "test"), "SendGrid");
}

}  // namespace
}  // namespace holdfast::node
