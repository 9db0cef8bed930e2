// Fuzzes the readers of a damaged store's files. They terminate, and a store that they call intact
// has an identity.
//
// Each part of the input is a file: a letter for its kind, a byte for its number, and its content.
// After a lower-case letter the content is records or blocks, separated by "\n--", which get valid
// checksums. Otherwise nearly every mutation would end at a checksum.
#include <rocksdb/table.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/check.h"
#include "base/text.h"
#include "raft/storage/raw_store.h"
#include "tests/fuzz/input_parts.h"
#include "tests/fuzz/scratch_store.h"

namespace rocksdb {
// As in raft/storage/raw_files.cc.
uint32_t ComputeBuiltinChecksum(ChecksumType type, const char* data, size_t size);
}  // namespace rocksdb

namespace holdfast::raft {
namespace {

std::string WithChecksums(char kind, std::string_view content) {
  std::string file;
  for (const std::string_view part : InputParts(content, "\n--")) {
    if (kind != 't') {
      AppendWalRecord(part, file);
      continue;
    }
    const std::string block = std::string(part) + '\0';  // Not compressed.
    file += block;
    AppendLittleEndian(rocksdb::ComputeBuiltinChecksum(rocksdb::kXXH3, block.data(), block.size()),
                       4, file);
  }
  return file;
}

void WriteFile(const ScratchStore& scratch, char kind, unsigned number, std::string_view content) {
  const std::string bytes = kind >= 'a' ? WithChecksums(kind, content) : std::string(content);
  if (kind == 'L' || kind == 'l') scratch.Write(format("{:06}.log", number), bytes);
  if (kind == 'T' || kind == 't') scratch.Write(format("{:06}.sst", number), bytes);
  if (kind == 'M' || kind == 'm') scratch.Write(format("MANIFEST-{:06}", number), bytes);
  if (kind == 'B') scratch.Write(format("{:06}.blob", number), bytes);
  if (kind == 'C') scratch.Write("CURRENT", bytes);
  if (kind == 'W') scratch.Write("witness", bytes);
}

void Check(std::string_view input) {
  const ScratchStore scratch;
  for (const std::string_view part : InputParts(input)) {
    if (part.size() >= 2)
      WriteFile(scratch, part[0], static_cast<uint8_t>(part[1]), part.substr(2));
  }
  const auto store = RawStore::Open(scratch.store());
  if (!store.ok()) return;
  for (const GroupId group : (*store)->groups()) {
    for (const auto& [key, body] : (*store)->ReadReplica(group).bodies) {
      std::string bytes;
      (*store)->ReadBody(body, &bytes).IgnoreError();
      HOLDFAST_CHECK(key.group == group && bytes.size() < input.size());
    }
  }
  HOLDFAST_CHECK(!(*store)->damage().empty() || !(*store)->identity().cluster_id.empty());
}

}  // namespace
}  // namespace holdfast::raft

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  holdfast::raft::Check({reinterpret_cast<const char*>(data), size});
  return 0;
}
