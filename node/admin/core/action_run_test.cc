#include "node/admin/core/action_run.h"

#include <gtest/gtest.h>

#include "proto/admin.pb.h"

namespace holdfast::node {
namespace {

TEST(ActionRunTest, TravelsInTheCursor) {
  ActionRun run{77, 1000, 1200};
  std::string cursor = run.ToCursor("7:a/b");
  const ActionRun taken = ActionRun::Take(&cursor);
  EXPECT_EQ(cursor, "7:a/b");
  EXPECT_EQ(taken.begun_us, 77);
  EXPECT_EQ(taken.messages, 1000u);
  EXPECT_EQ(taken.recipients, 1200u);
  EXPECT_EQ(ActionRun().ToCursor("7:x"), "7:x");
}

TEST(ActionRunTest, LeavesOtherCursorsAlone) {
  for (const std::string other : {"", "7:token", "7:1.2.3/x", "1.2/7:x", "a.b.c/d"}) {
    std::string cursor = other;
    EXPECT_EQ(ActionRun::Take(&cursor).begun_us, 0) << other;
    EXPECT_EQ(cursor, other);
  }
}

TEST(ActionRunTest, SaysWhatWasChosenAndWhatCameOfIt) {
  admin::QueueActionRequest request;
  request.mutable_filter()->set_sender("a@b.test");
  request.mutable_filter()->set_state(admin::DEFERRED);
  request.mutable_filter()->set_age_seconds_min(3600);
  const std::string choice = ChoiceText(request);
  EXPECT_EQ(choice, "--sender a@b.test --state deferred --older-than 3600s");
  EXPECT_EQ((ActionRun{1, 0, 0}).Detail("--all", 12), "--all: up to 12 messages");
  EXPECT_EQ((ActionRun{1, 1, 2}).Detail("--all", 0), "--all: 1 message, 2 recipients");
  EXPECT_EQ((ActionRun{1, 1, 2}).Detail("--all", 3),
            "--all: 1 message, 2 recipients, and up to 3 messages more");
  request.Clear();
  for (int i = 0; i < 12; ++i) request.add_queue_ids("ID");
  EXPECT_EQ(ChoiceText(request), "ID ID ID ID ID ID ID ID ID ID and 2 more");
}

}  // namespace
}  // namespace holdfast::node
