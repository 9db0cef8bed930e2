#include "base/log_writer.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstdio>
#include <utility>

namespace holdfast {
namespace {

std::atomic<LogWriter*> g_log_writer{nullptr};

// Returns what an error has left unwritten.
std::string_view WriteBlocking(int descriptor, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t written = write(descriptor, bytes.data(), bytes.size());
    pollfd writable{descriptor, POLLOUT, 0};
    if (written > 0) {
      bytes.remove_prefix(static_cast<size_t>(written));
    } else if (errno != EINTR && (errno != EAGAIN || poll(&writable, 1, -1) < 0)) {
      break;
    }
  }
  return bytes;
}

}  // namespace

LogWriter::LogWriter(int descriptor, const Options& options)
    : descriptor_(descriptor), buffer_bytes_(options.buffer_bytes) {
  struct stat file{};
  struct stat needed{};
  (void)fstat(descriptor, &file);
  is_socket_ = S_ISSOCK(file.st_mode);
  if (S_ISFIFO(file.st_mode)) {
    // Opened again, because other processes share the flags of the original.
    immediate_ = open(("/proc/self/fd/" + std::to_string(descriptor)).c_str(),
                      O_WRONLY | O_NONBLOCK | O_CLOEXEC);
  } else if (is_socket_ ||
             (S_ISREG(file.st_mode) && stat(options.needed_path.c_str(), &needed) == 0 &&
              needed.st_dev == file.st_dev)) {
    immediate_ = fcntl(descriptor, F_DUPFD_CLOEXEC, 0);
  }
  thread_ = std::thread([this] { Run(); });
  pthread_setname_np(thread_.native_handle(), "hf-log");
}

LogWriter::~LogWriter() {
  {
    const MutexLock lock(mutex_);
    stopping_ = true;
    changed_.NotifyAll();
  }
  thread_.join();
  if (immediate_ >= 0) close(immediate_);
}

size_t LogWriter::WriteAtOnce(std::string_view lines) const {
  if (immediate_ < 0) return 0;
  const ssize_t written =
      is_socket_ ? send(immediate_, lines.data(), lines.size(), MSG_DONTWAIT | MSG_NOSIGNAL)
                 : write(immediate_, lines.data(), lines.size());
  return static_cast<size_t>(std::max<ssize_t>(written, 0));
}

void LogWriter::Write(std::string_view lines) {
  const MutexLock lock(mutex_);
  if (!oldest_) lines.remove_prefix(WriteAtOnce(lines));
  if (lines.empty()) return;
  if (buffer_.size() >= buffer_bytes_) {
    dropped_ += std::ranges::count(lines, '\n');
    return;
  }
  if (buffer_.empty()) {
    buffered_ = std::chrono::steady_clock::now();
    oldest_ = oldest_.value_or(buffered_);
    changed_.NotifyAll();
  }
  buffer_ += lines;
}

void LogWriter::Run() {
  for (uint64_t lost = 0;;) {
    std::string lines;
    {
      const MutexLock lock(mutex_);
      dropped_ += lost;
      if (buffer_.empty()) oldest_.reset();
      changed_.NotifyAll();
      while (buffer_.empty() && !stopping_) changed_.Wait(mutex_);
      if (stopping_) return;
      oldest_ = buffered_;
      lines.swap(buffer_);
    }
    lost = std::ranges::count(WriteBlocking(descriptor_, lines), '\n');
  }
}

bool LogWriter::Flush(std::chrono::milliseconds timeout) {
  const auto until = std::chrono::steady_clock::now() + timeout;
  const MutexLock lock(mutex_);
  while (oldest_ && std::chrono::steady_clock::now() < until)
    changed_.WaitFor(mutex_, until - std::chrono::steady_clock::now());
  return !oldest_;
}

uint64_t LogWriter::dropped_lines() const {
  const MutexLock lock(mutex_);
  return dropped_;
}

std::chrono::steady_clock::duration LogWriter::backlog_age() const {
  const MutexLock lock(mutex_);
  const auto now = std::chrono::steady_clock::now();
  return now - oldest_.value_or(now);
}

void StartProcessLogWriter(const LogWriter::Options& options) {
  g_log_writer = new LogWriter(STDERR_FILENO, options);
}

LogWriter* ProcessLogWriter() { return g_log_writer; }

void FinishLog(std::string_view lines) {
  LogWriter* const writer = ProcessLogWriter();
  if (writer == nullptr) {
    (void)WriteBlocking(STDERR_FILENO, lines);
    return;
  }
  if (!lines.empty()) writer->Write(lines);
  writer->Flush(std::chrono::seconds(2));
}

}  // namespace holdfast
