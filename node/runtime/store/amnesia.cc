#include "node/runtime/store/amnesia.h"

#include <fstream>
#include <optional>

#include <cstdio>
#include "base/check.h"
#include "base/log.h"
#include "base/shell_word.h"
#include "node/config/small_file.h"

namespace holdfast::node {
namespace {

std::string MarkFile(const std::string& data_dir) { return data_dir + "/amnesiac"; }
std::string DamageFile(const std::string& data_dir) { return data_dir + "/damaged"; }
std::string StorageErrorFile(const std::string& data_dir) { return data_dir + "/storage-error"; }

absl::Status AmnesiaRefusal(const absl::Status& lost, const std::string& data_dir) {
  return MakeStatus(lost.code(),
                    "{}: this store has lost data that the node had acknowledged, so the node must "
                    "not vote or acknowledge writes: {} (docs/runbooks/lost-node.md)",
                    data_dir, Message(lost));
}

}  // namespace

std::string DamageAdvice(const std::string& data_dir) {
  return format(
      "If the other nodes have a quorum, they have all mail: this node rebuilds itself, or needs "
      "`holdfast cluster replace` (docs/runbooks/lost-node.md). Otherwise save the stopped node's "
      "mail with `holdfastd salvage --data {} --into DIR`",
      ShellWord(data_dir));
}

void RemoveStoreFindings(const std::string& data_dir) {
  (void)std::remove(MarkFile(data_dir).c_str());
  (void)std::remove(DamageFile(data_dir).c_str());
}

absl::Status CheckNoAmnesia(const std::string& data_dir) {
  HOLDFAST_ASSIGN_OR_RETURN(const std::optional<std::string> found,
                            ReadSmallFile(MarkFile(data_dir)));
  if (!found) return absl::OkStatus();
  return AmnesiaRefusal(absl::DataLossError(*found), data_dir);
}

void RecordDamage(const std::string& data_dir, const std::string& finding) {
  WriteDurably(DamageFile(data_dir), finding).IgnoreError();  // The log has it too.
}

absl::Status TakeRecordedDamage(const std::string& data_dir) {
  const std::optional<std::string> found =
      ReadSmallFile(DamageFile(data_dir)).value_or(std::nullopt);
  if (!found) return absl::OkStatus();
  (void)std::remove(DamageFile(data_dir).c_str());
  return MakeStatus(absl::StatusCode::kDataLoss, "the store is damaged: {}. {}", *found,
                    DamageAdvice(data_dir));
}

void RecordStorageError(const std::string& data_dir) {
  // A sync might hang. Without the file, a second crash has the same effect.
  const std::ofstream file(StorageErrorFile(data_dir));
}

bool TakeRecordedStorageError(const std::string& data_dir) {
  return std::remove(StorageErrorFile(data_dir).c_str()) == 0;
}

void EndForAmnesia(const std::string& data_dir, const absl::Status& lost) {
  const absl::Status marked = WriteDurably(MarkFile(data_dir), std::string(Message(lost)));
  Log(LogLevel::kError, "amnesia",
      {{"reason", Message(lost)},
       {"written_down", marked.ok() ? "yes" : std::string(Message(marked))}});
  DieOfEnvironment(std::string(Message(AmnesiaRefusal(lost, data_dir))).c_str());
}

}  // namespace holdfast::node
