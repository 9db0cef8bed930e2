#include "node/backup_mx/directory/user_plan.h"

#include <algorithm>
#include <optional>

#include "base/text.h"
#include "node/lists/list_loss.h"
#include "node/security/auth/users.h"

namespace holdfast::node {
namespace {

bool IsListedElsewhere(const record::User& user, const PolicySettings& policy) {
  return !user.absent_from_directory() &&
         std::ranges::any_of(policy.directories, [&](const DirectorySettings& one) {
           return one.users && one.name == user.directory();
         });
}

// The id alone would not do, because a directory that is loaded from an export has new ones.
bool IsAnotherPerson(const record::User& user, const DirectoryUser& entry) {
  return user.directory_id() != entry.id &&
         (user.absent_from_directory() ||
          std::ranges::none_of(user.senders(), [&entry](const std::string& one) {
            return std::ranges::binary_search(entry.senders, one);
          }));
}

record::User UpdatedUser(std::optional<record::User> user, const std::string& directory,
                         const DirectoryUser& entry, absl::Time now) {
  if (!user || IsAnotherPerson(*user, entry)) {
    if (!user) user.emplace();
    user->set_added_us(absl::ToUnixMicros(now));
    user->set_own_ids(true);
  }
  user->set_directory(directory);
  user->set_directory_dn(entry.dn);
  user->set_directory_id(entry.id);
  user->mutable_senders()->Assign(entry.senders.begin(), entry.senders.end());
  SetAbsent(false, now, &*user);
  return *std::move(user);
}

RecordEdit UserEdit(const std::string& name, const RecordRow* row, const record::User& user) {
  return {std::string(kUserKind),   name, row == nullptr ? 0 : row->version, /*remove=*/false,
          user.SerializeAsString(), ""};
}

}  // namespace

UserPlan PlanDirectoryUsers(const std::string& directory, const PolicySettings& policy,
                            const RecordSnapshot& records, absl::Time now,
                            DirectoryContent* content) {
  UserPlan plan;
  uint64_t before = 0;
  for (const RecordRow& row : records.All(kUserKind)) {
    std::optional<record::User> user = FindUser(records, row.name);
    if (!user || user->directory() != directory || user->absent_from_directory()) continue;
    ++before;
    if (content->users.contains(row.name)) continue;
    SetAbsent(true, now, &*user);
    plan.edits.push_back(UserEdit(row.name, &row, *user));
    plan.removed.push_back(row.name);
  }
  for (const auto& [name, entry] : content->users) {
    const RecordRow* const row = records.Find(kUserKind, name);
    const std::optional<record::User> old = FindUser(records, name);
    const bool is_own = old && old->directory() == directory;
    if (old && !is_own && (old->directory().empty() || IsListedElsewhere(*old, policy))) {
      content->notes.Add("a local user or another directory has the name, so no login", name);
      continue;
    }
    plan.counts.set_total(plan.counts.total() + 1);
    const record::User user = UpdatedUser(old, directory, entry, now);
    if (old && user.SerializeAsString() == old->SerializeAsString()) continue;
    plan.edits.push_back(UserEdit(name, row, user));
    if (!is_own || old->absent_from_directory()) plan.added.push_back(name);
    if (old && old->absent_from_directory()) ++plan.resumed;
  }
  const uint64_t lost = plan.removed.size();
  plan.counts.set_entries(content->entries[DirectoryPart::kUsers]);
  plan.counts.set_added(plan.added.size());
  plan.counts.set_removed(lost);
  plan.counts.set_changed(plan.edits.size() - plan.added.size() - lost);
  // The only user of a directory may well leave.
  if (lists::IsLargeLoss(lost, before) || (lost > 1 && plan.counts.total() == 0))
    plan.doubt = format("{} of {} users would be suspended", lost, before);
  return plan;
}

}  // namespace holdfast::node
