#include "node/admin/core/attention_gauges.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>

#include "base/text.h"
#include "node/config/config_reader.h"
#include "node/replication/control/pauses.h"
#include "proto/record.pb.h"

namespace holdfast::node {
namespace {

const absl::Time kNow = absl::FromUnixSeconds(1'800'000'000);

RecordRow Row(std::string_view kind, const std::string& name, const std::string& open,
              const std::string& actor = "anna") {
  record::Value value;
  value.set_open(open);
  return {std::string(kind), name, 1, 0, actor, value.SerializeAsString()};
}

RecordRow User(const std::string& name, bool stopped, bool by_itself) {
  record::User user;
  user.set_stopped(stopped);
  user.set_stopped_by_itself(by_itself);
  return Row("user", name, user.SerializeAsString());
}

RecordRow Key(const std::string& name, record::DkimKey::State state, bool missing) {
  record::DkimKey key;
  key.set_state(state);
  key.set_missing_us(missing ? 1 : 0);
  return Row("dkim", name, key.SerializeAsString());
}

RecordRow Secret(const std::string& name, absl::Duration left) {
  record::Secret secret;
  if (left != absl::ZeroDuration()) secret.set_expires_us(absl::ToUnixMicros(kNow + left));
  return Row("secret", name, secret.SerializeAsString());
}

RecordRow PauseOf(const std::string& name, absl::Duration left, const std::string& actor) {
  record::Pause pause;
  pause.set_from_us(absl::ToUnixMicros(kNow - absl::Hours(1)));
  pause.set_until_us(absl::ToUnixMicros(kNow + left));
  return Row("pause", name, pause.SerializeAsString(), actor);
}

std::string Text(const std::vector<MetricSample>& samples) {
  std::string text;
  for (const MetricSample& sample : samples) {
    for (const auto& [name, value] : sample.labels) text += format("{}={} ", name, value);
    text += format("{}; ", sample.value);
  }
  return text;
}

TEST(AttentionGaugesTest, StoppedUsersAndWhoStoppedThem) {
  const RecordSnapshot records(
      {User("anna", false, false), User("billing", true, true), User("shop", true, false)});
  EXPECT_EQ(Text(StoppedUsers(records)), "user=billing by=node 1; user=shop by=operator 1; ");
}

TEST(AttentionGaugesTest, OnlyRecordsThatMailNeedsAreMissed) {
  const RecordSnapshot records({Key("a.test/one", record::DkimKey::SIGNING, true),
                                Key("a.test/two", record::DkimKey::SIGNING, true),
                                Key("b.test/one", record::DkimKey::WAITING, true),
                                Key("c.test/one", record::DkimKey::SIGNING, false)});
  EXPECT_EQ(Text(MissingDkimRecords(records, kNow)), "domain=a.test 2; ");
}

TEST(AttentionGaugesTest, SecretsWithAnEnd) {
  const RecordSnapshot records({Secret("m365", absl::Hours(36)), Secret("over", -absl::Hours(24)),
                                Secret("ses", absl::ZeroDuration())});
  EXPECT_EQ(Text(SecretDaysLeft(records, kNow)), "secret=m365 1.5; secret=over -1; ");
}

TEST(AttentionGaugesTest, PausesThatHoldAndWhoseTheyAre) {
  const RecordSnapshot records(
      {PauseOf("destination/big.test", absl::Minutes(1), std::string(kPausedByNode)),
       PauseOf("destination/old.test", -absl::Minutes(1), "anna"),
       PauseOf("sender/*/@shop.test", absl::Hours(1), "anna")});
  const PolicySnapshot policy(1, ReadPolicy("").settings, ReadPauses(records));
  EXPECT_EQ(Text(PauseSecondsLeft(policy, kNow)),
            "mail=big.test by=node 60; mail=sender @shop.test by=operator 3600; ");
  EXPECT_TRUE(PauseSecondsLeft(PolicySnapshot(1, ReadPolicy("").settings), kNow).empty());
}

TEST(AttentionGaugesTest, OfManySecretsThoseThatEndFirst) {
  std::vector<RecordRow> rows;
  for (int i = 0; i < 300; ++i) rows.push_back(Secret(format("s{:03}", i), absl::Hours(300 - i)));
  const std::vector<MetricSample> samples = SecretDaysLeft(RecordSnapshot(std::move(rows)), kNow);
  ASSERT_EQ(samples.size(), kAttentionSeriesMax);
  EXPECT_EQ(samples.front().labels.front().second, "s299");
}

}  // namespace
}  // namespace holdfast::node
