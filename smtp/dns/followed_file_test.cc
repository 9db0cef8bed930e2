#include "smtp/dns/followed_file.h"

#include <gtest/gtest.h>
#include <sys/stat.h>

#include <cstdio>
#include <fstream>
#include <string>

namespace holdfast::smtp {
namespace {

class FollowedFileTest : public ::testing::Test {
 protected:
  void Write(const std::string& path, const std::string& text) {
    std::ofstream out(path, std::ios::binary | std::ios::trunc);
    out << text;
  }

  const std::string path_ = ::testing::TempDir() + "followed_file_test.txt";
  void SetUp() override { std::remove(path_.c_str()); }
};

TEST_F(FollowedFileTest, AFileThatIsNotThereIsEmptyUntilItComes) {
  FollowedFile file(path_, absl::Seconds(1));
  EXPECT_TRUE(file.Look(absl::Seconds(10)));
  EXPECT_EQ(file.text(), "");
  Write(path_, "one");
  EXPECT_FALSE(file.Look(absl::Seconds(10.9)));  // It has just looked.
  EXPECT_TRUE(file.Look(absl::Seconds(11)));
  EXPECT_EQ(file.text(), "one");
  EXPECT_FALSE(file.Look(absl::Seconds(20)));
  std::remove(path_.c_str());
  EXPECT_TRUE(file.Look(absl::Seconds(21)));
  EXPECT_EQ(file.text(), "");
}

TEST_F(FollowedFileTest, FollowsFilesThatAreReplacedOrLinked) {
  Write(path_, "one");
  FollowedFile file(path_, absl::ZeroDuration());
  EXPECT_TRUE(file.Look(absl::ZeroDuration()));
  Write(path_ + ".new", "two");
  ASSERT_EQ(std::rename((path_ + ".new").c_str(), path_.c_str()), 0);
  EXPECT_TRUE(file.Look(absl::ZeroDuration()));
  EXPECT_EQ(file.text(), "two");
  Write(path_ + ".new", "two");  // A new file with the same content is no change.
  ASSERT_EQ(std::rename((path_ + ".new").c_str(), path_.c_str()), 0);
  EXPECT_FALSE(file.Look(absl::ZeroDuration()));
}

TEST_F(FollowedFileTest, NeverWaitsForAPipe) {
  ASSERT_EQ(mkfifo(path_.c_str(), 0600), 0);
  FollowedFile file(path_, absl::ZeroDuration());
  EXPECT_TRUE(file.Look(absl::ZeroDuration()));
  EXPECT_EQ(file.text(), "");
}

}  // namespace
}  // namespace holdfast::smtp
