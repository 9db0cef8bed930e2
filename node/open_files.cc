#include "node/open_files.h"

#include <sys/resource.h>

#include <algorithm>

#include "base/log.h"

namespace holdfast::node {
namespace {

constexpr rlim_t kOpenFilesWanted = 65'536;
// Peers, history, HTTP and admin connections, and clients that are being refused.
constexpr uint64_t kOtherOpenFiles = 512;

}  // namespace

void RaiseOpenFilesLimit() {
  rlimit files{};
  if (getrlimit(RLIMIT_NOFILE, &files) != 0) return;
  files.rlim_cur = std::max(files.rlim_cur, std::min(files.rlim_max, kOpenFilesWanted));
  (void)setrlimit(RLIMIT_NOFILE, &files);  // If it fails, there are fewer sessions.
}

uint64_t ApiConnectionsWithinOpenFilesLimit(const NodeSettings& settings) {
  if (!settings.api) return 0;
  rlimit files{};
  if (getrlimit(RLIMIT_NOFILE, &files) != 0) return settings.api->connections_max;
  return std::min<uint64_t>(settings.api->connections_max, files.rlim_cur / 8);
}

uint64_t SessionsWithinOpenFilesLimit(const NodeSettings& settings) {
  const uint64_t wanted = settings.sessions.sessions_max;
  rlimit files{};
  if (getrlimit(RLIMIT_NOFILE, &files) != 0) return wanted;
  const uint64_t limit = files.rlim_cur;
  // The resolvers take up to an eighth, and the store a sixteenth to restore its files from. All
  // maxima are rarely reached at once, so sessions keep a quarter of a low limit.
  const uint64_t others = uint64_t{settings.storage.open_files_max} +
                          settings.attempts.connections_max + limit / 8 + limit / 16 +
                          kOtherOpenFiles + ApiConnectionsWithinOpenFilesLimit(settings);
  const uint64_t fit = limit - std::min(others, limit - limit / 4);
  if (fit >= wanted) return wanted;
  Log(LogLevel::kWarn, "sessions_limited",
      {{"sessions_max", fit},
       {"open_files_limit", limit},
       {"advice", "raise the hard limit on open files (LimitNOFILE, ulimit -Hn)"}});
  return fit;
}

}  // namespace holdfast::node
