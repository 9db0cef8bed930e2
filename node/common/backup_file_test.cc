#include "node/common/backup_file.h"

#include <gtest/gtest.h>

#include <sstream>

namespace holdfast {
namespace {

std::string WriteBackupFile(std::string_view content) {
  return BackupFileWriter().Content(content, /*has_rows=*/false);
}

// The content, followed by "|" and each section.
absl::StatusOr<std::string> ReadBackupFile(std::string_view file) {
  std::istringstream in{std::string(file)};
  BackupFileReader reader(in);
  HOLDFAST_ASSIGN_OR_RETURN(std::string all, reader.Content());
  while (true) {
    HOLDFAST_ASSIGN_OR_RETURN(const std::string rows, reader.Rows());
    if (rows.empty()) return all;
    all.append("|").append(rows);
  }
}

std::vector<std::string> PiecesWithRows() {
  BackupFileWriter writer;
  return {writer.Content("content", /*has_rows=*/true), writer.Rows("first"),
          writer.Rows("second\n"), writer.Rows("")};
}

std::string Problem(std::string_view file) {
  return std::string(Message(ReadBackupFile(file).status()));
}

TEST(BackupFileTest, GivesBackWhatWasWritten) {
  for (const std::string& content : {std::string(), std::string("a\nb\0c", 5)}) {
    const std::string file = WriteBackupFile(content);
    const auto read = ReadBackupFile(file);
    ASSERT_TRUE(read.ok()) << read.status();
    EXPECT_EQ(*read, content);
  }
  EXPECT_TRUE(WriteBackupFile("abc").starts_with("holdfast backup 1 3 364b3fb7\n"))
      << WriteBackupFile("abc") << ": files of this form are out there";
}

TEST(BackupFileTest, SaysWhatIsWrongWithAFile) {
  const std::string file = WriteBackupFile("what people made");
  EXPECT_EQ(Problem(""), "is empty");
  EXPECT_EQ(Problem("postmaster_address: \"ops@example.com\"\n"), "is not a Holdfast backup");
  EXPECT_EQ(Problem(std::string(5000, '\0')), "is not a Holdfast backup");
  EXPECT_EQ(Problem("holdfast backup 3 something else\nand more"),
            "was created by a newer version of Holdfast (format 3): use the `holdfast` program of "
            "that version");
  EXPECT_EQ(Problem(file.substr(0, 9)), "is truncated in its first line");
  EXPECT_EQ(Problem(file.substr(0, 25)), "is truncated in its first line");
  EXPECT_EQ(Problem(file.substr(0, file.size() - 3)),
            "is truncated: it has 13 of 16 bytes; copy it again");
  const std::string damaged = "is damaged: the checksum does not match; copy it again";
  EXPECT_EQ(Problem(file + "\n"), damaged);
  std::string changed = file;
  changed.back() = '?';
  EXPECT_EQ(Problem(changed), damaged);
  EXPECT_EQ(Problem("holdfast backup 1 x y\n"), "is damaged in its first line");
  EXPECT_EQ(Problem("holdfast backup " + std::string(90, '1')), "is damaged in its first line");
}

TEST(BackupFileTest, NoByteMayChange) {
  const std::vector<std::string> pieces = PiecesWithRows();
  for (const std::string& file :
       {WriteBackupFile("content"), pieces[0] + pieces[1] + pieces[2] + pieces[3]}) {
    ASSERT_TRUE(ReadBackupFile(file).ok());
    for (size_t i = 0; i < file.size(); ++i) {
      std::string changed = file;
      changed[i] = static_cast<char>(changed[i] ^ 1);
      EXPECT_FALSE(ReadBackupFile(changed).ok()) << changed;
      EXPECT_FALSE(ReadBackupFile(file.substr(0, i)).ok()) << i;
    }
  }
}

TEST(BackupFileTest, SectionsMustBeCompleteAndInOrder) {
  const std::vector<std::string> pieces = PiecesWithRows();
  const std::string file = pieces[0] + pieces[1] + pieces[2] + pieces[3];
  EXPECT_EQ(ReadBackupFile(file).value_or(""), "content|first|second\n");
  EXPECT_EQ(Problem(pieces[0] + pieces[1]), "is truncated in its tables; copy it again");
  const std::string damaged = "is damaged: the checksum does not match; copy it again";
  EXPECT_EQ(Problem(pieces[0] + pieces[1] + pieces[3]), damaged);
  EXPECT_EQ(Problem(pieces[0] + pieces[2] + pieces[1] + pieces[3]), damaged);
  EXPECT_EQ(Problem(file + "\n"), damaged);
  EXPECT_EQ(Problem(pieces[0] + "rows 99999999999 0\nx"),
            "is damaged in its tables; copy it again");
}

TEST(BackupFileTest, TheNewestOfAFolderStay) {
  const std::string name = BackupName(absl::FromUnixSeconds(1'700'000'000));
  EXPECT_EQ(name, "holdfast-20231114-221320.backup");
  const std::vector<std::string> names = {"holdfast-20231116-000000.backup",
                                          "notes.txt",
                                          name,
                                          "holdfast-20231115-000000.backup",
                                          "holdfast-old.backup",
                                          "holdfast-20231116-010000.backup.new-aX3v9b"};
  const absl::Time now = absl::FromUnixSeconds(1'700'100'000);
  EXPECT_EQ(TooManyBackups(names, 2, now), std::vector<std::string>{name});
  EXPECT_TRUE(TooManyBackups(names, 3, now).empty());
  EXPECT_EQ(TooManyBackups(names, 0, now).size(), 3u);
  EXPECT_EQ(TooManyBackups(names, 3, now + absl::Hours(24)), std::vector<std::string>{names[5]});
}

TEST(BackupFileTest, ABackupFromTheFutureDoesNotCount) {
  const absl::Time now = absl::FromUnixSeconds(1'700'000'000);
  const std::vector<std::string> names = {BackupName(now), "holdfast-20991231-000000.backup"};
  EXPECT_EQ(NewestBackup(names, now), now);
  EXPECT_TRUE(TooManyBackups(names, 1, now).empty());
}

}  // namespace
}  // namespace holdfast
