#include "node/replication/peers/forming_file.h"

#include <sys/stat.h>

#include <sstream>
#include <utility>
#include <vector>

#include "base/random.h"
#include "base/text.h"
#include "node/config/small_file.h"
#include "node/replication/peers/peer_calls.h"

namespace holdfast::node {
namespace {

absl::StatusOr<std::optional<FormingRecord>> FormingRecordIn(const std::string& directory) {
  const std::string path = FormingFile(directory);
  HOLDFAST_ASSIGN_OR_RETURN(const std::optional<std::string> text, ReadSmallFile(path));
  if (!text) return std::optional<FormingRecord>();
  absl::StatusOr<FormingRecord> record = FormingRecord::FromText(*text);
  if (!record.ok()) return Annotate(record.status(), path);
  return std::optional<FormingRecord>(*std::move(record));
}

constexpr char kRecoveriesFile[] = "/recovered_from";

// A line for each incarnation, which may be the empty one.
absl::StatusOr<std::vector<std::string>> ReadRecoveries(const std::string& data_dir) {
  HOLDFAST_ASSIGN_OR_RETURN(const auto text, ReadSmallFile(data_dir + kRecoveriesFile));
  std::istringstream lines(text.value_or(""));
  std::vector<std::string> all;
  for (std::string line; std::getline(lines, line);) {
    if (line.find_first_not_of("0123456789abcdef") == std::string::npos) all.push_back(line);
  }
  if (std::ssize(all) > kRecoveriesMax) all.erase(all.begin(), all.end() - kRecoveriesMax);
  return all;
}

}  // namespace

std::string FormingFile(const std::string& data_dir) { return data_dir + "/forming"; }

std::string NewFormingToken() {
  Random random = Random::FromKernel();
  return format("{:016x}{:016x}", random.Next(), random.Next());
}

absl::StatusOr<std::optional<FormingRecord>> ReadFormingRecord(const std::string& data_dir) {
  auto record = FormingRecordIn(data_dir);
  if (absl::IsUnavailable(record.status())) return record;
  auto copy = FormingRecordIn(data_dir + "/store");
  if (absl::IsUnavailable(copy.status())) return copy;
  if (!copy.value_or(std::nullopt)) return record;
  // A recovery changes only the incarnation, and a rebuild only the token.
  const bool describes_store =
      record.value_or(std::nullopt) &&
      ((*record)->token == (*copy)->token || (*record)->incarnation == (*copy)->incarnation);
  return describes_store ? record : copy;
}

peer_call::StoreOrigin OriginOfStore(const std::string& data_dir, const FormingRecord& record) {
  peer_call::StoreOrigin origin;
  if (record.tokens.size() > 1) {
    for (const auto& [node, token] : record.tokens) origin.add_first_tokens(token);
  }
  if (struct stat file{}; stat(FormingFile(data_dir).c_str(), &file) == 0)
    origin.set_created_us(file.st_mtime * int64_t{1'000'000});
  // Without them, the old nodes still learn that they were removed.
  for (const std::string& earlier : ReadRecoveries(data_dir).value_or(std::vector<std::string>()))
    origin.add_recovered_from(earlier);
  return origin;
}

absl::Status RecordRecovery(const std::string& data_dir, const std::string& former) {
  HOLDFAST_ASSIGN_OR_RETURN(const std::vector<std::string> earlier, ReadRecoveries(data_dir));
  std::string text;
  for (const std::string& incarnation : earlier) text += incarnation + "\n";
  return WriteDurably(data_dir + kRecoveriesFile, text + former + "\n");
}

absl::Status SaveFormedRecord(const std::string& data_dir, const FormingRecord& record) {
  for (const std::string& directory : {data_dir + "/store", data_dir}) {
    if (ReadSmallFile(FormingFile(directory)).value_or(std::nullopt) != record.ToText())
      HOLDFAST_RETURN_IF_ERROR(WriteFormingRecord(directory, record));
  }
  return absl::OkStatus();
}

absl::Status WriteFormingRecord(const std::string& data_dir, const FormingRecord& record) {
  return WriteDurably(FormingFile(data_dir), record.ToText());
}

}  // namespace holdfast::node
