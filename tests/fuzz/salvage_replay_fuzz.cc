// Fuzzes `holdfastd salvage` on a store that has lost records, or has older versions of them.
// Checksums exclude other changes, so the rows come from the queue's own code. The export always
// finishes, and has every message unless it reports damage.
//
// Each part of the input begins with a letter:
//
//   e  an entry with this command          E  the same, but the entry is lost
//   b  a body of that entry                B  the same, but the body is lost
//   a  the rows are applied up to here     o  the older versions of rows are those of here
//   f  a letter for each row, repeated: 'l' if it is lost, 'o' if it has its older version
#include <google/protobuf/stubs/logging.h>

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <random>
#include <set>
#include <sstream>
#include <string>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/text.h"
#include "node/runtime/store/salvage.h"
#include "node/runtime/store/salvage_replay.h"
#include "queue/state/command_codec.h"
#include "queue/state/memory_tables.h"
#include "queue/state/queue_state.h"
#include "raft/storage/store_keys.h"
#include "raft/storage/store_records.h"
#include "tests/fuzz/input_parts.h"
#include "tests/fuzz/scratch_store.h"

namespace holdfast::node {
namespace {

constexpr GroupId kGroup{1};
constexpr raft::Term kTerm = 1;
constexpr size_t kPartsMax = 100;

// One write batch of RocksDB (db/write_batch.cc).
class WriteBatch {
 public:
  void Put(std::string_view key, std::string_view value) {
    Begin('\x05', key);
    AppendString(value);
  }
  void Delete(std::string_view key) { Begin('\x04', key); }
  std::string Log() const {
    std::string batch;
    raft::AppendLittleEndian(1, 8, batch);
    raft::AppendLittleEndian(count_, 4, batch);
    std::string file;
    AppendWalRecord(batch + records_, file);
    return file;
  }

 private:
  void Begin(char type, std::string_view key) {
    ++count_;
    records_ += {type, '\x01'};
    AppendString(key);
  }
  void AppendString(std::string_view bytes) {
    size_t size = bytes.size();
    for (; size >= 0x80; size >>= 7) records_ += static_cast<char>(size | 0x80);
    records_.append(1, static_cast<char>(size)).append(bytes);
  }

  std::string records_;
  uint32_t count_ = 0;
};

std::string DiskKeyOf(const queue::BodyRef& body) {
  return raft::BodyDiskKey(1, {kGroup, body.index, body.term, body.ordinal});
}

// Follows the input, and writes what remains of the replica.
class DamagedReplica {
 public:
  explicit DamagedReplica(std::string_view input) : parts_(InputParts(input)) {
    if (parts_.size() > kPartsMax) parts_.resize(kPartsMax);
    for (size_t at = 0; at < parts_.size(); ++at) {
      const char kind = parts_[at][0];
      if (kind == 'e' || kind == 'E') AddEntry(at);
      if (kind == 'a') MarkApplied();
      if (kind == 'o') older_ = tables_.rows();
      if (kind == 'f') fates_ = parts_[at].substr(1);
    }
    AddRows();
  }

  // After all entries, without damage.
  const ReplayedQueue::Rows& rows() const { return tables_.rows(); }

  void WriteTo(const ScratchStore& scratch) {
    using raft::MetaKind;
    batch_.Put(raft::MetaKey(MetaKind::kIdentity), raft::EncodeIdentity({"fuzz", NodeId(1)}));
    batch_.Put(raft::MetaKey(MetaKind::kApplied, kGroup), raft::EncodeLogMark({applied_, kTerm}));
    scratch.Write("000004.log", batch_.Log());
    std::string manifest;
    AppendWalRecord("\x02\x04", manifest);  // The number of the first log.
    scratch.Write("MANIFEST-000005", manifest);
    // Real damage leaves a trace in the files. A missing witness stands for it.
    if (!is_damaged_) scratch.Write("witness", raft::EncodeNumber(0));
  }

 private:
  bool Remains(bool is_kept) {
    is_damaged_ |= !is_kept;
    return is_kept;
  }

  void AddEntry(size_t at) {
    raft::LogHeader entry{index_ + 1, kTerm, {}, std::string(parts_[at].substr(1)), {}};
    const absl::StatusOr<command::Command> command = queue::DecodeCommand(entry.command);
    if (!command.ok()) return;
    ++index_;
    std::vector<queue::BodyRef> bodies;
    for (size_t next = at + 1; next < parts_.size() && (parts_[next][0] | ' ') == 'b'; ++next) {
      const std::string_view content = parts_[next].substr(1);
      const raft::BodySum sum{static_cast<uint32_t>(content.size()), Crc32c(content)};
      entry.bodies.push_back(sum);
      bodies.push_back(
          {index_, kTerm, static_cast<uint32_t>(bodies.size()), sum.bytes, sum.crc32c});
      const std::string key = DiskKeyOf(bodies.back());
      if (Remains(parts_[next][0] == 'b'))
        batch_.Put(key, raft::EncodeBodyFrame(key, sum.crc32c).append(content));
    }
    if (Remains(parts_[at][0] == 'e'))
      batch_.Put(raft::LogKey(kGroup, index_), raft::EncodeLogHeader(entry));
    const auto result = queue::QueueState().Apply(index_, kTerm, *command, bodies, tables_);
    ended_.insert(ended_.end(), result.ended_bodies.begin(), result.ended_bodies.end());
  }

