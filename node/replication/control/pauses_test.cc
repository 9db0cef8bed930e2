#include "node/replication/control/pauses.h"

#include <gtest/gtest.h>

#include "proto/record.pb.h"

namespace holdfast::node {
namespace {

absl::Time At(int hour) { return absl::UnixEpoch() + absl::Hours(hour); }

RecordRow Row(const std::string& name, int from, int until) {
  record::Pause pause;
  pause.set_from_us(absl::ToUnixMicros(At(from)));
  pause.set_until_us(absl::ToUnixMicros(At(until)));
  pause.set_reason("full");
  record::Value value;
  value.set_open(pause.SerializeAsString());
  return {std::string(kPauseKind), name, 1, 0, "anna", value.SerializeAsString()};
}

TEST(PausesTest, HoldWhereTheirNameSays) {
  const auto pauses = ReadPauses(
      RecordSnapshot({Row("destination/.big.test", 1, 5), Row("destination/mail.big.test", 2, 9),
                      Row("later-kind/x", 0, 99), Row("next-hop/*", 3, 4)}));
  ASSERT_NE(pauses, nullptr);
  EXPECT_EQ(pauses->all().size(), 3u);
  const auto holding = [&](PausedKind kind, const char* name, int hour) {
    const Pause* const pause = pauses->HoldingAt(kind, name, At(hour));
    return pause == nullptr ? "" : pause->TargetText();
  };
  EXPECT_EQ(holding(PausedKind::kDestination, "big.test", 3), "");
  EXPECT_EQ(holding(PausedKind::kDestination, "a.big.test", 3), ".big.test");
  EXPECT_EQ(holding(PausedKind::kDestination, "abig.test", 3), "");
  EXPECT_EQ(holding(PausedKind::kDestination, "mail.big.test", 3), "mail.big.test")
      << "the longest";
  EXPECT_EQ(holding(PausedKind::kDestination, "a.big.test", 0), ".big.test") << "clocks differ";
  EXPECT_EQ(holding(PausedKind::kDestination, "a.big.test", 5), "") << "over";
  EXPECT_EQ(holding(PausedKind::kNextHop, "mx.test", 3), "next hop *");
  EXPECT_EQ(pauses->all()[0].Because(), "full (anna)");
}

TEST(PausesTest, OnlyAnOperatorsPauseOfAHostCoversItsOtherPorts) {
  RecordRow automatic = Row("next-hop/a.test", 1, 5);
  automatic.actor = kPausedByNode;
  const auto pauses = ReadPauses(RecordSnapshot({automatic, Row("next-hop/b.test", 1, 5)}));
  EXPECT_NE(pauses->HoldingAt(PausedKind::kNextHop, "a.test", At(2), 25), nullptr);
  EXPECT_EQ(pauses->HoldingAt(PausedKind::kNextHop, "a.test", At(2), 587), nullptr);
  EXPECT_NE(pauses->HoldingAt(PausedKind::kNextHop, "b.test", At(2), 587), nullptr);
  std::vector<queue::PausedSpan> spans;
  pauses->AddSpans(PausedKind::kNextHop, "a.test", /*by_node=*/true, &spans, 587);
  EXPECT_TRUE(spans.empty());
}

TEST(PausesTest, MayHoldForOneSenderOrUser) {
  const auto pauses = ReadPauses(RecordSnapshot(
      {Row("sender/*/anna@shop.test", 1, 5), Row("sender/.big.test/@shop.test", 1, 9),
       Row("sender/*/<>", 1, 2), Row("user/*/billing", 1, 7), Row("user/x", 1, 99)}));
  ASSERT_NE(pauses, nullptr);
  EXPECT_EQ(pauses->all().size(), 4u);
  const auto holding = [&](const queue::Originator& mailer, const char* destination) {
    std::string text;
    for (const Pause* pause : pauses->OfMailer(mailer, destination))
      text += pause->TargetText() + "; ";
    return text;
  };
  EXPECT_EQ(holding({"Anna@Shop.TEST", ""}, "x.test"), "sender anna@shop.test; ");
  EXPECT_EQ(holding({"anna@shop.test", "billing"}, "mx.big.test"),
            "sender anna@shop.test; sender @shop.test at .big.test; user billing; ");
  EXPECT_EQ(holding({"anna+x@shop.test", ""}, "x.test"), "sender anna@shop.test; ");
  EXPECT_EQ(holding({"anna-maria@shop.test", ""}, "x.test"), "");
  EXPECT_EQ(holding({"", ""}, "x.test"), "sender <>; ");
  EXPECT_EQ(holding({"b@shop.test", "other"}, "x.test"), "");
  EXPECT_EQ(pauses->HoldingAt(PausedKind::kDestination, "x.test", At(2)), nullptr)
      << "others' mail goes on";
  EXPECT_TRUE(pauses->HoldsMailers(At(8)));
  EXPECT_FALSE(pauses->HoldsMailers(At(9)));
  const PausedMail mail{PausedKind::kDestination, "*", "", "billing"};
  ASSERT_NE(pauses->Find(mail), nullptr);
  EXPECT_EQ(pauses->Find(mail)->until, At(7));
}

TEST(PausesTest, WithoutRecordsThereAreNone) { EXPECT_EQ(ReadPauses(RecordSnapshot()), nullptr); }

}  // namespace
}  // namespace holdfast::node
