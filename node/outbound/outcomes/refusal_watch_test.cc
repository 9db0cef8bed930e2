#include "node/outbound/outcomes/refusal_watch.h"

#include <gtest/gtest.h>

#include <string>

namespace holdfast::node {
namespace {

using Answer = RefusalWatch::Answer;

void Tell(RefusalWatch& watch, Answer answer, int times, const std::string& sender = "@a.test") {
  for (int i = 0; i < times; ++i) watch.OnAnswer("big.test", sender, answer);
}

TEST(RefusalWatchTest, MostOfManyAnswersMakeARefusal) {
  RefusalWatch watch;
  Tell(watch, Answer::kRefusesUs, 19);
  EXPECT_FALSE(watch.Refuses("big.test"));
  Tell(watch, Answer::kRefusesUs, 1);
  EXPECT_TRUE(watch.Refuses("big.test"));
  EXPECT_FALSE(watch.Refuses("other.test"));
  EXPECT_EQ(watch.changes(), 1u);
}

TEST(RefusalWatchTest, AFewAmongOthersAreUsual) {
  RefusalWatch watch;
  for (int i = 0; i < 200; ++i) {
    Tell(watch, Answer::kRefusesUs, 1);
    Tell(watch, i % 2 == 0 ? Answer::kTaken : Answer::kOther, 1);
  }
  EXPECT_FALSE(watch.Refuses("big.test"));
}

TEST(RefusalWatchTest, OnlyATakenMessageEndsIt) {
  RefusalWatch watch;
  Tell(watch, Answer::kRefusesUs, 20);
  Tell(watch, Answer::kOther, 50);
  EXPECT_TRUE(watch.Refuses("big.test"));
  Tell(watch, Answer::kTaken, 1);
  EXPECT_FALSE(watch.Refuses("big.test"));
  Tell(watch, Answer::kRefusesUs, 19);
  EXPECT_FALSE(watch.Refuses("big.test")) << "it begins anew";
}

TEST(RefusalWatchTest, OneSenderThatIsRefusedIsOneSender) {
  RefusalWatch watch;
  Tell(watch, Answer::kRefusesSender, 19, "@bad.test");
  EXPECT_FALSE(watch.Refuses("big.test", "@bad.test"));
  Tell(watch, Answer::kRefusesSender, 200, "@bad.test");
  EXPECT_TRUE(watch.Refuses("big.test", "@bad.test"));
  EXPECT_FALSE(watch.Refuses("big.test", "@good.test"));
  EXPECT_FALSE(watch.Refuses("big.test")) << "of others nothing is known";
  Tell(watch, Answer::kTaken, 5, "@good.test");
  EXPECT_TRUE(watch.Refuses("big.test", "@bad.test"));
  Tell(watch, Answer::kTaken, 1, "@bad.test");
  EXPECT_FALSE(watch.Refuses("big.test", "@bad.test"));
}

// The sender is detected although its mail is a small part of the destination's traffic.
TEST(RefusalWatchTest, ASenderAmongManyIsFoundByItsOwnAnswers) {
  RefusalWatch watch;
  for (int i = 0; i < 20; ++i) {
    Tell(watch, Answer::kTaken, 30, "@good.test");
    Tell(watch, Answer::kRefusesSender, 1, "@bad.test");
  }
  EXPECT_TRUE(watch.Refuses("big.test", "@bad.test"));
  EXPECT_FALSE(watch.Refuses("big.test"));
}

TEST(RefusalWatchTest, WhenNearlyAllSendersAreRefusedEverybodyIs) {
  RefusalWatch watch;
  for (int i = 0; i < 20; ++i) {
    Tell(watch, Answer::kRefusesSender, 1, "@s" + std::to_string(i) + ".test");
  }
  EXPECT_TRUE(watch.Refuses("big.test"));
  RefusalWatch other;
  for (int i = 0; i < 100; ++i) {
    Tell(other, Answer::kRefusesSender, 4, "@bad" + std::to_string(i % 3) + ".test");
    Tell(other, Answer::kTaken, 1, "@good" + std::to_string(i % 7) + ".test");
  }
  EXPECT_FALSE(other.Refuses("big.test")) << "most answers, and few senders";
  EXPECT_TRUE(other.Refuses("big.test", "@bad1.test"));
}

TEST(RefusalWatchTest, WhatIsKnownAlreadyNeedsNoProof) {
  RefusalWatch watch;
  watch.Assume("big.test", "@bad.test");
  EXPECT_TRUE(watch.Refuses("big.test", "@bad.test"));
  EXPECT_FALSE(watch.Refuses("big.test"));
  watch.Assume("big.test", "");
  EXPECT_TRUE(watch.Refuses("big.test"));
}

}  // namespace
}  // namespace holdfast::node
