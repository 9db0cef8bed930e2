#include "node/config/node_limits_reader.h"

#include <algorithm>
#include <optional>
#include <string>
#include <thread>

#include "base/text.h"
#include "proto/config.pb.h"

namespace holdfast::node {
namespace {

void ReadHistorySettings(const ConfigScope& scope, HistorySettings& history) {
  scope.ReadFlag("keep", &history.keep);
  scope.ReadNumber("bytes_max", &history.bytes_max, 64 * kMebibyte, kSizeBytesMax);
  scope.ReadDuration("keep_for", &history.keep_for,
                     {.min = absl::Hours(1), .max = absl::Hours(24 * 366)});
}

void ReadBackupSettings(const ConfigScope& scope, BackupSettings& backup) {
  scope.ReadFlag("enabled", &backup.enabled);
  scope.ReadNumber("keep", &backup.keep, 1, 10000);
  scope.ReadText("directory", &backup.directory);
  if (scope.Has("directory") && !backup.directory.starts_with('/')) {
    scope.Problem("directory", "backup.directory must be an absolute path");
  }
}

void ReadStorageSettings(const ConfigScope& scope, StorageSettings& storage) {
  scope.ReadNumber("body_memtable_bytes", &storage.body_memtable_bytes, kMebibyte, kSizeBytesMax);
  scope.ReadNumber("state_memtable_bytes", &storage.state_memtable_bytes, kMebibyte, kSizeBytesMax);
  scope.ReadNumber("cache_bytes", &storage.cache_bytes, 0, kSizeBytesMax);
  scope.ReadNumber("disk_reserve_bytes", &storage.disk_reserve_bytes, 0, kSizeBytesMax);
  scope.ReadNumber("background_threads", &storage.background_threads, 1, 64);
  scope.ReadNumber("open_files_max", &storage.open_files_max, 32, 1000000);
  scope.ReadNumber("young_mail_bytes", &storage.young_mail_bytes, 0, kSizeBytesMax);
  scope.ReadFlag("compress_bodies", &storage.compress_bodies);
  scope.ReadDuration("scrub_interval", &storage.scrub_interval);
  scope.ReadNumber("scrub_bytes_per_second", &storage.scrub_bytes_per_second, 65536, kSizeBytesMax);
}

void ReadSessionSettings(const ConfigScope& scope, SessionSettings& sessions) {
  constexpr uint32_t kIoThreadsDefaultMax = 8;
  sessions.io_threads =
      std::clamp<uint32_t>(std::thread::hardware_concurrency(), 1, kIoThreadsDefaultMax);
  scope.ReadNumber("io_threads", &sessions.io_threads, 1, 256);
  scope.ReadNumber("sessions_max", &sessions.sessions_max, 1, 1000000);
  scope.ReadNumber("sessions_per_client_max", &sessions.sessions_per_client_max, 1, 1000000);
  scope.ReadNumber("memory_bytes_max", &sessions.memory_bytes_max, 4 * kMebibyte, kSizeBytesMax);
  scope.ReadDuration("command_timeout", &sessions.command_timeout);
  scope.ReadDuration("data_timeout", &sessions.data_timeout);
  scope.ReadDuration("message_timeout", &sessions.message_timeout);
  scope.ReadDuration("session_timeout", &sessions.session_timeout);
  scope.ReadDuration("tls_handshake_timeout", &sessions.tls_handshake_timeout);
  scope.ReadNumber("errors_max", &sessions.errors_max, 1, 1000000);
  scope.ReadNumber("line_bytes_max", &sessions.line_bytes_max, 1000, 64 * kMebibyte);
  scope.ReadNumber("hops_max", &sessions.hops_max, 1, 10000);
}

void ReadFamilies(const ConfigScope& scope, AttemptSettings* attempts) {
  const std::optional<int> given = scope.Enumerator("ip_families");
  const bool only_ipv4 = attempts->source_ipv6.empty() && !attempts->source_ipv4.empty();
  const bool only_ipv6 = attempts->source_ipv4.empty() && !attempts->source_ipv6.empty();
  attempts->use_ipv6 = given ? *given != config::IPV4_ONLY : !only_ipv4;
  attempts->use_ipv4 = given ? *given != config::IPV6_ONLY : !only_ipv6;
  if ((!attempts->use_ipv6 && only_ipv6) || (!attempts->use_ipv4 && only_ipv4)) {
    scope.Problem("ip_families", "source_addresses has only addresses of the other family");
  }
}

void ReadAttemptSettings(const ConfigScope& scope, AttemptSettings& attempts) {
  scope.ReadNumber("connections_max", &attempts.connections_max, 1, 1000000);
  scope.ReadNumber("memory_bytes_max", &attempts.memory_bytes_max, 4 * kMebibyte, kSizeBytesMax);
  scope.ReadDuration("connect_timeout", &attempts.connect_timeout);
  scope.ReadDuration("greeting_timeout", &attempts.greeting_timeout);
  scope.ReadDuration("command_timeout", &attempts.command_timeout);
  scope.ReadDuration("data_timeout", &attempts.data_timeout);
  scope.ReadDuration("block_timeout", &attempts.block_timeout);
  scope.ReadDuration("final_dot_timeout", &attempts.final_dot_timeout);
  scope.ReadDuration("tls_handshake_timeout", &attempts.tls_handshake_timeout);
  scope.ReadDuration("idle_connection_timeout", &attempts.idle_connection_timeout,
                     {absl::ZeroDuration(), absl::Hours(1)});
  scope.ReadNumber("quarantine_after_crashes", &attempts.quarantine_after_crashes, 1, 100);
  for (int i = 0; i < scope.CountOf("source_addresses"); ++i) {
    const std::string text = scope.Text("source_addresses", i);
    std::string& source = !text.contains(':') ? attempts.source_ipv4 : attempts.source_ipv6;
    if (!ParseIpAddress(text)) {
      scope.ProblemAt("source_addresses", i, format("`{}` is not an IP address", text));
    } else if (!source.empty()) {
      scope.ProblemAt("source_addresses", i, "two source addresses of one family; keep one");
    } else {
      source = text;
    }
  }
  ReadFamilies(scope, &attempts);
}

void ReadTimingSettings(const ConfigScope& scope, TimingSettings& timing) {
  scope.ReadDuration("tick", &timing.tick, {absl::Milliseconds(1), absl::Seconds(10)});
  scope.ReadDuration("heartbeat", &timing.heartbeat, {absl::Milliseconds(1), absl::Minutes(1)});
  scope.ReadDuration("election_min", &timing.election_min,
                     {absl::Milliseconds(2), absl::Minutes(10)});
  scope.ReadDuration("election_max", &timing.election_max,
                     {absl::Milliseconds(3), absl::Minutes(20)});
  scope.ReadDuration("commit_timeout", &timing.commit_timeout);
  scope.ReadDuration("drain_deadline", &timing.drain_deadline,
                     {absl::ZeroDuration(), absl::Hours(24)});
  if (timing.tick > timing.heartbeat) {
    scope.Problem("heartbeat", "heartbeat must be at least one tick");
  }
  if (timing.heartbeat * 2 > timing.election_min) {
    scope.Problem("election_min", "election_min must be at least twice the heartbeat");
  }
  if (timing.election_max < timing.election_min * 1.5) {
    scope.Problem("election_max", "election_max must be at least 1.5 times election_min");
  }
}

void ReadOverloadSettings(const ConfigScope& scope, OverloadSettings& overload) {
  const DurationBounds moments{absl::ZeroDuration(), absl::Hours(1)};
  scope.ReadDuration("event_loop_lag_max", &overload.event_loop_lag_max, moments);
  scope.ReadDuration("sync_latency_max", &overload.sync_latency_max, moments);
  scope.ReadNumber("cpu_wait_percent_max", &overload.cpu_wait_percent_max, 0, 100);
  scope.ReadNumber("memory_percent_max", &overload.memory_percent_max, 0, 100);
  scope.ReadDuration("due_age_max", &overload.due_age_max, moments);
  // A part of the load counts up to three times what can be borne.
  scope.ReadNumber("refuse_percent", &overload.refuse_percent, 100, 300);
  scope.ReadDuration("calm_for", &overload.calm_for);
  scope.ReadDuration("move_interval", &overload.move_interval);
  scope.ReadFlag("hand_over", &overload.hand_over);
  scope.ReadDuration("clock_difference_max", &overload.clock_difference_max);
}

}  // namespace

void ReadNodeLimits(const ConfigScope& root, NodeSettings* settings) {
  settings->backup.is_explicit = root.Has("backup");
  ReadBackupSettings(root.Nested("backup"), settings->backup);
  ReadHistorySettings(root.Nested("history"), settings->history);
  ReadStorageSettings(root.Nested("storage"), settings->storage);
  ReadSessionSettings(root.Nested("sessions"), settings->sessions);
  ReadAttemptSettings(root.Nested("attempts"), settings->attempts);
  ReadTimingSettings(root.Nested("timing"), settings->timing);
  ReadOverloadSettings(root.Nested("overload"), settings->overload);
}

}  // namespace holdfast::node
