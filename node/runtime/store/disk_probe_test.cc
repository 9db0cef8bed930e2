#include "node/runtime/store/disk_probe.h"

#include <gtest/gtest.h>

#include <cstring>

#include "base/text.h"
#include "raft/storage/rocksdb_store.h"

namespace holdfast::node {
namespace {

class ReadProbeTest : public ::testing::Test {
 protected:
  ~ReadProbeTest() override { std::filesystem::remove_all(root_); }

  // A directory can be neither read nor written as a file.
  void Break(const char* name) { std::filesystem::create_directories(root_ / "store" / name); }
  void Repair(const char* name) { std::filesystem::remove(root_ / "store" / name); }
  absl::Status At(int second) { return probe_.Check(absl::Seconds(second)); }

  std::string pattern_ = ::testing::TempDir() + "/probe-XXXXXX";
  const std::filesystem::path root_ = mkdtemp(pattern_.data());
  ReadProbe probe_{root_};
};

TEST_F(ReadProbeTest, AReadErrorIsDamageAfterAMinuteAndUntilItEnds) {
  Break("7.sst");
  EXPECT_TRUE(absl::IsUnavailable(At(100)));
  EXPECT_TRUE(absl::IsUnavailable(At(159)));
  EXPECT_TRUE(absl::IsDataLoss(At(160)));
  Repair("7.sst");
  EXPECT_TRUE(At(161).ok());
}

TEST_F(ReadProbeTest, TheMinuteBeginsAgainWithAnotherFileOrAFailedWrite) {
  Break("7.sst");
  Break("8.log");
  EXPECT_TRUE(absl::IsUnavailable(At(0)));
  Repair("7.sst");
  EXPECT_TRUE(absl::IsUnavailable(At(60)));
  Break("probe.next");
  EXPECT_TRUE(absl::IsUnavailable(At(120)));
  Repair("probe.next");
  EXPECT_TRUE(absl::IsUnavailable(At(180)));
  EXPECT_TRUE(absl::IsDataLoss(At(240)));
}

TEST(ReportsDamageTest, OfTheSystemsErrorsOnlyAMissingFileIsDamage) {
  for (const int error : {EIO, EROFS, ESTALE, ETIMEDOUT, EACCES, ENOMEM, EUCLEAN, ENOENT}) {
    const std::string text = format("Corruption: IO error: 7.sst: {}", std::strerror(error));
    EXPECT_EQ(raft::ReportsDamage(text), error == ENOENT) << text;
  }
}

}  // namespace
}  // namespace holdfast::node
