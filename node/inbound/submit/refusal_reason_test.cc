#include "node/inbound/submit/refusal_reason.h"

#include <gtest/gtest.h>

#include <string>

namespace holdfast::node {
namespace {

std::string NameOf(int code, smtp::EnhancedCode enhanced, RefusingNode node = {}) {
  const RefusalReason reason = ReasonOf(smtp::Reply(code, enhanced, "text"), node);
  return std::string(kRefusalReasonNames.at(static_cast<size_t>(reason)));
}

TEST(RefusalReasonTest, TheNodesOwnFaults) {
  EXPECT_EQ(NameOf(452, {4, 3, 1}), "no_room");
  EXPECT_EQ(NameOf(451, {4, 3, 0}), "failed");
  EXPECT_EQ(NameOf(451, {4, 3, 2}, {.has_majority = false, .ready = false}), "no_majority");
  EXPECT_EQ(NameOf(451, {4, 3, 2}, {.ready = false}), "not_ready");
  EXPECT_EQ(NameOf(421, {4, 3, 2}, {.ready = false}), "not_ready");
}

TEST(RefusalReasonTest, WhatAClientDoesWrong) {
  EXPECT_EQ(NameOf(550, {5, 7, 1}), "not_allowed");
  EXPECT_EQ(NameOf(553, {5, 7, 1}), "not_allowed");
  EXPECT_EQ(NameOf(530, {5, 7, 0}), "not_allowed");
  EXPECT_EQ(NameOf(550, {5, 1, 1}), "unknown_recipient");
  EXPECT_EQ(NameOf(535, {5, 7, 8}), "bad_login");
  EXPECT_EQ(NameOf(454, {4, 7, 0}), "bad_login");
  EXPECT_EQ(NameOf(552, {5, 3, 4}), "too_large");
  EXPECT_EQ(NameOf(550, {5, 6, 0}), "content");
  EXPECT_EQ(NameOf(554, {5, 4, 6}), "loop");
  EXPECT_EQ(NameOf(421, {4, 4, 2}), "silent");
  EXPECT_EQ(NameOf(503, {5, 5, 1}), "syntax");
}

TEST(RefusalReasonTest, LimitsAreNoFaultOfTheNode) {
  EXPECT_EQ(NameOf(421, {4, 3, 2}), "limits");
  EXPECT_EQ(NameOf(421, {4, 7, 0}), "limits");
  EXPECT_EQ(NameOf(450, {4, 7, 1}), "limits");
  EXPECT_EQ(NameOf(452, {4, 5, 3}), "limits");
}

}  // namespace
}  // namespace holdfast::node
