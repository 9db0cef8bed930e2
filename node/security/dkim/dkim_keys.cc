#include "node/security/dkim/dkim_keys.h"

#include <utility>

#include "node/replication/records/record_store.h"
#include "node/security/dkim/dkim_records.h"

namespace holdfast::node {

bool DkimKeys::any() const { return !records_.Current()->All(kDkimKind).empty(); }

bool DkimKeys::Has(std::string_view domain) const {
  return FindSigningKey(*records_.Current(), domain) != nullptr;
}

absl::StatusOr<std::vector<std::shared_ptr<const DkimSigningKey>>> DkimKeys::For(
    std::string_view domain, std::string_view also, std::string_view cfbl) {
  const std::shared_ptr<const RecordSnapshot> records = records_.Current();
  std::vector<std::shared_ptr<const DkimSigningKey>> keys;
  std::set<const RecordRow*> seen;
  for (const std::string_view one : {domain, also, cfbl}) {
    const RecordRow* const row = FindSigningKey(*records, one);
    if (row == nullptr || !seen.insert(row).second) continue;
    for (const RecordRow* const signing : {row, FindCompanion(*records, *row)}) {
      if (signing == nullptr) continue;
      HOLDFAST_ASSIGN_OR_RETURN(auto key, ReadKey(*signing));
      keys.push_back(std::move(key));
    }
  }
  return keys;
}

absl::StatusOr<std::shared_ptr<const DkimSigningKey>> DkimKeys::ReadKey(const RecordRow& row) {
  {
    MutexLock lock(mutex_);
    const auto found = read_.find(row.name);
    if (found != read_.end() && found->second.version == row.version) return found->second.key;
  }
  const smtp::DkimName name = DkimNameOf(row.name);
  const auto unreadable = [&name](const absl::Status& why) {
    return MakeStatus(absl::StatusCode::kFailedPrecondition,
                      "the DKIM key {} of {} cannot be read: {}", name.selector, name.domain,
                      Message(why));
  };
  const absl::StatusOr<std::string> pem = RecordStore::Secret(row, secrets_);
  if (!pem.ok()) return unreadable(pem.status());
  absl::StatusOr<smtp::DkimKey> key = smtp::DkimKey::Parse(*pem);
  if (!key.ok()) return unreadable(key.status());
  auto made = std::make_shared<const DkimSigningKey>(DkimSigningKey{name, *std::move(key)});
  MutexLock lock(mutex_);
  if (read_.size() >= kReadMax) read_.clear();
  read_[row.name] = {row.version, made};
  return made;
}

bool DkimKeys::IsFirstReport(const std::string& queue_id) {
  MutexLock lock(mutex_);
  if (told_.size() >= kToldMax) told_.clear();
  return told_.insert(queue_id).second;
}

}  // namespace holdfast::node
