// node/security/auth/slow_logins.h
// SlowLogins checks the passwords that a session's thread must not wait for: by a bind to the
// user's directory, or against an imported hash, which a success replaces by SCRAM keys.
//
// Each directory has its own threads, and so have the hashes, so a slow one delays no other. The
// checks of one user run one after another, and each consults AuthThrottle just before it begins.
// So parallel attempts get no more guesses than consecutive ones.
//
// Threads:  thread-safe.
// Lifetime: the constructor's arguments outlive it.
// Limits:   the constants below. A thread starts when it is first needed.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/awaited.h"
#include "base/clock.h"
#include "base/context.h"
#include "base/mutex.h"
#include "node/common/problem.h"
#include "node/common/request_failures.h"
#include "node/replication/control/policy.h"
#include "node/replication/records/record_store.h"
#include "node/security/auth/auth_throttle.h"
#include "proto/record.pb.h"

namespace holdfast::node {

// The directory that checks the user's password. kNotFound, with the reason: the policy has none.
absl::StatusOr<const DirectorySettings*> LoginDirectoryOf(const record::User& user,
                                                          const PolicySettings& policy);

// Counts the users of NeedsCleartext() that are not absent, up to `max`.
size_t CountCleartextUsers(const RecordSnapshot& records, size_t max = kRecordsMax);

class SlowLogins {
 public:
  static constexpr size_t kBindThreads = 4;  // For each directory.
  static constexpr size_t kHashThreads = 2;
  static constexpr size_t kWaitingMax = 64;  // For each thread, besides the batch it has taken.
  // For waiting and checking together.
  static constexpr absl::Duration kTimeout = absl::Seconds(20);
  static constexpr absl::Duration kRefusalDelayMin = absl::Seconds(1);

  struct Directories {
    const PolicyHolder* policy;  // Null: there are none.
    // CheckLdapPassword().
    std::function<absl::Status(const DirectorySettings&, const std::string& dn,
                               const std::string& password)>
        bind;
  };
  struct Verdict {
    // kUnauthenticated: the password is wrong, which the throttle has counted. kPermissionDenied:
    // see LoginDirectoryOf(). Any other error: it could not be checked.
    absl::Status status;
    absl::Duration wait = absl::ZeroDuration();               // Positive: the client is throttled.
    std::optional<record::PasswordKeys> keys = std::nullopt;  // See ConvertedPassword().
  };
  struct Check {
    AuthThrottle::Try login;
    record::User user;
    record::UserKeys keys;
    RecordAuthor author;
    std::string password;
    Awaited<Verdict> verdict = {};
  };
  using Store = std::function<absl::Status(const RecordEdit&)>;

  SlowLogins(Directories directories, AuthThrottle& throttle, const Clock& clock)
      : directories_(std::move(directories)), throttle_(throttle), clock_(clock) {}
  ~SlowLogins() { Stop(); }

  // Sets the verdict and then calls `wake`, on any thread. A check that the caller has released
  // before its turn is dropped.
  void Start(const std::shared_ptr<Check>& check, const std::function<void()>& wake);
  // How long the refusal of any password should take, so that the time does not show whether the
  // name exists. Zero if no user needs a slow check.
  absl::Duration RefusalDelay(const std::shared_ptr<const RecordSnapshot>& records);
  // For NodeHealth::Report(). It has no text unless all binds at a directory fail.
  Problem FindProblem();
  // Until this is called, no hash is replaced. `store` may block.
  void ConvertWith(Store store);
  // Checks that have not begun fail from now on.
  void Cancel() { stopping_ = true; }
  // Also waits for the running ones.
  void Stop();

 private:
  // False: too many tasks wait for that thread of the pool, or this has stopped.
  bool Post(const std::string& pool, size_t thread, Context::Task task);
  Verdict Run(const Check& check);
  absl::Status Bind(const Check& check);
  void Convert(const Check& check, const record::PasswordKeys& converted);

  const Directories directories_;
  AuthThrottle& throttle_;
  const Clock& clock_;
  RequestFailures binds_;  // By directory.
  std::atomic<bool> stopping_{false};
  Mutex mutex_;
  std::map<std::pair<std::string, size_t>, std::unique_ptr<ThreadContext>> threads_
      ABSL_GUARDED_BY(mutex_);
  Store store_ ABSL_GUARDED_BY(mutex_);
  absl::Duration last_check_ ABSL_GUARDED_BY(mutex_);
  // The snapshot that RefusalDelay() last examined, and its finding.
  std::weak_ptr<const RecordSnapshot> examined_ ABSL_GUARDED_BY(mutex_);
  bool has_slow_users_ ABSL_GUARDED_BY(mutex_) = false;
};

// A SlowLogins::Store that keeps the change out of the audit log.
absl::Status StoreConvertedUser(RecordStore& records, const Clock& clock, const RecordEdit& edit);

}  // namespace holdfast::node
