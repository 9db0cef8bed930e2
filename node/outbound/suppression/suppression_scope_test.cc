#include "node/outbound/suppression/suppression_scope.h"

#include <gtest/gtest.h>

#include <string>

#include "node/config/config_reader.h"
#include "node/outbound/suppression/suppressions.h"
#include "node/replication/control/policy.h"
#include "node/replication/control/records.h"
#include "node/replication/tables/fake_tables.h"
#include "node/security/auth/users.h"
#include "proto/command.pb.h"
#include "proto/record.pb.h"

namespace holdfast::node {
namespace {

class SuppressionScopeTest : public testing::Test {
 protected:
  static RecordRow User(const std::string& name, const std::string& sender) {
    record::User user;
    if (!sender.empty()) user.add_senders(sender);
    record::Value value;
    value.set_open(user.SerializeAsString());
    RecordRow row;
    row.kind = kUserKind;
    row.name = name;
    row.value = value.SerializeAsString();
    return row;
  }
  static Suppression Row(SuppressionReason reason, const std::string& owner,
                         const std::string& stream = "", const std::string& to = "jane@far.test") {
    Suppression row = SuppressionFor(to, owner, stream, reason).value();
    row.outside_streams = reason == SuppressionReason::kManual && stream.empty();
    return row;
  }
  static command::Envelope Mail(const std::string& user, const std::string& stream = "") {
    command::Envelope envelope;
    envelope.set_sender("news@shop.test");
    envelope.set_auth_user(user);
    envelope.set_standing(user.empty() ? command::STANDING_TRUSTED : command::STANDING_USER);
    envelope.set_stream(stream);
    envelope.set_bulk(stream == "news" || stream == "bulk");
    return envelope;
  }
  static command::Envelope Mailing(const std::string& user, const std::string& stream = "bulk") {
    command::Envelope envelope = Mail(user, stream);
    envelope.set_variables("");
    return envelope;
  }
  bool IsStopped(const Suppression& row, const command::Envelope& envelope) const {
    const std::optional<CheckedMail> mail = CheckedMailOf(envelope);
    return mail && Stops(row, *mail, {policy_, records_});
  }

