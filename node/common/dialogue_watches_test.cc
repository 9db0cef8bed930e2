#include "node/common/dialogue_watches.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

class DialogueWatchesTest : public testing::Test {
 protected:
  DialogueWatches::Polled Poll() { return watches_.Poll(1, by_client_).value(); }
  std::shared_ptr<smtp::Transcript> Connect(std::string_view client = "192.0.2.7:5000") {
    return watches_.ForClient(smtp::Endpoint::Parse(client).value());
  }

  static constexpr auto kCommand = smtp::Transcript::Kind::kCommand;
  ManualClock clock_{absl::FromUnixSeconds(1767323045)};
  DialogueWatches watches_{clock_};
  const DialogueWatches::Selector by_client_{smtp::IpNetwork::Parse("192.0.2.0/24"), ""};
};

TEST_F(DialogueWatchesTest, SeesOnlySelectedDialoguesAndEscapesThem) {
  EXPECT_EQ(Connect(), nullptr);
  Poll();
  EXPECT_EQ(Connect("192.0.3.7:5000"), nullptr);
  EXPECT_EQ(watches_.ForAttempt("x.test", "ID"), nullptr);
  Connect()->Add(kCommand, "EHLO \x1B[2J\\\r\xC2\x9B");
  const DialogueWatches::Polled polled = Poll();
  ASSERT_EQ(polled.lines.size(), 1u);
  EXPECT_EQ(polled.lines[0].dialogue, "192.0.2.7:5000");
  EXPECT_EQ(polled.lines[0].text, R"(EHLO \x1B[2J\\\x0D\xC2\x9B)");
  EXPECT_TRUE(Poll().lines.empty());
}

TEST_F(DialogueWatchesTest, ASlowViewerLosesLinesAndLearnsHowMany) {
  Poll();
  const std::shared_ptr<smtp::Transcript> transcript = Connect();
  for (size_t i = 0; i < DialogueWatches::kLinesMax + 5; ++i) transcript->Add(kCommand, "NOOP");
  const DialogueWatches::Polled polled = Poll();
  EXPECT_EQ(polled.lines.size(), DialogueWatches::kLinesMax);
  EXPECT_EQ(polled.lines_total, DialogueWatches::kLinesMax + 5);
}

TEST_F(DialogueWatchesTest, AWatchEndsWhenItsViewerIsGone) {
  for (uint64_t id = 2; id < 2 + DialogueWatches::kWatchesMax; ++id) {
    ASSERT_TRUE(watches_.Poll(id, by_client_).ok());
  }
  EXPECT_TRUE(absl::IsResourceExhausted(watches_.Poll(1, by_client_).status()));
  const std::shared_ptr<smtp::Transcript> transcript = Connect();
  clock_.Advance(DialogueWatches::kLease);
  EXPECT_EQ(Connect(), nullptr);
  Poll();
  transcript->Add(kCommand, "NOOP");
  EXPECT_EQ(Poll().lines_total, 0u);
}

}  // namespace
}  // namespace holdfast::node
