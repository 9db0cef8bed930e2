// tests/fuzz/scratch_store.h
// ScratchStore is a temporary data directory whose files are written without RocksDB, which would
// take too long for each input. It is in memory where possible, because salvage syncs its output.
// Threads: one.
#pragma once

#include <unistd.h>

#include <bit>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>
#include <string_view>

#include "base/check.h"
#include "base/crc32c.h"
#include "raft/storage/byte_codec.h"

namespace holdfast {

class ScratchStore {
 public:
  ScratchStore() {
    const std::filesystem::path parent =
        access("/dev/shm", W_OK) == 0 ? "/dev/shm" : std::filesystem::temp_directory_path();
    root_ = parent / "holdfast-fuzz-XXXXXX";
    HOLDFAST_CHECK(mkdtemp(root_.data()) != nullptr);
    std::filesystem::create_directories(store());
  }
  ~ScratchStore() { std::filesystem::remove_all(root_); }
  ScratchStore(const ScratchStore&) = delete;
  ScratchStore& operator=(const ScratchStore&) = delete;

  std::string data_dir() const { return root_ + "/data"; }
  std::string store() const { return root_ + "/data/store"; }
  std::string output() const { return root_ + "/output"; }  // It does not exist yet.

  void Write(const std::string& name, std::string_view bytes) const {
    HOLDFAST_CHECK((std::ofstream(store() + "/" + name, std::ios::binary) << bytes).good());
  }

 private:
  std::string root_;
};

// Appends a record to a write-ahead log or a manifest, as RocksDB's db/log_writer.cc does.
inline void AppendWalRecord(std::string_view record, std::string& file) {
  constexpr size_t kBlockBytes = 32768, kHeaderBytes = 7;
  for (bool is_first = true; is_first || !record.empty(); is_first = false) {
    const size_t room = kBlockBytes - file.size() % kBlockBytes;
    if (room < kHeaderBytes) file.append(room, '\0');
    const std::string_view piece =
        record.substr(0, (room < kHeaderBytes ? kBlockBytes : room) - kHeaderBytes);
    record.remove_prefix(piece.size());
    const int first_or_middle = is_first ? 2 : 3;
    const int full_or_last = is_first ? 1 : 4;
    const auto type = static_cast<char>(record.empty() ? full_or_last : first_or_middle);
    raft::AppendLittleEndian(std::rotr(Crc32c(piece, Crc32c({&type, 1})), 15) + 0xA282EAD8, 4,
                             file);
    raft::AppendLittleEndian(piece.size(), 2, file);
    file.append(1, type).append(piece);
  }
}

}  // namespace holdfast
