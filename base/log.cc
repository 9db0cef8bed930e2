#include "base/log.h"

#include <absl/time/clock.h>
#include <absl/time/time.h>
#include <fmt/format.h>
#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <climits>
#include <cstdint>
#include <cstdlib>
#include <limits>
#include <memory>
#include <utility>

#include "base/gathered_log.h"
#include "base/log_writer.h"
#include "base/mutex.h"
#include "base/redaction.h"
#include "base/utf8.h"

namespace holdfast {
namespace {

std::atomic<LogLevel> g_level{LogLevel::kInfo};

// systemd names the stream that it connects to the journal. A child process may inherit the
// variable with another stderr.
bool StderrIsJournal() {
  const char* const stream = std::getenv("JOURNAL_STREAM");
  struct stat file {};
  return stream != nullptr && fstat(STDERR_FILENO, &file) == 0 &&
         fmt::format("{}:{}", file.st_dev, file.st_ino) == stream;
}

// The journal takes a line's syslog priority from this prefix and removes it (sd-daemon(3)).
std::string_view JournalPrefix(LogLevel level) {
  switch (level) {
    case LogLevel::kDebug:
      return "<7>";
    case LogLevel::kInfo:
      return "<6>";
    case LogLevel::kWarn:
      return "<4>";
    case LogLevel::kError:
      break;
  }
  return "<3>";
}

// Never changed, only replaced: lines are written in many threads at a time.
struct Setup {
  LogOptions options;
  std::shared_ptr<spdlog::logger> logger;
  bool to_journal = StderrIsJournal();
};

struct LogState {
  Mutex mutex;
  std::shared_ptr<const Setup> setup ABSL_GUARDED_BY(mutex);
};

LogState& State() {
  static LogState* const state = [] {
    auto logger = std::make_shared<spdlog::logger>(
        "holdfast", std::make_shared<spdlog::sinks::stderr_sink_mt>());
    logger->set_pattern("%v");
    logger->set_level(spdlog::level::trace);
    logger->flush_on(spdlog::level::trace);
    auto* made = new LogState;
    MutexLock lock(made->mutex);
    made->setup = std::make_shared<const Setup>(Setup{{}, std::move(logger)});
    return made;
  }();
  return *state;
}

std::shared_ptr<const Setup> CurrentSetup() {
  LogState& state = State();
  MutexLock lock(state.mutex);
  return state.setup;
}

// "2026-01-02T03:04:05.678Z". Each thread keeps the text of the second in which it wrote last: most
// of the work is the date. No object with a destructor, for a thread may write while it ends.
struct Stamp {
  int64_t second = std::numeric_limits<int64_t>::min();
  char text[40] = {};
  size_t bytes = 0;

  std::string_view At(absl::Time now) {
    const int64_t at = absl::ToUnixSeconds(now);
    if (at != second) {
      const std::string made = absl::FormatTime("%Y-%m-%dT%H:%M:%S.000Z", absl::FromUnixSeconds(at),
                                                absl::UTCTimeZone());
      bytes = made.copy(text, sizeof text);
      second = at;
    }
    auto rest = static_cast<int>(absl::ToUnixMillis(now) - at * 1000);
    for (size_t back = 2; back <= 4; ++back, rest /= 10) {
      text[bytes - back] = static_cast<char>('0' + rest % 10);
    }
    return {text, bytes};
  }
};
thread_local Stamp t_stamp;
thread_local GatheredLog* t_gathered = nullptr;

void WriteLines(const Setup& setup, std::string_view lines) {
  if (LogWriter* const writer = ProcessLogWriter())
    return writer->Write(fmt::format("{}\n", lines));
  setup.logger->log(spdlog::level::info, spdlog::string_view_t(lines.data(), lines.size()));
}

// Most lines are shorter.
constexpr size_t kLineBytes = 512;

std::string_view LevelName(LogLevel level) {
  switch (level) {
    case LogLevel::kDebug:
      return "debug";
    case LogLevel::kInfo:
      return "info";
    case LogLevel::kWarn:
      return "warn";
    case LogLevel::kError:
      return "error";
  }
  return "error";
}

bool PlainInLogfmt(std::string_view text) {
  if (text.empty()) return false;
  for (size_t i = 0; i < text.size(); ++i) {
    const auto u = static_cast<unsigned char>(text[i]);
    if (u <= ' ' || u == '"' || u == '=' || u == '\\') return false;
    if (u >= 0x7f && ControlCharacterBytes(text.substr(i)) > 0) return false;
  }
  return true;
}

void AppendQuoted(std::string& out, std::string_view text) {
  out += '"';
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    const size_t control = c >= ' ' && c < 0x7f ? 0 : ControlCharacterBytes(text.substr(i));
    if (c == '"' || c == '\\') {
      out += '\\';
      out += c;
    } else if (control > 0) {
      fmt::format_to(std::back_inserter(out), "\\u{:04x}",
                     static_cast<uint32_t>(CodePointOf(text.substr(i, control))));
      i += control - 1;
    } else {
      out += c;
    }
  }
  out += '"';
}

void AppendPair(std::string& out, LogFormat format, std::string_view key, std::string_view text,
                bool is_number) {
  if (format == LogFormat::kJson) {
    if (out.size() > 1) out += ',';
    AppendQuoted(out, key);
    out += ':';
    if (is_number) {
      out += text;
    } else {
      AppendQuoted(out, text);
    }
    return;
  }
  if (!out.empty()) out += ' ';
  out += key;
  out += '=';
  if (is_number || PlainInLogfmt(text)) {
    out += text;
  } else {
    AppendQuoted(out, text);
  }
}

}  // namespace

