#include "node/inbound/filter/content_spool.h"

#include <gtest/gtest.h>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <exception>
#include <string>
#include <utility>

namespace holdfast::node {
namespace {

template <typename T>
T RunSpoolOperation(boost::asio::awaitable<T> operation) {
  boost::asio::io_context io;
  T result;
  boost::asio::co_spawn(io, std::move(operation), [&result](const std::exception_ptr&, T value) {
    result = std::move(value);
  });
  io.run();
  return result;
}

TEST(ContentSpoolTest, ContentIsReadBackFromFileAndMemory) {
  DiskBudget disk(0);
  SpoolArea area(testing::TempDir(), disk, 4);
  ContentSpool spool(area);
  for (const char* piece : {"abc", "defg", "hijkl", "m\xC3"}) {
    EXPECT_FALSE(spool.has_8bit());
    ASSERT_TRUE(RunSpoolOperation(spool.Append(piece)).ok());
  }
  std::string read;
  while (read.size() < spool.size()) read += RunSpoolOperation(spool.Read(read.size(), 5)).value();
  EXPECT_EQ(read, "abcdefghijklm\xC3");
  EXPECT_TRUE(spool.has_8bit());
}

TEST(ContentSpoolTest, AFileCountsAgainstTheDiskBudgetUntilItIsClosed) {
  DiskBudget disk(0);
  disk.BeginLook();
  disk.EndLook(100 * kDiskBytesPerByte, 0);
  SpoolArea area(testing::TempDir(), disk, 4);
  {
    ContentSpool spool(area);
    ASSERT_TRUE(RunSpoolOperation(spool.Append(std::string(60, 'x'))).ok());
    EXPECT_TRUE(absl::IsResourceExhausted(RunSpoolOperation(spool.Append(std::string(60, 'x')))));
  }
  EXPECT_EQ(disk.Room(), 100U);
}

TEST(ContentSpoolTest, OnlyLargeContentNeedsTheDirectory) {
  DiskBudget disk(0);
  SpoolArea area(testing::TempDir().append("/missing"), disk, 4);
  ContentSpool spool(area);
  EXPECT_TRUE(RunSpoolOperation(spool.Append("abcd")).ok());
  EXPECT_TRUE(absl::IsInternal(RunSpoolOperation(spool.Append("e"))));
}

}  // namespace
}  // namespace holdfast::node
