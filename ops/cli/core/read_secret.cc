// Session::ReadSecret: reads a value without showing it on the screen or in the process list.
#include "ops/cli/core/read_secret.h"

#include <termios.h>
#include <unistd.h>

#include <iostream>

#include "ops/cli/core/session.h"

namespace holdfast::cli {
namespace {

// Turns off terminal echo for its lifetime. Ctrl-C becomes an ordinary character, which no secret
// may contain, because a signal would leave echo off.
class HiddenTyping {
 public:
  HiddenTyping() {
    tcgetattr(STDIN_FILENO, &before_);
    termios hidden = before_;
    hidden.c_lflag &= ~static_cast<tcflag_t>(ECHO | ISIG);
    tcsetattr(STDIN_FILENO, TCSAFLUSH, &hidden);
  }
  ~HiddenTyping() { tcsetattr(STDIN_FILENO, TCSAFLUSH, &before_); }

 private:
  termios before_{};
};

}  // namespace

std::string TrimSecret(const std::string& value) {
  return value.substr(0, value.find_first_of("\r\n", value.find_last_not_of(" \t\r\n") + 1));
}

bool Session::ReadSecret(std::string_view prompt, std::string* value) {
  if (!from_terminal()) {
    if (!ReadFile("-", SavedFormat::kPlain, value)) return false;
    *value = TrimSecret(*value);
    return true;
  }
  std::string again;
  const HiddenTyping hidden;
  err() << prompt << ": " << std::flush;
  std::getline(streams_.in, *value);
  err() << "\n"
           "repeat: "
        << std::flush;
  std::getline(streams_.in, again);
  err() << '\n';
  if (*value == again) return true;
  Fail("the two entries do not match");
  return false;
}

}  // namespace holdfast::cli
