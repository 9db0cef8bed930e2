// node/common/request_failures.h
// RequestFailures judges servers on which the node depends by its real requests, because a server
// may accept a probe's connection and still answer nothing.
//
//   failures.Note("postgrey", answer.status(), now);
//   for (const auto& [name, error] : failures.Failing(now)) ...
//
// A server is failing if two or more requests in a row have failed, the first of them kGrace ago.
// One success ends that, and so does kLifetime without a request.
//
// Threads: thread-safe. A success takes no lock while nothing has failed.
// Limits:  one entry for each name; times are Clock::SinceBoot().
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <map>
#include <string>

#include "base/mutex.h"
#include "base/status.h"

namespace holdfast::node {

class RequestFailures {
 public:
  static constexpr absl::Duration kGrace = absl::Seconds(5);
  static constexpr absl::Duration kLifetime = absl::Minutes(15);

  void Note(const std::string& name, const absl::Status& result, absl::Duration now);
  // The last error of each failing server, by its name.
  std::map<std::string, std::string> Failing(absl::Duration now);

 private:
  struct Series {
    absl::Duration first;
    absl::Duration last;
    int failures = 0;
    std::string error = {};
  };

  std::atomic<bool> has_series_{false};
  Mutex mutex_;
  std::map<std::string, Series> series_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
