// Tests an idle scheduler.
#include <gtest/gtest.h>

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "queue/schedule/scheduler.h"
#include "queue/state/tables.h"
#include "queue/testing/test_queue.h"
#include "queue/testing/test_route_lookup.h"

namespace holdfast::queue {
namespace {

using testing::AtSecond;

class NotToBeRead final : public TablesReader {
 public:
  std::optional<std::string> Get(std::string_view) const override {
    ADD_FAILURE() << "a row was read";
    return std::nullopt;
  }
  ScanEnd Scan(std::string_view, std::string_view, size_t, const Visitor&) const override {
    ADD_FAILURE() << "rows were scanned";
    return {};
  }
  absl::Status status() const override { return absl::OkStatus(); }
};

class IdleSchedulerTest : public ::testing::Test {
 protected:
  IdleSchedulerTest() { scheduler_.OnLeader(AtSecond(0)); }

  void Queue(const testing::MessageSpec& message) {
    scheduler_.OnEvents(queue_.Enqueue(message).events, AtSecond(message.at));
  }
  size_t Grants(double at) { return scheduler_.Tick(AtSecond(at), queue_.tables()).size(); }

  testing::TestQueue queue_{true};
  testing::TestRouteLookup route_lookup_;
  AttemptPermits permits_{{}, nullptr};
  Scheduler scheduler_{{}, route_lookup_, permits_, 1};
};

TEST_F(IdleSchedulerTest, ReadsNothingUntilSomethingIsDue) {
  Queue({.id = 1, .due = 600});
  EXPECT_EQ(Grants(598), 0u);
  EXPECT_TRUE(scheduler_.Tick(AtSecond(599), NotToBeRead()).empty());
  EXPECT_EQ(Grants(600), 1u);
}

TEST_F(IdleSchedulerTest, WhatBecomesDueSoonerIsFoundInTime) {
  Queue({.id = 1, .due = 600});
  EXPECT_EQ(Grants(10), 0u);
  Queue({.id = 2, .to = {"r@two.test"}, .at = 11, .due = 12});
  EXPECT_EQ(Grants(11.5), 0u);
  EXPECT_EQ(Grants(12), 1u);
}

}  // namespace
}  // namespace holdfast::queue