  const PolicySnapshot policy_{1, ReadPolicy(R"(
      recipient_delimiter: "-"
      relay_domains { domain: "ours.test" }
      streams { name: "news" kind: BULK default_for: "app" unsubscribe_url: "https://shop.test" }
      streams { name: "offers" kind: BULK }
      streams { name: "orders" })")
                                      .settings};
  const RecordSnapshot records_{{User("any", ""), User("app", "@shop.test"),
                                 User("other", "@other.test"), User("twin", "news@shop.test")}};
};

TEST_F(SuppressionScopeTest, AManualRowStopsItsOwnersMailOutsideStreams) {
  using enum SuppressionReason;
  EXPECT_TRUE(IsStopped(Row(kManual, "*"), Mail("")));
  EXPECT_TRUE(IsStopped(Row(kManual, "app"), Mail("app")));
  EXPECT_FALSE(IsStopped(Row(kManual, "app"), Mail("twin")));
  EXPECT_FALSE(IsStopped(Row(kManual, "app"), Mailing("")));
  EXPECT_FALSE(IsStopped(Row(kManual, "*", "news"), Mail("app")));
  EXPECT_FALSE(IsStopped(Row(kUnknownRecipient, "app"), Mail("app")));
  Suppression imported = Row(kManual, "*");
  imported.outside_streams = false;
  EXPECT_FALSE(IsStopped(imported, Mail("app")));
  EXPECT_TRUE(IsStopped(imported, Mail("app", "orders")));
}

TEST_F(SuppressionScopeTest, AManualRowStopsNoDsnAndNoIncomingMail) {
  const Suppression row = Row(SuppressionReason::kManual, "*");
  for (const char* stream : {"", "orders"}) {
    command::Envelope relayed_dsn = Mail("app", stream);
    relayed_dsn.clear_sender();
    EXPECT_FALSE(IsStopped(row, relayed_dsn)) << stream;
  }
  command::Envelope report = Mail("");
  report.set_is_notice(true);
  EXPECT_FALSE(IsStopped(row, report));
  command::Envelope incoming = Mail("");
  incoming.set_standing(command::STANDING_STRANGER);
  EXPECT_FALSE(IsStopped(row, incoming));
}

TEST_F(SuppressionScopeTest, AnOptOutStopsASingleMessageOnlyIfItHasALink) {
  Suppression row = Row(SuppressionReason::kUnsubscribe, "app", "news");
  for (const char* stream : {"", "*api", "orders"}) {
    command::Envelope envelope = Mail("app", stream);
    EXPECT_FALSE(IsStopped(row, envelope)) << stream;
    envelope.set_has_unsubscribe_link(true);
    EXPECT_TRUE(IsStopped(row, envelope)) << stream;
  }
  command::Envelope linked = Mail("app", "*api");
  linked.set_has_unsubscribe_link(true);
  row.only_stream = true;
  EXPECT_TRUE(IsStopped(row, linked)) << "its link is that of this stream";
  row.stream = "offers";
  EXPECT_FALSE(IsStopped(row, linked));
}

TEST_F(SuppressionScopeTest, AMailingObeysTheOptOutsOfItsSender) {
  const auto opt_out = [](const std::string& owner) {
    return Row(SuppressionReason::kUnsubscribe, owner, "news");
  };
  for (const char* user : {"", "app", "twin"}) {
    for (const char* stream : {"bulk", "orders"}) {
      for (const char* owner : {"", "*", "any", "app", "twin"}) {
        EXPECT_TRUE(IsStopped(opt_out(owner), Mailing(user, stream))) << user << stream << owner;
      }
      EXPECT_FALSE(IsStopped(opt_out("other"), Mailing(user, stream))) << user << stream;
    }
  }
  EXPECT_TRUE(IsStopped(opt_out("removed"), Mailing("")));
  EXPECT_FALSE(IsStopped(opt_out("removed"), Mailing("app")));
  Suppression known = opt_out("any");
  known.from_domains = {"other.test"};
  EXPECT_FALSE(IsStopped(known, Mailing("app")));
  known.from_domains.insert("shop.test");
  EXPECT_TRUE(IsStopped(known, Mailing("app")));
}

TEST_F(SuppressionScopeTest, APersonalMailingIsASingleMessage) {
  command::Envelope personal = Mailing("app", "orders");
  personal.set_ignores_opt_outs(true);
  EXPECT_FALSE(IsStopped(Row(SuppressionReason::kUnsubscribe, "app", "news"), personal));
  EXPECT_TRUE(IsStopped(Row(SuppressionReason::kUnsubscribe, "app", "orders"), personal));
}

TEST_F(SuppressionScopeTest, WhatAPersonAskedForCoversTheExtensionsOfTheAddress) {
  using enum SuppressionReason;
  FakeTables tables;
  SuppressionPlan plan(tables.store.reader(), tables.clock.Now());
  for (const Suppression& row :
       {Row(kManual, "*"), Row(kManual, "*", "", "jane@ours.test"),
        Row(kUnsubscribe, "app", "news", "left@far.test"), Row(kManual, "*", "", "bo+a@far.test"),
        Row(kUnknownRecipient, "app", "", "reply@far.test")}) {
    ASSERT_TRUE(plan.Add(row, true).ok());
  }
  ASSERT_TRUE(tables.store.WriteAndWait(plan.MakeBatch(), absl::InfiniteFuture()).ok());
  const auto finds = [&](const char* address) {
    return FindSuppression(tables.store.reader(), address, {"app", "news", true},
                           {policy_, records_}, tables.clock.Now())
        .value()
        .has_value();
  };
  for (const char* address : {"Jane+shop@far.test", "\"jane+a+b\"@far.test", "jane-shop@ours.test",
                              "left+x@far.test", "bo+a@far.test", "reply@far.test"}) {
    EXPECT_TRUE(finds(address)) << address;
  }
  for (const char* address : {"jane-marie@far.test", "jane+shop@ours.test", "bo@far.test",
                              "bo+b@far.test", "reply+4711@far.test"}) {
    EXPECT_FALSE(finds(address)) << address;
  }
}

}  // namespace
}  // namespace holdfast::node