std::string FormatLogLine(const LogOptions& options, std::string_view ts, LogLevel level,
                          std::string_view event, const LogField* fields, size_t count) {
  std::string out;
  out.reserve(kLineBytes);
  if (options.format == LogFormat::kJson) out += '{';
  AppendPair(out, options.format, "ts", ts, false);
  AppendPair(out, options.format, "level", LevelName(level), false);
  AppendPair(out, options.format, "event", event, false);
  if (!options.node.empty()) AppendPair(out, options.format, "node", options.node, false);
  for (size_t i = 0; i < count; ++i) {
    const LogField& field = fields[i];
    if (NamesLoginUser(field.text())) {
      AppendPair(out, options.format, field.key(), WithoutLoginUser(field.text()), false);
    } else {
      AppendPair(out, options.format, field.key(), field.text(), field.is_number());
    }
  }
  if (options.format == LogFormat::kJson) out += '}';
  return out;
}

void ConfigureLog(const LogOptions& options) {
  LogState& state = State();
  MutexLock lock(state.mutex);
  state.setup = std::make_shared<const Setup>(Setup{options, state.setup->logger});
  g_level = options.level;
}

void SetLogLevel(LogLevel level) { g_level = level; }

bool LogEnabled(LogLevel level) { return level >= g_level.load(std::memory_order_relaxed); }

void Log(LogLevel level, std::string_view event, std::initializer_list<LogField> fields) {
  LogSpan(level, event, fields.begin(), fields.size());
}

void LogSpan(LogLevel level, std::string_view event, const LogField* fields, size_t count) {
  if (!LogEnabled(level)) return;
  const std::shared_ptr<const Setup> setup = CurrentSetup();
  std::string line =
      FormatLogLine(setup->options, t_stamp.At(absl::Now()), level, event, fields, count);
  if (setup->to_journal) line.insert(0, JournalPrefix(level));
  if (t_gathered == nullptr) return WriteLines(*setup, line);
  t_gathered->Add(line);
  if (level >= LogLevel::kWarn) t_gathered->Write();
}

GatheredLog::GatheredLog() : outer_(std::exchange(t_gathered, this)) {
  if (outer_ != nullptr) outer_->Write();
}

GatheredLog::~GatheredLog() {
  Write();
  t_gathered = outer_;
}

void GatheredLog::Add(std::string_view line) {
  // Up to PIPE_BUF, with the newlines, no other process's lines get in between.
  if (lines_.size() + line.size() + 2 > PIPE_BUF) Write();
  lines_.reserve(PIPE_BUF);
  if (!lines_.empty()) lines_ += '\n';
  lines_ += line;
}

void GatheredLog::Write() {
  if (lines_.empty()) return;
  WriteLines(*CurrentSetup(), lines_);
  lines_.clear();
}

}  // namespace holdfast
