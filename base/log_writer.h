// base/log_writer.h
// LogWriter writes lines to a descriptor without waiting for its reader. What the descriptor does
// not take at once is buffered and written by a thread. When the buffer is full, lines are dropped
// and counted.
// Threads:  thread-safe.
// Lifetime: the destructor waits for a write in progress. The process's writer is never destroyed.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <thread>

#include "base/mutex.h"

namespace holdfast {

class LogWriter {
 public:
  struct Options {
    size_t buffer_bytes = 4 << 20;
    // A regular file has no write that cannot block. If it is on the file system of this path,
    // without which the process cannot work anyway, it is written at once, so a crash loses no
    // line.
    std::string needed_path = {};
  };

  LogWriter(int descriptor, const Options& options);
  ~LogWriter();

  // `lines` ends with a newline.
  void Write(std::string_view lines);
  // Returns whether everything is written.
  bool Flush(std::chrono::milliseconds timeout);

  uint64_t dropped_lines() const;
  // For how long the oldest unwritten line has waited.
  std::chrono::steady_clock::duration backlog_age() const;

 private:
  size_t WriteAtOnce(std::string_view lines) const;
  void Run();

  const int descriptor_;
  const size_t buffer_bytes_;
  int immediate_ = -1;  // Owned. -1: only the thread writes.
  bool is_socket_ = false;
  mutable Mutex mutex_;
  CondVar changed_;
  std::string buffer_ ABSL_GUARDED_BY(mutex_);
  // Of the oldest unwritten byte, and of the oldest in `buffer_`.
  std::optional<std::chrono::steady_clock::time_point> oldest_ ABSL_GUARDED_BY(mutex_);
  std::chrono::steady_clock::time_point buffered_ ABSL_GUARDED_BY(mutex_);
  uint64_t dropped_ ABSL_GUARDED_BY(mutex_) = 0;
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  std::thread thread_;
};

// From now on, Log() and fatal errors reach stderr through a LogWriter. Call it once.
void StartProcessLogWriter(const LogWriter::Options& options);
// Null before that.
LogWriter* ProcessLogWriter();
// Before the process ends: writes `lines`, if any, and waits up to two seconds for the buffer.
void FinishLog(std::string_view lines = {});

}  // namespace holdfast
