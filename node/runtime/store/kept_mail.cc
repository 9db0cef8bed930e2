#include "node/runtime/store/kept_mail.h"

#include <google/protobuf/util/json_util.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <fstream>
#include <set>
#include <sstream>

#include "base/text.h"
#include "node/config/small_file.h"
#include "node/runtime/store/disk_probe.h"
#include "raft/storage/rocksdb_store.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kImportsRememberedFor = absl::Hours(30 * 24);
constexpr char kImportedFile[] = "/imported";

bool ReadExportedJson(const std::string& path, google::protobuf::Message* message) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return google::protobuf::util::JsonStringToMessage(text.str(), message).ok();
}

}  // namespace

const std::string& OriginalIdOf(const salvage::Mail& mail) {
  return mail.envelope().original_id().empty() ? mail.queue_id() : mail.envelope().original_id();
}

// The checksum distinguishes messages to which two clusters have given the same id.
IdempotencyClaim ImportClaim(const IdempotencyKeys& keys, std::string_view scope,
                             const salvage::Mail& mail) {
  IdempotencyClaim claim =
      keys.Claim(scope, format("{} {}", OriginalIdOf(mail), mail.content_crc32c()), "");
  claim.keep_for = kImportsRememberedFor;
  return claim;
}

std::string ReadErrorOf(const salvage::Report& report) {
  for (const std::string& problem : report.problems()) {
    if (raft::ReportsSystemError(problem)) return problem;
  }
  return "";
}

std::optional<salvage::Report> KeptMail::Report() const {
  salvage::Report report;
  if (!ReadExportedJson(directory() + "/report.json", &report)) return std::nullopt;
  return report;
}

// False: the export cannot be read, or somebody has removed messages from it.
bool KeptMail::ListPending() {
  if (pending_) return true;
  if (ReadSmallFile(directory() + kImportedFile).value_or(std::nullopt)) {
    pending_.emplace();
    return true;
  }
  const auto paths = PathsIn(directory() + "/messages");
  const std::optional<salvage::Report> report = Report();
  if (!paths.ok() || !report) return false;
  std::vector<std::string> ids;
  for (const std::filesystem::path& path : *paths) {
    if (path.extension() == ".json") ids.push_back(path.stem());
  }
  if (ids.size() < report->messages()) return false;
  // The import skips these, and leaves no key.
  std::set<std::string> ended;
  std::ifstream lines(directory() + "/ended.txt");
  for (std::string id; lines >> id;) ended.insert(id);
  std::erase_if(ids, [&ended](const std::string& id) { return ended.contains(id); });
  pending_ = std::move(ids);
  return true;
}

bool KeptMail::HasImported(const std::string& queue_id) const {
  salvage::Mail mail;
  if (!ReadExportedJson(format("{}/messages/{}.json", directory(), queue_id), &mail)) return false;
  const IdempotencyKeys keys(IdempotencyKeys::Parts{env_});
  return std::ranges::any_of(
      std::array{kImportedScope, kOriginalScope, kReplacedScope}, [&](std::string_view scope) {
        // With this deadline, it asks no leader.
        const FirstAnswer answer = keys.Find(ImportClaim(keys, scope, mail), env_.clock.Now());
        return answer.ok() && answer->has_value();
      });
}

bool KeptMail::IsImported() {
  if (!ListPending() || !pending_) return false;
  if (pending_->empty()) return true;
  while (!pending_->empty() && HasImported(pending_->back())) pending_->pop_back();
  if (!pending_->empty()) return false;
  WriteDurably(directory() + kImportedFile, "").IgnoreError();  // The next start tries again.
  return true;
}

std::string KeptMail::DeletionWarning() {
  const std::string name = std::filesystem::path(path_).filename();
  const std::optional<salvage::Report> report = Report();
  if (!report) return format("{} is not exported yet, and may have the only copy of mail", name);
  std::string what;
  const auto add = [&what](std::string_view kind, uint64_t count) {
    if (count > 0) what += format("{}{}: {}", what.empty() ? "" : ", ", kind, count);
  };
  const auto is_pending = [this](const std::string& id) { return !HasImported(id); };
  add("messages that are not imported",
      ListPending() && pending_
          ? static_cast<uint64_t>(std::ranges::count_if(*pending_, is_pending))
          : report->messages());
  add("damaged messages", report->damaged());
  add("recipients of mailings", report->mailing_recipients());
  if (!what.empty()) return format("{} may have the only copy of mail ({})", name, what);
  if (ReadErrorOf(*report).empty()) return "";
  return format("{} could not be read completely, and may have the only copy of mail", name);
}

}  // namespace holdfast::node