  void MarkApplied() {
    applied_ = index_;
    newer_ = tables_.rows();
    for (const queue::BodyRef& body : ended_) batch_.Delete(DiskKeyOf(body));
    ended_.clear();
  }

  void AddRows() {
    std::set<std::string_view> keys;
    for (const auto& [key, value] : older_) keys.insert(key);
    for (const auto& [key, value] : newer_) keys.insert(key);
    size_t number = 0;
    for (const std::string_view key : keys) {
      const char fate = fates_.empty() ? ' ' : fates_[number++ % fates_.size()];
      const ReplayedQueue::Rows& rows = Remains(fate != 'o') ? newer_ : older_;
      if (const auto row = rows.find(key); Remains(fate != 'l') && row != rows.end())
        batch_.Put(raft::StatePrefix(kGroup, 0).append(key), raft::EncodeStateRow(row->second));
    }
  }

  std::vector<std::string_view> parts_;
  std::string_view fates_;
  queue::MemoryTables tables_;
  ReplayedQueue::Rows older_;
  ReplayedQueue::Rows newer_;
  std::vector<queue::BodyRef> ended_;
  raft::LogIndex index_ = 0;
  raft::LogIndex applied_ = 0;
  WriteBatch batch_;
  bool is_damaged_ = false;
};

void Check(std::string_view input) {
  const google::protobuf::LogSilencer silencer;  // It logs each text that is not UTF-8.
  constexpr int kFoundDamage = 3;
  const ScratchStore scratch;
  DamagedReplica replica(input);
  replica.WriteTo(scratch);
  std::ostringstream out;
  const int code = RunSalvage({scratch.data_dir(), scratch.output()}, out, out);
  if (code == kFoundDamage) return;
  HOLDFAST_CHECK(code == 0) << out.str();
  for (const auto& [key, value] : replica.rows()) {
    if (key[0] != static_cast<char>(queue::KeyFamily::kMessage)) continue;
    queue::rows::MessageRow row;
    HOLDFAST_CHECK(queue::DecodeRow(value, &row).ok());
    if (row.envelope().has_variables()) continue;  // It becomes a row of a list.
    const std::string path = format("{}/messages/{}.eml", scratch.output(), FirstIdOf(key).text());
    HOLDFAST_CHECK(std::filesystem::exists(path)) << path;
  }
}

// The same entries and bodies with other damage.
std::string WithOtherDamage(std::string_view input, std::minstd_rand& random) {
  const size_t one_in = 2 + random() % 20;
  std::vector<std::string> steps = {"f"};
  for (int i = 0; i < 40; ++i) steps[0] += random() % one_in == 0 ? "lo"[random() % 2] : '.';
  for (const std::string_view part : InputParts(input)) {
    const int kind = part[0] | ' ';
    if (kind != 'e' && kind != 'b') continue;
    if (kind == 'e') steps.emplace_back();
    const bool is_lost = random() % (3 * one_in) == 0;
    steps.back() += format("\n=={:c}{}", is_lost ? kind & ~' ' : kind, part.substr(1));
  }
  const size_t applied = random() % steps.size();
  steps[random() % (applied + 1)] += "\n==o";
  steps[applied] += "\n==a";
  std::string result;
  for (const std::string& step : steps) result += step;
  return result;
}

}  // namespace
}  // namespace holdfast::node

// The test of the corpus has no libFuzzer.
extern "C" __attribute__((weak)) size_t LLVMFuzzerMutate(uint8_t* data, size_t size, size_t max);

// A changed byte is nearly always in a command, and the damage would stay the same.
extern "C" size_t LLVMFuzzerCustomMutator(uint8_t* data, size_t size, size_t max, unsigned seed) {
  std::minstd_rand random(seed);
  if (random() % 4 == 0) return LLVMFuzzerMutate(data, size, max);
  const std::string input =
      holdfast::node::WithOtherDamage({reinterpret_cast<const char*>(data), size}, random);
  return input.copy(reinterpret_cast<char*>(data), max);
}

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  holdfast::node::Check({reinterpret_cast<const char*>(data), size});
  return 0;
}
