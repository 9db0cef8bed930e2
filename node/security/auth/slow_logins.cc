#include "node/security/auth/slow_logins.h"

#include <algorithm>

#include "base/log.h"
#include "node/security/auth/imported_password.h"
#include "node/security/auth/users.h"

namespace holdfast::node {

absl::StatusOr<const DirectorySettings*> LoginDirectoryOf(const record::User& user,
                                                          const PolicySettings& policy) {
  for (const DirectorySettings& one : policy.directories) {
    if (one.name == user.directory() && one.users) return &one;
  }
  return MakeStatus(absl::StatusCode::kNotFound,
                    "the policy has no directory `{}` with a `users` block", user.directory());
}

size_t CountCleartextUsers(const RecordSnapshot& records, size_t max) {
  size_t count = 0;
  for (const RecordRow& row : records.All(kUserKind)) {
    if (count == max) break;
    const record::User user = FindUser(records, row.name).value_or(record::User());
    if (NeedsCleartext(user) && !user.absent_from_directory()) ++count;
  }
  return count;
}

void SlowLogins::Start(const std::shared_ptr<Check>& check, const std::function<void()>& wake) {
  const std::string& directory = check->user.directory();
  const size_t thread = std::hash<std::string>()(check->login.user) %
                        (directory.empty() ? kHashThreads : kBindThreads);
  const auto run = [this, weak = std::weak_ptr<Check>(check), wake] {
    const std::shared_ptr<Check> wanted = weak.lock();
    if (wanted == nullptr) return;
    wanted->verdict.Set(Run(*wanted));
    wake();
  };
  if (Post(directory.empty() ? "hash" : "bind-" + directory, thread, run)) return;
  check->verdict.Set({absl::ResourceExhaustedError("too many passwords wait for their check")});
  wake();
}

bool SlowLogins::Post(const std::string& pool, size_t thread, Context::Task task) {
  MutexLock lock(mutex_);
  if (stopping_) return false;
  std::unique_ptr<ThreadContext>& context = threads_[{pool, thread}];
  if (context == nullptr) context = std::make_unique<ThreadContext>(pool, kWaitingMax);
  return context->TryPost(std::move(task));
}

SlowLogins::Verdict SlowLogins::Run(const Check& check) {
  if (stopping_) return {absl::UnavailableError("the node is stopping")};
  const absl::Duration wait = throttle_.WaitOf(check.login, clock_.Now());
  if (wait > absl::ZeroDuration()) return {absl::ResourceExhaustedError("throttled"), wait};
  const bool is_imported = check.user.directory().empty();
  const absl::Duration begun = clock_.SinceBoot();
  Verdict verdict{is_imported ? CheckImportedPassword(check.password, check.keys) : Bind(check)};
  const bool is_wrong = absl::IsUnauthenticated(verdict.status);
  if (is_wrong || verdict.status.ok()) {
    MutexLock lock(mutex_);
    last_check_ = clock_.SinceBoot() - begun;
  }
  // Here, because the next check must see it, and because the client may have left.
  if (is_wrong) throttle_.OnFailure(check.login, clock_.Now());
  if (is_imported && verdict.status.ok())
    verdict.keys = ConvertedPassword(check.password, check.keys, clock_.Now());
  if (verdict.keys) Convert(check, *verdict.keys);
  return verdict;
}

Problem SlowLogins::FindProblem() {
  Problem problem{Problem::kDirectoryLoginsFail, "", "", {"doctor"}};
  for (const auto& [name, error] : binds_.Failing(clock_.SinceBoot())) {
    const std::shared_ptr<const PolicySnapshot> policy = directories_.policy->Current();
    if (!std::ranges::contains(policy->settings().directories, name, &DirectorySettings::name))
      continue;
    problem.text = format("all logins at directory {} fail: {}", name, error);
    problem.defers_mail = true;
  }
  return problem;
}

absl::Status SlowLogins::Bind(const Check& check) {
  if (directories_.policy == nullptr || !directories_.policy->known())
    return absl::UnavailableError("this node does not know the policy yet");
  const std::shared_ptr<const PolicySnapshot> policy = directories_.policy->Current();
  const absl::StatusOr<const DirectorySettings*> directory =
      LoginDirectoryOf(check.user, policy->settings());
  if (!directory.ok()) return absl::PermissionDeniedError(directory.status().message());
  absl::Status bound = directories_.bind(**directory, check.user.directory_dn(), check.password);
  const bool has_answered = bound.ok() || absl::IsUnauthenticated(bound);
  binds_.Note(check.user.directory(), has_answered ? absl::OkStatus() : bound, clock_.SinceBoot());
  if (has_answered) return bound;
  return MakeStatus(absl::StatusCode::kUnavailable, "directory {}: {}", check.user.directory(),
                    Message(bound));
}

// On a thread of its own, because without a quorum it waits in vain.
void SlowLogins::Convert(const Check& check, const record::PasswordKeys& converted) {
  record::User user = check.user;
  user.clear_imported_scheme();
  record::UserKeys keys;
  keys.set_salt(check.keys.salt());
  keys.set_iterations(check.keys.iterations());
  *keys.add_passwords() = converted;
  RecordEdit edit{std::string(kUserKind),   check.login.user,        check.login.version, false,
                  user.SerializeAsString(), keys.SerializeAsString()};
  edit.author = check.author;
  Post("convert", 0, [this, edit, scheme = check.user.imported_scheme()] {
    Store store;
    {
      MutexLock lock(mutex_);
      if (!stopping_) store = store_;
    }
    // After a failure, a later login tries again.
    if (!store || !store(edit).ok()) return;
    Log(LogLevel::kInfo, "password_converted", {{"user", edit.name}, {"scheme", scheme}});
  });
}

absl::Duration SlowLogins::RefusalDelay(const std::shared_ptr<const RecordSnapshot>& records) {
  MutexLock lock(mutex_);
  if (examined_.lock() != records) {
    examined_ = records;
    has_slow_users_ = CountCleartextUsers(*records, 1) > 0;
  }
  if (!has_slow_users_) return absl::ZeroDuration();
  return std::clamp(last_check_, kRefusalDelayMin, kTimeout);
}

void SlowLogins::ConvertWith(Store store) {
  MutexLock lock(mutex_);
  store_ = std::move(store);
}

void SlowLogins::Stop() {
  std::map<std::pair<std::string, size_t>, std::unique_ptr<ThreadContext>> ending;
  {
    MutexLock lock(mutex_);
    stopping_ = true;
    ending.swap(threads_);
  }
  for (const auto& [name, context] : ending) context->Stop();
}

absl::Status StoreConvertedUser(RecordStore& records, const Clock& clock, const RecordEdit& edit) {
  constexpr absl::Duration kCommitTimeout = absl::Seconds(5);
  // Parallel logins all ask for it.
  if (records.EditOf(edit.kind, edit.name).expected_version != edit.expected_version)
    return absl::AbortedError("the user has changed");
  return records.Change({edit}, {"holdfastd", std::string(kUpkeepVerb), "", ""},
                        clock.Now() + kCommitTimeout);
}

}  // namespace holdfast::node
