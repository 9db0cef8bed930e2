#include "node/runtime/store/file_watch.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "node/config/small_file.h"

namespace holdfast::node {
namespace {

class WatchedSmallFileTest : public testing::Test {
 protected:
  WatchedSmallFileTest() {
    std::filesystem::remove_all(directory_);
    std::filesystem::create_directory(directory_);
    EXPECT_EQ(Check(), "nothing");
    Write("the first version");
    EXPECT_EQ(Check(), "nothing");
  }
  void Write(const std::string& text) { EXPECT_TRUE(WriteDurably(path_, text).ok()); }
  std::string Content() const { return ReadSmallFile(path_).value().value_or("no file"); }
  std::string Check() {
    const std::optional<raft::LostFile> lost = file_.Check();
    return !lost ? "nothing" : lost->failure.empty() ? "restored" : "failed";
  }

  const std::string directory_ = testing::TempDir() + "/watched_small_file";
  const std::string path_ = directory_ + "/member";
  WatchedSmallFile file_{directory_, "member"};
};

TEST_F(WatchedSmallFileTest, ADeletedOrTruncatedFileIsWrittenAgain) {
  std::filesystem::remove(path_);
  EXPECT_EQ(Check(), "restored");
  std::filesystem::resize_file(path_, 3);
  EXPECT_EQ(Check(), "restored");
  EXPECT_EQ(Check(), "nothing");
  EXPECT_EQ(Content(), "the first version");
}

TEST_F(WatchedSmallFileTest, ShorterVersionsOfItsOwnerAreNoLoss) {
  Write("second");
  Write("third");
  EXPECT_EQ(Check(), "nothing");
  std::filesystem::remove(path_);
  EXPECT_EQ(Check(), "restored");
  EXPECT_EQ(Content(), "third");
}

TEST_F(WatchedSmallFileTest, AFailureIsReportedOnceAndTriedAgain) {
  std::filesystem::remove_all(directory_);
  EXPECT_EQ(Check(), "failed");
  EXPECT_EQ(Check(), "nothing");
  std::filesystem::create_directory(directory_);
  EXPECT_EQ(Check(), "restored");
  EXPECT_EQ(Content(), "the first version");
}

}  // namespace
}  // namespace holdfast::node
