#include "node/outbound/suppression/send_check.h"

#include <gtest/gtest.h>

#include <optional>

#include <fstream>
#include "node/config/stream_settings.h"
#include "node/outbound/suppression/suppression_table.h"
#include "node/outbound/suppression/token_keys.h"
#include "node/replication/control/records.h"
#include "node/replication/records/secret_keys.h"
#include "node/replication/tables/fake_tables.h"

namespace holdfast::node {
namespace {

class SendCheckTest : public testing::Test {
 protected:
  void Await(const MailOrigin& origin) {
    answer_.reset();
    check_.Await(origin, &stream_, {"people.example", origin.owner},
                 [this](bool ready) { answer_ = ready; });
  }
  void Pass(absl::Duration time) {
    tables_.clock.Advance(time);
    tables_.store.Tick();
    check_.Tick();
  }

  FakeTables tables_;
  SendCheck check_{tables_.store, tables_.clock};
  StreamSettings stream_;
  std::optional<bool> answer_;
  const MailOrigin bulk_{"shop", "news", "", true};
  const MailOrigin reset_{"shop", "resets", "", false};
};

TEST_F(SendCheckTest, OnlyBulkMailWaitsForAStaleReplica) {
  Await(bulk_);
  EXPECT_EQ(answer_, true);
  tables_.refusal = absl::UnavailableError("no leader");
  Pass(kSuppressionStalenessMax);
  EXPECT_FALSE(check_.bulk_must_wait());
  Pass(absl::Milliseconds(1));
  EXPECT_TRUE(check_.bulk_must_wait());
  Await(reset_);
  EXPECT_EQ(answer_, true);
  Await(bulk_);
  EXPECT_EQ(answer_, std::nullopt);
  Pass(absl::Seconds(2));
  EXPECT_EQ(answer_, false);
  tables_.refusal = absl::OkStatus();
  Pass(absl::Seconds(1));
  EXPECT_FALSE(check_.bulk_must_wait());
}

TEST_F(SendCheckTest, BulkMailWaitsBrieflyForTheVerdictOnAMassFailure) {
  check_.outcomes()->Add({"people.example"}, "shop", {.delivered = 1, .unknown = 19},
                         tables_.clock.SinceBoot());
  Await(reset_);
  EXPECT_EQ(answer_, true);
  Await(bulk_);
  EXPECT_EQ(answer_, std::nullopt);
  Pass(absl::Seconds(15));
  EXPECT_EQ(answer_, true);
}

TEST_F(SendCheckTest, MailWaitsForAFirstKeyThatIsLate) {
  const std::string path = testing::TempDir() + "send-check.key";
  std::ofstream(path) << std::string(64, 'a') << '\n';
  const RecordHolder records;
  SecretKeys secrets(path, tables_.clock);
  TokenKeys keys(records, secrets);
  check_.SetKeys(&keys);
  stream_.return_domain = "bounce.example";
  for (int i = 0; i < 3; ++i) {
    Await(reset_);
    Pass(absl::Seconds(20));
    EXPECT_EQ(answer_, false) << "an attempt would defer the mail until its next retry";
  }
  Pass(absl::Minutes(5));
  Await(reset_);
  EXPECT_EQ(answer_, true);
}

TEST_F(SendCheckTest, MailWithTokensWaitsUntilItsOriginIsReplicated) {
  stream_.return_domain = "bounce.example";
  tables_.refusal = absl::UnavailableError("no leader");
  Await(reset_);
  tables_.refusal = absl::OkStatus();
  Pass(absl::Seconds(1));
  EXPECT_EQ(answer_, std::nullopt);
  Pass(absl::Milliseconds(50));
  EXPECT_EQ(answer_, true);
  EXPECT_EQ(FindOrigin(tables_.store.reader(), reset_.Id()).value(), reset_);
  // Without a key it is deferred, not sent with the original sender.
  EXPECT_FALSE(check_.Check(reset_, &stream_, queue::QueueId(), "anna@example.com").ok());
}

}  // namespace
}  // namespace holdfast::node
