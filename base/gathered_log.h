// base/gathered_log.h
// While a GatheredLog lives, the log lines of its thread are gathered and written together, at its
// end at the latest. A warning or an error goes out at once, with what stands before it.
// Threads:  it ends on the thread that made it.
// Lifetime: not across anything that waits, for a crash loses what is gathered.
// Limits:   at most PIPE_BUF bytes are gathered, unless one line is longer.
#pragma once

#include <string>
#include <string_view>

namespace holdfast {

class GatheredLog {
 public:
  GatheredLog();
  ~GatheredLog();
  GatheredLog(const GatheredLog&) = delete;
  GatheredLog& operator=(const GatheredLog&) = delete;

  // For Log(). `line` has no newline.
  void Add(std::string_view line);
  void Write();

 private:
  GatheredLog* const outer_;
  std::string lines_;  // Without the last newline.
};

}  // namespace holdfast
