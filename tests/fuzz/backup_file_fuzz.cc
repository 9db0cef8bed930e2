// Fuzzes backup files: an accepted file is complete, and a rejected one comes with a reason.
#include <cstddef>
#include <cstdint>
#include <sstream>
#include <string>

#include "base/check.h"
#include "node/common/backup_file.h"

namespace {

// The content and all sections, joined.
absl::StatusOr<std::string> ReadAll(const std::string& file) {
  std::istringstream in(file);
  holdfast::BackupFileReader reader(in);
  HOLDFAST_ASSIGN_OR_RETURN(std::string all, reader.Content());
  while (true) {
    HOLDFAST_ASSIGN_OR_RETURN(const std::string rows, reader.Rows());
    if (rows.empty()) break;
    all += rows;
  }
  HOLDFAST_CHECK(in.eof());
  return all;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string bytes(reinterpret_cast<const char*>(data), size);
  const auto read = ReadAll(bytes);
  if (read.ok()) {
    HOLDFAST_CHECK(read->size() < bytes.size());
  } else {
    HOLDFAST_CHECK(!holdfast::Message(read.status()).empty());
  }
  holdfast::BackupFileWriter writer;
  const auto plain = ReadAll(writer.Content(bytes, /*has_rows=*/false));
  HOLDFAST_CHECK(plain.ok() && *plain == bytes);
  std::string file = writer.Content(bytes, /*has_rows=*/true);
  // The input in the place of the sections.
  (void)ReadAll(file + bytes);
  const std::string rows = bytes.substr(0, 1 << 20);
  if (!rows.empty()) file += writer.Rows(rows);
  const auto back = ReadAll(file + writer.Rows(""));
  HOLDFAST_CHECK(back.ok() && *back == bytes + rows);
  return 0;
}
